//! Reads the usage counters of the simulated hardware. The difference of two readings is the usage between them.

use std::time::Duration;

use client::ProducerWaits;
use collections::{SortedMap, SortedSet, StableSort};
use protocol::Str;
use runtime::Work;
use scenario::Scenario;
use world::{Account, Counters, Demand, Facility, HostId, Totals, WorkDone, World};

use crate::measure::bottleneck::{Bottleneck, Resource};
use crate::measure::racks::LinkBytes;
use crate::measure::usage::{HostKind, ResourceRow, Usage, WorkRow};
use crate::measure::utilization::{Candidates, FacilityUse};

/// A report lists at most this many resources for a phase, the busiest ones.
const MAX_RESOURCE_ROWS: usize = 24;

/// A reading of all usage counters at one instant.
#[derive(Debug, Clone)]
pub struct Meters {
    at_ns: u64,
    counters: Counters,
    totals: Totals,
    accounts: Vec<PartAccount>,
    /// Sorted by task id.
    tasks: Vec<TaskAccount>,
    /// The work done by each node, and the work done by each client.
    work: [Vec<[WorkDone; Work::WORDS.len()]>; 2],
    demands: Vec<Demand>,
    /// The names of the hosts in `demands`.
    names: SortedMap<HostId, String>,
    /// Whether a disk counts as busy for the write-back that its page cache has deferred.
    counts_dirty_pages: bool,
    /// Each producer has the same place in all readings.
    producer_waits: Vec<(Str, ProducerWaits)>,
}

/// The utilization of the resources in a phase, or in a step of a ramp.
#[derive(Debug, Clone)]
pub struct Utilization {
    pub busiest: Option<ResourceRow>,
    candidates: Vec<Bottleneck>,
}

impl Utilization {
    /// Chooses the bottleneck. `is_limited` says that the producers fell behind their schedule.
    pub fn bottleneck(&self, is_limited: bool) -> Option<Bottleneck> {
        Bottleneck::choose(&self.candidates, is_limited)
    }

    /// The utilization of the busiest disk, as a fraction. Above 1, its dirty pages keep growing.
    pub fn of_disk(&self) -> f64 {
        self.candidates.iter().find(|it| it.resource == Resource::Disk).map_or(0.0, |it| it.utilization_bp as f64 / 1e4)
    }
}

/// A reading of the bytes that each link has carried. The simulation counts them only from the first reading on.
#[derive(Debug, Clone, Default)]
pub struct LinkMeters {
    at_ns: u64,
    carried: LinkBytes,
    /// The racks of the hosts that are not where the scenario puts them, from this reading on.
    moved: SortedMap<String, String>,
}

impl LinkMeters {
    pub fn read(world: &World) -> Self {
        let mut carried = SortedMap::new();
        for ((from, to), bytes) in world.carried() {
            carried.insert((world.name(from).to_string(), world.name(to).to_string()), bytes);
        }
        Self { at_ns: world.now().0, carried, moved: SortedMap::new() }
    }

    /// The same reading, after which these hosts are in these racks.
    #[must_use]
    pub fn with_moved_hosts(self, moved: SortedMap<String, String>) -> Self {
        Self { moved, ..self }
    }

    /// Adds the traffic of a phase that began at `before`.
    pub fn add_to(self, usage: &mut Usage, scenario: &Scenario, before: &Self) {
        if let Some(traffic) = &mut usage.racks {
            traffic.add_phase(scenario, self.at_ns - before.at_ns, &self.carried, &before.carried, &before.moved);
        }
    }
}

/// The usage counters of one hardware component of a machine, such as its CPU.
#[derive(Debug, Clone)]
struct PartAccount {
    machine: String,
    resource: &'static str,
    account: Account,
}

#[derive(Debug, Clone)]
struct TaskAccount {
    id: u64,
    host: String,
    name: &'static str,
    account: Account,
}

/// The host from which a connection receives, or else the facility's own host.
const fn peer_of(demand: &Demand) -> HostId {
    match demand.facility {
        Facility::ReceiveWindow(peer, _) => peer,
        _ => demand.host,
    }
}

