//! The key `usage.delivery` of `result.json`.

use collections::SortedMap;
use serde::{Deserialize, Serialize};

use crate::measure::duplicates::DuplicateRow;
use crate::measure::{ApplicationRow, FaultDelivery, GroupRow, GroupSize, PartitionRow, PhaseDelivery, ReaderRow};
use crate::result::measurements::Measurements;
use crate::stored::measured::StoredMeasured;

/// The stored form of [`crate::measure::Delivery`], and of the field `delivery` of each phase row and fault row.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct StoredDelivery {
    /// An entry for each row of `measured.phases`, in the same order.
    phases: Vec<PhaseDelivery>,
    /// An entry for each row of `measured.faults`, in the same order.
    faults: Vec<FaultDelivery>,
    pub readers: Vec<ReaderRow>,
    pub partitions: Vec<PartitionRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub applications: Vec<ApplicationRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub group_sizes: Vec<GroupSize>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) duplicates: Vec<DuplicateRow>,
}

impl StoredDelivery {
    pub(super) fn of(Measurements { measured, delivery, .. }: &Measurements) -> Self {
        Self {
            phases: measured.phases.iter().map(|row| row.delivery.clone()).collect(),
            faults: measured.faults.iter().map(|row| row.delivery.clone()).collect(),
            readers: delivery.readers.clone(),
            partitions: delivery.partitions.clone(),
            applications: delivery.applications.clone(),
            group_sizes: delivery.group_sizes.clone(),
            duplicates: delivery.duplicates.clone(),
        }
    }

    /// Sets the field `delivery` of rows that were read from a file.
    pub(super) fn complete_rows(&self, measured: &mut StoredMeasured) {
        for (row, delivery) in measured.phases.iter_mut().zip(&self.phases) {
            row.delivery.clone_from(delivery);
        }
        for (row, delivery) in measured.faults.iter_mut().zip(&self.faults) {
            row.delivery.clone_from(delivery);
        }
    }

    /// The lag of these consumer groups and of all share groups, by group name and then by the start of the bin.
    pub fn lag_by_group<'a>(
        &'a self,
        groups: impl Iterator<Item = &'a GroupRow>,
    ) -> SortedMap<&'a str, SortedMap<u64, u64>> {
        let queues = self.readers.iter().filter_map(|row| Some((&row.reader, &row.queue.as_ref()?.lag)));
        let mut all: SortedMap<&str, SortedMap<u64, u64>> = SortedMap::new();
        for (name, lag) in groups.map(|row| (&row.group, &row.lag)).chain(queues) {
            let sums = all.entry(name).or_default();
            for (at_ns, records) in lag {
                let sum = sums.entry(*at_ns).or_default();
                *sum = sum.saturating_add(*records);
            }
        }
        all
    }
}
