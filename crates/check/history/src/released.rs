//! The history of the first releases, which has its sends and reads in plain lists. Nothing in the project uses it.

use std::borrow::Cow;

use protocol::TopicPartition;

use crate::clients::{self, Deletion, GroupStep, Latest, LoadInfo, Takeover, Transaction};
use crate::reads::Read;
use crate::sends::{Send, Value};

#[derive(Clone, Default, Debug)]
pub struct History {
    pub loads: Vec<LoadInfo>,
    pub partitions: Vec<TopicPartition>,
    pub sends: Vec<Send>,
    pub reads: Vec<Read>,
    pub latest: Vec<Latest>,
    pub deletions: Vec<Deletion>,
    pub groups: Vec<GroupStep>,
    pub transactions: Vec<Transaction>,
    pub takeovers: Vec<Takeover>,
    pub reading_committed: Vec<u16>,
    pub paused: Vec<bool>,
    pub gone: Vec<bool>,
}

impl From<clients::History> for History {
    fn from(history: clients::History) -> Self {
        Self {
            loads: history.loads,
            partitions: history.partitions,
            sends: history.sends.iter().map(|send| send.owned()).collect(),
            reads: history.reads.iter().collect(),
            latest: history.latest,
            deletions: history.deletions,
            groups: history.groups,
            transactions: history.transactions,
            takeovers: history.takeovers,
            reading_committed: history.reading_committed,
            paused: history.paused,
            gone: history.gone,
        }
    }
}

impl History {
    pub fn current(&self) -> clients::History {
        clients::History {
            loads: self.loads.clone(),
            partitions: self.partitions.clone(),
            sends: self.sends.iter().cloned().collect(),
            reads: self.reads.iter().copied().collect(),
            latest: self.latest.clone(),
            deletions: self.deletions.clone(),
            groups: self.groups.clone(),
            resets: Vec::new(),
            incidents: Vec::new(),
            queues: Default::default(),
            transactions: self.transactions.clone(),
            takeovers: self.takeovers.clone(),
            reading_committed: self.reading_committed.clone(),
            paused: self.paused.clone(),
            gone: self.gone.clone(),
        }
    }

    pub fn transaction_of_sends(&self) -> Vec<Option<usize>> {
        self.current().transaction_of_sends()
    }

    pub fn by_commits(&self) -> Cow<'_, Self> {
        match self.current().by_commits() {
            Cow::Borrowed(_) => Cow::Borrowed(self),
            Cow::Owned(history) => Cow::Owned(history.into()),
        }
    }

    pub fn name(&mut self) {
        let mut history = self.current();
        history.name();
        *self = history.into();
    }

    pub fn client(&self, load: u16, client: u16) -> String {
        clients::client_name(&self.loads, load, client)
    }

    pub fn member(&self, load: u16, client: u16) -> String {
        self.client(load, client)
    }

    pub fn send_of(&self, value: Value) -> Option<&Send> {
        let Value::Of(id) = value else { return None };
        self.sends.get(usize::try_from(id).ok()?)
    }

    pub fn sent_ns(&self, value: Value) -> u64 {
        self.send_of(value).map_or(0, |send| send.sent_ns)
    }

    pub fn partition_of(&self, read: &Read) -> &TopicPartition {
        &self.partitions[read.partition as usize]
    }
}
