//! The paths of earlier releases, in which one crate held scenarios, loads, checks, reports and the simulated cluster.
//!
//! A function here only converts its arguments and calls today's. Nothing is added: new programs use the crate
//! `wavetank`.

#![doc(hidden)]

pub use ::history::hosts;
pub use ::report::measure;

pub mod run;
pub mod scenario;

pub mod checker {
    pub use audit::{Checker, Crashes, HostDisk, RunEnd, all, judge};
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
}

pub mod event {
    pub use audit::event::*;
    pub use check::StoryLine;
    pub use history::grouped;
}

pub use ::history;

pub mod report {
    pub use ::report::released::{RunResult, Usage, closing, env_json, files, summary, summary_with};
    pub use ::report::*;
    pub use ::scenario::timers::Bound;
}

pub mod topics {
    pub use audit::Today;
    pub use audit::topics::*;
    pub use history::topics::{is_first_of_its_name, name_of, named};
}