impl Meters {
    pub fn read(world: &World, scenario: &Scenario) -> Self {
        let work =
            |hosts: Vec<String>| hosts.iter().filter_map(|host| Some(world.work_done(world.host(host)?))).collect();
        let mut tasks = Vec::new();
        for (id, host, name, account) in world.task_accounts() {
            tasks.push(TaskAccount { id, host: world.name(host).to_string(), name, account });
        }
        let parts = world.accounts().into_iter();
        let demands = world.demands();
        let mut names = SortedMap::new();
        for host in demands.iter().flat_map(|demand| [demand.host, peer_of(demand)]) {
            names.entry(host).or_insert_with(|| world.name(host).to_string());
        }
        Self {
            at_ns: world.now().0,
            counters: world.counters(),
            totals: world.totals(),
            accounts: parts.map(|(machine, resource, account)| PartAccount { machine, resource, account }).collect(),
            tasks,
            work: [scenario.cluster.hosts(), scenario.client_hosts()].map(work),
            demands,
            names,
            counts_dirty_pages: false,
            producer_waits: Vec::new(),
        }
    }

    /// Sets whether a disk counts as busy for the write-back that its page cache has deferred.
    pub fn counting_dirty_pages(self, counts_dirty_pages: bool) -> Self {
        Self { counts_dirty_pages, ..self }
    }

    /// Adds how long the producer on each host has been held back so far.
    pub fn with_producer_waits(self, producer_waits: Vec<(Str, ProducerWaits)>) -> Self {
        Self { producer_waits, ..self }
    }

