//! A shard's part in the moves of its replicas between log directories. `mover` has the order of the steps.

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
    pub fn directory_request(&mut self, request: DirectoryRequest) {
        match request {
            DirectoryRequest::Describe(reply) => reply.post(self.placed_logs()),
            DirectoryRequest::Move { wishes, reply } => {
                reply.post(wishes.into_iter().map(|wish| (wish, self.wish(wish.partition, wish.to))).collect());
            }
            DirectoryRequest::Step(id, MoveStep::CaughtUp(reply)) => {
                if let Some(ReplicaMove { stage: stage @ MoveStage::Copying, .. }) = self.placement.moves.get_mut(&id) {
                    *stage = MoveStage::Announced(Some(reply));
                    self.align(id);
                }
            }
            DirectoryRequest::Step(id, MoveStep::Complete(reply)) => self.begin_switch(id, reply),
            DirectoryRequest::Step(id, MoveStep::Ended(end)) => self.move_ended(id, end),
        }
    }

    fn wish(&mut self, id: TopicIdPartition, to: usize) -> ErrorCode {
        let outcome = match self.slots.get(&id) {
            Some(Slot::Failed) => return ErrorCode::KafkaStorageError,
            Some(_) if self.stopping.is_none() => ErrorCode::None,
            _ => ErrorCode::ReplicaNotAvailable,
        };
        self.placement.wishes.insert(id, to);
        if self.placement.moves.get(&id).is_some_and(|present| present.to != to) {
            self.cancel_move(id);
        }
        self.follow_wish(id);
        outcome
    }

    /// Begins the move that a client has asked for, once the log is open and no other move of it is under way. A
    /// missing log is copied from its leader first, because a move would replace its mark.
    pub fn follow_wish(&mut self, id: TopicIdPartition) {
        if self.stopping.is_some() || self.placement.moves.contains_key(&id) || self.placement.copying.contains(&id) {
            return;
        }
        let Some(Slot::Open(hosted, _)) = self.slots.get(&id) else { return };
        let Some(to) = self.placement.wishes.remove(&id) else { return };
        let Some(disk) = hosted.place.movable.clone() else { return };
        let from = hosted.place.directory;
        if from == to || self.ctx.directories.is_offline(to) {
            return;
        }
        let name = hosted.name.clone();
        let suffix = self.fresh_id();
        let (cancel, cancelled) = oneshot::channel();
        let stage = MoveStage::Copying;
        let begun =
            ReplicaMove { name: name.clone(), disk: disk.clone(), from, to, id: suffix, stage, cancel: Some(cancel) };
        self.placement.moves.insert(id, begun);
        let env = self.ctx.env.clone();
        let directories = Arc::clone(&self.ctx.directories);
        let shard = self.ctx.post.clone();
        Mover { env, directories, shard, partition: id, name, disk, from, to, id: suffix }.start(cancelled);
    }

    /// Calls a move off, unless its renames may have begun.
    pub fn cancel_move(&mut self, id: TopicIdPartition) {
        let assigned = self.assigned_directory(id);
        let Some(present) = self.placement.moves.get_mut(&id) else { return };
        // Kafka would take an empty future log for the replica if the metadata named its directory.
        let is_unannounced = assigned == Some(self.ctx.directories.all[present.from].id);
        let how = match present.stage {
            MoveStage::Copying if self.stopping.is_some() && is_unannounced => Cancel::UntilNextStart,
            MoveStage::Copying | MoveStage::Announced(_) => Cancel::ForGood,
            MoveStage::Switching { .. } | MoveStage::Cancelled => return,
        };
        if let Some(cancel) = present.cancel.take() {
            _ = cancel.send(how);
        }
        present.stage = MoveStage::Cancelled;
        present.disk.end_move();
        self.align(id);
    }

    fn begin_switch(&mut self, id: TopicIdPartition, reply: oneshot::Sender<()>) {
        if let Some(present @ ReplicaMove { stage: MoveStage::Announced(_), .. }) = self.placement.moves.get_mut(&id)
            && let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id)
            && hosted.view.role != Role::Offline
        {
            present.stage = MoveStage::Switching { is_removed: false };
            hosted.is_switching = true;
            self.checkpoints[present.to].post(Report::Adopt(hosted.ends(true), reply));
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
        if is_removed {
            disk.end_move();
            self.take_out(name.clone(), false);
            return self.removed(&name, None);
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
        // The operations of a log in doubt must reach neither copy.
        if !is_in_doubt {
            disk.end_move();
        }
        if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) {
            hosted.is_switching = false;
            hosted.store_start();
            hosted.settle(&mut self.ctx);
            let ends = vec![hosted.ends(true)];
            self.checkpoints[hosted.place.directory].post(Report::Ends { ends, shard: self.ctx.post.clone() });
        }
        self.align(id);
        self.follow_wish(id);
    }
}
