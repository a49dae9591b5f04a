//! The checker of one step of one share-partition.

use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use check::Reason;
use check::lost::GROUP_CROSSED;
use protocol::TopicPartition;
use protocol::run_time::Time;
use runtime::ShareLimits;

use crate::checks::groups::state::Groups;
use crate::checks::requests::judge::{Guarantee, Judge, ProtocolRule};
use crate::checks::requests::ruling::Unknown;
use crate::checks::security::Access;
use crate::checks::share_groups::losses::{self, Part, StateRecords};
use crate::checks::share_groups::settings;
use crate::checks::share_groups::source::Source;
use crate::checks::share_groups::state::{Key, Leader};
use crate::model::Model;
use crate::model::clock::TIMER_STEP;
use crate::model::replica::Replica;
use crate::reasons::DELETED;

/// A step of a broker.
#[derive(Clone, Copy)]
pub struct Step<'a> {
    /// `None` if another process has the node's id. What it does still counts for the group.
    pub judge: Option<Judge<'a>>,
    pub host: &'a Arc<str>,
    pub now: Time,
    pub model: &'a Model,
    pub access: &'a Access,
    pub groups: &'a Groups,
}

pub struct Subject<'a> {
    pub step: Step<'a>,
    pub key: Key,
    /// The partition that the group reads, by the name that checkers use.
    partition: Option<TopicPartition>,
    pub state_records: &'a StateRecords,
}

impl<'a> Subject<'a> {
    pub fn new(step: Step<'a>, key: &Key, state_records: &'a StateRecords) -> Self {
        let topic = step.model.topics.get(&key.topic_id);
        let partition = topic.map(|topic| TopicPartition::new(topic.clone(), key.partition));
        Self { step, key: key.clone(), partition, state_records }
    }

    /// The properties of the group at this node.
    pub fn settings(&self) -> Option<ShareLimits> {
        settings::in_force(self.step.access, self.step.judge?.node, &self.key.group)
    }

    pub fn judge(&self) -> Option<Judge<'_>> {
        let judge = self.step.judge?.about("group", &self.key.group);
        Some(self.partition.as_ref().map_or(judge, |partition| judge.on(partition)))
    }

    pub fn unchecked(&self, guarantee: Guarantee, unknown: Unknown) {
        if let Some(judge) = self.step.judge {
            judge.unchecked(guarantee, unknown);
        }
    }

    /// The log that the group reads. Without it an item of this guarantee is counted as not checked.
    pub fn source(&self, guarantee: Guarantee) -> Option<Source<'a>> {
        let source = self.known_source();
        if source.is_none() {
            self.unchecked(guarantee, Unknown::Topic);
        }
        source
    }

    /// The node's replica of that log.
    pub fn replica(&self) -> Option<&'a Replica> {
        let partition = self.partition.as_ref()?;
        self.step.model.replica(self.step.judge?.node.id, partition).filter(|it| it.partition == *partition)
    }

    /// Whether the node still has this share-partition.
    pub fn keeps(&self, leader: &Leader) -> bool {
        let leads_since = self.replica().and_then(Replica::leads_since);
        !leader.is_dropped && leads_since.is_some_and(|since| since <= leader.loaded_at)
    }

    /// Whether a timer of the host that was set at this time or later may have ended.
    pub fn has_passed(&self, since: Time, timeout: Duration) -> bool {
        let clock = self.step.model.clocks.of(self.step.host);
        clock.has_passed(since, timeout.saturating_sub(TIMER_STEP), self.step.now)
    }

    /// Checks a rule about the memory of one process, which holds across data-loss events too.
    #[track_caller]
    pub fn require_always(&self, holds: bool, rule: ProtocolRule, detail: Arguments<'_>) {
        if let Some(judge) = self.judge() {
            judge.require(holds, rule, detail);
        }
    }

    /// Checks a rule that rests on the stored state as a whole.
    #[track_caller]
    pub fn require(&self, holds: bool, rule: ProtocolRule, detail: Arguments<'_>) {
        self.require_unless(holds, || self.why_forgotten(), rule, detail);
    }

    /// Checks a rule about the records of the log, which these offsets break. The evidence names one before `detail`.
    #[track_caller]
    pub fn require_none(&self, wrong: impl Iterator<Item = i64>, rule: ProtocolRule, detail: Arguments<'_>) {
        self.require_none_unless(wrong, |_| None, rule, detail);
    }

    #[track_caller]
    pub fn require_none_unless(
        &self,
        wrong: impl Iterator<Item = i64>,
        exemption: impl Fn(i64) -> Option<Reason>,
        rule: ProtocolRule,
        detail: Arguments<'_>,
    ) {
        let Some(source) = self.source(rule.guarantee) else { return };
        let items = losses::items_of(source, wrong);
        if items.is_empty() {
            self.require_always(true, rule, detail);
        }
        for offset in items {
            let exemption = || exemption(offset).or_else(|| self.why_replaced(offset));
            self.require_unless(false, exemption, rule, format_args!("offset {offset}, {detail}"));
        }
    }

    #[track_caller]
    pub fn require_unless(
        &self,
        holds: bool,
        exemption: impl FnOnce() -> Option<Reason>,
        rule: ProtocolRule,
        detail: Arguments<'_>,
    ) {
        if let Some(judge) = self.judge() {
            judge.require_unless(holds, if holds { None } else { exemption() }, rule, detail);
        }
    }

    /// The exemption for work that is left undone.
    pub fn why_deleted(&self) -> Option<Reason> {
        self.step.model.deleted.contains_key(&self.key.topic_id).then_some(DELETED)
    }

    /// Why the share coordinator may lack the state as a whole.
    pub fn why_forgotten(&self) -> Option<Reason> {
        self.state_records.has_lost(self.step.model, &Part::Whole).then_some(GROUP_CROSSED)
    }

    /// Why a leader may have taken this offset for something else than the log now has there.
    pub fn why_replaced(&self, offset: i64) -> Option<Reason> {
        let is_lost = self.known_source().is_some_and(|source| losses::has_lost_record(source, offset));
        is_lost.then_some(GROUP_CROSSED).or_else(|| self.why_forgotten())
    }

    fn known_source(&self) -> Option<Source<'a>> {
        let partition = self.partition.as_ref()?;
        Some(Source {
            log: self.step.model.written_log(partition)?,
            committed: self.step.model.committed_log(partition)?,
        })
    }
}
