//! How a scaled run was measured: its full-size windows, and the source of each metric.

use std::fmt;

use collections::SortedMap;
use scenario::Metric;
use serde::{Deserialize, Serialize};
use wording::counted;

/// The part of a scaled run that gave a metric its value.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    #[default]
    Timeline,
    Window,
    /// The steady state of a window, weighted with the delays of the timeline.
    Both,
}

impl Source {
    /// The source of a value that combines two others.
    pub(crate) fn join(self, other: Self) -> Self {
        if self == other { self } else { Self::Both }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Timeline => "scaled timeline",
            Self::Window => "full-size window",
            Self::Both => "window and timeline",
        })
    }
}

/// A short run of one steady state at full size.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WindowRow {
    /// The phase and the faults that are active throughout, such as `steady with b3 down`.
    pub state: String,
    pub measured_ns: u64,
    pub records: u64,
    pub trace_hash: String,
    /// Whether the window has a short form of a reassignment, a replica's catching up or a consumer's backlog.
    #[serde(default)]
    pub has_transfer: bool,
}

/// The full-size windows of a scaled run, and the source of each metric. The default describes a run that is not
/// scaled.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Reduction {
    pub windows: Vec<WindowRow>,
    /// The measured steady states that got no window of their own.
    pub states_without_window: Vec<String>,
    /// A sentence for each window in which a producer or consumer fell behind although the timeline kept up.
    pub overloads: Vec<String>,
    /// The text of each SLO that the scaled run is too coarse to decide.
    pub unresolved_slos: Vec<String>,
    /// The state of the window that violated an invariant, if one did. The result then describes only that window.
    pub failed_window: Option<String>,
    /// The source of each metric, by the metric's name. In a stored result it has an entry for every key of `metrics`.
    pub(crate) sources: SortedMap<String, Source>,
}

impl Reduction {
    pub(crate) fn source(&self, metric: Metric) -> Source {
        if self.failed_window.is_some() {
            return Source::Window;
        }
        self.sources.get(&metric.name()).copied().unwrap_or_default()
    }

    /// Says where the metrics come from.
    pub fn caption(&self) -> String {
        if let Some(state) = &self.failed_window {
            return format!("this report shows only the full-size window that failed: {state}");
        }
        if self.windows.is_empty() {
            return "all metrics come from the scaled timeline, whose steady latency and lag are unreliable".to_owned();
        }
        let windows = counted(self.windows.len(), "full-size window");
        format!("steady latency and capacity come from {windows}, outages and backlogs from the scaled timeline")
    }

    /// Says that the tail latency of a transfer is only an estimate, if a window has one.
    pub(crate) fn warn_of_transfers(&self) -> Option<String> {
        let state = &self.windows.iter().find(|window| window.has_transfer)?.state;
        Some(format!("the p99 of {state} comes from a shortened transfer, and can be off by a factor of two or more"))
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        let Some(first) = self.states_without_window.first() else { return Vec::new() };
        vec![format!(
            "{} not measured at full size, such as {first}; a larger `scale.budget` allows more windows",
            counted(self.states_without_window.len(), "steady state")
        )]
    }
}
