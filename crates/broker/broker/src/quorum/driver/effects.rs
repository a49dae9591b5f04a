//! Executes the effects of the Raft state machine, in order.

use protocol::{Chunks, Offset};
use raft::{Effect, Event, Records, RequestId, Response};
use runtime::{EffectPoint, ExitCause, FatalError, Observation, effect, lock};
use storage::{LogEvent, Reading};

use super::state::{AppendContent, Driver};
use crate::exit_cause::DiskFailure;
use crate::quorum::callbacks::ControllerEvent;
use crate::quorum::election::to_quorum_state;
use crate::quorum::handle::Ended;
use crate::quorum::message::respond;
use crate::quorum::records;

impl Driver {
    pub async fn execute_effects(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            // A scenario can crash the node immediately before or after an effect.
            let point = crash_point(&effect);
            point.inspect(|point| self.env.before(*point));
            self.execute_effect(effect).await;
            point.inspect(|point| self.env.after(*point));
            if self.ended.is_some() {
                return;
            }
        }

        self.report_state_changes();
    }

    async fn execute_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Persist(election) => {
                let state = to_quorum_state(&election, &self.history.latest());
                self.persist_election(&state).await;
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
                self.wait_for_log_event(|event| match event {
                    LogEvent::Truncated { ticket: Some(done), end, .. } if *done == ticket => {
                        Some(Event::Truncated { end: *end })
                    }
                    _ => None,
                })
                .await;

                // The truncation has also discarded the failed appends, and the state machine learns the new log end
                // offset from its event, so nothing is retried.
                self.pending_appends.clear();
                self.failed_flush = None;
                if self.history.truncate_to(self.log.log_end_offset()) {
                    self.on_voters_changed();
                }
            }
            Effect::Reset { start } => self.reset_log_to_snapshot(start).await,
            Effect::Trim { start } => self.advance_log_start(start),
            Effect::WriteSnapshot => self.write_snapshot(),
            Effect::StorePiece { snapshot, position, bytes, last } => {
                self.store_snapshot_chunk(snapshot, position, bytes, last);
            }
            Effect::AssignEpoch { epoch, .. } => {
                // Every batch contains its epoch, so there is no need to wait for the leader epoch checkpoint.
                let _ = self.log.assign_epoch(epoch);
            }
            Effect::Append { generation, batches } => {
                let base = batches[0].base;
                let epoch = batches[0].epoch;
                let voters = self.voters_for_new_epoch(&batches[0]);
                let batches = batches.iter().map(|batch| records::encode(batch, &voters)).collect();
                self.append(generation, base, AppendContent::AsLeader(epoch, batches));
            }
            Effect::AppendFetched { generation, batches, bytes } => {
                let epoch = self.machine.view().epoch;
                if self.history.scan_batches(bytes.clone()) {
                    self.on_voters_changed();
                }
                self.append(generation, batches[0].base, AppendContent::AsFollower(epoch, bytes));
            }
            Effect::Flush { generation } => {
                let ticket = self.log.flush();
                self.write_generations.insert(ticket, generation);
            }
            Effect::Send { node, correlation, request } => self.peers.send(node, correlation, request),
            Effect::Reply { to, response } => self.reply(to, response),
            Effect::Elected { epoch, start } => self.feed.on_elected(epoch, start),
            Effect::Lost { epoch } => {
                self.uncommitted_change = None;
                self.feed.on_leadership_lost(epoch);
            }
            Effect::Proposed { proposal_id, last } => {
                self.feed.notify_controller(ControllerEvent::Appended { proposal_id, last })
            }
            Effect::Refused { proposal_id } => self.feed.notify_controller(ControllerEvent::Refused { proposal_id }),
            Effect::Committed { offset } => {
                self.env.observe(Observation::QuorumHighWatermark { offset });
                self.feed.advance_high_watermark(offset);

                // Store the offset below which the log is both committed and durable. The next startup uses it to tell
                // lost records from an incomplete last write.
                if let Some(committed_offset_file) = &mut self.committed_offset_file
                    && committed_offset_file.advance(offset.min(self.log.recovery_point()), self.env.mono())
                {
                    self.env.spawn_detached("store-reach", committed_offset_file.clone().write());
                }

                lock(&self.origin).is_committed |= offset > Offset::ZERO;
                if let Some((_, reply)) = self.uncommitted_change.take_if(|(change, _)| *change < offset) {
                    let _ = reply.send(Ok(())); // the receiver may have stopped waiting
                }
            }
            Effect::Fatal { why, cause } => {
                let cause = match cause {
                    raft::FatalCause::ForgottenEpoch => Some(ExitCause::ForgottenEpoch),
                    raft::FatalCause::Contradiction => None,
                };
                self.fail(FatalError::new(why).caused_by(cause));
            }
            Effect::Stopped => self.ended = Some(Ended::Stopped),
        }
    }

    /// Sends the response to a request. For Fetch and FetchSnapshot, it first reads the data from the disk.
    pub fn reply(&mut self, to: RequestId, response: Response) {
        let reply = self.unanswered_requests.remove(&to).expect("every request is answered once");
        if let Response::Fetch(fetch) = &response
            && let Records::From { offset, end, max_bytes } = fetch.records
        {
            match self.log.read(offset, end, max_bytes.into(), true) {
                Ok(Reading::Ready(data)) => respond(reply, response, data.records),
                Ok(Reading::Pending(ticket)) => drop(self.fetch_reads.insert(ticket, (reply, response))),
                Err(error) => {
                    self.fail(error.to_fatal("the metadata log cannot be read").caused_by(ExitCause::Metadata));
                }
            }
        } else if matches!(response, Response::FetchSnapshot(_)) {
            self.reply_with_snapshot_chunk(reply, response);
        } else {
            respond(reply, response, Chunks::new());
        }
    }
}

/// The name under which a scenario's `crash_at` refers to an effect. Effects that end the task have none.
fn crash_point(effect: &Effect) -> Option<EffectPoint> {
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
