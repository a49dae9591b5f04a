//! Injected bugs: historical mistakes that a build with the feature `planted` can repeat, to prove that a check finds
//! them. Each subject has a table of its own. An `inject!` without a row, and a row that no `inject!` names, fail a
//! test of the crate `tidy`.
//!
//! Before a run, [`choose_plant`] selects one of the bugs in [`PLANTS`]. The tables are above the code that has the
//! hooks, so a new row rebuilds no part of the broker.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod classic_groups;
mod compaction;
mod configs;
mod confined;
mod consumer_groups;
mod controllers;
mod coordinators;
mod delayed;
mod directories;
mod durability;
mod nondeterminism;
mod offsets;
mod producers;
mod quorum;
mod reads;
mod replication;
mod retention;
mod row;
mod security;
mod share_groups;
mod table;
mod transactions;

pub use confined::{Occasion, confine};
pub use instrument::chosen;
pub use instrument::plants::is_unreached;
pub use row::Plant;
pub use table::PLANTS;
use table::row_named;

/// Why a bug cannot be injected.
#[derive(Debug, thiserror::Error)]
pub enum PlantError {
    #[error("this build cannot inject bugs (feature `planted` is off)")]
    FeatureOff,
    #[error("unknown bug `{name}`; known: {}", PLANTS.iter().map(|plant| plant.name).collect::<Vec<_>>().join(", "))]
    Unknown { name: String },
}

/// Chooses the injected bug of this process: a row of [`PLANTS`], or a row with the suffix of an [`Occasion`].
pub fn choose_plant(name: &str) -> Result<(), PlantError> {
    if !instrument::CAN_PLANT {
        return Err(PlantError::FeatureOff);
    }
    let Some(plant) = find_plant(name) else {
        return Err(PlantError::Unknown { name: name.to_owned() });
    };
    instrument::plant(plant.name);
    Ok(())
}

/// The bug of this name. One that has no row of its own is described on the heap for good, so call this once for each.
#[must_use]
pub fn find_plant(name: &str) -> Option<&'static Plant> {
    if let Some(row) = row_named(name) {
        return Some(row);
    }
    let bug = confined::parse(name)?.bug;
    Some(Box::leak(Box::new(Plant { name: name.to_owned().leak(), ..*bug })))
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_of_bugs_are_unique() {
        for (row, plant) in super::PLANTS.iter().enumerate() {
            assert_eq!(
                super::PLANTS.iter().position(|it| it.name == plant.name),
                Some(row),
                "{} has two rows",
                plant.name
            );
        }
    }

    #[test]
    fn the_error_for_an_unknown_bug_lists_the_known() {
        let error = super::choose_plant("no_such_bug").unwrap_err().to_string();
        assert!(error.contains("feature `planted` is off") || error.contains("trunc_to_hw"), "{error}");
    }
}
