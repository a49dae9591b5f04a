//! The names that the methods of [`Topics`] had in the release 7e1123a.

use protocol::{Str, Uuid};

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
