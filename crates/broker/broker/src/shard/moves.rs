//! The shard's side of moving a replica between log directories. [`mover`](super::mover) lists the steps.

use std::sync::Arc;

use protocol::{ErrorCode, TopicIdPartition};
use replication::Role;
use storage::{partition_dir, renamed_dir};
use tokio::sync::oneshot;

use super::checkpoint::Report;
use super::mover::{Cancel, Mover};
use super::requests::directories::{DirectoryRequest, MoveEnd, MoveStep};
use super::state::{MoveStage, ReplicaMove, Shard, Slot};

impl Shard {
    pub(crate) fn directory_request(&mut self, request: DirectoryRequest) {
        match request {
            DirectoryRequest::Describe(reply) => reply.post(self.placed_logs()),
            DirectoryRequest::Move { assignments, reply } => {
                reply.post(
                    assignments
                        .into_iter()
                        .map(|assignment| (assignment, self.request_move(assignment.partition, assignment.to)))
                        .collect(),
                );
            }
            DirectoryRequest::Step(id, MoveStep::CaughtUp(reply)) => {
                if let Some(ReplicaMove { stage: stage @ MoveStage::Copying, .. }) = self.placement.moves.get_mut(&id) {
                    *stage = MoveStage::Announced(Some(reply));
                    self.sync_directory_assignment(id);
                }
            }
            DirectoryRequest::Step(id, MoveStep::Complete(reply)) => self.begin_switch(id, reply),
            DirectoryRequest::Step(id, MoveStep::Ended(end)) => self.move_ended(id, end),
        }
    }

    /// Records the directory that AlterReplicaLogDirs asks for. As in Kafka, it is remembered even if the replica does
    /// not exist yet.
    fn request_move(&mut self, id: TopicIdPartition, to: usize) -> ErrorCode {
        let outcome = match self.slots.get(&id) {
            Some(Slot::Failed) => return ErrorCode::KafkaStorageError,
            Some(_) if self.stopping.is_none() => ErrorCode::None,
            _ => ErrorCode::ReplicaNotAvailable,
        };

        self.placement.requested_moves.insert(id, to);
        if self.placement.moves.get(&id).is_some_and(|current| current.to != to) {
            self.cancel_move(id);
        }
        self.start_requested_move(id);
        outcome
    }

    /// Starts the move that a client has requested, once the log is open and no other move of it is running. A missing
    /// log is first copied from its leader, because a move would replace its mark in the metadata.
    pub(crate) fn start_requested_move(&mut self, id: TopicIdPartition) {
        if self.stopping.is_some() || self.placement.moves.contains_key(&id) || self.placement.copying.contains(&id) {
            return;
        }
        let Some(Slot::Open(hosted, _)) = self.slots.get(&id) else { return };
        let Some(to) = self.placement.requested_moves.remove(&id) else { return };
        let Some(disk) = hosted.place.movable.clone() else { return };
        let from = hosted.place.directory;
        if from == to || self.ctx.directories.is_offline(to) {
            return;
        }

        let name = hosted.name.clone();
        let suffix = self.random_id();
        let (cancel, cancelled) = oneshot::channel();
        let stage = MoveStage::Copying;
        let replica_move =
            ReplicaMove { name: name.clone(), disk: disk.clone(), from, to, id: suffix, stage, cancel: Some(cancel) };
        self.placement.moves.insert(id, replica_move);

        let env = self.ctx.env.clone();
        let directories = Arc::clone(&self.ctx.directories);
        let shard = self.ctx.shard_sender.clone();
        Mover { env, directories, shard, partition: id, name, disk, from, to, id: suffix }.start(cancelled);
    }

    /// Cancels a move, unless its renames may have begun.
    pub(crate) fn cancel_move(&mut self, id: TopicIdPartition) {
        let assigned = self.assigned_directory(id);
        let Some(current) = self.placement.moves.get_mut(&id) else { return };

        // An empty future log may stay only while the metadata names the source directory. Otherwise Kafka would
        // mistake it for the replica.
        let is_unannounced = assigned == Some(self.ctx.directories.all[current.from].id);
        let how = match current.stage {
            MoveStage::Copying if self.stopping.is_some() && is_unannounced => Cancel::UntilNextStart,
            MoveStage::Copying | MoveStage::Announced(_) => Cancel::ForGood,
            MoveStage::Switching { .. } | MoveStage::Cancelled => return,
        };

        if let Some(cancel) = current.cancel.take() {
            _ = cancel.send(how);
        }
        current.stage = MoveStage::Cancelled;
        current.disk.end_move();
        self.sync_directory_assignment(id);
    }

    /// Approves the switch to the future log: `reply` is sent once the target directory has checkpointed the log's
    /// offsets.
    fn begin_switch(&mut self, id: TopicIdPartition, reply: oneshot::Sender<()>) {
        if let Some(current @ ReplicaMove { stage: MoveStage::Announced(_), .. }) = self.placement.moves.get_mut(&id)
            && let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id)
            && hosted.view.role != Role::Offline
        {
            current.stage = MoveStage::Switching { is_removed: false };
            hosted.is_switching = true;
            self.checkpoints[current.to].post(Report::Adopt(hosted.offsets_to_checkpoint(true), reply));
        }
    }

    fn move_ended(&mut self, id: TopicIdPartition, end: MoveEnd) {
        let ReplicaMove { name, disk, from, to, id: suffix, stage, .. } =
            self.placement.moves.remove(&id).expect("a move ends once");
        match end {
            MoveEnd::Moved => {
                instrument::sometimes!("move_done");
                tracing::info!(partition = %name, directory = self.ctx.directories.all[to].name, "replica moved");
                self.place(&name, to);
                self.report_place(id, &name, to);
            }
            MoveEnd::Abandoned if matches!(stage, MoveStage::Switching { .. }) => self.forget_offsets(to, &name),
            MoveEnd::Abandoned | MoveEnd::InDoubt { .. } => {}
        }

        // Once the original is retired, the source directory must forget the log.
        let is_removed = matches!(stage, MoveStage::Switching { is_removed: true });
        if matches!(end, MoveEnd::Moved | MoveEnd::InDoubt { is_retired: true }) {
            self.forget_offsets(from, &name);
            if end == MoveEnd::Moved || is_removed {
                self.delete_later(from, renamed_dir(&partition_dir(&name), suffix, "delete"));
            } else {
                // The copy may still be a future log. Only the retired original proves that it is complete.
                instrument::sometimes!("retired_original_kept");
            }
        }

        // The replica was removed during the switch, and its removal has waited for this moment.
        if is_removed {
            disk.end_move();
            self.remove_log(name.clone(), false);
            return self.on_directory_released(&name, None);
        }

        if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id)
            && end == MoveEnd::Moved
        {
            hosted.place.directory = to;
        }
        let is_in_doubt = matches!(end, MoveEnd::InDoubt { .. });
        if is_in_doubt || end == MoveEnd::Moved && self.ctx.directories.is_offline(to) {
            self.take_offline(id, &name);
        }

        // If the switch has failed halfway, the log's paused operations must reach neither copy.
        if !is_in_doubt {
            disk.end_move();
        }

        // Checkpoints were suspended during the switch, so report the offsets now.
        if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) {
            hosted.is_switching = false;
            hosted.store_start();
            hosted.process_pending_events(&mut self.ctx);
            let offsets = vec![hosted.offsets_to_checkpoint(true)];
            self.checkpoints[hosted.place.directory]
                .post(Report::LogOffsets { offsets, shard: self.ctx.shard_sender.clone() });
        }
        self.sync_directory_assignment(id);
        self.start_requested_move(id);
    }
}
