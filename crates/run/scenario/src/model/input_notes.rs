//! What was noticed while the files of a scenario were read. Commands show it with their answer.

use collections::SortedSet;

/// These are not keys, so they do not change a scenario's digest.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct InputNotes {
    /// What the files say, could change an answer, and is not modelled.
    pub(crate) ignored: Phrases,
    /// The same for what cannot change which host failures the cluster survives.
    pub(crate) ignored_details: Phrases,
    /// What the simulated cluster has although the files do not ask for it.
    pub(crate) added: Phrases,
    /// What the simulation assumes where the files leave something open.
    pub(crate) assumed: Phrases,
    /// The properties, variables and files that those assumptions are about.
    pub(crate) assumed_subjects: Phrases,
    /// Which service or pod each simulated host stands for.
    pub(crate) deployed_hosts: Phrases,
    /// The topics that a deployment creates.
    pub(crate) deployed_topics: Phrases,
    /// How each rate file was read.
    pub(crate) rates: Phrases,
}

/// Phrases that are safe to print, because `?` replaces their control characters.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Phrases(Vec<String>);

impl Phrases {
    /// Appends the phrases that the list does not have yet.
    pub(crate) fn add_new(&mut self, phrases: Vec<String>) {
        let mut seen = SortedSet::from_iter(self.0.clone());
        let added = Self::from_iter(phrases.into_iter().filter(|phrase| seen.insert(phrase.clone())));
        self.0.extend(added.0);
    }

    pub(crate) fn as_slice(&self) -> &[String] {
        &self.0
    }

    pub(crate) fn to_vec(&self) -> Vec<String> {
        self.0.clone()
    }
}

impl FromIterator<String> for Phrases {
    fn from_iter<I: IntoIterator<Item = String>>(phrases: I) -> Self {
        Self(phrases.into_iter().map(|phrase| phrase.replace(char::is_control, "?")).collect())
    }
}
