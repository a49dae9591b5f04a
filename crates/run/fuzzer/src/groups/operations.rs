//! What a member does wrong, and its life from one heartbeat to the next.

use std::time::Duration;

use protocol::messages::SyncGroupRequest;
use protocol::run_time::{Time, nanos};
use protocol::{ErrorCode, Str};
use rand::RngExt;

use super::classic::CONSUMER;
use super::consumer::{LEAVES, PAUSES};
use super::member::{Identity, Member, NO_MEMBER, OTHER_EPOCH, Omission, millis};
use super::model::{INSTANCE, Removal};
use crate::caller::{ANY_VERSION, To};
use crate::verdict::{PROMPT, among, default};

history_checks::rules! {
    UNKNOWN_GROUP_EPOCH = "api-conduct/unknown-group-epoch",
        "a request with a generation or epoch that the group never had was not rejected", tags: [Group];
    LEAVE_ERROR = "api-conduct/leave-error", "leaving a group returned an unexpected error code", tags: [Member];
    pub(super) SILENT_MEMBER = "api-conduct/silent-member",
        "a member that stopped sending heartbeats was not evicted", tags: [Group];
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    Commit,
    Leave,
    /// It ends without a word.
    Vanish,
    /// It is silent for longer than its session, and goes on.
    MissSession,
    Refuse(Omission),
    Resubscribe,
    /// It joins again although nobody has asked it to.
    Rejoin,
    /// It does not wait for a response, and sends the request again.
    Repeat,
    /// A new member takes its instance id.
    Twin,
    WrongEpoch,
    /// Not an act of its own: members may subscribe by patterns.
    Pattern,
}

pub(crate) const ACTS: &[Operation] = &[
    Operation::Leave,
    Operation::Vanish,
    Operation::MissSession,
    Operation::Refuse(Omission::Yielding),
    Operation::Refuse(Omission::Syncing),
    Operation::Resubscribe,
    Operation::Resubscribe,
    Operation::Rejoin,
    Operation::Repeat,
    Operation::Twin,
    Operation::WrongEpoch,
    Operation::Pattern,
];

/// How the members of a group behave for a while.
pub struct Episode {
    pub acts: Vec<Operation>,
    /// Whether a new member may be a classic one, and whether a static one, each with its likelihood.
    pub classic: &'static [bool],
    pub statics: &'static [bool],
    /// Until then members misbehave. Afterwards they wait until the group has settled, at most until the end.
    pub calm_at: Time,
    pub end: Time,
}

impl Member {
    /// Lives one life after the other until the episode is over.
    pub async fn run(mut self, episode: &Episode) {
        let instance = self.caller.new_name(INSTANCE);
        let wait = self.caller.pick(&[Duration::ZERO, Duration::ZERO, self.group.timeout / 4, self.group.longest()]);
        self.caller.sleep(wait).await;
        while !self.is_over(episode) {
            let misbehaves = self.caller.now() < episode.calm_at;
            if !self.life.is_admitted {
                let instance = self.caller.pick(episode.statics).then(|| instance.clone());
                self.enter(episode, instance).await;
            } else if misbehaves && !self.is_stalling() && self.caller.one_in(3) {
                let act = self.caller.pick(&episode.acts);
                self.act(act, episode).await;
            } else {
                self.life.omission = if misbehaves { self.life.omission } else { Omission::Nothing };
                self.beat().await;
            }
            let interval = if self.life.has_news && !self.is_stalling() {
                self.group.timeout / 10
            } else {
                self.group.timeout / 2
            };
            let pause = self.caller.rng.random_range(nanos(interval / 2)..=nanos(interval));
            self.caller.sleep(Duration::from_nanos(pause)).await;
        }
        if self.life.is_admitted {
            self.leave().await;
        }
    }

    fn is_over(&self, episode: &Episode) -> bool {
        let now = self.caller.now();
        let is_done = self.group.model(|model| {
            model.is_dissolved |= episode.calm_at < now && model.is_settled || episode.end < now;
            model.is_dissolved
        });
        is_done || self.caller.is_ended() || self.caller.has_violation()
    }

