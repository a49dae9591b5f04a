//! What members of both protocols have in common, and what they tell the model.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use history_checks::Rule;
use protocol::messages::OffsetCommitRequest;
use protocol::run_time::Time;
use protocol::{ErrorCode, Str};
use rand::RngExt;
use runtime::lock;

use super::group::{Group, Subscription};
use super::model::{GroupModel, Membership, Partitions, Removal};
use crate::caller::{Caller, Question, To};
use crate::verdict::{Span, Verdict, among, default};

history_checks::rules! {
    COMMIT_ERROR = "api-conduct/commit-error", "OffsetCommit returned an unexpected error code", tags: [Offsets];
}

/// The errors that tell a member that it is none.
pub(crate) const NO_MEMBER: [ErrorCode; 3] =
    [ErrorCode::UnknownMemberId, ErrorCode::FencedInstanceId, ErrorCode::GroupIdNotFound];

/// The errors that tell a member that its generation or epoch is not the present one.
pub(crate) const OTHER_EPOCH: [ErrorCode; 3] =
    [ErrorCode::IllegalGeneration, ErrorCode::StaleMemberEpoch, ErrorCode::FencedMemberEpoch];

/// Kafka resolves the patterns of a group at most once in this time.
const RESOLUTIONS: Duration = Duration::from_secs(10);

/// What a member will not do when it is next asked to.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub enum Omission {
    #[default]
    Nothing,
    /// Join again, or give up partitions.
    Yielding,
    Syncing,
}

/// Who a member is for its coordinator.
#[derive(Clone, Default)]
pub struct Identity {
    /// Empty if it has none.
    pub id: Str,
    pub instance: Option<Str>,
    pub is_classic: bool,
    /// Its generation or member epoch.
    pub epoch: i32,
}

/// One life of a member, from its first request until it leaves or is removed.
#[derive(Default)]
pub struct Life {
    pub who: Identity,
    pub is_admitted: bool,
    pub session_ms: i32,
    pub rebalance_ms: i32,
    pub subscription: Subscription,
    pub owned: Partitions,
    /// Whether it has to join again, or to send all its fields. While a classic member stalls, it means only that it
    /// has heard of a rebalance.
    pub has_news: bool,
    pub omission: Omission,
    /// Until when it only sends heartbeats.
    pub stalls_until: Time,
    /// Classic: the names of its protocols, whether it has the assignment of its generation, and the numbers of
    /// partitions by which it has assigned as the leader.
    pub protocols: Vec<&'static str>,
    pub is_synced: bool,
    pub assigned_by: Option<Vec<i32>>,
    /// When it sent the first JoinGroup request since its last generation. The next one began no earlier, unless the
    /// member is static.
    pub joins_since: Option<Time>,
    /// KIP-848: how many responses it has missed since the last one.
    pub missed: u32,
    pub assignor: Option<Str>,
    pub has_new_pattern: bool,
}

pub struct Member {
    pub caller: Caller,
    pub group: Arc<Group>,
    pub life: Life,
}

/// A timeout of the protocol.
pub fn millis(ms: i32) -> Duration {
    Duration::from_millis(ms.unsigned_abs().into())
}

impl Member {
    /// Begins a new life, which has not joined yet.
    pub fn begin(&mut self, is_classic: bool, instance: Option<Str>, by_pattern: bool) {
        // A static member may take over the place of a leader, with its assignment.
        let assigned_by = if is_classic && instance.is_some() { self.life.assigned_by.take() } else { None };
        self.life = Life { who: Identity { instance, is_classic, ..default() }, assigned_by, ..default() };
        self.draw(by_pattern);
        self.disturb(Duration::ZERO);
    }

    /// Changes what the member asks for.
    pub fn resubscribe(&mut self, by_pattern: bool) {
        self.draw(by_pattern);
        self.membership(|membership| membership.subscribed = None);
        self.disturb(Duration::ZERO);
    }

    /// Draws a subscription, protocols and an assignor, and the first time the timeouts.
    pub fn draw(&mut self, by_pattern: bool) {
        let least = i32::try_from(self.group.timeout.as_millis()).unwrap_or(i32::MAX / 2);
        if self.life.session_ms == 0 {
            self.life.session_ms = self.caller.rng.random_range(least..=2 * least);
            self.life.rebalance_ms = self.caller.rng.random_range(least..=2 * least);
        }
        let by_pattern = by_pattern && !self.life.who.is_classic;
        let had_pattern = self.life.subscription.pattern.is_some();
        let mut subscription = self.group.subscription(&mut self.caller, by_pattern);
        if had_pattern {
            subscription.pattern.get_or_insert_default();
        }
        self.life.subscription = subscription;
        self.life.protocols = self.caller.pick(&[&["range"][..], &["sticky", "range"], &["range", "sticky"]]).to_vec();
        self.life.assignor = self.caller.pick(&[None, None, Some("uniform"), Some("range")]).map(Str::from);
        self.life.has_news = true;
        self.life.has_new_pattern = by_pattern;
    }