    /// The use of each facility since `before`.
    fn facilities(&self, before: &Self) -> Vec<FacilityUse<'_>> {
        let whole = u128::from(self.at_ns - before.at_ns).max(1);
        let mut uses = Vec::new();
        for now in &self.demands {
            let earlier = before.demands.binary_search_by_key(&(now.host, now.facility), |it| (it.host, it.facility));
            let busy_ns = now.busy_ns.saturating_sub(earlier.map_or(0, |index| before.demands[index].busy_ns));
            uses.push(FacilityUse {
                host: &self.names[&now.host],
                facility: now.facility,
                peer: &self.names[&peer_of(now)],
                busy_bp: (u128::from(busy_ns) * 10_000 / whole) as u64,
            });
        }
        uses
    }

    /// The utilization of all resources since `before`.
    pub fn utilization(&self, scenario: &Scenario, phase: &str, before: &Self) -> Utilization {
        let mut candidates = Candidates::new(scenario, phase);
        for row in self.usage_since(phase, before).iter().flatten() {
            candidates.add_row(row);
        }
        candidates.add_facilities(&self.facilities(before));

        let whole = u128::from(self.at_ns - before.at_ns).max(1);
        let share_bp = |now: Duration, earlier| (now.saturating_sub(earlier).as_nanos() * 10_000 / whole) as u64;
        for (place, (host, now)) in self.producer_waits.iter().enumerate() {
            let earlier = before.producer_waits.get(place).map(|(_, waits)| *waits).unwrap_or_default();
            let buffer_bp = share_bp(now.for_buffer, earlier.for_buffer);
            candidates.add_producer(host, buffer_bp, share_bp(now.for_connection, earlier.for_connection));
        }
        Utilization { busiest: self.busiest(before), candidates: candidates.list }
    }

    /// Adds the rows of thread pools, and the dirty pages to the rows of disks.
    fn add_facility_rows(&self, rows: &mut Vec<ResourceRow>, phase: &str, before: &Self) {
        for FacilityUse { host, facility, busy_bp, .. } in self.facilities(before) {
            let resource = match facility {
                Facility::Drive if self.counts_dirty_pages && busy_bp > 0 => Resource::Disk,
                Facility::IoThreads => Resource::IoThreads,
                Facility::NetworkThread(_) => Resource::NetworkThread,
                _ => continue,
            };
            let busy_bp = busy_bp.min(10_000);
            match rows.iter_mut().find(|row| row.machine == host && row.is(resource)) {
                Some(row) => row.busy_bp = row.busy_bp.max(busy_bp),
                // The host shares the disk of a machine with another name.
                None if resource == Resource::Disk => {}
                None => {
                    let [phase, machine, resource] = [phase, host, resource.name()].map(str::to_owned);
                    rows.push(ResourceRow { phase, machine, resource, busy_bp, wait_ns: 0, jobs: 0, bytes: 0 });
                }
            }
        }
    }

    /// The usage since `before`, as two lists: the hardware components and thread pools, and the tasks.
    fn usage_since(&self, phase: &str, before: &Self) -> [Vec<ResourceRow>; 2] {
        let row = |machine: &str, resource: String, now: &Account, earlier: Account| {
            let jobs = now.jobs - earlier.jobs;
            let capacity_ns = u128::from(self.at_ns - before.at_ns) * u128::from(now.servers);
            let busy_ns = u128::from(now.busy_ns.saturating_sub(earlier.busy_ns));
            ResourceRow {
                phase: phase.to_owned(),
                machine: machine.to_owned(),
                resource,
                busy_bp: (busy_ns * 10_000 / capacity_ns.max(1)).min(10_000) as u64,
                wait_ns: (now.waited_ns - earlier.waited_ns) / jobs.max(1),
                jobs,
                bytes: now.bytes - earlier.bytes,
            }
        };
        let tasks = self.tasks.iter().map(|TaskAccount { id, host, name, account: now }| {
            let earlier =
                before.tasks.binary_search_by_key(id, |task| task.id).map(|index| before.tasks[index].account);
            row(host, format!("task {name}"), now, earlier.unwrap_or_default())
        });
        let mut rows = Vec::new();
        for (now, earlier) in self.accounts.iter().zip(&before.accounts) {
            rows.push(row(&now.machine, now.resource.to_owned(), &now.account, earlier.account));
        }
        self.add_facility_rows(&mut rows, phase, before);
        [rows, tasks.collect()]
    }

    /// The resources that were used since `before`, the busiest first.
    fn resources(&self, phase: &str, before: &Self) -> Vec<ResourceRow> {
        let [mut rows, tasks] = self.usage_since(phase, before);
        rows.extend(tasks.into_iter().max_by_key(|row| row.busy_bp));
        rows.retain(|row| row.jobs + row.busy_bp > 0);
        rows.stable_sort_by_key(|row| std::cmp::Reverse(row.busy_bp));
        rows.truncate(MAX_RESOURCE_ROWS);
        rows
    }

    pub fn busiest(&self, before: &Self) -> Option<ResourceRow> {
        self.resources("", before).into_iter().next()
    }

    /// The machines and hosts on which some resource had a utilization of at least `share_bp` since `before`.
    pub fn as_busy_as(&self, before: &Self, share_bp: u64) -> SortedSet<String> {
        let rows = self.usage_since("", before).into_iter().flatten();
        rows.filter(|row| row.busy_bp >= share_bp).map(|row| row.machine).collect()
    }

    /// Adds the usage of a phase that began at the reading `before` and ended at this one.
    pub fn add_to(&self, usage: &mut Usage, phase: &str, before: &Self) {
        let increase = |of: fn(&Self) -> u64| of(self) - of(before);
        usage.requests += increase(|it| it.totals.requests);
        usage.network_bytes += increase(|it| it.counters.bytes_delivered);
        usage.disk_operations += increase(|it| it.counters.disk_ops);
        usage.disk_bytes += increase(|it| it.counters.bytes_written);
        usage.syncs += increase(|it| it.counters.syncs);
        usage.sync_ns += increase(|it| it.totals.sync_ns);
        usage.events += increase(|it| it.counters.events);
        usage.resources.extend(self.resources(phase, before));

        if usage.work.is_empty() && usage.machine.is_some() {
            let rows = |of| Work::WORDS.iter().map(move |(kind, _)| WorkRow { of, kind, ..WorkRow::default() });
            usage.work = rows(HostKind::Nodes).chain(rows(HostKind::Clients)).collect();
        }
        for (side, rows) in usage.work.chunks_mut(Work::WORDS.len()).enumerate() {
            for (now, earlier) in self.work[side].iter().zip(&before.work[side]) {
                for ((row, now), earlier) in rows.iter_mut().zip(now).zip(earlier) {
                    row.times += now.times - earlier.times;
                    row.records += now.records - earlier.records;
                    row.bytes += now.bytes - earlier.bytes;
                    row.cpu_ns += now.cpu_ns - earlier.cpu_ns;
                }
            }
        }
    }
}
