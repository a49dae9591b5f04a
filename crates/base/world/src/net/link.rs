//! Links, each of which carries data from one host to another in one direction, with the faults that affect it.

use std::time::Duration;

use protocol::run_time::nanos;
use rand_chacha::ChaCha8Rng;

use crate::host::HostState;
use crate::ids::{FaultId, HostId};
use crate::streams::{Streams, below, draw_probability};

/// The speed of a link in one direction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkProfile {
    /// The minimum time that each flight takes.
    pub latency: Duration,
    /// The maximum extra latency of a flight. The extra latency is uniformly distributed.
    pub jitter: Duration,
    /// The bandwidth in bytes per second, or `None` for no limit.
    pub bytes_per_second: Option<u64>,
}

impl Default for LinkProfile {
    /// The profile `ideal`: 100 µs in each direction, no jitter, no limit.
    fn default() -> Self {
        Self { latency: Duration::from_micros(100), jitter: Duration::ZERO, bytes_per_second: None }
    }
}

/// The link of a host to itself.
const LOOPBACK: LinkProfile =
    LinkProfile { latency: Duration::from_micros(10), jitter: Duration::ZERO, bytes_per_second: None };

/// Faults that hit some of the flights on a link at random. They share a stream of random numbers.
pub(crate) struct RandomFaults {
    faults: Vec<RandomFault>,
    rng: ChaCha8Rng,
}

#[derive(Clone, Copy)]
struct RandomFault {
    fault: FaultId,
    /// The probability for each flight, in parts per million.
    share: u32,
    /// How long the fault delays a flight, in nanoseconds.
    by: u64,
}

impl RandomFaults {
    fn new(rng: ChaCha8Rng) -> Self {
        Self { faults: Vec::new(), rng }
    }

    pub fn begin(&mut self, fault: FaultId, share: u32, by: u64) {
        self.faults.push(RandomFault { fault, share, by });
    }

    pub fn end(&mut self, fault: FaultId) {
        self.faults.retain(|active| active.fault != fault);
    }

    /// Draws whether a fault hits the next flight. Returns the first fault that does, and its delay. Every fault draws
    /// its random number, so that faults do not influence each other.
    pub fn draw(&mut self) -> Option<(FaultId, u64)> {
        let mut first_hit = None;
        for active in &self.faults {
            let hits = draw_probability(&mut self.rng, active.share);
            if hits && first_hit.is_none() {
                first_hit = Some((active.fault, active.by));
            }
        }
        first_hit
    }
}

/// The properties of a link that a `slow_link` fault overrides.
pub(crate) struct Slowdown {
    pub fault: FaultId,
    pub latency: Option<Duration>,
    pub jitter: Option<Duration>,
    pub bytes_per_second: Option<u64>,
}

/// A link in one direction.
pub(crate) struct Link {
    pub profile: LinkProfile,
    /// The active faults that slow it, in the order in which they began.
    pub slowed: Vec<Slowdown>,
    /// Faults that cut it. A fault that cuts off both hosts is listed twice.
    pub cuts: Vec<FaultId>,
    /// Faults that lose some of the flights.
    pub loss: RandomFaults,
    /// Faults that delay some of the flights.
    pub late: RandomFaults,
    /// When the last cut ended. Flights that departed before are lost.
    pub healed_at: u64,
    /// The time at which the last byte that was sent so far has left.
    pub busy_until: u64,
    /// The time that sending has taken while no fault slowed the link.
    busy: u64,
    rng: ChaCha8Rng,
}

impl Link {
    /// The profile with all slowdowns applied. For each property, the latest fault that sets it wins.
    pub fn effective(&self) -> LinkProfile {
        let mut profile = self.profile;
        for slowdown in &self.slowed {
            profile.latency = slowdown.latency.unwrap_or(profile.latency);
            profile.jitter = slowdown.jitter.unwrap_or(profile.jitter);
            profile.bytes_per_second = slowdown.bytes_per_second.or(profile.bytes_per_second);
        }
        profile
    }

    pub fn latency(&self) -> u64 {
        nanos(self.effective().latency)
    }

    /// Sends `bytes` from `now` on, and returns when the last of them will have left.
    pub fn occupy(&mut self, now: u64, bytes: usize) -> u64 {
        let Some(limit) = self.effective().bytes_per_second else { return now };
        let time = (bytes as u128 * 1_000_000_000).div_ceil(u128::from(limit.max(1)));
        let time = u64::try_from(time).unwrap_or(u64::MAX);
        self.busy_until = self.busy_until.max(now).saturating_add(time);
        if self.slowed.is_empty() {
            self.busy = self.busy.saturating_add(time);
        }
        self.busy_until
    }

