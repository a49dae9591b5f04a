//! The form of a fault's definition, and the names that every file of the catalog uses.

pub(super) use self::Random::Generated;
pub(super) use crate::fault::BudgetEffect::*;
pub(super) use crate::fault::keys::{KeyWriter, Keys};
pub(super) use crate::fault::*;
pub(super) use crate::generate::dice::Dice;
pub(super) use crate::generate::drawn::{DrawnFault, MS, S, at_once, lasting, with_restart};
pub(super) use crate::generate::targets::{Targets, without_span};
use crate::model::security::Security;
use crate::model::{Cluster, Scenario};
pub(super) use crate::syntax::diagnostic::{Spanned, code};
pub(super) use crate::syntax::term::{self, NodeTerm};
pub(super) use crate::syntax::units::{self, ParseError, show_duration, show_share, show_size};

/// The definition of a fault.
pub struct FaultSpec {
    pub kind: FaultKind,
    /// What happens, for the table in `docs/reference/generated/faults.md`.
    pub help: &'static str,
    /// A line of `faults` without `at`. The manual shows it, and tests run it.
    pub example: &'static str,
    pub traits: Traits,
    /// Reads the target and the fault's own keys. The family's `write` is the inverse.
    pub(in crate::fault) parse: fn(&mut Keys<'_>) -> Option<Action>,
    /// The worst that the fault can do, for the fault budget.
    pub(super) impact: fn(&Action, &Cluster) -> &'static [BudgetEffect],
    /// Completes the message "the fault had no effect: …" after a run in which it has no hits.
    pub no_effect: &'static str,
    pub(crate) random: Random,
}

/// How `[chaos]` generates a fault. A generator returns `None` if the cluster has no target for it.
///
/// Ranges are log-uniform, so mild faults are as frequent as severe ones. Durations reach from below the shortest
/// timeout of `timers = "fast"` to well above the longest, a session of 1.5 s. Changing the order of the draws in a
/// generator changes the plan of every seed.
pub(crate) enum Random {
    Generated(fn(&Targets, &mut Dice) -> Option<DrawnFault>),
    /// For a fault with `needs_security`. It is called only if the seed's cluster meets that precondition.
    Secured(fn(&Scenario, &Security, &Targets, &mut Dice) -> Option<SecurityFault>),
    /// The fault cannot be in a `menu`, for this reason.
    Never(&'static str),
}

/// Related faults, which share a file here and a section of the manual.
pub(super) struct Family {
    /// The heading in `docs/reference/generated/faults.md`.
    pub title: &'static str,
    pub faults: &'static [FaultSpec],
    /// Writes the keys that the `parse` of these faults reads, except for the target.
    pub write: fn(&Action, &mut KeyWriter),
}

/// The `no_effect` of admin operations.
pub(super) const NOT_CONFIRMED: &str = "the cluster did not confirm the change";

/// A share in parts per million. The limits are in units of 0.01 %, the finest that a scenario can express.
pub(super) fn random_share(dice: &mut Dice, from: u64, to: u64) -> u32 {
    u32::try_from(dice.log_uniform(from, to) * 100).expect("at most a million")
}
