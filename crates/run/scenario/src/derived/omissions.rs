//! What a simulation assumes about the user's cluster, ignores of it and adds. Commands show that with their answer.

use collections::SortedSet;

use crate::model::Scenario;
use crate::model::input_notes::Phrases;
use crate::parse::relevance::may_affect_availability;

pub(crate) const REPLICA_SELECTOR: &str = "replica.selector.class";

/// Something that could change an answer, and that the user's files leave open.
#[derive(Clone)]
pub(crate) struct Assumption {
    /// The property, variable or file in question. A headline names it.
    pub subject: String,
    /// What the simulation takes for it.
    pub text: String,
}

/// What an answer must say about the files of a scenario.
#[derive(Clone, Default)]
pub struct Remarks {
    pub(crate) assumed: Vec<Assumption>,
    /// What the files say, could change an answer, and is not modelled.
    pub ignored: Vec<String>,
    /// The same for what cannot change which host failures the cluster survives.
    pub details: Vec<String>,
    /// Which service or pod each simulated host stands for.
    pub(crate) hosts: Vec<String>,
    /// The topics that a deployment creates.
    pub(crate) topics: Vec<String>,
    /// How each rate file was read.
    pub(crate) rates: Vec<String>,
}

impl Remarks {
    pub fn assume(&mut self, subject: &str, text: String) {
        self.assumed.push(Assumption { subject: subject.to_owned(), text });
    }

    pub fn append(&mut self, other: Self) {
        self.assumed.extend(other.assumed);
        self.ignored.extend(other.ignored);
        self.details.extend(other.details);
        self.hosts.extend(other.hosts);
        self.topics.extend(other.topics);
        self.rates.extend(other.rates);
    }
}

/// One kind of difference between the user's input and the simulated cluster.
#[derive(Clone, Debug)]
pub struct Omission {
    /// `assumed`, `ignored`, `added`, `hosts` or `rates`.
    pub label: &'static str,
    /// Never empty.
    pub items: Vec<String>,
}

impl Omission {
    /// The label with all items.
    pub fn sentence(&self) -> String {
        format!("{} in simulation: {}", self.label, self.items.join("; "))
    }

    /// As many items as fit into about five lines, and the number of the others.
    pub fn excerpt(&self) -> String {
        const MAX_WIDTH: usize = 380;
        let mut text = String::new();
        for (index, item) in self.items.iter().enumerate() {
            if index > 0 && text.len() + item.len() > MAX_WIDTH {
                return format!("{text}; and {} more (-v)", self.items.len() - index);
            }
            text.push_str(if index > 0 { "; " } else { "" });
            text.push_str(item);
        }
        text
    }
}

impl Scenario {
    /// The properties and imported facts that could change an answer, and that are not modelled.
    pub fn ignored(&self) -> Vec<String> {
        let lists = [&self.notes.ignored, &self.cluster.ignored, &self.notes.ignored_details];
        let mut items = lists.map(Phrases::as_slice).concat();
        let mut seen = SortedSet::new();
        items.retain(|item| seen.insert(item.clone()));
        items
    }

    /// The subjects of the assumptions, and the ignored items, that could change which failures the cluster survives.
    pub fn availability_conditions(&self) -> Vec<String> {
        let ignored = [&self.notes.ignored, &self.cluster.ignored].into_iter().flat_map(Phrases::to_vec);
        let mut items = self.notes.assumed_subjects.to_vec();
        items.extend(ignored.filter(|item| may_affect_availability(item)));

        let mut seen = SortedSet::new();
        items.retain(|item| seen.insert(item.clone()));
        items
    }

    /// The names of the topics that come from the deployment in `cluster.properties`.
    pub fn deployed_topics(&self) -> Vec<String> {
        self.notes.deployed_topics.to_vec()
    }

    /// What is assumed, what is ignored, and what the simulated cluster has although nobody asked for it.
    pub fn omissions(&self) -> Vec<Omission> {
        let mut added = self.notes.added.to_vec();
        if self.implies_replica_selector() {
            added.push(format!("{REPLICA_SELECTOR}=RackAwareReplicaSelector, for client.rack"));
        }

        let all = [
            Omission { label: "assumed", items: self.notes.assumed.to_vec() },
            Omission { label: "ignored", items: self.ignored() },
            Omission { label: "added", items: added },
            Omission { label: "hosts", items: self.notes.deployed_hosts.to_vec() },
            Omission { label: "rates", items: self.notes.rates.to_vec() },
        ];
        all.into_iter().filter(|omission| !omission.items.is_empty()).collect()
    }

    /// Whether brokers get a replica selector only because a load has `client.rack`.
    pub(crate) fn implies_replica_selector(&self) -> bool {
        !self.cluster.config.contains_key(REPLICA_SELECTOR) && self.loads.iter().any(|it| !it.options.rack.is_empty())
    }

    pub(crate) fn record_remarks(&mut self, remarks: Remarks) {
        let (subjects, texts) = remarks.assumed.into_iter().map(|it| (it.subject, it.text)).unzip();
        self.notes.assumed_subjects.add_new(subjects);
        self.notes.assumed.add_new(texts);
        self.notes.ignored.add_new(remarks.ignored);
        self.notes.ignored_details.add_new(remarks.details);
        self.notes.deployed_hosts.add_new(remarks.hosts);
        self.notes.deployed_topics.add_new(remarks.topics);
        self.notes.rates.add_new(remarks.rates);
    }

    pub(crate) fn record_ignored(&mut self, items: Vec<String>) {
        self.notes.ignored.add_new(items);
    }

    pub(crate) fn record_added(&mut self, item: String) {
        self.notes.added.add_new(vec![item]);
    }
}
