//! The names of bugs that act only on what an event has met, such as `trunc_to_hw_after_damage`.
//!
//! A check that finds such a bug has evaluated the very node or item that the event may exempt.

use instrument::plants::Confinement;

use crate::row::Plant;
use crate::table::row_named;

/// The event that a bug waits for, and what it acts on from then on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// Each host on which a fault has changed a file.
    Damage,
    /// Each host whose disk was wiped.
    Wipe,
    /// Each twin that has started, and its original.
    Twin,
    /// The name of each topic that was deleted.
    Deletion,
    /// Each host that has cut a log of transactions.
    Cut,
    /// The quorum's leader that was ordered to name the voters.
    Naming,
}

/// These confine any bug.
const OF_ANY_BUG: [(&str, Occasion); 3] =
    [("_after_damage", Occasion::Damage), ("_after_wipe", Occasion::Wipe), ("_after_twin", Occasion::Twin)];

/// These need a row with the whole name.
const OF_ROWS: [(&str, Occasion); 3] =
    [("_after_deletion", Occasion::Deletion), ("_after_cut", Occasion::Cut), ("_after_naming", Occasion::Naming)];

/// The parts of a name.
pub(super) struct Confined {
    pub bug: &'static Plant,
    pub occasion: Occasion,
}

/// `None` if the name is not that of a bug with the suffix of an occasion.
pub(super) fn parse(name: &str) -> Option<Confined> {
    let of_rows = if row_named(name).is_some() { &OF_ROWS[..] } else { &[] };
    for (suffix, occasion) in OF_ANY_BUG.iter().chain(of_rows) {
        if let Some(bug) = name.strip_suffix(suffix).and_then(row_named)
            && parse(bug.name).is_none()
        {
            return Some(Confined { bug, occasion: *occasion });
        }
    }
    None
}

/// If the chosen bug waits for an event, lets it act only while `acts` is true, and returns the event. `acts` gets the
/// item that the code has named to `inject!`.
pub fn confine(acts: fn(Option<&str>) -> bool) -> Option<Occasion> {
    let Confined { bug, occasion } = parse(instrument::chosen()?)?;
    instrument::plants::confine(Confinement { bug: bug.name, acts });
    Some(occasion)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PLANTS, delayed, find_plant};

    #[test]
    fn exactly_the_delayed_rows_are_confined() {
        for plant in PLANTS {
            assert_eq!(parse(plant.name).is_some(), delayed::PLANTS.contains(plant), "{}", plant.name);
        }
    }

    #[test]
    fn any_bug_can_wait_for_damage_a_wipe_or_a_twin_and_for_nothing_else() {
        let confined = parse("zombie_commit_after_twin").expect("a bug");
        assert_eq!((confined.bug.name, confined.occasion), ("zombie_commit", Occasion::Twin));
        assert_eq!(find_plant("zombie_commit_after_wipe").map(|plant| plant.name), Some("zombie_commit_after_wipe"));
        for name in ["zombie_commit_after_cut", "no_such_after_twin", "trunc_to_hw_after_damage_after_twin"] {
            assert!(find_plant(name).is_none(), "{name}");
        }
    }
}
