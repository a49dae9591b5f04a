//! Checkers that read the released [`RunEnd`].

use audit::disk::RecoverySound;
use audit::disk::epochs::EpochSound;
use audit::event::Stamped;

pub use audit::released::RunEnd;
pub use audit::{Crashes, HostDisk};
pub use check::{Finding, Judgement, NAMES, Violation};
pub use history::{
    CoreEnd, GroupAnswer, GroupEnd, Keep, Loss, NodeInfo, Retention, Retention as Kept, Setup, Stuck, StuckClass,
    TopicInfo,
};
pub use runtime::Damage;

pub mod disk {
    pub use audit::disk::*;

    pub mod reader {
        pub use audit::disk::reader::*;
        pub use history::hosts::partition_of_file;
    }
}

/// [`audit::Checker`] describes the methods.
pub trait Checker: Send {
    fn id(&self) -> &'static str;

    fn slug(&self) -> &'static str;

    fn unit(&self) -> &'static str;

    fn before_start(&mut self, _disk: &HostDisk) {}

    fn before_trim(&mut self, _disk: &HostDisk) {}

    fn follows_records(&self) -> bool {
        false
    }

    fn observe(&mut self, _event: &Stamped) {}

    fn breach(&self) -> Option<Violation> {
        None
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement;
}

/// Lets a type be a released checker by means of today's, which `$current` gives for `$this`.
macro_rules! checker_by {
    ($type:ty, $this:ident => $current:expr) => {
        impl Checker for $type {
            fn id(&self) -> &'static str {
                let $this = self;
                audit::Checker::id(&$current)
            }

            fn slug(&self) -> &'static str {
                let $this = self;
                audit::Checker::slug(&$current)
            }

            fn unit(&self) -> &'static str {
                let $this = self;
                audit::Checker::unit(&$current)
            }

            fn before_start(&mut self, disk: &HostDisk) {
                let $this = self;
                audit::Checker::before_start(&mut $current, disk);
            }

            fn before_trim(&mut self, disk: &HostDisk) {
                let $this = self;
                audit::Checker::before_trim(&mut $current, disk);
            }

            fn follows_records(&self) -> bool {
                let $this = self;
                audit::Checker::follows_records(&$current)
            }

            fn observe(&mut self, event: &Stamped) {
                let $this = self;
                audit::Checker::observe(&mut $current, event);
            }

            fn breach(&self) -> Option<Violation> {
                let $this = self;
                audit::Checker::breach(&$current)
            }

            fn finish(&mut self, run: &RunEnd) -> Judgement {
                let $this = self;
                audit::Checker::finish(&mut $current, &run.current())
            }
        }
    };
}

checker_by!(Box<dyn audit::Checker>, boxed => **boxed);
checker_by!(RecoverySound, checker => *checker);
checker_by!(EpochSound, checker => *checker);

pub fn all(setup: &Setup) -> Vec<Box<dyn Checker>> {
    let mut checkers: Vec<Box<dyn Checker>> = Vec::new();
    for checker in audit::all(setup) {
        checkers.push(Box::new(checker));
    }
    checkers
}

pub fn judge(checkers: &mut [Box<dyn Checker>], run: &RunEnd) -> Vec<Finding> {
    let mut findings = Vec::new();
    for checker in checkers {
        let judgement = checker.finish(run);
        findings.push(Finding { id: checker.id(), slug: checker.slug(), unit: checker.unit(), judgement });
    }
    findings
}
