//! The points between two effects of a machine at which a process can end, as one table of names.
//!
//! A driver announces each effect of a machine before and after carrying it out ([`Env::before`](crate::Env::before),
//! [`Env::after`](crate::Env::after)). It names the effect by an [`EffectPoint`], which [`effect!`](crate::effect)
//! makes from a name in [`EFFECTS`]. A simulated world may end the process at such a point; on the operating system
//! nothing happens. A name that is not in the table does not compile, and a row that no driver uses fails the test
//! `every_effect_is_used_by_a_driver`.

/// An effect of a machine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EffectName {
    /// `machine.effect`, as in a scenario's `crash_at`.
    pub name: &'static str,
    /// A few words on what the effect does.
    pub about: &'static str,
}

const fn effect(name: &'static str, about: &'static str) -> EffectName {
    EffectName { name, about }
}

/// Every effect that a driver carries out, grouped by machine.
pub const EFFECTS: &[EffectName] = &[
    effect("quorum.persist", "the quorum-state file is written and synced"),
    effect("quorum.truncate", "the metadata log is cut"),
    effect("quorum.reset", "a snapshot replaces the metadata log"),
    effect("quorum.trim", "the metadata log's start moves to a snapshot's end"),
    effect("quorum.write_snapshot", "the image is asked for a snapshot"),
    effect("quorum.store_piece", "a piece of the leader's snapshot goes to the disk"),
    effect("quorum.assign_epoch", "an epoch's start goes into the metadata log's epochs"),
    effect("quorum.append", "a leader's batches go to the metadata log"),
    effect("quorum.append_fetched", "batches from the leader go to the metadata log"),
    effect("quorum.flush", "a sync of the metadata log begins"),
    effect("quorum.send", "a request leaves for another voter"),
    effect("quorum.reply", "a response is sent to another node"),
    effect("quorum.elected", "the controller learns that it is active"),
    effect("quorum.lost", "the controller learns that it is not active any more"),
    effect("quorum.proposed", "the controller learns the offset of what it wrote"),
    effect("quorum.refused", "the controller learns that what it wrote was not taken"),
    effect("quorum.committed", "the node learns what is committed"),
    effect("controller.append", "records of the controller go to the quorum"),
    effect("controller.reply", "a response of the controller is sent, or waits for its records"),
    effect("partition.append", "batches go to a partition's log"),
    effect("partition.refuse", "a produce request is refused"),
    effect("partition.assign_epoch", "the leader's epoch goes into a partition's epochs"),
    effect("partition.truncate", "a follower's log is cut"),
    effect("partition.restart", "a follower's log is emptied"),
    effect("partition.raise_log_start", "a log's start moves"),
    effect("partition.alter_partition", "a leader asks for another ISR"),
    effect("partition.fire", "a request that waited gets its response"),
    effect("partition.replace", "a cleaned segment takes its place in a compacted log"),
    effect("partition.mistrust", "a follower rejects a leader's responses"),
    effect("fetcher.send", "a follower's Fetch leaves"),
    effect("fetcher.ask_range", "a follower asks where its leader's log begins and ends"),
    effect("coordinator.append", "records of groups go to their partition's log"),
    effect("coordinator.reply", "a response is sent to a member of a group"),
];

/// A row of [`EFFECTS`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct EffectPoint(u16);

impl EffectPoint {
    /// The row of a name. [`effect!`](crate::effect) calls this at compile time.
    ///
    /// # Panics
    /// If there is none.
    #[must_use]
    pub const fn of(name: &str) -> Self {
        match Self::find(name) {
            Some(point) => point,
            None => panic!("no such effect: give it a row in `runtime::effect::EFFECTS`"),
        }
    }

    /// The row of a name, if there is one.
    #[must_use]
    pub const fn find(name: &str) -> Option<Self> {
        let mut row = 0;
        while row < EFFECTS.len() {
            if instrument::same(EFFECTS[row].name, name) {
                return Some(Self(row as u16));
            }
            row += 1;
        }
        None
    }

    /// The row with this number, counted in a circle: after the last row comes the first.
    #[must_use]
    pub const fn of_row(row: u64) -> Self {
        Self((row % EFFECTS.len() as u64) as u16)
    }

    /// `machine.effect`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        EFFECTS[self.0 as usize].name
    }
}

/// The side of an effect.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Side {
    /// The machine has ordered the effect, and the driver has not carried it out.
    Before,
    /// The driver has carried out the effect, and awaited it where it awaits this one. The next effect is not carried
    /// out.
    After,
}

/// The [`EffectPoint`](crate::EffectPoint) of a name: `effect!("quorum.persist")`. An unknown name does not compile.
#[macro_export]
macro_rules! effect {
    ($name:literal) => {{
        const POINT: $crate::effect::EffectPoint = $crate::effect::EffectPoint::of($name);
        POINT
    }};
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_effect_has_one_row_with_its_machine() {
        for (row, effect) in EFFECTS.iter().enumerate() {
            assert_eq!(EffectPoint::of(effect.name), EffectPoint(row as u16), "{} has two rows", effect.name);
            assert_eq!(effect.name.matches('.').count(), 1, "{}", effect.name);
        }
        assert_eq!(EffectPoint::find("quorum.sleep"), None);
        assert_eq!(effect!("fetcher.send").name(), "fetcher.send");
    }
}
