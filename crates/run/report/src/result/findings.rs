//! The findings of the invariant checks and of the target. They do not depend on the measurements.

use std::collections::BTreeMap;

use history_checks::{Reason, ReasonKind};

use crate::result::exemption::Exemption;
use crate::result::kafka_risks::KafkaRisk;
use crate::result::loss_events::LossEventRow;
use crate::result::not_checked::NotChecked;
use crate::result::programs::ProgramRow;
use crate::result::rows::{
    CheckRow, CoreRow, Crash, LossRow, ReachRow, SkippedRow, StuckRow, ViolationRow, first_violation,
    forbidden_violations,
};

#[derive(Clone, PartialEq, Debug, Default)]
pub struct RunFindings {
    pub checks: Vec<CheckRow>,
    /// How often each event in the scenario's `reach` happened.
    pub reached: Vec<ReachRow>,
    /// Processes that panicked, or that exited although no fault explains the exit.
    pub crashes: Vec<Crash>,
    /// Processes that stopped as expected: after a disk fault, or because they had to give up their registration.
    pub stops: Vec<Crash>,
    /// Faults of a random plan that were left out.
    pub skipped: Vec<SkippedRow>,
    /// The recovery of the core, if the scenario first heals only a subset of the hosts (the core).
    pub core: Option<CoreRow>,
    /// The partitions, or the whole cluster, that did not recover in time.
    pub stuck: Vec<StuckRow>,
    /// Records that were lost in power failures.
    pub losses: Vec<LossRow>,
    /// The permitted losses of committed records, such as unclean elections. `None` if the target cannot observe them.
    pub loss_events: Option<Vec<LossEventRow>>,
    /// The situations in which Apache Kafka would have done worse, the most serious first. They do not change the
    /// verdict.
    pub kafka_risks: Vec<KafkaRisk>,
    /// The items (such as records) that a check skipped, because an observed event explains them.
    pub exempted: Vec<Exemption>,
    /// The items that are gone or differ because Kafka does that on purpose: by compaction, deletion or expiry.
    pub by_design: Vec<Exemption>,
    /// The items that a check could not decide, or for which the target was not seen to offer the guarantee.
    pub not_checked: Vec<NotChecked>,
    /// The text of each reason in `exempted`, `by_design` and `not_checked`, by the reason's id.
    pub reasons: BTreeMap<String, String>,
    /// The programs of the user.
    pub programs: Vec<ProgramRow>,
    /// Why the run did not go as planned. Each of these sentences makes it inconclusive.
    pub obstacles: Vec<String>,
    /// Whether the run never executed the code of its injected bug.
    pub is_plant_unreached: bool,
    /// Whether Ctrl-C stopped a simulated run early. The seed does not reproduce the point at which it stopped.
    pub was_interrupted: bool,
}

impl RunFindings {
    /// Records that the check `slug` skipped some items, in the list for this kind of reason.
    pub fn set_aside(&mut self, slug: &str, items: u64, reason: Reason) {
        self.reasons.insert(reason.id.to_owned(), reason.why.to_owned());
        match reason.kind {
            ReasonKind::ByDesign => Exemption::new(slug, items, reason.why).add_to(&mut self.by_design),
            ReasonKind::Exemption => Exemption::new(slug, items, reason.why).add_to(&mut self.exempted),
            ReasonKind::Unchecked | ReasonKind::Doubtful => {
                NotChecked::new(slug, items, reason).add_to(&mut self.not_checked)
            }
        }
    }

    /// The violation that a report shows first.
    pub fn violation(&self) -> Option<(&CheckRow, &ViolationRow)> {
        first_violation(&self.checks)
    }

    /// The number of violated guarantees that the scenario does not allow.
    pub(crate) fn count_violations(&self) -> usize {
        forbidden_violations(&self.checks).count()
    }

    /// Whether no guarantee was violated and no process crashed. SLOs have no meaning otherwise.
    pub(crate) fn is_safe(&self) -> bool {
        self.count_violations() == 0 && self.crashes.is_empty()
    }
}
