//! Reads the accounts of the world. The difference of two readings is what was used between them.

use collections::{SortedMap, SortedSet, StableSort};
use runtime::Work;
use scenario::Scenario;
use world::{Account, Carried, Counters, Totals, WorkDone, World};

use crate::measure::racks::HostLink;
use crate::measure::usage::{ResourceRow, Usage, WorkRow};

/// The most resources of a phase in a report. The busiest ones are kept.
const ROWS: usize = 24;

#[derive(Debug, Clone)]
pub struct Meters {
    at_ns: u64,
    counters: Counters,
    totals: Totals,
    accounts: Vec<PartAccount>,
    /// In the order of their numbers.
    tasks: Vec<TaskAccount>,
    /// That of each node, and that of each client.
    work: [Vec<[WorkDone; Work::WORDS.len()]>; 2],
}

/// What each link has carried. A world counts that only from the first reading on.
#[derive(Debug, Clone, Default)]
pub struct LinkMeters {
    at_ns: u64,
    /// By the names of sender and receiver.
    carried: SortedMap<(String, String), Carried>,
}

impl LinkMeters {
    pub fn read(world: &World) -> Self {
        let mut carried = SortedMap::new();
        for ((from, to), bytes) in world.carried() {
            carried.insert((world.name(from).to_string(), world.name(to).to_string()), bytes);
        }
        Self { at_ns: world.now().0, carried }
    }

    /// Adds the traffic of a phase that began at `before`.
    pub fn add_to(self, usage: &mut Usage, scenario: &Scenario, before: &Self) {
        let Some(traffic) = &mut usage.racks else { return };
        let mut links = Vec::new();
        for (hosts, now) in self.carried {
            let before = before.carried.get(&hosts).copied().unwrap_or_default();
            let (from, to) = hosts;
            links.push(HostLink { from, to, now, before });
        }
        traffic.add_phase(scenario, self.at_ns - before.at_ns, &links);
    }
}

/// The account of a part of a machine.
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

impl Meters {
    pub fn read(world: &World, scenario: &Scenario) -> Self {
        let work =
            |hosts: Vec<String>| hosts.iter().filter_map(|host| Some(world.work_done(world.host(host)?))).collect();
        let mut tasks = Vec::new();
        for (id, host, name, account) in world.task_accounts() {
            tasks.push(TaskAccount { id, host: world.name(host).to_string(), name, account });
        }
        let parts = world.accounts().into_iter();
        Self {
            at_ns: world.now().0,
            counters: world.counters(),
            totals: world.totals(),
            accounts: parts.map(|(machine, resource, account)| PartAccount { machine, resource, account }).collect(),
            tasks,
            work: [scenario.cluster.hosts(), scenario.client_hosts()].map(work),
        }
    }

    /// The use since `before` of each part of a machine, and of each task.
    fn used(&self, phase: &str, before: &Self) -> [Vec<ResourceRow>; 2] {
        let row = |machine: &str, resource: String, now: &Account, then: Account| {
            let jobs = now.jobs - then.jobs;
            let whole = u128::from(self.at_ns - before.at_ns) * u128::from(now.servers);
            ResourceRow {
                phase: phase.to_owned(),
                machine: machine.to_owned(),
                resource,
                busy_bp: (u128::from(now.busy_ns.saturating_sub(then.busy_ns)) * 10_000 / whole.max(1)).min(10_000)
                    as u64,
                wait_ns: (now.waited_ns - then.waited_ns) / jobs.max(1),
                jobs,
                bytes: now.bytes - then.bytes,
            }
        };
        let tasks = self.tasks.iter().map(|TaskAccount { id, host, name, account: now }| {
            let then = before.tasks.binary_search_by_key(id, |task| task.id).map(|index| before.tasks[index].account);
            row(host, format!("task {name}"), now, then.unwrap_or_default())
        });
        let rows = self
            .accounts
            .iter()
            .zip(&before.accounts)
            .map(|(now, then)| row(&now.machine, now.resource.to_owned(), &now.account, then.account));
        [rows.collect(), tasks.collect()]
    }

    /// The resources that were used since `before`, the busiest first.
    fn resources(&self, phase: &str, before: &Self) -> Vec<ResourceRow> {
        let [mut rows, tasks] = self.used(phase, before);
        rows.extend(tasks.into_iter().max_by_key(|row| row.busy_bp));
        rows.retain(|row| row.jobs + row.busy_bp > 0);
        rows.stable_sort_by_key(|row| std::cmp::Reverse(row.busy_bp));
        rows.truncate(ROWS);
        rows
    }

    pub fn busiest(&self, before: &Self) -> Option<ResourceRow> {
        self.resources("", before).into_iter().next()
    }

    /// The machines with a part, and the hosts with a task, that was busy for this share of the time since `before`.
    pub fn as_busy_as(&self, before: &Self, share_bp: u64) -> SortedSet<String> {
        self.used("", before)
            .into_iter()
            .flatten()
            .filter(|row| row.busy_bp >= share_bp)
            .map(|row| row.machine)
            .collect()
    }

    /// Adds what a phase has used that began at `before`.
    pub fn add_to(&self, usage: &mut Usage, phase: &str, before: &Self) {
        let more = |of: fn(&Self) -> u64| of(self) - of(before);
        usage.requests += more(|it| it.totals.requests);
        usage.network_bytes += more(|it| it.counters.bytes_delivered);
        usage.disk_operations += more(|it| it.counters.disk_ops);
        usage.disk_bytes += more(|it| it.counters.bytes_written);
        usage.syncs += more(|it| it.counters.syncs);
        usage.sync_ns += more(|it| it.totals.sync_ns);
        usage.events += more(|it| it.counters.events);
        usage.resources.extend(self.resources(phase, before));
        if usage.work.is_empty() && usage.machine.is_some() {
            let rows = |of| Work::WORDS.iter().map(move |(kind, _)| WorkRow { of, kind, ..WorkRow::default() });
            usage.work = rows("nodes").chain(rows("clients")).collect();
        }
        for (side, rows) in usage.work.chunks_mut(Work::WORDS.len()).enumerate() {
            for (now, then) in self.work[side].iter().zip(&before.work[side]) {
                for ((row, now), then) in rows.iter_mut().zip(now).zip(then) {
                    row.times += now.times - then.times;
                    row.records += now.records - then.records;
                    row.bytes += now.bytes - then.bytes;
                    row.cpu_ns += now.cpu_ns - then.cpu_ns;
                }
            }
        }
    }
}
