//! Counts what the rules judge, and describes the first breach of each check.

use std::cell::RefCell;
use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use check::{Event, StoryLine, Tally, Violation};
use history::Seconds;
use protocol::TopicPartition;
use protocol::run_time::Time;
use runtime::{Fact, WireMessage};

use crate::event::{MessageTimes, StampedFact, nodes};
use crate::rules::model::cluster::{Cluster, Node};
use crate::rules::model::delays::Delays;
pub use crate::rules::model::limits::SLACK;
use crate::rules::model::limits::TIMER_STEP;

/// The checks of this folder.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Promise {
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
}

/// By [`Promise`].
pub type Tallies = RefCell<[Tally; 10]>;

/// Judges one step of one node. It knows what the step is about, so a rule gives only its claim and its figures.
#[derive(Clone, Copy)]
pub struct Judge<'a> {
    pub cluster: &'a Cluster,
    pub node: &'a Node,
    pub now: Time,
    tallies: &'a Tallies,
    step: &'a dyn Event,
    /// The request, if the step is a response.
    request: Option<&'a WireMessage>,
    partition: Option<&'a TopicPartition>,
    names: [Option<(&'static str, &'a str)>; 2],
}

impl<'a> Judge<'a> {
    pub fn new(cluster: &'a Cluster, node: &'a Node, now: Time, tallies: &'a Tallies, step: &'a dyn Event) -> Self {
        Self { cluster, node, now, tallies, step, request: None, partition: None, names: [None; 2] }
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

    pub fn delays(&self) -> &'a Delays {
        self.cluster.delays(&self.node.host)
    }

    /// What the node's monotonic clock showed at a time.
    pub fn shown(&self, at: Time) -> Time {
        self.delays().timers.shown(at)
    }

    /// Counts something that is not judged, because of an observed event.
    pub fn excuse(&self, promise: Promise, why: &'static str) {
        self.tallies.borrow_mut()[promise as usize].excuse(1, why);
    }

    /// Judges one rule. `detail` has the figures that show a breach.
    #[track_caller]
    pub fn require(&self, promise: Promise, holds: bool, claim: &str, detail: Arguments<'_>) {
        self.require_unless(promise, holds, None, claim, detail);
    }

    /// Like [`Self::require`]. `excuse` names an observed event that allows a breach.
    #[track_caller]
    pub fn require_unless(
        &self,
        promise: Promise,
        holds: bool,
        excuse: Option<&'static str>,
        claim: &str,
        detail: Arguments<'_>,
    ) {
        match excuse {
            _ if holds => self.tallies.borrow_mut()[promise as usize].judged += 1,
            Some(why) => self.excuse(promise, why),
            None => self.breach(promise, self.violation(claim, detail)),
        }
    }

    /// Judges that no more than `bound` has passed since a time. The bound grows by what the node's clock has
    /// lost, and does not end while the node is hindered.
    #[track_caller]
    pub fn within(&self, since: Time, bound: Duration, claim: &str, detail: Arguments<'_>) {
        self.within_unless(since, bound, None, claim, detail);
    }

    /// Like [`Self::within`]. `later` is a time until which an observed event excuses the node, and that event.
    #[track_caller]
    pub fn within_unless(
        &self,
        since: Time,
        bound: Duration,
        later: Option<(Time, &'static str)>,
        claim: &str,
        detail: Arguments<'_>,
    ) {
        let due_at = since + bound;
        let is_by = |at: Time| self.now <= at + SLACK;
        let excuse = if is_by(due_at) {
            None
        } else if let Some((_, why)) = later.filter(|(until, _)| is_by(*until)) {
            Some(why)
        } else if is_by(self.delays().slow_until()) {
            Some(SLOW)
        } else {
            let ends_at = later.map_or(due_at, |(until, _)| until.max(due_at));
            let lost = self.delays().timers.lost(ends_at - bound, self.now);
            (!bound.is_zero() && is_by(ends_at + lost)).then_some(DRIFT)
        };
        let detail = format_args!("{detail}; due at {}", Seconds(due_at.0));
        self.require_unless(Promise::Prompt, is_by(due_at), excuse, claim, detail);
    }

    /// Until when the quorum wrote its state, and so did nothing else. Writes that began when a response was late
    /// already explain nothing.
    pub fn quorum_held(&self, due_at: Time) -> Option<(Time, &'static str)> {
        let (first_at, last_at) = self.node.voter.writes?;
        let late_at = due_at.max(self.delays().slow_until()) + SLACK;
        (first_at <= late_at).then_some((last_at, "the node was writing its quorum state"))
    }

    /// Why a timer that was set at this time or later may have ended: the node's clock has gained the rest.
    pub fn why_early(&self, since: Time, timeout: Duration) -> Option<&'static str> {
        self.why_early_at(self.now, since, timeout)
    }