    /// Begins a new life, and tries a few times to join.
    async fn enter(&mut self, episode: &Episode, instance: Option<Str>) {
        let is_classic = self.caller.pick(episode.classic);
        let by_pattern = episode.acts.contains(&Operation::Pattern) && self.caller.one_in(2);
        self.begin(is_classic, instance, by_pattern);
        self.group.model(|model| model.enter(is_classic, self.caller.now()));
        self.beat().await;
        // A classic member that was given its id joins with it, or leaves, or never returns.
        if is_classic && !self.life.is_admitted && !self.life.who.id.is_empty() {
            let misbehaves = self.caller.now() < episode.calm_at && self.caller.one_in(3);
            match self.caller.pick(&episode.acts) {
                Operation::Vanish if misbehaves => self.note_unknown_member(),
                Operation::Leave if misbehaves => self.leave().await,
                _ => self.beat().await,
            }
        }
        self.group.model(|model| model.entering -= 1);
        self.disturb(Duration::ZERO);
        if !self.life.is_admitted {
            self.caller.sleep(self.group.timeout / 3).await;
        }
    }

    async fn beat(&mut self) {
        if self.is_stalling() {
            self.disturb(Duration::ZERO);
            if self.life.stalls_until < self.caller.now() {
                self.end_stall();
            }
        } else {
            // The leader of a classic group joins again when a topic has grown.
            self.life.has_news |= self.life.assigned_by.as_ref().is_some_and(|counts| *counts != self.group.counts());
        }
        if !self.life.who.is_classic {
            self.consumer_heartbeat(false).await;
        } else if self.life.has_news && !self.is_stalling() {
            self.join().await;
        } else {
            self.heartbeat().await;
        }
    }

    async fn act(&mut self, act: Operation, episode: &Episode) {
        let who = self.life.who.clone();
        match act {
            Operation::Commit | Operation::Pattern => match self.commit(&who).await {
                Some(ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId) => self.lose(),
                Some(ErrorCode::None) => _ = self.judge(|model, id, span| model.accepted(id, span)),
                _ => {}
            },
            Operation::Leave => {
                self.leave().await;
                self.probe(&who).await;
            }
            Operation::Vanish => self.vanish(),
            Operation::MissSession => _ = self.miss_session().await,
            Operation::Refuse(refusal) => self.life.omission = refusal,
            Operation::Resubscribe => {
                let by_pattern = episode.acts.contains(&Operation::Pattern) && self.caller.one_in(2);
                self.resubscribe(by_pattern);
            }
            Operation::Rejoin => {
                self.disturb(Duration::ZERO);
                self.life.has_news = true;
                if !who.is_classic && who.instance.is_none() {
                    self.release();
                    self.life.who.epoch = 0;
                }
            }
            Operation::Repeat if who.is_classic => _ = self.join_and_hang_up().await,
            Operation::Repeat => _ = self.consumer_heartbeat(true).await,
            Operation::Twin if who.instance.is_some() => self.zombie(episode).await,
            Operation::Twin | Operation::WrongEpoch => {
                let ahead = Identity { epoch: who.epoch + 1_000, ..who };
                if let Some(code) = self.speak_as(&ahead).await {
                    self.caller.judge(among(code, &[NO_MEMBER, OTHER_EPOCH].concat(), UNKNOWN_GROUP_EPOCH));
                }
            }
        }
    }

    /// Sends a heartbeat, a commit or a sync under an identity.
    async fn speak_as(&mut self, who: &Identity) -> Option<ErrorCode> {
        match self.caller.rng.random_range(0..3) {
            0 => self.commit(who).await,
            _ if !who.is_classic => self.consumer_heartbeat_as(who).await,
            // A coordinator that is loading lets every heartbeat pass.
            1 => self.heartbeat_as(who).await.filter(|code| !code.is_ok()),
            _ => {
                let request = SyncGroupRequest {
                    group_id: self.group.name.clone(),
                    generation_id: who.epoch,
                    member_id: who.id.clone(),
                    group_instance_id: who.instance.clone(),
                    protocol_type: Some(CONSUMER.into()),
                    protocol_name: Some("range".into()),
                    ..default()
                };
                Some(self.ask(ANY_VERSION, request, |it| it.error_code).await?.0)
            }
        }
    }

