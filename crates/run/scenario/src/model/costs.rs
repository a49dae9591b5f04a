//! What `[hardware]` says about CPUs, drives and network cards.

use collections::SortedMap;
use world::{Kernel, Price, Quantiles};

use crate::model::rack_links::RackLinks;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::term::is_host;

/// The profile without costs.
pub(crate) const IDEAL: &str = "ideal";

/// The hardware of a scenario, with the values of its profile. The default costs nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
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
    pub(crate) all: Parameters,
    /// `[hardware.bN]`.
    pub(crate) hosts: SortedMap<String, Parameters>,
    /// `sendfile` and `open_files`.
    pub kernel: Kernel,
    pub between_racks: RackLinks,
    /// `volume`.
    pub volume: Option<&'static str>,
    pub page_cache: PageCache,
    /// `[hardware.clients]`.
    pub(crate) clients: Parameters,
}

/// Whether the page cache may absorb writes that the drive could not sustain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PageCache {
    /// It may, except in the phases that measure capacity.
    #[default]
    Auto,
    /// It is full in every phase.
    Steady,
    /// It may until it has filled up, as in a short benchmark.
    Empty,
}

/// The parameters that are set.
pub(crate) type Parameters = Vec<NamedParameter>;

/// `cpu.cores = 4`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NamedParameter {
    pub table: &'static str,
    pub key: &'static str,
    pub figure: Parameter,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Parameter {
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
        self.all.is_empty() && self.clients.is_empty() && self.hosts.values().all(Vec::is_empty)
    }

    /// The parameters of a host in a table, its own ones first.
    pub(crate) fn of(&self, host: &str, table: &str) -> Vec<(&'static str, &Parameter)> {
        let own = if host.is_empty() || is_host(host) { self.hosts.get(host) } else { Some(&self.clients) };
        let parameters = own.into_iter().flatten().chain(&self.all);
        parameters.filter(|named| named.table == table).map(|named| (named.key, &named.figure)).collect()
    }

    /// The name of a host's machine.
    pub fn machine_of<'a>(&'a self, host: &'a str) -> &'a str {
        let load = host.rsplit_once('-').map_or(host, |(load, _)| load);
        let with = |name: &str| self.shared.iter().find(|(_, hosts)| hosts.iter().any(|it| it.value == name));
        [host, load, "all"].into_iter().find_map(with).map_or(host, |(machine, _)| machine)
    }
}
