//! The judge of one step of one share-partition.

use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use check::Reason;
use check::lost::GROUP_CROSSED;
use protocol::run_time::Time;
use protocol::{Str, TopicPartition};

use crate::ledger::Ledger;
use crate::rules::groups::state::Groups;
use crate::rules::judge::{Judge, Promise};
use crate::rules::model::cluster::Cluster;
use crate::rules::model::replica::Replica;
use crate::rules::reasons::DELETED;
use crate::rules::ruling::Unknown;
use crate::rules::shares::source::Source;
use crate::rules::shares::state::{Key, Leader, SharePartition};
use crate::stopwatch::TIMER_STEP;

/// A step of a broker.
#[derive(Clone, Copy)]
pub struct Step<'a> {
    /// `None` if another process has the node's id. What it does still counts for the group.
    pub judge: Option<Judge<'a>>,
    pub host: &'a Arc<str>,
    pub now: Time,
    pub cluster: &'a Cluster,
    pub groups: &'a Groups,
    pub ledger: &'a Ledger,
}

pub struct Subject<'a> {
    pub step: Step<'a>,
    group: Str,
    /// The partition that the group reads, by the name that checkers use.
    partition: Option<TopicPartition>,
    home: Option<TopicPartition>,
    has_unknown_state: bool,
    is_deleted: bool,
}

impl<'a> Subject<'a> {
    pub fn new(step: Step<'a>, key: &Key, share: &SharePartition) -> Self {
        let topic = step.cluster.topics.get(&key.topic_id);
        Self {
            step,
            group: key.group.clone(),
            partition: topic.map(|topic| TopicPartition::new(topic.clone(), key.partition)),
            home: share.home.clone(),
            has_unknown_state: share.has_unknown_state,
            is_deleted: step.cluster.deleted.contains(&key.topic_id),
        }
    }

    pub fn judge(&self) -> Option<Judge<'_>> {
        let judge = self.step.judge?.about("group", &self.group);
        Some(self.partition.as_ref().map_or(judge, |partition| judge.on(partition)))
    }

    pub fn unjudged(&self, promise: Promise, unknown: Unknown) {
        if let Some(judge) = self.step.judge {
            judge.unjudged(promise, unknown);
        }
    }

    /// The log that the group reads. Without it an item of this promise is counted as not judged.
    pub fn source(&self, promise: Promise) -> Option<Source<'a>> {
        let source = self.partition.as_ref().and_then(|partition| {
            Some(Source { log: self.step.cluster.logs.get(partition)?, ledger: self.step.ledger.logs.get(partition)? })
        });
        if source.is_none() {
            self.unjudged(promise, Unknown::Topic);
        }
        source
    }

    /// The node's replica of that log.
    pub fn replica(&self) -> Option<&'a Replica> {
        let partition = self.partition.as_ref()?;
        self.step.cluster.replica(self.step.judge?.node.id, partition).filter(|it| it.partition == *partition)
    }

    /// Whether the node still has this share-partition.
    pub fn keeps(&self, leader: &Leader) -> bool {
        let leads_since = self.replica().and_then(Replica::leads_since);
        !leader.is_dropped && leads_since.is_some_and(|since| since <= leader.loaded_at)
    }

    /// Whether a timer of the host that was set at this time or later may have ended.
    pub fn has_passed(&self, since: Time, timeout: Duration) -> bool {
        let stopwatch = self.step.cluster.stopwatches.of(self.step.host);
        stopwatch.has_passed(since, timeout.saturating_sub(TIMER_STEP), self.step.now)
    }

    /// Judges a rule about the memory of one process, which holds across borders too.
    #[track_caller]
    pub fn require_always(&self, promise: Promise, holds: bool, claim: &str, detail: Arguments<'_>) {
        if let Some(judge) = self.judge() {
            judge.require(promise, holds, claim, detail);
        }
    }

    /// Judges a rule that rests on the history of the share-partition.
    #[track_caller]
    pub fn require(&self, promise: Promise, holds: bool, claim: &str, detail: Arguments<'_>) {
        self.require_unless(promise, holds, None, claim, detail);
    }

    #[track_caller]
    pub fn require_unless(
        &self,
        promise: Promise,
        holds: bool,
        excuse: Option<Reason>,
        claim: &str,
        detail: Arguments<'_>,
    ) {
        if let Some(judge) = self.judge() {
            let excuse = if holds { None } else { excuse.or_else(|| self.why_without_history()) };
            judge.require_unless(promise, holds, excuse, claim, detail);
        }
    }

    /// The excuse for work that is left undone.
    pub fn why_deleted(&self) -> Option<Reason> {
        self.is_deleted.then_some(DELETED)
    }

    fn why_without_history(&self) -> Option<Reason> {
        let of_group = self.step.groups.0.get(&self.group).map(|group| &group.home);
        for partition in self.partition.iter().chain(&self.home).chain(of_group) {
            if let Some(log) = self.step.ledger.logs.get(partition)
                && log.borders().next().is_some()
            {
                return Some(GROUP_CROSSED);
            }
        }
        self.has_unknown_state.then_some(Unknown::Log.into())
    }
}
