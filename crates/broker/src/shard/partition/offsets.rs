//! ListOffsets and OffsetForLeaderEpoch at a partition.
//!
//! A look-up by time starts at the position that the time indexes name, and reads the batches from there on.

use protocol::{ErrorCode, LeaderEpoch, Offset};
use replication::{ListOffsets, ListOffsetsPlan, OffsetAnswer};
use runtime::Post;
use storage::{Newest, ReadData, Reading};

use super::scan::{SCAN_BYTES, Scan};
use super::state::HostedPartition;
use super::waiting::Purpose;
use crate::shard::requests::offsets::{ListOffset, OffsetReply};

impl HostedPartition {
    pub fn list_offset(&mut self, ask: &ListOffset, reply: &Post<OffsetReply>) {
        let plan = match self.machine.plan_list_offsets(ask.current_leader_epoch, ask.limit, ask.leader_only, ask.what)
        {
            Ok(plan) => plan,
            Err(error) => return reply.post((ask.part, Err(error))),
        };
        if let ListOffsetsPlan::Answer(answer) = plan {
            return reply.post((ask.part, Ok(answer)));
        }
        let (start, end) = (self.view.log_start_offset, self.view.log_end_offset);
        let at_least = match (ask.what, self.log.newest()) {
            (ListOffsets::AtTimestamp(time), _) => Some(time),
            (_, Newest::Nowhere) => return reply.post((ask.part, plan.found(None))),
            (_, Newest::At { timestamp, .. }) => Some(timestamp),
            (_, Newest::Hidden) => None,
        };
        let (part, reply) = (ask.part, reply.clone());
        let wants_newest = !matches!(ask.what, ListOffsets::AtTimestamp(_));
        self.scan(Scan { part, plan, at_least, wants_newest, start, next: start, end, largest: None, reply });
    }

    fn scan(&mut self, mut scan: Scan) {
        loop {
            if let Some(at_least) = scan.at_least {
                match self.log.seek(at_least, scan.next) {
                    Some(next) if next < scan.end => scan.next = next,
                    // The record is so new that it is not written yet, or there is no such record.
                    Some(offset) => {
                        let leader_epoch = self.view.leader_epoch;
                        let found = OffsetAnswer { offset, timestamp: at_least, leader_epoch };
                        return scan.answer(scan.plan.found(Some(found)));
                    }
                    None => return scan.answer(scan.plan.found(None)),
                }
            }
            match self.log.read(scan.next, scan.end, SCAN_BYTES, true) {
                Err(_) => return scan.answer(Err(ErrorCode::KafkaStorageError)),
                Ok(Reading::Pending(ticket)) => {
                    self.tickets.insert(ticket, Purpose::Scan(Box::new(scan)));
                    return;
                }
                Ok(Reading::Ready(data)) => {
                    if let Some(found) = scan.look(data) {
                        return scan.answer(found);
                    }
                }
            }
        }
    }

    pub fn scan_goes_on(&mut self, mut scan: Scan, data: ReadData) {
        match scan.look(data) {
            Some(found) => scan.answer(found),
            None => self.scan(scan),
        }
    }

    pub fn end_of_epoch(&self, current: LeaderEpoch, epoch: LeaderEpoch) -> Result<(LeaderEpoch, Offset), ErrorCode> {
        self.machine.end_of_epoch(current, epoch)
    }
}
