//! The context in which a rule checks one event of one share-partition, and reports the result.

use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use history_checks::Reason;
use history_checks::data_loss::GROUP_LOST_DATA;
use protocol::TopicPartition;
use protocol::run_time::Time;
use runtime::ShareLimits;

use crate::checks::groups::state::Groups;
use crate::checks::security::Access;
use crate::checks::share_groups::losses::{self, StatePart, StateRecords};
use crate::checks::share_groups::settings;
use crate::checks::share_groups::source::SourceLog;
use crate::checks::share_groups::state::{LeaderState, SharePartitionKey};
use crate::model::Model;
use crate::model::clock::TIMER_STEP;
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, ProtocolRule, RuleContext};
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::Unknown;
use crate::reasons::TOPIC_DELETED;

/// The broker, the time and the cluster model of the event that is being checked.
#[derive(Clone, Copy)]
pub struct EventContext<'a> {
    /// `None` if another process has taken over the node's id. The event is then not checked, but still updates the
    /// model of the group.
    pub rule_context: Option<RuleContext<'a>>,
    pub host: &'a Arc<str>,
    pub now: Time,
    pub model: &'a Model,
    pub access: &'a Access,
    pub groups: &'a Groups,
}

/// The share-partition that an event is about. Rules report through it, so that a violation names the group and the
/// partition, and the exemptions for data-loss events are applied.
pub struct PartitionContext<'a> {
    pub event: EventContext<'a>,
    pub key: SharePartitionKey,
    /// The partition that the group consumes, under the name that the cluster model uses. `None` if the topic id is
    /// unknown.
    partition: Option<TopicPartition>,
    pub state_records: &'a StateRecords,
}

impl<'a> PartitionContext<'a> {
    pub fn new(event: EventContext<'a>, key: &SharePartitionKey, state_records: &'a StateRecords) -> Self {
        let topic = event.model.topics.get(&key.topic_id);
        let partition = topic.map(|topic| TopicPartition::new(topic.clone(), key.partition));
        Self { event, key: key.clone(), partition, state_records }
    }

    /// The group's effective configuration on this broker.
    pub fn settings(&self) -> Option<ShareLimits> {
        settings::effective_limits(self.event.access, self.event.rule_context?.node, &self.key.group)
    }

    pub(crate) fn rule_context(&self) -> Option<RuleContext<'_>> {
        let rule_context = self.event.rule_context?.with_name(Name::Group(&self.key.group));
        Some(self.partition.as_ref().map_or(rule_context, |partition| rule_context.with_partition(partition)))
    }

    pub(crate) fn count_unchecked(&self, guarantee: Guarantee, unknown: Unknown) {
        if let Some(rule_context) = self.event.rule_context {
            rule_context.count_unchecked(guarantee, unknown);
        }
    }

    /// Returns the log that the group consumes. If the log is not known, counts one item of `guarantee` as unchecked.
    pub fn source(&self, guarantee: Guarantee) -> Option<SourceLog<'a>> {
        let source = self.known_source();
        if source.is_none() {
            self.count_unchecked(guarantee, Unknown::Topic);
        }
        source
    }

    /// This broker's replica of the partition that the group consumes.
    pub fn replica(&self) -> Option<&'a Replica> {
        let partition = self.partition.as_ref()?;
        self.event.model.replica(self.event.rule_context?.node.id, partition).filter(|it| it.partition == *partition)
    }

    /// Whether this broker still has the share-partition in memory: it has neither discarded the share-partition nor
    /// lost the leadership since the load.
    pub(crate) fn is_still_loaded(&self, leader: &LeaderState) -> bool {
        let leads_since = self.replica().and_then(Replica::leader_since);
        !leader.is_dropped && leads_since.is_some_and(|since| since <= leader.loaded_at)
    }

    /// Whether a timer of length `timeout` that this host started at `since` or later may have expired by now.
    pub(crate) fn may_have_expired(&self, since: Time, timeout: Duration) -> bool {
        let clock = self.event.model.clocks.for_host(self.event.host);
        clock.may_have_elapsed(since, timeout.saturating_sub(TIMER_STEP), self.event.now)
    }

    /// Checks a rule about the in-memory state of one process. A data-loss event does not exempt a violation.
    #[track_caller]
    pub(crate) fn require_always(&self, holds: bool, rule: ProtocolRule, detail: Arguments<'_>) {
        if let Some(rule_context) = self.rule_context() {
            rule_context.require(holds, rule, detail);
        }
    }

    /// Checks a rule that depends on the stored state. A violation is exempt if a data-loss event lost that state.
    #[track_caller]
    pub fn require(&self, holds: bool, rule: ProtocolRule, detail: Arguments<'_>) {
        self.require_unless(holds, || self.lost_state_exemption(), rule, detail);
    }

    /// Checks a rule about individual records. `violating` yields the offsets that violate the rule. The evidence names
    /// the offset, followed by `detail`.
    #[track_caller]
    pub fn require_none(&self, violating: impl Iterator<Item = i64>, rule: ProtocolRule, detail: Arguments<'_>) {
        self.require_none_unless(violating, |_| None, rule, detail);
    }

    /// Like [`Self::require_none`], with an additional exemption for each offset.
    #[track_caller]
    pub(crate) fn require_none_unless(
        &self,
        violating: impl Iterator<Item = i64>,
        exemption: impl Fn(i64) -> Option<Reason>,
        rule: ProtocolRule,
        detail: Arguments<'_>,
    ) {
        let Some(source) = self.source(rule.guarantee) else { return };
        let items = losses::offsets_to_report(source, violating);
        if items.is_empty() {
            self.require_always(true, rule, detail);
        }
        for offset in items {
            let exemption = || exemption(offset).or_else(|| self.lost_record_exemption(offset));
            self.require_unless(false, exemption, rule, format_args!("offset {offset}, {detail}"));
        }
    }

    #[track_caller]
    pub(crate) fn require_unless(
        &self,
        holds: bool,
        exemption: impl FnOnce() -> Option<Reason>,
        rule: ProtocolRule,
        detail: Arguments<'_>,
    ) {
        if let Some(rule_context) = self.rule_context() {
            rule_context.require_unless(holds, if holds { None } else { exemption() }, rule, detail);
        }
    }

    /// The exemption for unfinished work on a topic that has been deleted.
    pub(crate) fn deleted_topic_exemption(&self) -> Option<Reason> {
        self.event.model.topics_deleted_at.contains_key(&self.key.topic_id).then_some(TOPIC_DELETED)
    }

    /// The exemption that applies if a data-loss event lost the share-partition's whole stored state.
    pub(crate) fn lost_state_exemption(&self) -> Option<Reason> {
        self.state_records.has_lost(self.event.model, &StatePart::Whole).then_some(GROUP_LOST_DATA)
    }

    /// The exemption that applies if a data-loss event lost the record at `offset` or the stored state. A leader may
    /// then have seen a different record at that offset than the log has now.
    pub(crate) fn lost_record_exemption(&self, offset: i64) -> Option<Reason> {
        let is_lost = self.known_source().is_some_and(|source| losses::has_lost_record(source, offset));
        is_lost.then_some(GROUP_LOST_DATA).or_else(|| self.lost_state_exemption())
    }

    fn known_source(&self) -> Option<SourceLog<'a>> {
        let partition = self.partition.as_ref()?;
        Some(SourceLog {
            log: self.event.model.written_log(partition)?,
            committed: self.event.model.committed_log(partition)?,
        })
    }
}
