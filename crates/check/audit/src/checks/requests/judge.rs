//! Counts what the rules evaluate, and describes the first violation of each check.

use std::cell::RefCell;
use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use check::{Event, Reason, Rule, StoryLine, Tally, Violation};
use history::Seconds;
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};
use runtime::{Fact, ShareStep, WireMessage};

use crate::event::{MessageTimes, StampedFact, nodes};
use crate::model::Model;
use crate::model::clock::{AdjustedClock, Deadline, Restart, TIMER_STEP};
use crate::model::node::Node;
use crate::model::replica::Replica;

pub use crate::model::clock::SLACK;

check::reasons! {
    /// Used by `answered-in-time`. Covers an action that is late while the disk is full.
    DISK_FULL: Unchecked = "disk-full", "deadlines do not apply while the host's disk is full";
}

/// The checks of this folder.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Guarantee {
    Fence,
    Valid,
    Early,
    Step,
    Prompt,
    Session,
    State,
    Acl,
    Login,
    Quota,
    ShareDone,
    ShareExclusive,
    ShareOwner,
    ShareCount,
    ShareComplete,
    ShareStart,
    ShareTrue,
    ShareWindow,
    ShareReplay,
}

/// A rule with the check that counts its items.
#[derive(Clone, Copy)]
pub struct ProtocolRule {
    declaration: &'static Rule,
    pub guarantee: Guarantee,
}

impl ProtocolRule {
    /// Finds the check by the slug with which the rule's name begins. `rules!` calls this at compile time.
    pub const fn new(declaration: &'static Rule) -> Self {
        let name = declaration.name.as_bytes();
        let mut slash = 0;
        while name[slash] != b'/' {
            slash += 1;
        }

        let guarantee = match name.split_at(slash).0 {
            b"stale-refused" => Guarantee::Fence,
            b"valid-accepted" => Guarantee::Valid,
            b"committed-first" => Guarantee::Early,
            b"epoch-steps" => Guarantee::Step,
            b"answered-in-time" => Guarantee::Prompt,
            b"fetch-sessions" => Guarantee::Session,
            b"responses-match-state" => Guarantee::State,
            b"authorized" => Guarantee::Acl,
            b"authenticated" => Guarantee::Login,
            b"quotas-kept" => Guarantee::Quota,
            b"share-done" => Guarantee::ShareDone,
            b"share-exclusive" => Guarantee::ShareExclusive,
            b"share-owner" => Guarantee::ShareOwner,
            b"share-count" => Guarantee::ShareCount,
            b"share-complete" => Guarantee::ShareComplete,
            b"share-start" => Guarantee::ShareStart,
            b"share-true" => Guarantee::ShareTrue,
            b"share-window" => Guarantee::ShareWindow,
            b"share-replay" => Guarantee::ShareReplay,
            _ => panic!("the rule's name does not begin with the slug of a protocol check"),
        };
        Self { declaration, guarantee }
    }
}

