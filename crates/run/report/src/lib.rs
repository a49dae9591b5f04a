//! Turns the history of a run into measurements, a verdict and reports.
//!
//! Start reading at [`conclusion`], which takes these steps for a simulated or a real cluster:
//!
//! | module | does |
//! |---|---|
//! | `measure` | computes throughput, latency, lag and outages from the history |
//! | `metrics` | records the value of each metric that `scenario::metric` declares |
//! | `verdict` | checks the SLOs, the work done and the consistency of the metrics, and decides the verdict |
//! | `reduced` | combines a scaled timeline with its full-size windows |
//! | `result`, `stored` | hold all of that as a [`RunResult`], and as `result.json` |
//! | `render` | builds the blocks and tables of the run's report, draws its charts and lists its files |
//! | `document`, `text` | hold the answer of any command, and write it as a screen, as text, as JSON and as CSV |
//!
//! The same seed and build give the same bytes in every file except `env.json`, which holds what differs from run to
//! run ([`Cost`]). [`read_result`] reads a `result.json` back.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod conclusion;
pub mod document;
pub mod measure;
pub mod metrics;
pub mod reduced;
mod render;
mod result;
mod stored;
mod text;
mod verdict;

pub use measure::circumstances::{AcksRow, Conditions, OutageRow, OverloadRow};
pub use measure::lower_bounds::{LowerBounds, PhasesEnd};
pub use measure::responses::{BrokerRow, ErrorRow, Responses, ThrottleRow};
pub use measure::scale::Scale;
pub use measure::step_loads::StepLoad;
pub use measure::usage::{HostKind, PredictionError, ResourceRow, Usage, WorkRow};
pub use measure::{acks, controllers, gauges, meters, operations, outage, played, racks, removals, smooth, users};
pub use render::csv_files::seconds;
pub use render::files::{env_json, files, trace_line};
pub use render::headline::harm::describe_client_impact;
pub use render::headline::{Headline, KeyMetric};
pub use render::plot::cluster as cluster_plot;
pub use render::terminal::findings::CheckedHistory;
pub use render::terminal::{closing, failure_text, full_report, key_metrics_line, screen, story_time, summary};
pub use render::{chart, svg};
pub use result::anchors::{Anchors, FaultAnchors, PrecedingEvent};
pub use result::decided::{RunNotes, RunResult};
pub use result::evaluation::{Evaluation, SloOutage};
pub use result::exemption::Exemption;
pub use result::findings::RunFindings;
pub use result::identity::RunIdentity;
pub use result::idle::{IdleExemption, IdleRow};
pub use result::kafka_risks::{KafkaRisk, KafkaRiskTally};
pub use result::loss_events::LossEventRow;
pub use result::measurements::{Counters, Measurements};
pub use result::mechanism::MechanismRow;
pub use result::not_checked::NotChecked;
pub use result::origins::{LatencyOrigins, WindowLatency};
pub use result::parts::RunParts;
pub use result::program_clock::ProgramClock;
pub use result::programs::{
    Activity, AffectedInput, ApiUsed, CaseEnd, CaseRow, Commits, Contention, CopiesSeen, GroupProtocol, GroupUsed,
    ProcessExit, ProgramRow, TopicRead, TopicUsed, TopicWritten,
};
pub use result::real_target::RealTarget;
pub use result::reduction::{Reduction, Source, WindowRow};
pub use result::rows::{
    Build, CheckOutcome, CheckRow, CoreRow, Cost, Crash, CrashKind, EventCount, LossRow, ReachRow, RecoveryPhase,
    SkippedRow, SloRow, SloVerdict, StoryRow, StuckRow, ViolationRow,
};
pub use result::simulation_mode::{SimulationMode, TracedBroker};
pub use result::step_rank::StepRank;
pub use stored::delivery::StoredDelivery;
pub use stored::measured::{StoredMeasured, StoredRamp, StoredStep};
pub use stored::read::{ReadError, read_result};
pub use stored::result::StoredResult;
pub use stored::usage::{StoredUsage, StoredWork};
pub use text::command::{command_options, command_places, options_mark, shell_word};
pub use text::csv::{as_text, csv_line};
pub use text::format::{bytes, count, duration, percent, rate, words_of, wrap};
pub use text::style::Style;
pub use text::{columns, families, layout, markup, times};
pub use verdict::failure_timeline::{check_rows, is_wanted};
pub use verdict::fingerprint::{Fingerprint, Mark};
pub use verdict::reason::{Verdict, VerdictReason, VerdictReasons};
pub use verdict::{rules, slo, symptom};

#[cfg(test)]
mod tests;
