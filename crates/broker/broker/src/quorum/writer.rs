//! Lets the metadata image write a snapshot of itself.

use bytes::Bytes;
use instrument::inject;
use protocol::{LeaderEpoch, Offset, Timestamp};
use raft::SnapshotId;
use runtime::{Env, Post};
use storage::SnapshotFiles;

use super::message::Message;
use super::snapshots::write;
use super::voters::VoterSetHistory;

/// Writes one snapshot of the metadata image, and reports the outcome to the quorum task.
#[derive(Debug)]
pub struct StateWriter {
    env: Env,
    files: SnapshotFiles,
    pub(super) post: Post<Message>,
    /// The voter sets in the log. The snapshot gets the one that was in effect at its last offset.
    voters: VoterSetHistory,
}

impl StateWriter {
    pub(super) const fn new(env: Env, files: SnapshotFiles, post: Post<Message>, voters: VoterSetHistory) -> Self {
        Self { env, files, post, voters }
    }

    /// Writes the metadata as of the record at offset `last`, which was appended in `epoch` at `timestamp`. `records`
    /// are the serialized metadata records. A separate task consumes them one by one as it writes the file.
    pub fn write(
        self,
        last: Offset,
        epoch: LeaderEpoch,
        timestamp: Timestamp,
        records: impl Iterator<Item = Bytes> + Send + 'static,
    ) {
        let Self { env, files, post, voters } = self;
        let mut id = SnapshotId { end: last.plus(1), epoch };
        inject!(snapshot_named_one_short if last > Offset::ZERO, id.end = last);

        let voters = voters.as_of(last).control_records();
        env.clone().spawn_detached("snapshot", async move {
            let written = write(&files, id, (timestamp, voters), env.now().wall, records).await;
            post.post(Message::SnapshotWritten(written));
        });
    }
}
