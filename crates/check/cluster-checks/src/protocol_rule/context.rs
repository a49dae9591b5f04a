//! The context in which a protocol rule runs. It counts the checked items, and builds the evidence of a violation.

use std::cell::RefCell;
use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use history::Seconds;
use history_checks::{Event, Reason, Rule, StoryLine, Tag, Tally, Violation};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};
use runtime::{Fact, ShareStep, WireMessage};

use crate::event::{MessageTimes, StampedFact, nodes};
use crate::model::Model;
use crate::model::clock::{AdjustedClock, Deadline, Restart, TIMER_STEP};
use crate::model::node::Node;
use crate::model::replica::Replica;
use crate::protocol_rule::name::Name;

pub use crate::model::clock::SLACK;

history_checks::reasons! {
    /// Used by `answered-in-time`. Covers an action that is late while the disk is full.
    DISK_FULL: Unchecked = "disk-full", "deadlines do not apply while the host's disk is full";
    /// Covers the items of the rules about requests that are not judged on other brokers.
    NEEDS_INSIDE: Unchecked = "needs-inside", "the rule needs what only the node itself knows";
}

/// The checks to which protocol rules belong. A rule's name begins with the slug of its check.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Guarantee {
    /// A node rejects a request with a stale epoch or generation, or for a role that the node does not have.
    StaleRefused,
    /// A node does not reject a valid request, and does not evict a member or broker without a reason.
    ValidAccepted,
    /// A node acknowledges or acts on a change only after the change is committed.
    CommittedFirst,
    /// Epochs and generations change only in the steps that the protocol allows.
    EpochSteps,
    /// A node responds, and acts on an expired timer, before the deadline.
    AnsweredInTime,
    /// An incremental fetch session reports every change of its partitions.
    FetchSessions,
    /// A response matches a state that the replica or coordinator had during the request.
    ResponsesMatchState,
    /// A node allows and denies operations as its ACLs say.
    Authorized,
    /// A node serves a SASL connection only while the connection is authenticated.
    Authenticated,
    /// A client is throttled as long as its quota requires, and no longer.
    QuotasKept,
    /// A share group does not deliver a record again after its acknowledgement.
    ShareDone,
    /// Only one member of a share group holds the lock of a record at a time.
    ShareExclusive,
    /// Only the member that holds the lock of a record can acknowledge the record.
    ShareOwner,
    /// The delivery count of a record rises by one with each delivery, up to the limit.
    ShareCount,
    /// A share group eventually delivers every record.
    ShareComplete,
    /// The start offset of a share-partition passes only records that are finished.
    ShareStart,
    /// A share group delivers only records that are committed in the log.
    ShareTrue,
    /// A share-partition has no more records in flight than its limit.
    ShareWindow,
    /// Replaying `__share_group_state` gives the state that the share coordinator has acknowledged.
    ShareReplay,
}

pub(crate) const GUARANTEE_COUNT: usize = Guarantee::ShareReplay as usize + 1;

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
            b"stale-refused" => Guarantee::StaleRefused,
            b"valid-accepted" => Guarantee::ValidAccepted,
            b"committed-first" => Guarantee::CommittedFirst,
            b"epoch-steps" => Guarantee::EpochSteps,
            b"answered-in-time" => Guarantee::AnsweredInTime,
            b"fetch-sessions" => Guarantee::FetchSessions,
            b"responses-match-state" => Guarantee::ResponsesMatchState,
            b"authorized" => Guarantee::Authorized,
            b"authenticated" => Guarantee::Authenticated,
            b"quotas-kept" => Guarantee::QuotasKept,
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