/// Like `check::rules!`, but each constant is a [`ProtocolRule`].
macro_rules! declare_protocol_rules {
    ($(
        $(#[doc = $doc:literal])*
        $vis:vis $constant:ident = $name:literal, $message:literal $(, tags: $tags:tt)?;
    )+) => {
        mod declarations {
            check::rules!($($(#[doc = $doc])* pub(super) $constant = $name, $message $(, tags: $tags)?;)+);
        }

        $($vis const $constant: $crate::checks::requests::judge::ProtocolRule =
            $crate::checks::requests::judge::ProtocolRule::new(declarations::$constant);)+

        pub(crate) const RULES: &[&check::Rule] = declarations::RULES;
    };
}
pub(crate) use declare_protocol_rules as rules;

/// By [`Guarantee`].
pub type Tallies = RefCell<[Tally; 19]>;

/// Checks one step of one node. It knows what the step is about, so a rule gives only its constant and its numbers.
#[derive(Clone, Copy)]
pub struct Judge<'a> {
    pub model: &'a Model,
    pub node: &'a Node,
    pub now: Time,
    tallies: &'a Tallies,
    step: &'a dyn Event,
    /// The request, if the step is a response.
    request: Option<&'a WireMessage>,
    partition: Option<&'a TopicPartition>,
    names: [Option<(&'static str, &'a str)>; 2],
    /// The last event at which this wait alone has begun again.
    restart: Option<Restart>,
    /// An earlier time that the failure timeline should show.
    earlier: Option<Time>,
    /// A record that the failure timeline should follow.
    offset: Option<Offset>,
}

impl<'a> Judge<'a> {
    pub fn new(model: &'a Model, node: &'a Node, now: Time, tallies: &'a Tallies, step: &'a dyn Event) -> Self {
        Self {
            model,
            node,
            now,
            tallies,
            step,
            request: None,
            partition: None,
            names: [None; 2],
            restart: None,
            earlier: None,
            offset: None,
        }
    }

    pub const fn answering(self, request: &'a WireMessage) -> Self {
        Self { request: Some(request), ..self }
    }

    pub const fn on(self, partition: &'a TopicPartition) -> Self {
        Self { partition: Some(partition), ..self }
    }

    /// Adds a name to the evidence: first that of a group or a transactional id, then that of a member.
    pub fn about(mut self, label: &'static str, name: &'a str) -> Self {
        let place = if self.names[0].is_none() { &mut self.names[0] } else { &mut self.names[1] };
        *place = Some((label, name));
        self
    }

    /// Makes the failure timeline of a violation show what happened around an earlier time.
    pub const fn about_time(self, at: Time) -> Self {
        Self { earlier: Some(at), ..self }
    }

    /// Makes the failure timeline of a violation follow a record of the partition.
    pub const fn about_offset(self, offset: Offset) -> Self {
        Self { offset: Some(offset), ..self }
    }

    /// Lets the waits begin again at an event, unless a later one does so.
    pub fn restarted(mut self, restart: Option<Restart>) -> Self {
        if restart.map(|it| it.at) > self.restart.map(|it| it.at) {
            self.restart = restart;
        }
        self
    }

    /// The node's replica under a name that clients use.
    pub fn replica(&self, name: &TopicPartition) -> Option<&'a Replica> {
        self.model.replica_named(self.node, name)
    }

    pub fn clock(&self) -> &'a AdjustedClock {
        self.model.clocks.of(&self.node.host)
    }

    /// What the node's monotonic clock showed at a time.
    pub fn shown(&self, at: Time) -> Time {
        self.clock().timers.shown(at)
    }

    /// Counts an item that is not checked.
    pub fn exempt(&self, guarantee: Guarantee, why: Reason) {
        self.tallies.borrow_mut()[guarantee as usize].exempt(1, why);
    }

    /// Checks one rule. `detail` has the values that show a violation.
    #[track_caller]
    pub fn require(&self, holds: bool, rule: ProtocolRule, detail: Arguments<'_>) {
        self.require_unless(holds, None, rule, detail);
    }

    /// Like [`Self::require`]. `exemption` names an observed event that allows a violation.
    #[track_caller]
    pub fn require_unless(&self, holds: bool, exemption: Option<Reason>, rule: ProtocolRule, detail: Arguments<'_>) {
        if holds {
            self.tallies.borrow_mut()[rule.guarantee as usize].judged += 1;
        } else {
            self.violation_unless(exemption, rule, detail);
        }
    }

    #[cold]
    #[track_caller]
    fn violation_unless(&self, exemption: Option<Reason>, rule: ProtocolRule, detail: Arguments<'_>) {
        match exemption {
            Some(why) => self.exempt(rule.guarantee, why),
            None => self.record_violation(rule.guarantee, self.violation(rule, detail)),
        }
    }

    /// Checks that the host's fault-adjusted clock shows no more than `bound` and [`SLACK`] since a time.
    #[track_caller]
    pub fn within(&self, since: Time, bound: Duration, rule: ProtocolRule, detail: Arguments<'_>) {
        self.within_unless(since, bound, None, rule, detail);
    }

    /// Like [`Self::within`]. `exemption` names an observed event after which the node need not act.
    #[track_caller]
    pub fn within_unless(
        &self,
        since: Time,
        bound: Duration,
        exemption: Option<Reason>,
        rule: ProtocolRule,
        detail: Arguments<'_>,
    ) {
        if self.now > since + bound + SLACK && self.clock().is_disk_full() {
            return self.exempt(rule.guarantee, DISK_FULL);
        }
        if self.is_in_time(self.now, since, bound) {
            if self.node.too_large_at >= Some(since) && self.now > self.clock().deadline(since, bound, []).at {
                instrument::sometimes!("deadline_extended_by_large_change");
            }
            return self.require(true, rule, detail);
        }
        let deadline = self.deadline(since, bound);
        let detail =
            format_args!("{detail}; due at {}; the fault-adjusted timer {deadline}", Seconds((since + bound).0));
        self.about_time(self.earlier.unwrap_or(since)).require_unless(false, exemption, rule, detail);
    }

    /// Whether the node may act as late as `at` on a wait that began at `since` and may take `bound`.
    pub fn is_in_time(&self, at: Time, since: Time, bound: Duration) -> bool {
        at <= since + bound + SLACK || at <= self.deadline(since, bound).at
    }

    /// When such a wait is over at the latest. The changes of the partition and of the request count too.
    pub fn deadline(&self, since: Time, bound: Duration) -> Deadline {
        let clock = self.clock();
        let of_partition = self.partition.and_then(|partition| clock.restart_of(partition));
        let got_memory_at = self.request.and_then(|request| self.model.got_memory_at(self.node.id, request));
        let of_request = got_memory_at.map(|at| Restart { at, why: "a wait for memory" });
        clock.deadline(since, bound, [self.restart, of_partition, of_request].into_iter().flatten())
    }

    /// Whether a timer that was set at this time or later may have ended.
    pub fn has_passed(&self, since: Time, timeout: Duration) -> bool {
        self.clock().has_passed(since, timeout.saturating_sub(TIMER_STEP), self.now)
    }

    /// Describes a violation. Only a later step may prove it: see [`Self::record_violation`].
    #[cold]
    #[track_caller]
    pub fn violation(&self, rule: ProtocolRule, detail: Arguments<'_>) -> Violation {
        let mut violation = Violation::of(rule.declaration);
        violation.partition = self.partition.cloned();
        violation.evidence.extend(self.partition.map(|partition| ("partition", partition.to_string())));
        let names = self.names.iter().flatten().filter(|(_, name)| !name.is_empty());
        violation.evidence.extend(names.map(|(label, name)| (*label, (*name).to_owned())));
        if let Some(request) = self.request
            && let Some(read_at) = request.read_at()
            && read_at < self.now
        {
            let text = format!("reads {}", described(request, "from", &request.route.from));
            violation.story.push(StoryLine { id: 0, at_ns: read_at.0, host: Arc::clone(&self.node.host), text });
        }
        let violation = violation.about_times(self.earlier.map(|at| at.0)).about_offsets(self.offset);
        let mut violation = violation.with("wrong", detail.to_string()).at(&self.step);
        if let Some(line) = violation.story.last_mut() {
            line.text = format!("{}: {detail}", line.text);
        }
        violation.with("when", format!("{} on {}", Seconds(self.now.0), self.node.host))
    }

    #[cold]
    pub fn record_violation(&self, guarantee: Guarantee, violation: Violation) {
        let tally = &mut self.tallies.borrow_mut()[guarantee as usize];
        tally.judged += 1;
        tally.record_violation(|| violation);
    }
}

fn described(message: &WireMessage, way: &str, peer: &str) -> String {
    let kind = if message.frame.is_answer { "response" } else { "request" };
    format!("{} v{} {kind} {way} {peer}", message.frame.api, message.version)
}

impl Event for StampedFact {
    fn story_line(&self) -> StoryLine {
        let text = match &self.what {
            Fact::MessageWritten(message) => format!("writes {}", described(message, "to", &message.route.to)),
            Fact::MessageRead(message) => format!("reads {}", described(message, "from", &message.route.from)),
            Fact::RequestAbandoned(request) => {
                format!("has not answered {}", described(request, "from", &request.route.from))
            }
            Fact::BatchWritten { partition, base, leader_epoch, .. } => {
                format!("writes {partition} offset {base} in epoch {leader_epoch}")
            }
            Fact::IsrProposed { partition, isr } => format!("proposes isr {partition} {}", nodes(isr)),
            Fact::CheckpointWritten { file, .. } => format!("writes {file}"),
            Fact::CleanerGaveUp { partition, .. } => format!("marks {partition} as uncleanable"),
            Fact::Coordinator { partition, .. } => format!("acts as the coordinator of {partition}"),
            Fact::Share { step: ShareStep::Acquired { member, offsets, delivery_count, .. }, .. } => {
                let last = offsets.end.plus(-1);
                format!("delivers offsets {} to {last} to {member} with delivery count {delivery_count}", offsets.start)
            }
            // No rule checks the other facts.
            _ => "acts".to_owned(),
        };
        StoryLine { id: self.after, at_ns: self.at_ns, host: Arc::clone(&self.host), text }
    }

    fn partition(&self) -> Option<TopicPartition> {
        self.what.clone().partition_mut().map(|partition| partition.clone())
    }

    fn written_record(&self) -> Option<(TopicPartition, Offset)> {
        let Fact::BatchWritten { partition, base, .. } = &self.what else { return None };
        Some((partition.clone(), *base))
    }
}

/// The step of a node that should have acted by now.
pub struct Overdue<'a> {
    /// The number of the last event.
    pub after: u64,
    pub at: Time,
    pub host: &'a Arc<str>,
}

impl Event for Overdue<'_> {
    fn story_line(&self) -> StoryLine {
        StoryLine { id: self.after, at_ns: self.at.0, host: Arc::clone(self.host), text: "has not acted".to_owned() }
    }

    fn partition(&self) -> Option<TopicPartition> {
        None
    }
}