    /// How long the link has been sending so far, without the time in which faults slowed it.
    fn busy(&self, now: u64) -> u64 {
        self.busy.saturating_sub(self.busy_until.saturating_sub(now))
    }

    /// The faults that have made a flight of `bytes` with this latency slower than the link's own worst case. A fault
    /// whose values are all overridden by later faults is not included.
    pub fn slowed_by(&self, bytes: usize, latency: u64) -> [Option<FaultId>; 3] {
        if self.slowed.is_empty() {
            return [None; 3];
        }

        let rate = |profile: LinkProfile| profile.bytes_per_second.unwrap_or(u64::MAX);
        let is_late = latency > nanos(self.profile.latency) + nanos(self.profile.jitter);
        let is_throttled = bytes > 0 && rate(self.effective()) < rate(self.profile);
        let by_latency = self.slowed.iter().rfind(|it| is_late && it.latency.is_some()).map(|it| it.fault);
        let by_jitter = self.slowed.iter().rfind(|it| is_late && it.jitter.is_some()).map(|it| it.fault);
        let by_rate = self.slowed.iter().rfind(|it| is_throttled && it.bytes_per_second.is_some()).map(|it| it.fault);

        // A fault that sets several properties is listed once.
        let mut faults = [by_latency, by_jitter, by_rate];
        for index in 1..faults.len() {
            if faults[..index].contains(&faults[index]) {
                faults[index] = None;
            }
        }
        faults
    }

    /// Draws the latency of a flight.
    pub fn draw_latency(&mut self) -> u64 {
        let profile = self.effective();
        let jitter = nanos(profile.jitter);
        nanos(profile.latency) + if jitter == 0 { 0 } else { below(&mut self.rng, jitter.saturating_add(1)) }
    }
}

/// All links. Each is created when it is first used.
pub(crate) struct Links {
    default: LinkProfile,
    /// The links by sender and receiver.
    rows: Vec<Vec<Option<Box<Link>>>>,
    /// Hosts that a fault has cut off from all others.
    pub isolated: Vec<(FaultId, HostId)>,
}

impl Links {
    pub fn new(default: LinkProfile) -> Self {
        Self { default, rows: Vec::new(), isolated: Vec::new() }
    }

    /// The sender and receiver of each link with limited bandwidth, and how long that link has been sending.
    pub fn busy(&self, now: u64) -> impl Iterator<Item = ((HostId, HostId), u64)> {
        let number = |index: usize| HostId(u32::try_from(index).expect("fewer hosts than that"));
        self.rows.iter().enumerate().flat_map(move |(from, row)| {
            let links = row.iter().enumerate().filter_map(|(to, link)| Some((to, link.as_deref()?)));
            let limited = links.filter(|(_, link)| link.profile.bytes_per_second.is_some());
            limited.map(move |(to, link)| ((number(from), number(to)), link.busy(now)))
        })
    }

    /// Whether a link will still be sending at this time.
    pub fn is_busy_at(&self, from: HostId, to: HostId, at: u64) -> bool {
        let link = self.rows.get(from.index()).and_then(|row| row.get(to.index())?.as_deref());
        link.is_some_and(|link| link.busy_until > at)
    }

    #[inline]
    pub fn get(&mut self, streams: Streams, hosts: &[HostState], from: HostId, to: HostId) -> &mut Link {
        if !matches!(self.rows.get(from.index()).and_then(|row| row.get(to.index())), Some(Some(_))) {
            return self.make(streams, hosts, from, to);
        }
        self.rows[from.index()][to.index()].as_mut().expect("looked at just now")
    }

    #[cold]
    fn make(&mut self, streams: Streams, hosts: &[HostState], from: HostId, to: HostId) -> &mut Link {
        if self.rows.len() <= from.index() {
            self.rows.resize_with(from.index() + 1, Vec::new);
        }
        let row = &mut self.rows[from.index()];
        if row.len() <= to.index() {
            row.resize_with(to.index() + 1, || None);
        }
        row[to.index()].get_or_insert_with(|| {
            let names = format!("{}/{}", hosts[from.index()].name, hosts[to.index()].name);
            let isolated = self.isolated.iter().filter(|(_, host)| from != to && (*host == from || *host == to));
            Box::new(Link {
                profile: if from == to { LOOPBACK } else { self.default },
                slowed: Vec::new(),
                cuts: isolated.map(|(fault, _)| *fault).collect(),
                healed_at: 0,
                busy_until: 0,
                busy: 0,
                loss: RandomFaults::new(streams.get(&format!("loss/{names}"))),
                late: RandomFaults::new(streams.get(&format!("late/{names}"))),
                rng: streams.get(&format!("net/{names}")),
            })
        })
    }
}
