//! Counts the bytes between racks in the measured phases, and extrapolates their monthly cost.

use collections::{SortedMap, SortedSet, StableSort};
use scenario::Scenario;
use serde::{Deserialize, Serialize};
use world::Carried;

/// 730 hours, the month by which cloud providers bill.
const MONTH_NS: f64 = 730.0 * 3_600e9;

/// The bytes that each link has carried, keyed by the host names of sender and receiver.
pub(super) type LinkBytes = SortedMap<(String, String), Carried>;

/// What the bytes of a link are for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TrafficKind {
    /// Produce requests and their responses.
    Producing,
    /// Fetches between nodes.
    Replicating,
    /// Fetches of clients.
    Consuming,
    /// Heartbeats, metadata, commits and all else.
    Other,
}

impl TrafficKind {
    const ALL: [Self; 4] = [Self::Producing, Self::Replicating, Self::Consuming, Self::Other];

    pub const fn word(self) -> &'static str {
        match self {
            Self::Producing => "producing",
            Self::Replicating => "replicating",
            Self::Consuming => "consuming",
            Self::Other => "other",
        }
    }
}

/// The traffic between hosts that are assigned to racks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RackTraffic {
    /// The length of the measured phases.
    pub measured_ns: u64,
    /// The currency of the prices; it may be empty.
    pub currency: String,
    /// One for each kind, in the order of [`TrafficKind`].
    pub kinds: Vec<KindTraffic>,
    /// One for each direction between two racks that has carried bytes.
    pub links: Vec<LinkTraffic>,
    /// The loads, programs and nodes whose hosts have no rack. Their bytes are not counted.
    pub without_rack: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KindTraffic {
    pub kind: TrafficKind,
    /// All bytes, within racks and between racks.
    pub bytes: u64,
    /// The bytes between racks.
    pub crossing_bytes: u64,
    /// The monthly cost of the bytes between racks, in millionths of the currency. `None` without a price.
    pub month_cost_micros: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkTraffic {
    pub from: String,
    pub to: String,
    /// In millionths of the currency.
    pub price_per_gb_micros: Option<u64>,
    /// The kinds of traffic that have a different price.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub prices_by_kind: SortedMap<TrafficKind, u64>,
    pub bytes: SortedMap<TrafficKind, u64>,
}

impl RackTraffic {
    /// Creates empty counters. `None` unless the hosts are in two racks or more.
    pub(crate) fn of(scenario: &Scenario) -> Option<Self> {
        let racks = scenario.racks_of_hosts();
        if racks.values().collect::<SortedSet<_>>().len() < 2 {
            return None;
        }
        let mut without_rack = scenario.cluster.hosts();
        without_rack.retain(|host| !racks.contains_key(host));
        for host in scenario.client_hosts().into_iter().filter(|host| !racks.contains_key(host)) {
            without_rack.extend(host.rsplit_once('-').map(|(load, _)| load.to_owned()));
        }
        without_rack.dedup();
        let of_kind = |kind| KindTraffic { kind, bytes: 0, crossing_bytes: 0, month_cost_micros: None };
        Some(Self {
            currency: scenario.hardware.costs.between_racks.currency.clone(),
            kinds: TrafficKind::ALL.map(of_kind).into(),
            without_rack,
            ..Self::default()
        })
    }

    /// Adds the traffic of a phase, given the readings at its end and at its start.
    pub(super) fn add_phase(
        &mut self,
        scenario: &Scenario,
        length_ns: u64,
        end: &LinkBytes,
        start: &LinkBytes,
        moved: &SortedMap<String, String>,
    ) {
        self.measured_ns += length_ns;
        let mut racks = scenario.racks_of_hosts();
        racks.extend(moved.clone());
        let nodes = scenario.cluster.hosts();
        for (hosts @ (from, to), now) in end.iter().filter(|((from, to), _)| from != to) {
            let (Some(from_rack), Some(to_rack)) = (racks.get(from), racks.get(to)) else { continue };
            let before = start.get(hosts).copied().unwrap_or_default();
            let is_of_nodes = nodes.contains(from) && nodes.contains(to);
            for (kind, bytes) in [
                (TrafficKind::Producing, now.produce - before.produce),
                (if is_of_nodes { TrafficKind::Replicating } else { TrafficKind::Consuming }, now.fetch - before.fetch),
                (TrafficKind::Other, now.other - before.other),
            ] {
                self.kinds[kind as usize].bytes += bytes;
                if from_rack != to_rack && bytes > 0 {
                    self.kinds[kind as usize].crossing_bytes += bytes;
                    *self.link(scenario, from_rack, to_rack).bytes.entry(kind).or_default() += bytes;
                }
            }
        }
        self.add_up_costs();
    }

    /// The counters of the link between two racks, which are created with the link's prices on first use.
    fn link(&mut self, scenario: &Scenario, from: &str, to: &str) -> &mut LinkTraffic {
        let index = self.links.iter().position(|link| link.from == from && link.to == to).unwrap_or_else(|| {
            let link = scenario.hardware.costs.between_racks.between(from, to);
            let prices = [
                (TrafficKind::Producing, link.producing_price),
                (TrafficKind::Replicating, link.replicating_price),
                (TrafficKind::Consuming, link.consuming_price),
            ];
            self.links.push(LinkTraffic {
                from: from.to_owned(),
                to: to.to_owned(),
                price_per_gb_micros: link.price_per_gb,
                prices_by_kind: prices.into_iter().filter_map(|(kind, price)| Some((kind, price?))).collect(),
                bytes: SortedMap::new(),
            });
            self.links.len() - 1
        });
        &mut self.links[index]
    }

    /// Changes all byte counts, and the costs with them.
    pub(crate) fn scale_bytes(&mut self, scaled: &dyn Fn(u64) -> u64) {
        let of_kinds = self.kinds.iter_mut().flat_map(|kind| [&mut kind.bytes, &mut kind.crossing_bytes]);
        for bytes in of_kinds.chain(self.links.iter_mut().flat_map(|link| link.bytes.values_mut())) {
            *bytes = scaled(*bytes);
        }
        self.add_up_costs();
    }

    /// Keeps the bytes of each kind, but divides them among the links as in the weighted `samples`.
    pub(crate) fn route_like(&mut self, scenario: &Scenario, samples: &[(&Self, f64)]) {
        for kind in TrafficKind::ALL {
            let sampled: f64 = samples.iter().map(|(it, weight)| it.kinds[kind as usize].bytes as f64 * weight).sum();
            if sampled == 0.0 {
                continue;
            }

            for link in &mut self.links {
                link.bytes.remove(&kind);
            }
            let factor = self.kinds[kind as usize].bytes as f64 / sampled;
            let mut crossing_bytes = 0;
            for (sample, weight) in samples {
                for link in &sample.links {
                    let Some(bytes) = link.bytes.get(&kind) else { continue };
                    let bytes = (*bytes as f64 * weight * factor) as u64;
                    *self.link(scenario, &link.from, &link.to).bytes.entry(kind).or_default() += bytes;
                    crossing_bytes += bytes;
                }
            }
            self.kinds[kind as usize].crossing_bytes = crossing_bytes;
        }
        self.add_up_costs();
    }

    /// Sorts the links, and prices their bytes.
    fn add_up_costs(&mut self) {
        self.links.stable_sort_by(|one, other| (&one.from, &one.to).cmp(&(&other.from, &other.to)));
        for kind in TrafficKind::ALL {
            let mut cost = None;
            for link in &self.links {
                if let Some(price) = link.prices_by_kind.get(&kind).copied().or(link.price_per_gb_micros) {
                    let bytes = link.bytes.get(&kind).copied().unwrap_or(0);
                    *cost.get_or_insert(0.0) += self.month_gb(bytes) * price as f64;
                }
            }
            self.kinds[kind as usize].month_cost_micros = cost.map(|micros: f64| micros.round() as u64);
        }
    }

    /// Extrapolates `bytes` in the measured phases to GB per month.
    pub fn month_gb(&self, bytes: u64) -> f64 {
        bytes as f64 / 1e9 * MONTH_NS / self.measured_ns.max(1) as f64
    }

    /// The bytes between racks, for all kinds of traffic together.
    pub fn crossing_bytes(&self) -> u64 {
        self.kinds.iter().map(|row| row.crossing_bytes).sum()
    }

    /// The monthly cost of all kinds of traffic together, in millionths of the currency.
    pub fn month_cost_micros(&self) -> Option<u64> {
        self.kinds.iter().filter_map(|row| row.month_cost_micros).reduce(u64::saturating_add)
    }
}
