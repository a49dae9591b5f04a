//! The numbers among which `simctl size` searches.

use scenario::Severity;

use super::obstacle::VOTERS;
use super::planner::Planner;
use super::storage::Storage;
use super::subject::{Size, Subject};
use crate::shared::answers::racks;
use crate::shared::error::CommandError;

/// Without `--max`, the storage may need more brokers than are usually tried, up to this number.
const MAX_BROKERS_FOR_STORAGE: u32 = 99;

/// The multiples of `step` from `least` to `most`.
pub struct SizeRange {
    pub least: u32,
    pub most: u32,
    pub step: u32,
    pub floor: Floor,
}

/// Why no smaller number is tried.
pub enum Floor {
    /// It would be zero.
    One,
    /// The scenario would have this error.
    Validity(String),
    Storage,
}

impl SizeRange {
    /// `own` is the number in the scenario as written.
    pub fn of(planner: &Planner<'_>, own: u32, storage: Option<&Storage>) -> Result<Self, CommandError> {
        let Planner { arguments, subject, scenario, .. } = planner;
        let zones = racks::with_brokers(&scenario.cluster).len() as u32;
        if arguments.zone_down && zones < 2 {
            return Err(CommandError::usage(
                "--zone-down needs brokers in two zones or more: set `racks` in [cluster]",
            ));
        }

        let step = if arguments.zone_down && matches!(subject, Subject::Brokers) { zones } else { 1 };
        let most = arguments.max.unwrap_or(subject.most(own).max(step)) / step * step;
        if most == 0 {
            return Err(CommandError::Usage(format!("--max must allow a broker in each of the {zones} zones")));
        }
        let mut range = Self { least: step, most, step, floor: Floor::One };
        range.skip_invalid_sizes(planner, most.min(own.max(VOTERS)))?;

        if let (Some(storage), Some(bytes_each)) = (storage, arguments.storage) {
            let most = if arguments.max.is_some() { most } else { most.max(MAX_BROKERS_FOR_STORAGE) };
            let counts = Vec::from_iter((range.least..=most).step_by(step as usize));
            let needed = storage.count_brokers(bytes_each, &counts, scenario.scale.brokers)?;
            if needed > range.least {
                range = Self { least: needed, most: range.most.max(needed), step, floor: Floor::Storage };
            }
        }
        Ok(range)
    }

    fn skip_invalid_sizes(&mut self, planner: &Planner<'_>, up_to: u32) -> Result<(), CommandError> {
        while self.least < up_to {
            let rejection = match planner.plan(Size::of(self.least)) {
                Err(CommandError::Rejected(rejection)) => rejection,
                other => return other.map(drop),
            };
            let error = rejection.problems.list.into_iter().find(|it| it.severity == Severity::Error);
            self.floor = Floor::Validity(error.map(|it| it.title).unwrap_or_default());
            self.least += self.step;
        }
        Ok(())
    }
}
