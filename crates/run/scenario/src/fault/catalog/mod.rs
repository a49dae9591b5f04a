//! The definition of every fault, with a file for each family. [`spec::FaultSpec`] explains the fields, and
//! CONTRIBUTING.md has the steps for a new fault.

mod brokers;
mod client;
mod clock;
mod directory;
mod disk;
mod forced;
mod heal;
mod message;
mod network;
mod process;
pub(crate) mod reference;
mod security;
pub(crate) mod spec;
#[cfg(test)]
mod tests;
mod topic;
mod voters;

use crate::model::{Cluster, Scenario};
use spec::*;

/// In the order of the manual.
const FAMILIES: &[Family] = &[
    process::FAMILY,
    network::FAMILY,
    disk::FAMILY,
    directory::FAMILY,
    clock::FAMILY,
    topic::FAMILY,
    brokers::FAMILY,
    voters::FAMILY,
    client::FAMILY,
    security::FAMILY,
    message::FAMILY,
    forced::FAMILY,
    heal::FAMILY,
];

impl FaultKind {
    const fn find(self) -> (&'static Family, &'static FaultSpec) {
        let mut families = FAMILIES;
        while let [family, other_families @ ..] = families {
            let mut faults = family.faults;
            while let [spec, other_faults @ ..] = faults {
                if spec.kind as usize == self as usize {
                    return (family, spec);
                }
                faults = other_faults;
            }
            families = other_families;
        }
        panic!("every fault kind has a `FaultSpec` in the catalog")
    }

    pub const fn spec(self) -> &'static FaultSpec {
        self.find().1
    }

    /// The kinds that a `menu` may have.
    pub fn random() -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(|kind| !matches!(kind.spec().random, Random::Never(_)))
    }

    /// Whether it is a fault of certificates, passwords or permissions. No seed leaves those out of its menu.
    pub const fn is_of_security(self) -> bool {
        matches!(self.spec().random, Random::Secured(_))
    }

    /// Whether it slows, fails or changes what a disk stores.
    pub fn is_of_disk(self) -> bool {
        matches!(self, Self::FailDisk | Self::BadStart) || disk::FAMILY.faults.iter().any(|spec| spec.kind == self)
    }

    /// Whether it makes a host's clock wrong.
    pub(crate) const fn is_of_clocks(self) -> bool {
        matches!(self, Self::ClockOffset | Self::ClockDrift | Self::ClockJump | Self::ClockFreeze)
    }

    /// Whether it changes the voters. Few seeds can, so none of them leaves these words out.
    pub const fn is_of_voters(self) -> bool {
        matches!(self, Self::AddVoter | Self::RemoveVoter | Self::ReplaceVoter)
    }

    /// Generates a fault of this kind. Returns `None` if there is no target for it.
    pub(crate) fn draw(self, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
        let Generated(generate) = self.spec().random else { return None };
        generate(targets, dice)
    }

    /// Generates a security fault. Returns `None` if the seed's `[security]` does not allow it.
    pub(crate) fn draw_secured(self, scenario: &Scenario, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
        let Random::Secured(generate) = self.spec().random else { return None };
        let precondition = self.spec().traits.needs_security?;
        let security = scenario.security.as_ref().filter(|security| (precondition.is_met)(security))?;

        let fault = generate(scenario, security, targets, dice)?;
        Some(lasting(Action::Security(fault), dice.log_uniform(300 * MS, 10 * S)))
    }
}

impl Action {
    /// The fault's own keys in the syntax of a scenario: `latency = "2ms"`.
    pub fn arguments(&self) -> Vec<String> {
        KeyWriter(self.keys()).assignments()
    }

    /// The fault's own keys, each with its value in the syntax of TOML.
    pub fn keys(&self) -> Vec<(String, String)> {
        let (family, _) = self.kind().find();
        let mut out = KeyWriter::default();
        (family.write)(self, &mut out);
        out.0
    }

    /// The worst that the fault can do, for the fault budget.
    pub fn budget_effects(&self, cluster: &Cluster) -> &'static [BudgetEffect] {
        (self.kind().spec().impact)(self, cluster)
    }
}