/// Like `history_checks::rules!`, but each constant is a [`ProtocolRule`].
macro_rules! declare_protocol_rules {
    ($(
        $(#[doc = $doc:literal])*
        $vis:vis $constant:ident = $name:literal, $message:literal $(, tags: $tags:tt)?;
    )+) => {
        mod declarations {
            history_checks::rules!($($(#[doc = $doc])* pub(super) $constant = $name, $message $(, tags: $tags)?;)+);
        }

        $($vis const $constant: $crate::protocol_rule::context::ProtocolRule =
            $crate::protocol_rule::context::ProtocolRule::new(declarations::$constant);)+

        pub(crate) const RULES: &[&history_checks::Rule] = declarations::RULES;
    };
}
pub(crate) use declare_protocol_rules as rules;

/// The counts and the first violation of each protocol check, indexed by [`Guarantee`].
pub type Tallies = RefCell<[Tally; GUARANTEE_COUNT]>;

/// The context for checking one step of one node.
///
/// The context knows the node, the request, the partition and the group of the step, and adds them to the evidence of
/// a violation. So a rule passes only its condition, its constant and the values that show the violation.
#[derive(Clone, Copy)]
pub struct RuleContext<'a> {
    pub model: &'a Model,
    pub node: &'a Node,
    pub now: Time,
    tallies: &'a Tallies,
    step: &'a dyn Event,
    /// The request, if the step is a response.
    request: Option<&'a WireMessage>,
    pub partition: Option<&'a TopicPartition>,
    /// The names for the evidence, such as the group and the member.
    names: [Option<Name<'a>>; 2],
    /// The latest event that restarts the deadline of this step only, such as the end of quota throttling.
    restart: Option<Restart>,
    /// An earlier time that the failure timeline should show.
    timeline_time: Option<Time>,
    /// A record that the failure timeline should follow.
    offset: Option<Offset>,
}

impl<'a> RuleContext<'a> {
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
            timeline_time: None,
            offset: None,
        }
    }

    /// Sets the request to which this step responds.
    pub const fn with_request(self, request: &'a WireMessage) -> Self {
        Self { request: Some(request), ..self }
    }

    /// Sets the partition that the evidence names. Its leader changes also restart the deadlines.
    pub const fn with_partition(self, partition: &'a TopicPartition) -> Self {
        Self { partition: Some(partition), ..self }
    }

    /// Adds a name to the evidence. The first name is the group or transactional id, and the second is the member.
    pub fn with_name(mut self, name: Name<'a>) -> Self {
        let slot = if self.names[0].is_none() { &mut self.names[0] } else { &mut self.names[1] };
        *slot = Some(name);
        self
    }

    /// Makes the failure timeline of a violation show what happened around an earlier time.
    pub(crate) const fn with_timeline_time(self, at: Time) -> Self {
        Self { timeline_time: Some(at), ..self }
    }

    /// Makes the failure timeline of a violation follow a record of the partition.
    pub(crate) const fn with_timeline_offset(self, offset: Offset) -> Self {
        Self { offset: Some(offset), ..self }
    }

    /// Restarts the deadlines of this step at an event, unless a later event already restarts them.
    pub fn with_restart(mut self, restart: Option<Restart>) -> Self {
        if restart.map(|it| it.at) > self.restart.map(|it| it.at) {
            self.restart = restart;
        }
        self
    }

    /// The node's replica of a partition. `name` has the topic name that clients use.
    pub fn replica(&self, name: &TopicPartition) -> Option<&'a Replica> {
        self.model.replica_by_client_name(self.node, name)
    }

    /// The fault-adjusted clock of the node's host.
    pub fn clock(&self) -> &'a AdjustedClock {
        self.model.clocks.for_host(&self.node.host)
    }

    /// The reading of the node's monotonic clock, which may drift, at a simulated time.
    pub(crate) fn monotonic_time_at(&self, at: Time) -> Time {
        self.clock().monotonic.reading_at(at)
    }

    /// Counts one item of a check as exempted or unchecked, for the given reason.
    pub fn exempt(&self, guarantee: Guarantee, reason: Reason) {
        self.tallies.borrow_mut()[guarantee as usize].exempt(1, reason);
    }

    /// Counts one checked item, and reports a violation of `rule` unless `holds`. `detail` describes the violation.
    #[track_caller]
    pub fn require(&self, holds: bool, rule: ProtocolRule, detail: Arguments<'_>) {
        self.require_unless(holds, None, rule, detail);
    }

    /// Like [`Self::require`]. `exemption` names an observed event that allows a violation.
    #[track_caller]
    pub(crate) fn require_unless(
        &self,
        holds: bool,
        exemption: Option<Reason>,
        rule: ProtocolRule,
        detail: Arguments<'_>,
    ) {
        if self.model.is_outside && !rule.declaration.tags.contains(&Tag::Outside) {
            self.exempt(rule.guarantee, NEEDS_INSIDE);
        } else if holds {
            self.tallies.borrow_mut()[rule.guarantee as usize].checked += 1;
        } else {
            self.violation_unless(exemption, rule, detail);
        }
    }

    #[cold]
    #[track_caller]
    fn violation_unless(&self, exemption: Option<Reason>, rule: ProtocolRule, detail: Arguments<'_>) {
        match exemption {
            Some(reason) => self.exempt(rule.guarantee, reason),
            None => self.record_violation(rule.guarantee, self.build_violation(rule, detail)),
        }
    }

    /// Checks a deadline: at most `bound` plus [`SLACK`] may have passed since `since`, by the fault-adjusted clock.
    #[track_caller]
    pub fn require_within(&self, since: Time, bound: Duration, rule: ProtocolRule, detail: Arguments<'_>) {
        self.require_within_unless(since, bound, None, rule, detail);
    }

    /// Like [`Self::require_within`]. `exemption` names an observed event after which the node need not act.
    #[track_caller]
    pub(crate) fn require_within_unless(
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
            if self.node.write_too_large_at >= Some(since) && self.now > self.clock().deadline(since, bound, []).at {
                instrument::sometimes!("deadline_extended_by_large_change");
            }
            return self.require(true, rule, detail);
        }

        let deadline = self.deadline(since, bound);
        let detail =
            format_args!("{detail}; due at {}; the fault-adjusted timer {deadline}", Seconds((since + bound).0));
        self.with_timeline_time(self.timeline_time.unwrap_or(since)).require_unless(false, exemption, rule, detail);
    }

    /// Whether an action at `at` meets the deadline of a wait that began at `since` and may take `bound`.
    pub(crate) fn is_in_time(&self, at: Time, since: Time, bound: Duration) -> bool {
        at <= since + bound + SLACK || at <= self.deadline(since, bound).at
    }

    /// The deadline of a wait that began at `since` and may take `bound`. The wait restarts when the replica gets a new
    /// role, and when the request has had to wait for memory.
    pub fn deadline(&self, since: Time, bound: Duration) -> Deadline {
        let clock = self.clock();
        let partition_restart = self.partition.and_then(|partition| clock.last_restart_of(partition));
        let got_memory_at = self.request.and_then(|request| self.model.got_memory_at(self.node.id, request));
        let memory_restart = got_memory_at.map(|at| Restart { at, why: "a wait for memory" });
        clock.deadline(since, bound, [self.restart, partition_restart, memory_restart].into_iter().flatten())
    }

    /// Whether a timer that was set at `since` or later may have expired by now, by the node's own clock.
    pub(crate) fn may_have_expired(&self, since: Time, timeout: Duration) -> bool {
        self.clock().may_have_elapsed(since, timeout.saturating_sub(TIMER_STEP), self.now)
    }

    /// Builds a violation without reporting it. A rule whose violation only a later step can confirm keeps the result,
    /// and then passes it to [`Self::record_violation`].
    #[cold]
    #[track_caller]
    pub(crate) fn build_violation(&self, rule: ProtocolRule, detail: Arguments<'_>) -> Violation {
        let mut violation = Violation::of(rule.declaration);
        violation.partition = self.partition.cloned();
        violation.evidence.extend(self.partition.map(|partition| ("partition", partition.to_string())));
        for name in self.names.into_iter().flatten() {
            violation = name.add_to(violation);
        }

        // If the node read the request earlier, the failure timeline shows that step too.
        if let Some(request) = self.request
            && let Some(read_at) = request.read_at()
            && read_at < self.now
        {
            let text = format!("reads {}", describe_message(request, "from", &request.route.from));
            violation.story.push(StoryLine { id: 0, at_ns: read_at.0, host: Arc::clone(&self.node.host), text });
        }

        let violation = violation.about_times(self.timeline_time.map(|at| at.0)).about_offsets(self.offset);
        let mut violation = violation.with("wrong", detail.to_string()).at(&self.step);
        if let Some(line) = violation.story.last_mut() {
            line.text = format!("{}: {detail}", line.text);
        }
        violation.with("when", format!("{} on {}", Seconds(self.now.0), self.node.host))
    }

    #[cold]
    pub fn record_violation(&self, guarantee: Guarantee, violation: Violation) {
        let tally = &mut self.tallies.borrow_mut()[guarantee as usize];
        tally.checked += 1;
        tally.record_violation(|| violation);
    }
}

/// Names a message for the failure timeline, as in "Fetch v12 request from b2".
fn describe_message(message: &WireMessage, preposition: &str, peer: &str) -> String {
    let kind = if message.frame.is_answer { "response" } else { "request" };
    format!("{} v{} {kind} {preposition} {peer}", message.frame.api, message.version)
}

impl Event for StampedFact {
    fn story_line(&self) -> StoryLine {
        let text = match &self.what {
            Fact::MessageWritten(message) => format!("writes {}", describe_message(message, "to", &message.route.to)),
            Fact::MessageRead(message) => format!("reads {}", describe_message(message, "from", &message.route.from)),
            Fact::RequestAbandoned(request) => {
                format!("has not answered {}", describe_message(request, "from", &request.route.from))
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

/// Stands in for the offending event when a node has missed a deadline, because then nothing has happened.
pub struct Overdue<'a> {
    /// The id of the last event before the missed deadline was noticed.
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
