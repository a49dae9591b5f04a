//! A program, as far as the checker must know it.

use std::time::Duration;

use scenario::{Avro, Copies, DeadLetters, External, Guarantee, Identity, Life, Program, Says, Spanned};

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
    pub(crate) inputs: Option<External>,
    pub(crate) effects: Option<External>,
    dead_letters: Option<DeadLetters>,
    /// The partitions that it must read of each input topic. Empty means all.
    pub(crate) partitions: Vec<i32>,
    pub(crate) stops_at_bad_records: bool,
    pub(crate) promises: Vec<Guarantee>,
    /// Whether an input may have no effect.
    pub(crate) filters: bool,
    pub(crate) is_driver: bool,
    pub(crate) has_state_per_run: bool,
    /// How long it may take to catch up after the faults, beyond a session.
    pub(crate) patience: Duration,
}

/// The program writes a record to one topic of `to` for each record of `from`.
#[derive(Clone, Debug)]
pub(crate) struct Pipeline {
    pub from: String,
    pub to: Vec<String>,
    pub by: Identity,
    pub output_by: Identity,
    /// The schema of the outputs.
    pub avro: Option<Avro>,
}

impl Pipeline {
    pub fn names_output(&self, topic: &str) -> bool {
        self.to.iter().any(|own| own == topic)
    }

    pub fn allows_any_output(&self) -> bool {
        self.names_output(Copies::ANY_TOPIC)
    }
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
            inputs: None,
            effects: None,
            dead_letters: None,
            partitions: Vec::new(),
            stops_at_bad_records: false,
            promises: Vec::new(),
            filters: false,
            is_driver: false,
            has_state_per_run: false,
            patience: Duration::from_nanos(patience.unwrap_or(0)),
        }
    }

    /// Whether it has guaranteed to deal with each record of a topic.
    pub(crate) fn must_handle(&self, topic: &str) -> bool {
        match (&self.pipeline, &self.effects) {
            (_, Some(effects)) if effects.has_topic(topic) => true,
            (Some(pipeline), _) => pipeline.from == topic,
            (None, effects) => effects.is_none() && self.says.done.is_some(),
        }
    }

    /// The `match` of its inputs from Kafka, or else their whole value.
    pub(crate) fn input_identity(&self) -> &Identity {
        let of_effects = self.effects.as_ref().map(|effects| &effects.by);
        of_effects.or(self.pipeline.as_ref().map(|pipeline| &pipeline.by)).unwrap_or(&Identity::Value)
    }

    /// Its dead letter topics, and the part by which their records identify an input.
    pub(crate) fn dead_letters(&self) -> Option<(&[Spanned<String>], &Identity)> {
        let DeadLetters { topics, by } = self.dead_letters.as_ref()?;
        Some((topics, by.as_ref().unwrap_or_else(|| self.input_identity())))
    }

    pub(crate) fn externals(&self) -> impl Iterator<Item = &External> {
        self.inputs.iter().chain(&self.effects)
    }

    pub(crate) fn guarantees(&self, guarantee: Guarantee) -> bool {
        self.promises.contains(&guarantee)
    }
}

impl From<&Program> for Subject {
    fn from(program: &Program) -> Self {
        let pipeline = program.copies.as_ref().map(|copies| Pipeline {
            from: copies.from.value.clone(),
            to: [&copies.to].into_iter().chain(&copies.also_to).map(|topic| topic.value.clone()).collect(),
            by: copies.by.clone(),
            output_by: copies.output_by.clone(),
            avro: copies.avro.clone(),
        });
        Self {
            name: program.name.value.clone(),
            life: program.life,
            is_guest: false,
            group: program.group.clone(),
            keeps_offsets_elsewhere: program.keeps_offsets_elsewhere,
            pipeline,
            says: program.says.clone(),
            inputs: program.inputs.clone(),
            effects: program.effects.clone(),
            dead_letters: program.dead_letters.clone(),
            partitions: program.partitions.clone(),
            stops_at_bad_records: program.stops_at_bad_records,
            promises: program.promises.clone(),
            filters: program.filters,
            is_driver: program.is_driver,
            has_state_per_run: program.has_state_per_run,
            patience: Duration::from_nanos(program.patience),
        }
    }
}
