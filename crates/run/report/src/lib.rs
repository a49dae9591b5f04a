//! The metrics of a run ([`measure`]), its [`slo`]s, the causes of its [`outage`]s, the consistency checks that its
//! metrics must obey, and its results for people (terminal, plots) and for programs (JSON, CSV).
//!
//! [`RunResult`] holds everything. The same seed and build give the same bytes in every file except `env.json`, which
//! holds what differs from run to run ([`Cost`]). [`read_result`] reads a `result.json` back.

#![doc(hidden)]

pub mod acks;
mod benchmark_file;
mod bound;
pub mod chart;
mod circumstances;
pub mod columns;
mod command;
pub mod conclusion;
mod consistency;
pub mod controllers;
mod csv;
mod decision;
mod exemption;
mod failure_timeline;
mod files;
mod fingerprint;
mod format;
pub mod gauges;
mod headline;
mod idle;
mod loss_events;
mod lower_bounds;
mod marks;
pub mod markup;
pub mod measure;
pub mod meters;
pub mod metrics;
mod not_checked;
pub mod outage;
pub mod played;
mod plot;
mod programs;
pub mod racks;
mod real_target;
mod real_units;
pub mod released;
pub mod removals;
mod responses;
mod result;
pub mod rules;
mod scale;
mod shortfall;
mod simulation_mode;
pub mod slo;
pub mod smooth;
mod step_loads;
mod stored;
pub mod svg;
pub mod symptom;
mod terminal;
pub mod times;
mod usage;
pub mod users;
mod verdict;
mod work;

pub use circumstances::{AcksRow, Conditions, OutageRow, OverloadRow};
pub use command::{command_options, command_places, options_mark, shell_word};
pub use csv::{as_text, csv_line};
pub use exemption::Exemption;
pub use failure_timeline::{check_rows, is_wanted};
pub use files::{env_json, files, seconds, trace_line};
pub use fingerprint::{Fingerprint, Mark};
pub use format::{bytes, count, duration, percent, rate, words_of, wrap};
pub use headline::{Headline, KeyMetric};
pub use idle::{IdleExemption, IdleRow};
pub use loss_events::LossEventRow;
pub use lower_bounds::{LowerBounds, PhasesEnd};
pub use not_checked::NotChecked;
pub use programs::{
    Activity, ApiUsed, CaseEnd, CaseRow, Commits, Contention, CopiesSeen, GroupProtocol, GroupUsed, ProcessExit,
    ProgramRow, TopicRead, TopicUsed, TopicWritten,
};
pub use real_target::RealTarget;
pub use responses::{BrokerRow, ErrorRow, Responses, ThrottleRow};
pub use result::{
    Build, CheckOutcome, CheckRow, CoreRow, Cost, Crash, CrashKind, EventCount, LossRow, ProcessCrash, ReachRow,
    RunResult, SkippedRow, SloRow, SloVerdict, StoryRow, StuckRow, ViolationRow,
};
pub use scale::Scale;
pub use simulation_mode::SimulationMode;
pub use step_loads::StepLoad;
pub use stored::measured::{StoredMeasured, StoredRamp, StoredStep};
pub use stored::read::{ReadError, read_result};
pub use stored::result::StoredResult;
pub use stored::usage::{StoredUsage, StoredWork};
pub use terminal::findings::CheckedHistory;
pub use terminal::{Style, closing, failure_text, story_time, summary, summary_with, table};
pub use usage::{PredictionError, ResourceRow, Usage, WorkRow};
pub use verdict::{Verdict, VerdictReason, VerdictReasons};

#[cfg(test)]
mod tests;