    /// Speaks as a member that is gone, if it certainly is.
    async fn probe(&mut self, who: &Identity) -> Option<()> {
        if !self.group.model(|model| model.is_gone(&who.id)) {
            return None;
        }
        let code = self.speak_as(who).await?;
        let is_accepted = matches!(code, ErrorCode::None | ErrorCode::RebalanceInProgress);
        self.judge(|model, _, span| if is_accepted { model.is_present(&who.id, span) } else { Ok(()) })
    }

    async fn leave(&mut self) {
        let who = self.life.who.clone();
        self.doubt();
        let code = if who.is_classic || who.instance.is_some() && self.caller.one_in(3) {
            self.leave_group().await
        } else {
            self.consumer_heartbeat_as(&Identity { epoch: LEAVES, ..who }).await
        };
        self.life.is_admitted = false;
        match code {
            Some(ErrorCode::None) => {
                self.group.model(|model| model.record_leave(&self.life.who.id, self.caller.span));
                self.disturb(Duration::ZERO);
            }
            Some(code) => {
                self.caller.judge(among(code, &NO_MEMBER, LEAVE_ERROR));
                self.vanish();
            }
            None => self.vanish(),
        }
    }

    /// The member gives up its partitions, and is about to send what may remove it.
    fn doubt(&mut self) {
        self.release();
        self.membership(|membership| membership.is_doubtful = true);
        self.disturb(Duration::ZERO);
    }

    async fn miss_session(&mut self) -> Option<()> {
        self.beat().await;
        // A rebalance renews the session of a static member of a classic group, also of one that is away.
        let who = &self.life.who;
        let is_at_rest = self.life.is_admitted && !self.life.has_news && self.life.missed == 0 && !self.is_stalling();
        if !is_at_rest || who.is_classic && who.instance.is_some() {
            return None;
        }
        let session = if who.is_classic { millis(self.life.session_ms) } else { self.group.session };
        let due = self.caller.now() + session;
        self.disturb(session);
        self.caller.sleep(session + 2 * PROMPT).await;
        // The response to another request proves that the coordinator's time has passed, too.
        let nobody = Identity { id: "nobody".into(), is_classic: true, ..default() };
        self.heartbeat_as(&nobody).await;
        self.membership(|membership| {
            membership.due = Some(Removal { due, since: membership.renewed, rule: SILENT_MEMBER, is_of_session: true });
        });
        self.beat().await;
        if !self.is_stalling() {
            self.membership(|membership| membership.due = None);
        }
        Some(())
    }

    async fn join_and_hang_up(&mut self) -> Option<()> {
        self.release();
        self.life.has_news = true;
        self.disturb(Duration::ZERO);
        let node = self.caller.route(To::Group(&self.group.name)).await?;
        self.life.joins_since.get_or_insert(self.caller.now());
        self.caller.post(node, 1..=i16::MAX, self.join_request()).await?;
        self.caller.sleep(PROMPT / 4).await;
        self.caller.give_up(node).await;
        Some(())
    }

    /// A new member comes with the instance id of this one, which may have paused, or may wait for a response.
    async fn zombie(&mut self, episode: &Episode) {
        let who = self.life.who.clone();
        let is_polite = !self.caller.one_in(3);
        // Only a member of KIP-848 is safe from its zombie producer, and only from one of that protocol.
        if who.is_classic || is_polite || episode.classic.contains(&true) {
            self.doubt();
        }
        if who.is_classic && !is_polite {
            self.join_and_hang_up().await;
        } else if !who.is_classic && is_polite {
            self.consumer_heartbeat_as(&Identity { epoch: PAUSES, ..who.clone() }).await;
        }
        self.enter(episode, who.instance.clone()).await;
        if self.group.model(|model| model.members.remove(&who.id)).is_some() {
            self.note_unknown_member();
        }
        self.probe(&who).await;
    }
}
