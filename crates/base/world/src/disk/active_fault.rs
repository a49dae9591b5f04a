//! The effects of faults on the operations of a disk.
//!
//! An [`ActiveFault`] is one fault on one disk. It has its own stream of random numbers, so that faults do not
//! influence each other.

use rand_chacha::ChaCha8Rng;

use crate::disk::profile::Cost;
use crate::ids::FaultId;
use crate::streams::{below, draw_probability};

/// Selects the operations that a fault hits, among those that it applies to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Which {
    /// Each operation, with this probability in parts per million.
    Share(u32),
    /// Only the nth operation, counted from 1.
    Nth(u64),
}

/// What a fault does to a disk while it lasts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DiskEffect {
    /// No operation completes.
    Stall,
    /// Reads fail.
    ReadError(Which),
    /// Writes and truncations fail.
    WriteError(Which),
    /// Fsyncs fail.
    SyncError(Which),
    /// Fsyncs succeed and have no effect.
    SyncLie,
    /// The disk can hold only this many bytes.
    Full(u64),
    /// Writes write only a part of their bytes.
    ShortWrite(Which),
    /// A sector of a write goes to another place.
    Misdirect(Which),
    /// A power loss undoes every directory change that is not durable.
    LostNames,
    /// After a power loss, the unsynced end of each file consists of zeros.
    ZeroTail,
}

struct ActiveFault {
    fault: FaultId,
    harm: DiskEffect,
    rng: ChaCha8Rng,
    /// The number of operations that the fault has applied to so far.
    seen: u64,
}

impl ActiveFault {
    fn hits(&mut self, which: Which) -> bool {
        self.seen += 1;
        match which {
            Which::Share(ppm) => draw_probability(&mut self.rng, ppm),
            Which::Nth(nth) => self.seen == nth,
        }
    }
}

/// The faults of one disk.
#[derive(Default)]
pub(crate) struct ActiveFaults {
    /// In the order in which they began.
    all: Vec<ActiveFault>,
    /// The faults that are limited to some files, each with whether the current operation is on such a file.
    pub of_files: Vec<(FaultId, bool)>,
}

impl ActiveFaults {
    pub fn begin(&mut self, fault: FaultId, harm: DiskEffect, rng: ChaCha8Rng) {
        self.all.push(ActiveFault { fault, harm, rng, seen: 0 });
    }

    pub fn end(&mut self, fault: FaultId) {
        self.all.retain(|active_fault| active_fault.fault != fault);
    }

    /// The fault that stalls the disk.
    pub fn stalls(&self) -> Option<FaultId> {
        self.find(|harm| harm == DiskEffect::Stall)
    }

    /// The fault that makes fsyncs lie.
    pub fn lies(&self) -> Option<FaultId> {
        self.find(|harm| harm == DiskEffect::SyncLie)
    }

    pub fn lost_names(&self) -> Option<FaultId> {
        self.find(|harm| harm == DiskEffect::LostNames)
    }

    pub fn zero_tail(&self) -> Option<FaultId> {
        self.find(|harm| harm == DiskEffect::ZeroTail)
    }

    fn find(&self, is: impl Fn(DiskEffect) -> bool) -> Option<FaultId> {
        self.all.iter().find(|active_fault| is(active_fault.harm)).map(|active_fault| active_fault.fault)
    }

    /// The fault that limits the disk most, and the number of bytes that it allows.
    pub fn full(&self) -> Option<(FaultId, u64)> {
        let bound = |active_fault: &ActiveFault| {
            if let DiskEffect::Full(bytes) = active_fault.harm { Some((active_fault.fault, bytes)) } else { None }
        };
        self.all.iter().filter_map(bound).min_by_key(|(_, bytes)| *bytes)
    }

    /// The first fault that makes this operation fail. Every applicable fault draws its random number, so that faults
    /// do not influence each other.
    pub fn fails(&mut self, cost: Cost) -> Option<FaultId> {
        self.fails_among(cost, true)
    }

    /// Like [`Self::fails`], for a directory operation. Only faults that are limited to some files apply to these.
    pub fn fails_names(&mut self) -> Option<FaultId> {
        self.fails_among(Cost::Write, false)
    }

    /// Whether a fault does not apply to the current operation, because it is limited to other files.
    pub fn spares(&self, fault: FaultId) -> bool {
        self.of_files.contains(&(fault, false))
    }

    /// `includes_unlimited` is whether to consider the faults that are not limited to some files.
    fn fails_among(&mut self, cost: Cost, includes_unlimited: bool) -> Option<FaultId> {
        let mut fails = None;
        for active_fault in &mut self.all {
            let named = self.of_files.iter().find(|(fault, _)| *fault == active_fault.fault);
            if !named.map_or(includes_unlimited, |(_, is_match)| *is_match) {
                continue;
            }

            let which = match (active_fault.harm, cost) {
                (DiskEffect::ReadError(which), Cost::Read)
                | (DiskEffect::WriteError(which), Cost::Write)
                | (DiskEffect::SyncError(which), Cost::Sync) => which,
                _ => continue,
            };
            if active_fault.hits(which) {
                fails = fails.or(Some(active_fault.fault));
            }
        }
        fails
    }

    /// The fault that shortens a write of `len` bytes, and how many of them are written.
    pub fn shortens(&mut self, len: u64) -> Option<(FaultId, u64)> {
        let mut short = None;
        for active_fault in &mut self.all {
            if let DiskEffect::ShortWrite(which) = active_fault.harm
                && len > 1
                && active_fault.hits(which)
            {
                short = short.or(Some((active_fault.fault, 1 + below(&mut active_fault.rng, len - 1))));
            }
        }
        short
    }

    /// Whether a fault misdirects one of the `sectors` of a write.
    pub fn misdirects(&mut self, sectors: u64) -> Option<Misdirection> {
        let mut misdirection = None;
        for active_fault in &mut self.all {
            if let DiskEffect::Misdirect(which) = active_fault.harm
                && sectors > 0
                && active_fault.hits(which)
            {
                let sector = below(&mut active_fault.rng, sectors);
                let place = rand::Rng::next_u64(&mut active_fault.rng);
                misdirection.get_or_insert(Misdirection { fault: active_fault.fault, sector, place });
            }
        }
        misdirection
    }
}

/// A sector of a write that lands in the wrong place.
pub(crate) struct Misdirection {
    pub fault: FaultId,
    /// The index of the sector within the write.
    pub sector: u64,
    /// A random number that selects the sector that is overwritten instead.
    pub place: u64,
}
