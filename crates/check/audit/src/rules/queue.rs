//! Gives the rules many events and facts at a time.
//!
//! The rules are much code. If they ran between the steps of brokers and clients, each would push the other's code out
//! of the processor's caches. They read nothing but their inputs, so a later turn changes no verdict. Only
//! the rules of share groups also read the ledger, so nothing waits once there is such a group.

use crate::event::{Stamped, StampedFact};
use crate::rules::dispatch::Dispatcher;

/// How many inputs wait at most.
const WAITING: usize = 512;

/// A message that waits keeps its records in memory.
const WAITING_BYTES: usize = 4 << 20;

enum Input {
    Event(Stamped),
    Fact(StampedFact),
}

pub struct Queue {
    dispatcher: Dispatcher,
    waiting: Vec<Input>,
    /// The size of the messages among them.
    bytes: usize,
}

impl Queue {
    pub fn new(dispatcher: Dispatcher) -> Self {
        Self { dispatcher, waiting: Vec::with_capacity(WAITING), bytes: 0 }
    }

    pub fn observe(&mut self, event: &Stamped) {
        if Dispatcher::follows(event) {
            self.push(Input::Event(event.clone()));
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        self.bytes += fact.what.message().map_or(0, |message| message.frame.bytes);
        self.push(Input::Fact(fact.clone()));
    }

    fn push(&mut self, input: Input) {
        self.waiting.push(input);
        if self.waiting.len() == WAITING || self.bytes > WAITING_BYTES || self.dispatcher.has_share_groups() {
            self.dispatcher();
        }
    }

    /// The rules, when they have taken all inputs.
    pub fn dispatcher(&mut self) -> &mut Dispatcher {
        self.bytes = 0;
        for input in self.waiting.drain(..) {
            match input {
                Input::Event(event) => self.dispatcher.observe(&event),
                Input::Fact(fact) => self.dispatcher.observe_fact(&fact),
            }
        }
        &mut self.dispatcher
    }
}
