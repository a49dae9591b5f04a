//! Gives each fact and record of a share-partition to its rules, and each message to its reader.

use std::sync::Arc;

use check::Tally;
use protocol::{ApiKey, Decoder, Offset, TopicPartition};
use runtime::{Fact, ShareStep, WireMessage};

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::Guarantee;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::checks::requests::write::{RecordKey, Write};
use crate::checks::share_groups::deliveries::{self, Acquired};
use crate::checks::share_groups::drains::{self, End};
use crate::checks::share_groups::followed::{Followed, Shares};
use crate::checks::share_groups::losses::Part;
use crate::checks::share_groups::spans::Spans;
use crate::checks::share_groups::state::{Key, Leader};
use crate::checks::share_groups::subject::{Step, Subject};
use crate::checks::share_groups::{coordinator, progress};
use crate::event::MessageTimes;

impl Shares {
    pub fn follows(fact: &Fact) -> bool {
        use ApiKey::*;
        let api = match fact {
            Fact::MessageRead(message) if !message.frame.is_answer => message.frame.api,
            Fact::MessageWritten(message) if message.frame.is_answer => message.frame.api,
            _ => return matches!(fact, Fact::Share { .. }),
        };
        matches!(api, ShareFetch | ShareAcknowledge | AlterShareGroupOffsets | DescribeShareGroupOffsets)
            || matches!(api, InitializeShareGroupState | ReadShareGroupState | WriteShareGroupState)
            || api == DeleteShareGroupState
    }

    /// Takes a fact that it [follows](Self::follows).
    pub fn observe_fact(&mut self, step: Step<'_>, fact: &Fact) -> Ruling {
        match fact {
            Fact::Share { group, topic_id, partition, step: what } => {
                self.stepped(step, &Key::new(group, *topic_id, *partition), what)
            }
            Fact::MessageRead(request) => match request.frame.api {
                ApiKey::ShareFetch | ApiKey::ShareAcknowledge => self.member_asks(step, request),
                _ => self.coordinator_is_asked(step, request),
            },
            Fact::MessageWritten(response) => self.answered(step, response),
            _ => Err(Skip::NoItem),
        }
    }

    /// Takes a record of `__share_group_state`.
    pub fn write(&mut self, step: Step<'_>, write: &Write<'_>) -> Ruling {
        let RecordKey { kind, name, rest } = write.key()?;
        let mut rest = Decoder::from(rest);
        let key = Key::new(&name, rest.uuid().ok().or_undecoded()?, rest.i32().ok().or_undecoded()?);
        let Followed { share, records } = self.0.entry(key.clone()).or_default();
        records.home = Some(write.home.clone());
        for part in coordinator::written(&Subject::new(step, &key, records), share, kind, write)? {
            records.add(write.stamp, part);
        }
        Ok(())
    }

    /// A replica of `__share_group_state` has moved its start.
    pub fn pruned(&mut self, step: Step<'_>, home: &TopicPartition, start: Offset) -> Ruling {
        let judge = step.judge.or_no_item()?;
        let replica = judge.replica(home).filter(|replica| replica.role.now().leads()).or_no_item()?;
        let (_, view) = judge.log_of(Guarantee::ShareReplay, replica)?;
        for (key, Followed { share, records }) in &mut self.0 {
            if records.home.as_ref() == Some(home)
                && let Some(snapshot) =
                    judge.count(coordinator::pruned(&Subject::new(step, key, records), share, view, start))
            {
                records.add(snapshot, Part::Whole);
            }
        }
        Ok(())
    }

    /// Looks for what is overdue.
    pub fn tick(&mut self, step: Step<'_>) {
        for (key, Followed { share, records }) in &mut self.0 {
            let subject = Subject::new(step, key, records);
            if let Some(leader) = share.leaders.get_mut(step.host) {
                progress::check_releases(&subject, leader);
            }
        }
    }

    pub fn finish(&self, end: End<'_>, tally: &mut Tally) {
        for drain in &end.run.history.queues.drains {
            let shares = Vec::from_iter(self.0.iter().filter(|(key, _)| key.group.as_str() == drain.group));
            drains::judge(end, drain, &shares, tally);
        }
    }

    fn stepped(&mut self, step: Step<'_>, key: &Key, what: &ShareStep) -> Ruling {
        let (subject, share) = self.of(step, key);
        if let ShareStep::Loaded { leader_epoch, state_epoch, start } = *what {
            share.leaders.remove(step.host);
            let known = share.terms.iter_mut().rfind(|(id, _)| id.state_epoch == state_epoch);
            let (id, term) = known.or_unchecked(Guarantee::ShareReplay, Unknown::Past)?;
            term.loaded_start = term.loaded_start.max(start.0);
            share.leaders.insert(Arc::clone(step.host), Leader::new(*id, leader_epoch, start.0, step.now));
        }
        let Some((leader, term)) = share.leader_on(step.host) else {
            let is_item = matches!(what, ShareStep::Acquired { .. });
            return Err(if is_item { Skip::Unchecked(Guarantee::ShareDone, Unknown::Past) } else { Skip::NoItem });
        };
        match what {
            ShareStep::Acquired { member, offsets, delivery_count, limits } => {
                let offsets = offsets.start.0..offsets.end.0;
                let acquired = Acquired { member, offsets, count: *delivery_count, limits: *limits };
                deliveries::acquired(&subject, leader, term, &acquired);
            }
            ShareStep::SessionEnded { member } => progress::session_ended(&subject, leader, member),
            ShareStep::WriteBegan { offsets } => {
                leader.writes += 1;
                for range in offsets {
                    leader.unreleased.remove(range.start.0..range.end.0);
                    leader.writing.set(range.start.0..range.end.0, ());
                }
            }
            ShareStep::WriteEnded { .. } => {
                leader.writes = leader.writes.saturating_sub(1);
                leader.writing = Spans::default();
            }
            ShareStep::Dropped => leader.is_dropped = true,
            _ => {}
        }
        Ok(())
    }

    fn answered(&mut self, step: Step<'_>, response: &WireMessage) -> Ruling {
        let request = response.request.as_deref().or_no_item()?;
        let read_at = request.read_at().or_no_item()?;
        let step = Step { judge: step.judge.map(|judge| judge.answering(request)), ..step };
        match request.frame.api {
            ApiKey::ShareFetch => self.fetched(step, request, response.decode().or_undecoded()?, read_at),
            ApiKey::ShareAcknowledge => self.acknowledge_answered(step, request, response),
            _ => {
                let judge = step.judge.filter(|judge| judge.node.started_at <= read_at).or_no_item()?;
                self.coordinated(step, &Exchange { judge, request, response, read_at, free_at: read_at })
            }
        }
    }
}
