//! Carries out the effects of the machine, in order.

use protocol::{Chunks, Offset};
use raft::{Effect, Event, Records, RequestId, Response};
use runtime::{EffectPoint, Observation, effect, lock};
use storage::{LogEvent, Reading};

use super::state::{Appending, Driver};
use crate::exit_cause::ExitCause::Metadata;
use crate::quorum::election::state_of;
use crate::quorum::handle::Ended;
use crate::quorum::host::HostEvent;
use crate::quorum::message::respond;
use crate::quorum::records;

impl Driver {
    pub async fn carry_out(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            let point = point(&effect);
            point.inspect(|point| self.env.before(*point));
            self.carry_out_one(effect).await;
            point.inspect(|point| self.env.after(*point));
            if self.ended.is_some() {
                return;
            }
        }
        self.notice_changes();
    }

    async fn carry_out_one(&mut self, effect: Effect) {
        match effect {
            Effect::Persist(election) => {
                let state = state_of(&election, &self.history.latest());
                self.persist(&state).await;
                if self.ended.is_some() {
                    return;
                }
                let epoch = state.epoch;
                let leader = state.leader;
                let voted = state.voted;
                self.env.observe(Observation::QuorumPersisted { epoch, leader, voted });
            }
            Effect::Truncate { to } => {
                let ticket = self.log.truncate(to);
                self.wait_for(|event| match event {
                    LogEvent::Truncated { ticket: Some(done), end, .. } if *done == ticket => {
                        Some(Event::Truncated { end: *end })
                    }
                    _ => None,
                })
                .await;
                // Failed appends were truncated too, and the machine knows the new end of the log.
                self.unwritten.clear();
                self.unflushed = None;
                if self.history.cut(self.log.log_end_offset()) {
                    self.voters_changed();
                }
            }
            Effect::Reset { start } => self.begin_at(start).await,
            Effect::Trim { start } => self.trim(start),
            Effect::WriteSnapshot => self.write_snapshot(),
            Effect::StorePiece { snapshot, position, bytes, last } => {
                self.store_piece(snapshot, position, bytes, last);
            }
            Effect::AssignEpoch { epoch, .. } => {
                // Every batch contains its epoch, so there is no need to wait for the epoch's file.
                let _ = self.log.assign_epoch(epoch);
            }
            Effect::Append { generation, batches } => {
                let base = batches[0].base;
                let epoch = batches[0].epoch;
                let voters = self.name_again(&batches[0]);
                let batches = batches.iter().map(|batch| records::encode(batch, &voters)).collect();
                self.append(generation, base, Appending::Led(epoch, batches));
            }
            Effect::AppendFetched { generation, batches, bytes } => {
                let epoch = self.machine.view().epoch;
                if self.history.take(bytes.clone()) {
                    self.voters_changed();
                }
                self.append(generation, batches[0].base, Appending::Copied(epoch, bytes));
            }
            Effect::Flush { generation } => {
                let ticket = self.log.flush();
                self.writing.insert(ticket, generation);
            }
            Effect::Send { node, correlation, request } => self.peers.send(node, correlation, request),
            Effect::Reply { to, response } => self.reply(to, response),
            Effect::Elected { epoch, start } => self.feed.elected(epoch, start),
            Effect::Lost { epoch } => {
                self.awaited_change = None;
                self.feed.lost(epoch);
            }
            Effect::Proposed { ticket, last } => self.feed.notify(HostEvent::Appended { ticket, last }),
            Effect::Refused { ticket } => self.feed.notify(HostEvent::Refused { ticket }),
            Effect::Committed { offset } => {
                self.env.observe(Observation::QuorumHighWatermark { offset });
                self.feed.raise(offset);
                if let Some(reach) = &mut self.reach
                    && reach.advance(offset.min(self.log.recovery_point()), self.env.mono())
                {
                    self.env.spawn_detached("store-reach", reach.clone().write());
                }
                lock(&self.origin).is_committed |= offset > Offset::ZERO;
                if let Some((_, reply)) = self.awaited_change.take_if(|(change, _)| *change < offset) {
                    let _ = reply.send(Ok(())); // the receiver may have stopped waiting
                }
            }
            Effect::Fatal { why } => self.fail(why),
            Effect::Stopped => self.ended = Some(Ended::Stopped),
        }
    }

    pub fn reply(&mut self, to: RequestId, response: Response) {
        let reply = self.requested.remove(&to).expect("every request is answered once");
        if let Response::Fetch(fetch) = &response
            && let Records::From { offset, end, max_bytes } = fetch.records
        {
            match self.log.read(offset, end, max_bytes.into(), true) {
                Ok(Reading::Ready(data)) => respond(reply, response, data.records),
                Ok(Reading::Pending(ticket)) => drop(self.reading.insert(ticket, (reply, response))),
                Err(error) => self.fail(format!("{Metadata} log cannot be read: {error}")),
            }
        } else if matches!(response, Response::FetchSnapshot(_)) {
            self.reply_piece(reply, response);
        } else {
            respond(reply, response, Chunks::new());
        }
    }
}

/// The name that `crash_at` uses for an effect. The end of the process has no name.
fn point(effect: &Effect) -> Option<EffectPoint> {
    Some(match effect {
        Effect::Persist(_) => effect!("quorum.persist"),
        Effect::Truncate { .. } => effect!("quorum.truncate"),
        Effect::Reset { .. } => effect!("quorum.reset"),
        Effect::Trim { .. } => effect!("quorum.trim"),
        Effect::WriteSnapshot => effect!("quorum.write_snapshot"),
        Effect::StorePiece { .. } => effect!("quorum.store_piece"),
        Effect::AssignEpoch { .. } => effect!("quorum.assign_epoch"),
        Effect::Append { .. } => effect!("quorum.append"),
        Effect::AppendFetched { .. } => effect!("quorum.append_fetched"),
        Effect::Flush { .. } => effect!("quorum.flush"),
        Effect::Send { .. } => effect!("quorum.send"),
        Effect::Reply { .. } => effect!("quorum.reply"),
        Effect::Elected { .. } => effect!("quorum.elected"),
        Effect::Lost { .. } => effect!("quorum.lost"),
        Effect::Proposed { .. } => effect!("quorum.proposed"),
        Effect::Refused { .. } => effect!("quorum.refused"),
        Effect::Committed { .. } => effect!("quorum.committed"),
        Effect::Fatal { .. } | Effect::Stopped => return None,
    })
}
