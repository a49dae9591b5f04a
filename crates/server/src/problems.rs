//! The problems of a configuration, each with its place and a suggestion.

use std::fmt;

use collections::StableSort;
use problem::{Place, Problem, Severity, Text, secret};

/// A text that contains properties.
#[derive(Clone, PartialEq, Eq)]
pub struct Source {
    /// The path of the file, or `the command line`.
    pub path: String,
    pub text: String,
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").field("path", &self.path).field("text", &secret::hide(&self.text)).finish()
    }
}

/// All problems of a configuration.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Problems {
    /// The problems in the order in which they were found.
    pub list: Vec<Problem>,
}

impl Problems {
    /// Adds an error.
    pub fn error(&mut self, place: Option<Place>, title: impl Into<String>) -> &mut Problem {
        self.add(Severity::Error, place, title.into())
    }

    /// Adds a warning.
    pub fn warning(&mut self, place: Option<Place>, title: impl Into<String>) -> &mut Problem {
        self.add(Severity::Warning, place, title.into())
    }

    fn add(&mut self, severity: Severity, place: Option<Place>, title: String) -> &mut Problem {
        self.list.push_mut(Problem::new((), severity, place, title))
    }

    /// Whether a problem prevents the start.
    pub fn has_errors(&self) -> bool {
        self.list.iter().any(|problem| problem.severity == Severity::Error)
    }

    /// The text of all problems, in the order of their places. `styled` adds terminal colours.
    pub fn render(&self, sources: &[Source], styled: bool) -> String {
        let mut list: Vec<&Problem> = self.list.iter().collect();
        list.stable_sort_by_key(|it| it.place.as_ref().map_or((usize::MAX, 0), |place| (place.source, place.start())));
        let sources: Vec<Text<'_>> = sources.iter().map(|it| Text { path: &it.path, text: &it.text }).collect();
        problem::render(list, &sources, styled)
    }
}

/// The known word that is most similar to `word`, if there is a similar one.
pub fn closest<'a>(word: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    problem::most_like(word, known, 0.85, |text| text.to_lowercase().replace(['_', '-'], "."))
}
