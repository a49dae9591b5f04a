//! Serves ListOffsets and OffsetForLeaderEpoch for one partition.
//!
//! A lookup by timestamp starts at the position that the time index gives, and scans the batches from there.

use std::time::Duration;

use instrument::{Scale, inject};
use protocol::{ErrorCode, LeaderEpoch, Offset};
use replication::{ListOffsets, ListOffsetsPlan, ListedOffset};
use runtime::Post;
use storage::{Newest, ReadData, Reading};

use super::scan::{Progress, SCAN_READ_BYTES, Scan, ScanStep};
use super::state::HostedPartition;
use super::waiting::Purpose;
use crate::shard::context::Context;
use crate::shard::message::ShardMessage;
use crate::shard::requests::offsets::{ListOffset, OffsetReply};

/// Once a shard has been busy for this long, its scans leave all decompression to other threads.
const MAX_BUSY_TIME: Duration = Duration::from_millis(10);

impl HostedPartition {
    pub(crate) fn list_offset(&mut self, ctx: &mut Context, lookup: &ListOffset, reply: &Post<OffsetReply>) {
        let plan = match self.machine.plan_list_offsets(
            lookup.current_leader_epoch,
            lookup.limit,
            lookup.leader_only,
            lookup.what,
        ) {
            Ok(plan) => plan,
            Err(error) => return reply.post((lookup.part, Err(error))),
        };
        if let ListOffsetsPlan::Answer(response) = plan {
            return reply.post((lookup.part, Ok(response)));
        }

        let start = self.view.log_start_offset;
        let end = self.view.log_end_offset;
        let at_least = match (lookup.what, self.log.newest()) {
            (ListOffsets::AtTimestamp(mut time), _) => {
                inject!(lookup_late_with_transactions if self.log.aborted().iter().next().is_some(), {
                    time.0 = time.0.saturating_add(1);
                });
                inject!(lookup_late_when_compacted if self.log.config().compacted, time.0 = time.0.saturating_add(1));
                Some(time)
            }
            (_, Newest::Nowhere) => return reply.post((lookup.part, plan.found(None))),
            (_, Newest::At { timestamp, .. }) => Some(timestamp),
            (_, Newest::Hidden) => None,
        };

        let part = lookup.part;
        let reply = reply.clone();
        let wants_max_timestamp = !matches!(lookup.what, ListOffsets::AtTimestamp(_));
        let scan = Scan { part, plan, at_least, wants_max_timestamp, start, next: start, end, largest: None, reply };
        self.scan(ctx, scan);
    }

    /// Runs a scan until it has responded, waits for the disk, or continues on another thread.
    pub fn scan(&mut self, ctx: &mut Context, mut scan: Scan) {
        loop {
            if let Some(at_least) = scan.at_least {
                match self.log.seek(at_least, scan.next) {
                    Some(next) if next < scan.end => scan.next = next,
                    // No record below the scan's end matches: the record is too new to have been written, or there is
                    // none.
                    Some(offset) => {
                        let leader_epoch = self.view.leader_epoch;
                        let found = ListedOffset { offset, timestamp: at_least, leader_epoch };
                        return scan.respond(scan.plan.found(Some(found)));
                    }
                    None if scan.wants_max_timestamp => scan.restart_as_full_scan(),
                    None => return scan.respond(scan.plan.found(None)),
                }
            }

            match self.log.read(scan.next, scan.end, Scale::PieceBytes.limit(SCAN_READ_BYTES), true) {
                Err(_) => return scan.respond(Err(ErrorCode::KafkaStorageError)),
                Ok(Reading::Pending(ticket)) => {
                    self.tickets.insert(ticket, Purpose::Scan(Box::new(scan)));
                    return;
                }
                Ok(Reading::Ready(data)) => match self.examine(ctx, scan, data) {
                    Some(unfinished) => scan = unfinished,
                    None => return,
                },
            }
        }
    }

    /// Continues a scan with the records that the disk has read.
    pub(crate) fn resume_scan(&mut self, ctx: &mut Context, scan: Scan, data: ReadData) {
        if let Some(scan) = self.examine(ctx, scan, data) {
            self.scan(ctx, scan);
        }
    }

    /// Passes records to a scan. Returns the scan if the caller should read more for it.
    fn examine(&self, ctx: &mut Context, mut scan: Scan, data: ReadData) -> Option<Scan> {
        match scan.examine(data, || ctx.env.mono().since(ctx.now.mono) > MAX_BUSY_TIME) {
            ScanStep::Done(found) => scan.respond(found),
            ScanStep::More => return Some(scan),
            ScanStep::Offload(batch) => {
                let env = ctx.env.clone();
                let log = (self.id, self.opening);
                let unfinished = ctx.scans.0.clone();
                let shard = ctx.shard_sender.clone();
                ctx.env.spawn_detached("scan", async move {
                    let (found, scan) = env.compute(move || (scan.examine_in_background(batch), scan)).await;
                    if let Progress::Done(found) = found {
                        return scan.respond(found);
                    }

                    // Hand the scan back to the shard, and wake the shard with an empty request.
                    let reply = scan.reply.clone();
                    unfinished.post((log, scan));
                    shard.post(ShardMessage::ListOffsets { parts: Vec::new(), reply });
                });
            }
        }
        None
    }

    pub fn end_of_epoch(&self, current: LeaderEpoch, epoch: LeaderEpoch) -> Result<(LeaderEpoch, Offset), ErrorCode> {
        self.machine.end_of_epoch(current, epoch)
    }
}
