//! The effects of faults on the operations of a disk.
//!
//! A [`Trouble`] is one fault on one disk. It has its own stream of random numbers, so that faults do not influence
//! each other.

use rand_chacha::ChaCha8Rng;

use crate::disk::profile::Cost;
use crate::ids::FaultId;
use crate::streams::{below, strikes};

/// Which of the operations are hit that a fault may hit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Which {
    /// Each operation, with this chance in parts per million.
    Share(u32),
    /// Only the operation with this number, from 1.
    Nth(u64),
}

/// What a fault does to a disk while it lasts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Harm {
    /// No operation completes.
    Stall,
    /// Reads fail.
    ReadError(Which),
    /// Writes and cuts fail.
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
    /// A power loss takes every name that is not durable.
    LostNames,
    /// After a power loss, unsynced ends of files are zeros.
    ZeroTail,
}

struct Trouble {
    fault: FaultId,
    harm: Harm,
    rng: ChaCha8Rng,
    /// The number of operations that it could have hit.
    seen: u64,
}

impl Trouble {
    fn hits(&mut self, which: Which) -> bool {
        self.seen += 1;
        match which {
            Which::Share(ppm) => strikes(&mut self.rng, ppm),
            Which::Nth(nth) => self.seen == nth,
        }
    }
}

/// The faults of one disk.
#[derive(Default)]
pub(crate) struct Troubles {
    /// In the order in which they began.
    all: Vec<Trouble>,
    /// The faults that concern only some files, and whether the operation at hand is on one of them.
    pub of_files: Vec<(FaultId, bool)>,
}

impl Troubles {
    pub fn begin(&mut self, fault: FaultId, harm: Harm, rng: ChaCha8Rng) {
        self.all.push(Trouble { fault, harm, rng, seen: 0 });
    }

    pub fn end(&mut self, fault: FaultId) {
        self.all.retain(|trouble| trouble.fault != fault);
    }

    /// The fault that stalls the disk.
    pub fn stalls(&self) -> Option<FaultId> {
        self.find(|harm| harm == Harm::Stall)
    }

    /// The fault that makes fsyncs lie.
    pub fn lies(&self) -> Option<FaultId> {
        self.find(|harm| harm == Harm::SyncLie)
    }

    pub fn lost_names(&self) -> Option<FaultId> {
        self.find(|harm| harm == Harm::LostNames)
    }

    pub fn zero_tail(&self) -> Option<FaultId> {
        self.find(|harm| harm == Harm::ZeroTail)
    }

    fn find(&self, is: impl Fn(Harm) -> bool) -> Option<FaultId> {
        self.all.iter().find(|trouble| is(trouble.harm)).map(|trouble| trouble.fault)
    }

    /// The fault that limits the disk most, and the number of bytes that it allows.
    pub fn full(&self) -> Option<(FaultId, u64)> {
        let bound =
            |trouble: &Trouble| if let Harm::Full(bytes) = trouble.harm { Some((trouble.fault, bytes)) } else { None };
        self.all.iter().filter_map(bound).min_by_key(|(_, bytes)| *bytes)
    }

    /// The fault that makes this operation fail. Every fault that may do so takes its draw, so that they do not
    /// influence each other.
    pub fn fails(&mut self, cost: Cost) -> Option<FaultId> {
        self.fails_among(cost, true)
    }

    /// The same for a change of names, which only faults of some files make fail.
    pub fn fails_names(&mut self) -> Option<FaultId> {
        self.fails_among(Cost::Write, false)
    }

    /// Whether a fault leaves the operation at hand alone, because it is on another file.
    pub fn spares(&self, fault: FaultId) -> bool {
        self.of_files.contains(&(fault, false))
    }

    /// `of_all_files`: whether faults count that name no files.
    fn fails_among(&mut self, cost: Cost, of_all_files: bool) -> Option<FaultId> {
        let mut fails = None;
        for trouble in &mut self.all {
            let named = self.of_files.iter().find(|(fault, _)| *fault == trouble.fault);
            if !named.map_or(of_all_files, |(_, is_meant)| *is_meant) {
                continue;
            }
            let which = match (trouble.harm, cost) {
                (Harm::ReadError(which), Cost::Read)
                | (Harm::WriteError(which), Cost::Write)
                | (Harm::SyncError(which), Cost::Sync) => which,
                _ => continue,
            };
            if trouble.hits(which) {
                fails = fails.or(Some(trouble.fault));
            }
        }
        fails
    }

    /// The fault that shortens a write of `len` bytes, and how many of them are written.
    pub fn shortens(&mut self, len: u64) -> Option<(FaultId, u64)> {
        let mut short = None;
        for trouble in &mut self.all {
            if let Harm::ShortWrite(which) = trouble.harm
                && len > 1
                && trouble.hits(which)
            {
                short = short.or(Some((trouble.fault, 1 + below(&mut trouble.rng, len - 1))));
            }
        }
        short
    }

    /// Whether a fault misdirects one of the `sectors` of a write.
    pub fn misdirects(&mut self, sectors: u64) -> Option<Misdirection> {
        let mut astray = None;
        for trouble in &mut self.all {
            if let Harm::Misdirect(which) = trouble.harm
                && sectors > 0
                && trouble.hits(which)
            {
                let sector = below(&mut trouble.rng, sectors);
                let place = rand::Rng::next_u64(&mut trouble.rng);
                astray.get_or_insert(Misdirection { fault: trouble.fault, sector, place });
            }
        }
        astray
    }
}

/// A sector of a write that goes to another place.
pub(crate) struct Misdirection {
    pub fault: FaultId,
    /// Which of the sectors of the write it is.
    pub sector: u64,
    /// A random number for the new place.
    pub place: u64,
}
