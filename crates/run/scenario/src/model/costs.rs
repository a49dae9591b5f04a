//! What `[hardware]` says about CPUs, drives and network cards.

use std::collections::BTreeMap;

use world::{Kernel, Price, Quantiles};

use crate::diagnostic::Spanned;
use crate::fault::Details;
use crate::model::program::Program;
use crate::model::security::Security;

/// The profile without costs.
pub const IDEAL: &str = "ideal";

/// The hardware of a scenario, with the values of its profile. The default costs nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Costs {
    /// `profile`, if it is one with costs that comes with the program.
    pub preset: Option<&'static str>,
    /// `name`: what reports call it.
    pub name: Option<String>,
    /// `compared`: how its predictions compared with real brokers.
    pub compared: Option<String>,
    /// `prices_of = "kafka"`: the prices of the nodes' work were fitted to Apache Kafka.
    pub are_kafkas: bool,
    /// `errors`: by how many percent real values of `capacity`, `p50` and `p99` were above the predicted ones, from and
    /// to.
    pub errors: Vec<(&'static str, [i32; 2])>,
    /// `hosts`: machines with several hosts. A load stands for its clients, and `all` for every host.
    pub shared: Vec<(String, Vec<Spanned<String>>)>,
    pub(crate) all: Figures,
    /// `[hardware.bN]`.
    pub(crate) hosts: BTreeMap<String, Figures>,
    /// `sendfile` and `open_files`.
    pub kernel: Kernel,
    /// What `Scenario::details` gives. It is no hardware, but no other part of a scenario can get further fields.
    pub(crate) details_of_faults: BTreeMap<String, Details>,
    /// What `Scenario::programs` gives, here for the same reason.
    pub(crate) programs: Vec<Program>,
    /// The same for `Scenario::security`.
    pub(crate) security: Option<Security>,
    /// The words of `menu` in `[chaos]` that a `ChaosWord` cannot name, with their weights.
    pub(crate) security_menu: Vec<(&'static str, u32)>,
}

/// The figures that are set, each with its table and its key.
pub(crate) type Figures = Vec<(&'static str, &'static str, Figure)>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Figure {
    Count(u64),
    Time(u64),
    Size(u64),
    /// Hundredths of a percent.
    Percent(u64),
    Times(Quantiles),
    Price(Price),
}

impl Costs {
    /// The name of the hardware in reports.
    pub fn title(&self) -> &str {
        self.name.as_deref().or(self.preset).unwrap_or(if self.are_none() { IDEAL } else { "custom" })
    }

    /// Whether no CPU, drive or card sets a limit.
    pub fn are_none(&self) -> bool {
        self.all.is_empty() && self.hosts.values().all(Vec::is_empty)
    }

    /// The figures of a host in a table, its own ones first.
    pub(crate) fn of(&self, host: &str, table: &str) -> Vec<(&'static str, &Figure)> {
        let figures = self.hosts.get(host).into_iter().flatten().chain(&self.all);
        figures.filter(|(known, ..)| *known == table).map(|(_, key, figure)| (*key, figure)).collect()
    }

    /// The name of a host's machine.
    pub fn machine_of<'a>(&'a self, host: &'a str) -> &'a str {
        let load = host.rsplit_once('-').map_or(host, |(load, _)| load);
        let with = |name: &str| self.shared.iter().find(|(_, hosts)| hosts.iter().any(|it| it.value == name));
        [host, load, "all"].into_iter().find_map(with).map_or(host, |(machine, _)| machine)
    }
}
