//! Released items that nothing here uses, and the released names of the methods of [`Topics`].

use history::{Send, Setup};
use protocol::{Str, Uuid};

use crate::disk::parsed::Logs;
use crate::disk::reader::{self, ReplicaLog};
use crate::event::Stamped;
use crate::run_end::{HostDisk, RunEnd};
use crate::topics::{PresentEvent, Topics};

/// [`PresentEvent`] with the released names of its variants.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Today {
    AsTold,
    Named(Box<Stamped>),
    Gone,
}

#[doc(hidden)]
impl Topics {
    pub fn called(&self, name: &Str, id: Uuid) -> Str {
        self.checker_name(name, id)
    }

    pub fn name(&self, event: &mut Stamped) -> Option<Str> {
        self.rename(event)
    }

    pub fn today(&self, event: &Stamped) -> Today {
        match self.present(event) {
            PresentEvent::Unchanged => Today::AsTold,
            PresentEvent::Renamed(event) => Today::Named(event),
            PresentEvent::Deleted => Today::Gone,
        }
    }

    pub fn now(&self, name: &str) -> Str {
        self.present_name(name)
    }

    pub fn disk(&self, disk: &HostDisk) -> Option<HostDisk> {
        self.rename_disk(disk)
    }

    pub fn judged(&self, run: &mut RunEnd) {
        self.rename_run_end(run);
    }
}

impl RunEnd {
    /// Whether a leader may have forgotten the producer of this send before the last request with it arrived.
    pub fn may_have_expired(&self, send: &Send) -> bool {
        self.setup.may_forget_producer(send.intended_ns, self.ended_ns)
    }
}

/// The logs that no fault has damaged.
pub fn sound_logs(disk: &HostDisk, setup: &Setup) -> Vec<ReplicaLog> {
    Logs::of(disk, reader::logs(&disk.files, setup)).sound
}
