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
    effect("quorum.truncate", "the metadata log is truncated"),
    effect("quorum.reset", "a snapshot replaces the metadata log"),
    effect("quorum.trim", "the metadata log's start moves to a snapshot's end"),
    effect("quorum.write_snapshot", "a snapshot of the metadata image is requested"),
    effect("quorum.store_piece", "a chunk of the leader's snapshot is written"),
    effect("quorum.assign_epoch", "a new epoch is added to the metadata log's leader epoch checkpoint"),
    effect("quorum.append", "the quorum leader appends batches to the metadata log"),
    effect("quorum.append_fetched", "a follower appends fetched batches to the metadata log"),
    effect("quorum.flush", "a sync of the metadata log begins"),
    effect("quorum.send", "a request is sent to another voter"),
    effect("quorum.reply", "a response is sent to another node"),
    effect("quorum.elected", "the controller learns that it is active"),
    effect("quorum.lost", "the controller learns that it is not active any more"),
    effect("quorum.proposed", "the controller learns the offset of its appended records"),
    effect("quorum.refused", "the controller learns that its append was rejected"),
    effect("quorum.committed", "the node learns the metadata log's high watermark"),
    effect("controller.append", "the controller submits records to the quorum"),
    effect("controller.reply", "the controller sends a response, or defers it until its records are committed"),
    effect("partition.append", "batches are appended to a partition's log"),
    effect("partition.refuse", "a produce request is refused"),
    effect("partition.assign_epoch", "a new epoch is added to a partition's leader epoch checkpoint"),
    effect("partition.truncate", "a follower's log is truncated"),
    effect("partition.restart", "a follower's log is emptied"),
    effect("partition.raise_log_start", "the log start offset advances"),
    effect("partition.alter_partition", "a leader requests an ISR change"),
    effect("partition.fire", "a delayed request is completed"),
    effect("partition.replace", "a compacted segment replaces the original segments"),
    effect("partition.mistrust", "a follower rejects a leader's responses"),
    effect("fetcher.send", "a follower sends a Fetch request"),
    effect("fetcher.ask_range", "a follower asks where its leader's log begins and ends"),
    effect("coordinator.append", "group records are appended to `__consumer_offsets`"),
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
