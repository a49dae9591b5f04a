//! A program, as far as the checker must know it.

use std::time::Duration;

use scenario::{Guarantee, Identity, Life, Program, Says};

/// A program and its guarantees.
#[derive(Clone, Debug)]
pub struct Subject {
    pub(crate) name: String,
    pub(crate) life: Life,
    /// Whether it is a client that the scenario does not name. Such a one need not connect.
    pub(crate) is_guest: bool,
    /// The group in which it reads its inputs, if it has several.
    pub(crate) group: Option<String>,
    pub(crate) keeps_offsets_elsewhere: bool,
    pub(crate) pipeline: Option<Pipeline>,
    pub(crate) says: Says,
    /// How long it may take to catch up after the faults, beyond a session.
    pub(crate) patience: Duration,
}

/// The program writes a record to `to` for each record of `from`.
#[derive(Clone, Debug)]
pub(crate) struct Pipeline {
    pub from: String,
    pub to: String,
    pub by: Identity,
    pub output_by: Identity,
    pub promises: Vec<Guarantee>,
    /// Whether an input may have no output.
    pub filters: bool,
}

impl Subject {
    /// A client that the scenario does not name, and that guarantees nothing. Without a `patience` it may come and go.
    pub fn guest(name: &str, patience: Option<u64>) -> Self {
        Self {
            name: name.to_owned(),
            life: if patience.is_some() { Life::Service } else { Life::Once },
            is_guest: true,
            group: None,
            keeps_offsets_elsewhere: false,
            pipeline: None,
            says: Says::default(),
            patience: Duration::from_nanos(patience.unwrap_or(0)),
        }
    }

    /// Whether it has guaranteed to deal with each record of a topic.
    pub(crate) fn must_handle(&self, topic: &str) -> bool {
        self.pipeline.as_ref().map_or(self.says.done.is_some(), |pipeline| pipeline.from == topic)
    }

    /// Whether this topic has its outputs, and it has not guaranteed this for them.
    pub(crate) fn copies_without(&self, guarantee: Guarantee, topic: &str) -> bool {
        self.pipeline.as_ref().is_some_and(|pipeline| pipeline.to == topic && !pipeline.promises.contains(&guarantee))
    }
}

impl From<&Program> for Subject {
    fn from(program: &Program) -> Self {
        let pipeline = program.copies.as_ref().map(|copies| Pipeline {
            from: copies.from.value.clone(),
            to: copies.to.value.clone(),
            by: copies.by.clone(),
            output_by: copies.output_by.clone(),
            promises: program.promises.clone(),
            filters: program.filters,
        });
        Self {
            name: program.name.value.clone(),
            life: program.life,
            is_guest: false,
            group: program.group.clone(),
            keeps_offsets_elsewhere: program.keeps_offsets_elsewhere,
            pipeline,
            says: program.says.clone(),
            patience: Duration::from_nanos(program.patience),
        }
    }
}
