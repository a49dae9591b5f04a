//! A program, as far as the judge must know it.

use scenario::{Identity, Life, Program, Promise, Says};

/// A program and its promises.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Subject {
    pub name: String,
    pub life: Life,
    /// The group in which it reads its inputs, if it has several.
    pub group: Option<String>,
    pub pipeline: Option<Pipeline>,
    pub says: Says,
    /// How long it may take to catch up after the faults, beyond a session, in ns.
    pub patience: u64,
}

/// The program writes a record to `to` for each record of `from`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Pipeline {
    pub from: String,
    pub to: String,
    pub by: Identity,
    pub promises: Vec<Promise>,
    /// Whether an input may have no output.
    pub filters: bool,
}

impl Subject {
    /// A program that promises nothing.
    pub fn new(name: &str, life: Life, patience: u64) -> Self {
        Self { name: name.to_owned(), life, group: None, pipeline: None, says: Says::default(), patience }
    }

    /// Whether it has promised to deal with each record of a topic.
    pub(crate) fn must_handle(&self, topic: &str) -> bool {
        self.pipeline.as_ref().map_or(self.says.done.is_some(), |pipeline| pipeline.from == topic)
    }

    /// Whether this topic has its outputs, and it has not promised this for them.
    pub(crate) fn copies_without(&self, promise: Promise, topic: &str) -> bool {
        self.pipeline.as_ref().is_some_and(|pipeline| pipeline.to == topic && !pipeline.promises.contains(&promise))
    }
}

impl Pipeline {
    pub fn new(from: &str, to: &str, by: Identity, promises: &[Promise]) -> Self {
        Self { from: from.to_owned(), to: to.to_owned(), by, promises: promises.to_vec(), filters: false }
    }
}

impl From<&Program> for Subject {
    fn from(program: &Program) -> Self {
        let pipeline = program.copies.as_ref().map(|copies| Pipeline {
            filters: program.filters,
            ..Pipeline::new(&copies.from.value, &copies.to.value, copies.by.clone(), &program.promises)
        });
        let unpromised = Self::new(&program.name.value, program.life, program.patience);
        Self { group: program.group.clone(), pipeline, says: program.says.clone(), ..unpromised }
    }
}
