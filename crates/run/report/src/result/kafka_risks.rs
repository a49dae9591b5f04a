//! Reports what could have gone wrong on Apache Kafka. A *guard* is a place where Wavetank's broker is safer than
//! Kafka. If a guard has changed the outcome of a run, the report warns that Kafka may have done worse.

use std::fmt;

use probe::guards::Risk;
use probe::{GUARDS, Guard};
use protocol::run_time::Time;
use serde::{Deserialize, Serialize};
use wording::counted;

use crate::text::format::duration;

/// A guard that has changed the outcome of a run. The texts are copied from the guard, so that a stored result stays
/// readable when the guards change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KafkaRisk {
    pub guard: String,
    /// The words that follow "Kafka may".
    pub risk: String,
    pub about: String,
    /// Whether Kafka's behaviour was seen on a running cluster, and not only read in its source.
    pub is_reproduced: bool,
    pub is_off_in_compatibility_mode: bool,
    /// Whether the verdict line names the risk. It does if the run is in Kafka compatibility mode, or if that mode
    /// would turn the guard off.
    pub is_in_headline: bool,
    pub first_ns: u64,
    /// The affected partitions, groups or nodes, as far as they are known. The earliest is first.
    pub subjects: Vec<String>,
}

impl KafkaRisk {
    pub fn new(guard: &Guard, first: Time, is_compatibility_mode: bool) -> Self {
        Self {
            guard: guard.name.to_owned(),
            risk: guard.risk.phrase().to_owned(),
            about: guard.about.to_owned(),
            is_reproduced: guard.is_reproduced,
            is_off_in_compatibility_mode: guard.is_off_in_compatibility_mode,
            is_in_headline: is_compatibility_mode || guard.is_off_in_compatibility_mode,
            first_ns: first.0,
            subjects: Vec::new(),
        }
    }

    /// Whether the run predicts Kafka, and has kept records that Kafka may lose.
    pub fn hides_loss(&self) -> bool {
        self.is_in_headline
            && Guard::named(&self.guard).is_some_and(|guard| matches!(guard.risk, Risk::Loss | Risk::MetadataLoss))
    }

    /// Describes the risk. `place` says when and where the guard has acted.
    fn describe(&self, place: &str) -> String {
        let evidence = if self.is_reproduced { "reproduced on Kafka" } else { "read in Kafka's source" };
        let mut text = format!("Kafka may {} ({place}; {evidence}). {}", self.risk, self.about);
        if self.is_off_in_compatibility_mode {
            text.push_str(". To simulate that, use --set cluster.conduct=kafka");
        }
        text
    }
}

impl fmt::Display for KafkaRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = duration(self.first_ns);
        let place = match self.subjects.as_slice() {
            [] => format!("at {at}"),
            [only] => format!("at {at}, {only}"),
            [first, others @ ..] => format!("at {at}, {first} and {} more", others.len()),
        };
        f.write_str(&self.describe(&place))
    }
}

/// The words for the verdict line.
pub(crate) fn headline(risks: &[KafkaRisk]) -> Option<String> {
    let mut shown = risks.iter().filter(|risk| risk.is_in_headline);
    let worst = &shown.next()?.risk;
    Some(match shown.count() {
        0 => format!("Kafka may {worst}"),
        more => format!("Kafka may {worst} (and {})", counted(more, "more risk")),
    })
}

/// Counts in how many runs each risk occurred.
#[derive(Clone, Debug, Default)]
pub struct KafkaRiskTally {
    runs: usize,
    rows: Vec<TallyRow>,
}

#[derive(Clone, Debug)]
struct TallyRow {
    risk: KafkaRisk,
    runs: usize,
    first_run: String,
}

impl KafkaRiskTally {
    /// Adds the risks of one run. `name` identifies the run for the user.
    pub fn add_run(&mut self, risks: &[KafkaRisk], name: &dyn fmt::Display) {
        self.runs += 1;
        for risk in risks.iter().filter(|risk| risk.is_in_headline) {
            match self.rows.iter_mut().find(|row| row.risk.guard == risk.guard) {
                Some(row) => row.runs += 1,
                None => self.rows.push(TallyRow { risk: risk.clone(), runs: 1, first_run: name.to_string() }),
            }
        }
    }

    /// A sentence for each guard that has acted, the most serious first.
    pub fn sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        for guard in GUARDS {
            let Some(row) = self.rows.iter().find(|row| row.risk.guard == guard.name) else { continue };
            let place = format!("{} of {}, first in {}", row.runs, counted(self.runs, "run"), row.first_run);
            sentences.push(row.risk.describe(&place));
        }
        sentences
    }
}