    /// The member is about to tell its coordinator of a pattern. Only the first one of a group is resolved at once.
    pub(crate) fn sends_pattern(&self) {
        let is_further = std::mem::replace(&mut *lock(&self.group.has_had_pattern), true);
        self.disturb(if is_further { RESOLUTIONS } else { Duration::ZERO });
    }

    pub fn disturb(&self, hold: Duration) {
        self.group.model(|model| model.disturb(self.caller.now(), hold));
    }

    /// The group may have a member of which nobody knows.
    pub(crate) fn note_unknown_member(&self) {
        self.group.model(|model| model.note_unknown_member(self.caller.now(), self.group.unknown_member_hold()));
    }

    pub fn membership(&self, change: impl FnOnce(&mut Membership)) {
        self.group.model(|model| model.members.get_mut(&self.life.who.id).map(change));
    }

    /// Checks the last response by the model.
    pub fn judge(&self, rule: impl FnOnce(&mut GroupModel, &Str, Span) -> Verdict) -> Option<()> {
        self.caller.judge(self.group.model(|model| rule(model, &self.life.who.id, self.caller.span)))
    }

    /// Asks the coordinator. Returns a definite response with its code.
    pub async fn ask<R: Question>(
        &mut self,
        versions: RangeInclusive<i16>,
        request: R,
        code_of: fn(&R::Response) -> i16,
    ) -> Option<(ErrorCode, R::Response)> {
        let response = self.caller.ask_in(To::Group(&self.group.name), versions, request).await;
        let definite = response.and_then(|response| Some((self.caller.definite(code_of(&response))?, response)));
        if definite.is_none() {
            // A new coordinator gives a session to every member that its log has.
            self.note_unknown_member();
        }
        definite
    }

    /// The coordinator has admitted the member with the last response.
    pub fn admit(&mut self) -> Option<()> {
        let Life { who, session_ms, rebalance_ms, .. } = &self.life;
        let span = self.caller.span;
        let membership = Membership {
            instance: who.instance.clone(),
            is_classic: who.is_classic,
            session: if who.is_classic { millis(*session_ms) } else { self.group.session },
            rebalance: millis(*rebalance_ms),
            admitted: span,
            is_durable: !who.is_classic,
            renewed: span.sent,
            unhurried: span.sent,
            ..default()
        };
        self.life.is_admitted = true;
        self.judge(|model, id, _| model.admit(id, membership))
    }

    /// The coordinator has acknowledged the subscription.
    pub(crate) fn confirm_subscription(&mut self) {
        let Subscription { topics, pattern, .. } = &self.life.subscription;
        let is_by_name = pattern.as_ref().is_none_or(|it| it.is_empty());
        self.membership(|membership| {
            membership.topics = topics.clone();
            if is_by_name {
                membership.subscribed.get_or_insert(self.caller.span.heard);
            }
        });
        self.life.has_news = false;
    }

    pub fn own(&mut self, partitions: Partitions) -> Option<()> {
        self.life.owned = partitions;
        self.judge(|model, id, span| model.grant(id, &self.life.owned, span.heard))
    }

    pub fn release(&mut self) {
        self.life.owned.clear();
        self.membership(|membership| membership.owned.clear());
    }

    /// The coordinator has told the member that it is none.
    pub fn lose(&mut self) {
        self.judge(GroupModel::refused);
        self.life.is_admitted = false;
        self.disturb(Duration::ZERO);
    }

    /// The member ends without a word.
    pub(crate) fn vanish(&mut self) {
        self.group.model(|model| model.members.remove(&self.life.who.id));
        self.life.is_admitted = false;
        self.note_unknown_member();
    }

    pub(crate) fn is_stalling(&self) -> bool {
        self.life.stalls_until > Time::ZERO
    }

    /// From now on the member only sends heartbeats. If there is a rule, it must be removed within `timeout`.
    pub fn stall(&mut self, timeout: Duration, rule: Option<&'static Rule>) {
        let due = self.caller.span.heard + timeout;
        let since = self.caller.span.sent;
        let removal = rule.map(|rule| Removal { due, since, rule, is_of_session: false });
        self.membership(|membership| membership.due = removal);
        self.life.omission = Omission::Nothing;
        self.life.stalls_until = due + 2 * self.group.timeout;
    }

    pub(crate) fn end_stall(&mut self) {
        self.membership(|membership| membership.due = None);
        self.life.stalls_until = Time::ZERO;
        self.life.has_news = true;
    }

    /// Commits under an identity, which may be a former one or have a wrong epoch.
    pub async fn commit(&mut self, who: &Identity) -> Option<ErrorCode> {
        let request = OffsetCommitRequest {
            generation_id_or_member_epoch: who.epoch,
            member_id: who.id.clone(),
            group_instance_id: who.instance.clone(),
            ..default()
        };
        let mut offsets = self.group.take_offsets()?;
        let code = offsets.commit(&mut self.caller, if who.is_classic { 0 } else { 9 }, request).await;
        self.group.put_offsets(offsets);
        let permitted = [&[ErrorCode::None, ErrorCode::RebalanceInProgress][..], &NO_MEMBER, &OTHER_EPOCH].concat();
        self.caller.judge(among(code?, &permitted, COMMIT_ERROR))?;
        code
    }
}