    /// Like [`Self::why_early`], for a timer that had ended at `ended_at`.
    pub fn why_early_at(&self, ended_at: Time, since: Time, timeout: Duration) -> Option<&'static str> {
        let gained = self.delays().timers.gained(since, ended_at);
        (!gained.is_zero() && ended_at + gained + TIMER_STEP >= since + timeout).then_some(DRIFT)
    }

    /// Why the node may have handled late what reached it shortly before this time, or afterwards.
    pub fn why_slow(&self, since: Time) -> Option<&'static str> {
        (self.delays().slow_until() > since - SLACK).then_some(SLOW)
    }

    /// Describes a breach. Only a later step may prove it: see [`Self::breach`].
    #[track_caller]
    pub fn violation(&self, claim: &str, detail: Arguments<'_>) -> Violation {
        let mut violation = Violation::new(claim);
        violation.partition = self.partition.cloned();
        violation.evidence.extend(self.partition.map(|partition| ("partition", partition.to_string())));
        violation.evidence.extend(self.names.iter().flatten().map(|(label, name)| (*label, (*name).to_owned())));
        if let Some(request) = self.request
            && let Some(read_at) = request.read_at()
            && read_at < self.now
        {
            let text = format!("reads {}", described(request, "from", &request.route.from));
            violation.story.push(StoryLine { id: 0, at_ns: read_at.0, host: Arc::clone(&self.node.host), text });
        }
        let mut violation = violation.with("wrong", detail.to_string()).at(&self.step);
        if let Some(line) = violation.story.last_mut() {
            line.text = format!("{}: {detail}", line.text);
        }
        violation.with("when", format!("{} on {}", Seconds(self.now.0), self.node.host))
    }

    pub fn breach(&self, promise: Promise, violation: Violation) {
        let tally = &mut self.tallies.borrow_mut()[promise as usize];
        tally.judged += 1;
        tally.breach(|| violation);
    }
}

/// When the last wait of a connection for a quota ends.
#[derive(Clone, Copy)]
pub struct Muted(pub Option<Time>);

impl Muted {
    /// For [`Judge::within_unless`]: a bound begins when the wait is over.
    pub fn excuse(self, bound: Duration) -> Option<(Time, &'static str)> {
        Some((self.0? + bound, "a quota had muted the connection"))
    }
}

pub const DELETED: &str = "the topic was deleted";
const SLOW: &str = "the host was paused or busy, or its disk failed";
const DRIFT: &str = "the host's timers drifted";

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
            Fact::IsrProposed { partition, isr } => format!("asks for isr {partition} {}", nodes(isr)),
            Fact::CheckpointWritten { file, .. } => format!("writes {file}"),
            Fact::CleanerGaveUp { partition, .. } => format!("gives up the cleaning of {partition}"),
            Fact::Coordinator { partition, .. } => format!("acts as the coordinator of {partition}"),
            // No rule judges the other facts.
            _ => "acts".to_owned(),
        };
        StoryLine { id: self.after, at_ns: self.at_ns, host: Arc::clone(&self.host), text }
    }

    fn partition(&self) -> Option<TopicPartition> {
        self.what.clone().partition_mut().map(|partition| partition.clone())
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
