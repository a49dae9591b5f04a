//! Faults of clocks.

use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::Fields;
use crate::fault::target::{Target, hosts};
use crate::term::NodeTerm;
use crate::units::{self, show_signed_duration};

pub(super) const WORDS: &[&str] = &["clock_offset", "clock_drift", "clock_jump", "clock_freeze"];

/// What happens to clocks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClockAction {
    /// Wall clocks are wrong for a while.
    Offset {
        hosts: Vec<Spanned<NodeTerm>>,
        /// How far they are ahead, in ns.
        by: i64,
    },
    /// Both clocks of the hosts run too fast or too slowly.
    Drift {
        hosts: Vec<Spanned<NodeTerm>>,
        /// How much faster, in parts per million.
        ppm: i64,
    },
    /// Wall clocks are set to another time.
    Jump {
        hosts: Vec<Spanned<NodeTerm>>,
        /// How far forward, in ns.
        by: i64,
    },
    /// Wall clocks stand still.
    Freeze(Vec<Spanned<NodeTerm>>),
}

impl ClockAction {
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self::Offset { .. } => "clock_offset",
            Self::Drift { .. } => "clock_drift",
            Self::Jump { .. } => "clock_jump",
            Self::Freeze(_) => "clock_freeze",
        }
    }

    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Offset { hosts, .. } | Self::Drift { hosts, .. } | Self::Jump { hosts, .. } | Self::Freeze(hosts) => {
                Target::Hosts(hosts)
            }
        }
    }

    pub(crate) const fn has_length(&self) -> bool {
        match self {
            Self::Offset { .. } | Self::Drift { .. } | Self::Freeze(_) => true,
            Self::Jump { .. } => false,
        }
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        match self {
            Self::Offset { by, .. } | Self::Jump { by, .. } => {
                vec![format!("by = \"{}\"", show_signed_duration(*by))]
            }
            Self::Drift { ppm, .. } => vec![format!("ppm = {ppm}")],
            Self::Freeze(_) => Vec::new(),
        }
    }
}

pub(super) fn read(
    name: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<ClockAction> {
    Some(match name {
        "clock_offset" | "clock_jump" => {
            let by = fields.read("by", problems, source, units::signed_duration);
            let by = fields.require("by", by, problems);
            let hosts = hosts(name, fields, problems, source)?;
            let by = by?.value;
            if name == "clock_jump" { ClockAction::Jump { hosts, by } } else { ClockAction::Offset { hosts, by } }
        }
        "clock_drift" => {
            // At a millionth of its speed a clock nearly stands still; at -1,000,000 its timers would never end.
            let ppm = fields.integer("ppm", -999_999..=10_000_000, problems);
            let ppm = fields.require("ppm", ppm, problems);
            ClockAction::Drift { hosts: hosts(name, fields, problems, source)?, ppm: ppm?.value }
        }
        "clock_freeze" => ClockAction::Freeze(hosts(name, fields, problems, source)?),
        _ => return None,
    })
}
