//! `between_racks` of `[hardware]`: the links between hosts of different racks, and what their bytes cost.

use crate::syntax::diagnostic::Spanned;

/// The default is that racks make no difference to a link.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RackLinks {
    /// Between any two racks.
    pub(crate) all: RackLink,
    /// Between two racks in particular. Values that are not set are those of `all`.
    pub(crate) pairs: Vec<RackPair>,
    /// The sign or the word of all prices, such as `$`. It may be empty.
    pub currency: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RackPair {
    pub racks: Spanned<[String; 2]>,
    pub link: RackLink,
}

/// Times are in ns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RackLink {
    /// One way.
    pub latency: Option<u64>,
    pub jitter: Option<u64>,
    /// Between two hosts.
    pub mbit_s: Option<u64>,
    /// Millionths of the currency for 10^9 bytes.
    pub price_per_gb: Option<u64>,
    /// These replace that price for one kind of traffic.
    pub producing_price: Option<u64>,
    pub replicating_price: Option<u64>,
    pub consuming_price: Option<u64>,
}

impl RackLinks {
    /// The highest latency that is set between any two racks.
    pub fn max_latency(&self) -> Option<u64> {
        self.pairs.iter().filter_map(|pair| pair.link.latency).chain(self.all.latency).max()
    }

    /// The link between two racks. Nothing is set within one.
    pub fn between(&self, one: &str, other: &str) -> RackLink {
        if one == other {
            return RackLink::default();
        }
        let is_meant = |pair: &&RackPair| pair.racks.value == [one, other] || pair.racks.value == [other, one];
        let own = self.pairs.iter().find(is_meant).map(|pair| pair.link).unwrap_or_default();
        RackLink {
            latency: own.latency.or(self.all.latency),
            jitter: own.jitter.or(self.all.jitter),
            mbit_s: own.mbit_s.or(self.all.mbit_s),
            price_per_gb: own.price_per_gb.or(self.all.price_per_gb),
            producing_price: own.producing_price.or(self.all.producing_price),
            replicating_price: own.replicating_price.or(self.all.replicating_price),
            consuming_price: own.consuming_price.or(self.all.consuming_price),
        }
    }

    /// Whether the scenario says nothing about them.
    pub fn is_empty(&self) -> bool {
        self.all == RackLink::default() && self.pairs.is_empty()
    }

    /// The longest time of a flight between two racks, if any is set.
    pub(crate) fn longest_flight(&self) -> u64 {
        let links = || self.pairs.iter().map(|pair| pair.link).chain([self.all]);
        links().filter_map(|it| it.latency).max().unwrap_or(0) + links().filter_map(|it| it.jitter).max().unwrap_or(0)
    }
}
