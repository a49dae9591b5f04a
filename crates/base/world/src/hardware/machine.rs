//! The machines of a world, and the hosts on them.

use std::collections::VecDeque;

use collections::SortedMap;
use runtime::{ThreadPools, Work, WorkPlace};
use slotmap::SlotMap;

use crate::hardware::cores::{Cores, Lane, LaneRole, Threads};
use crate::hardware::data_scale::DataScale;
use crate::hardware::drive::Drive;
use crate::hardware::pools::{Booking, CoreBookings, Job, Pools};
use crate::hardware::profile::MachineProfile;
use crate::hardware::station::{Account, Station, time_for};
use crate::ids::{HostId, LaneId};
use crate::streams::Streams;

/// Totals over all hosts, whether or not they are placed on a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Totals {
    /// Requests that were sent.
    pub requests: u64,
    /// The time of all fsyncs, from their submission to their end.
    pub sync_ns: u64,
}

struct NetworkCard {
    bytes_per_second: u64,
    out: Station,
    into: Station,
}

pub(crate) struct Machine {
    pub name: String,
    cores: Option<Cores>,
    pub drive: Option<Drive>,
    card: Option<NetworkCard>,
}

impl Machine {
    pub fn new(name: &str, profile: MachineProfile, streams: Streams) -> Self {
        let cores = profile.cpu.map(|profile| Cores {
            idle: profile.cores,
            waiting: VecDeque::new(),
            account: Account { servers: profile.cores.into(), ..Account::default() },
            rng: streams.get(&format!("cpu/{name}")),
            bookings: CoreBookings::default(),
            profile,
        });
        assert!(cores.as_ref().is_none_or(|cores| cores.idle > 0), "{name} has a CPU without cores");
        let drive = profile.drive.map(|profile| Drive::new(profile, streams.get(&format!("drive/{name}"))));
        let card = profile.card.map(|bytes_per_second| NetworkCard {
            bytes_per_second,
            out: Station::new(1),
            into: Station::new(1),
        });
        Self { name: name.to_owned(), cores, drive, card }
    }

    /// Makes large fetches as fast as small ones from now on.
    pub fn lift_read_limits(&mut self) {
        if let Some(card) = &mut self.card {
            card.bytes_per_second = u64::MAX;
        }
        if let Some(drive) = &mut self.drive {
            drive.lift_read_limit();
        }
        for price in self.cores.iter_mut().flat_map(|cores| &mut cores.profile.prices) {
            price.per_record = 0;
            price.per_kib = 0;
        }
    }

    /// The account of each resource, by its name.
    pub fn accounts(&mut self, now: u64) -> Vec<(&'static str, Account)> {
        let mut accounts = Vec::from_iter(self.cores.as_ref().map(|cores| ("cpu", cores.account)));
        if let Some(drive) = &mut self.drive {
            drive.catch_up(now);
            accounts.extend([("disk", drive.transfers.account(now)), ("sync", drive.syncs.account(now))]);
        }
        if let Some(card) = &self.card {
            accounts.extend([("nic-out", card.out.account(now)), ("nic-in", card.into.account(now))]);
        }
        accounts
    }
}

/// The poll that is in progress.
pub(crate) struct Polling {
    pub lane: LaneId,
    pub host: HostId,
    began: u64,
    /// The poll's CPU time so far, excluding that of its jobs.
    pub cpu_ns: u64,
    /// The time that the poll has taken so far: `cpu_ns` plus its waits for cores on which jobs are booked.
    pub spent: u64,
    booking: Booking,
    /// The job that the poll's work is currently charged to.
    pub job: Option<Job>,
    /// The earliest start of its jobs.
    jobs_start: u64,
    /// The latest end of its jobs.
    pub jobs_end: u64,
    pub jobs_cpu_ns: u64,
}

impl Polling {
    pub fn new(lane: LaneId, host: HostId, began: u64, jobs_start: u64) -> Self {
        let booking = Booking::default();
        Self { lane, host, began, cpu_ns: 0, spent: 0, booking, job: None, jobs_start, jobs_end: began, jobs_cpu_ns: 0 }
    }
}

#[derive(Default)]
pub(crate) struct Hardware {
    pub machines: Vec<Machine>,
    /// The index of each host's machine and the host's threads, indexed by host.
    pub places: Vec<Option<(usize, Threads)>>,
    pub lanes: SlotMap<LaneId, Lane>,
    pub started_lanes: u64,
    pub polling: Option<Polling>,
    pub totals: Totals,
    pub data_scale: DataScale,
    /// This includes hosts without cores, for which only the number of fetchers matters.
    pub pool_sizes: SortedMap<HostId, ThreadPools>,
}

impl Hardware {
    fn machine_of(&self, host: HostId) -> Option<usize> {
        Some(self.places.get(host.index())?.as_ref()?.0)
    }

    pub fn cpu(&mut self, host: HostId) -> Option<(&mut Cores, &mut Threads)> {
        let (machine, threads) = self.places.get_mut(host.index())?.as_mut()?;
        Some((self.machines[*machine].cores.as_mut()?, threads))
    }

    pub fn pools(&mut self, host: HostId) -> Option<&mut Pools> {
        self.cpu(host)?.1.pools.as_mut()
    }

    pub fn drive(&mut self, host: HostId) -> Option<&mut Drive> {
        let machine = self.machine_of(host)?;
        self.machines[machine].drive.as_mut()
    }

    /// Adds work to a host's statistics, and returns its CPU time.
    pub fn count(&mut self, host: HostId, work: Work, records: u64, bytes: u64) -> u64 {
        let (records, bytes) = if self.data_scale.is_suspended { (0, 0) } else { (records, bytes) };
        let Some((cores, threads)) = self.cpu(host) else { return 0 };
        let time = cores.profile.prices[work as usize].of(records, bytes);
        let done = &mut threads.done[work as usize];
        done.times += 1;
        done.records += records;
        done.bytes += bytes;
        done.cpu_ns += time;
        time
    }

    /// Charges work to the current poll, if that runs on a core.
    #[inline]
    pub fn charge(&mut self, work: Work, records: u64, bytes: u64) {
        if let Some(polling) = &self.polling {
            let time = self.count(polling.host, work, records, bytes);
            self.spend(time);
        }
    }

    /// Charges CPU time to the current job if there is one, and otherwise to the current poll.
    pub fn spend(&mut self, nanos: u64) {
        let Some(polling) = &mut self.polling else { return };
        let Some((machine, threads)) = &mut self.places[polling.host.index()] else { return };
        let Some(cores) = &mut self.machines[*machine].cores else { return };
        let now = polling.began;

        if let Some(job) = &mut polling.job
            && let Some(pools) = &mut threads.pools
        {
            pools.extend(job, nanos, |last| cores.bookings.book(now, nanos, last));
            polling.jobs_end = polling.jobs_end.max(job.end);
            polling.jobs_cpu_ns += nanos;
        } else {
            let earliest_end = cores.bookings.book(now, nanos, &mut polling.booking);
            polling.spent = (polling.spent + nanos).max(earliest_end - now);
            polling.cpu_ns += nanos;
        }
    }

    /// Directs the rest of the current poll's work to a thread or a lock in its host's pools.
    pub fn work_at(&mut self, place: WorkPlace) {
        let Some(polling) = &mut self.polling else { return };
        let Some((_, Threads { pools: Some(pools), .. })) = &mut self.places[polling.host.index()] else { return };
        polling.job = Job::at(place, polling.job.take(), polling.jobs_start.max(polling.began + polling.spent));

        if matches!(place, WorkPlace::NetworkThread | WorkPlace::IoThread)
            && let Some(lane @ Lane { role: LaneRole::Independent, .. }) = self.lanes.get_mut(polling.lane)
        {
            lane.role = match place {
                WorkPlace::NetworkThread => LaneRole::Connection(pools.assign_connection()),
                _ => LaneRole::Dispatcher,
            };
        }
    }

    /// The time at which a disk operation of the current job ends, or `None` if there is no job. The operation takes
    /// `time` if it does not wait, and the drive could finish it at `earliest_end`.
    pub fn end_in_job(&mut self, time: u64, earliest_end: u64, is_fsync: bool) -> Option<u64> {
        let polling = self.polling.as_mut()?;
        let job = polling.job.as_mut()?;
        let end = earliest_end.max(job.end.saturating_add(time));
        if is_fsync && job.waits_for_fsync {
            let pools = self.places[polling.host.index()].as_mut()?.1.pools.as_mut()?;
            let wait = end - job.end;
            pools.extend(job, wait, |_| end);
            polling.jobs_end = polling.jobs_end.max(end);
        }
        Some(end)
    }

    /// The time that the current poll or its job has taken so far. The task's next action takes effect that much later.
    pub fn spent(&self) -> u64 {
        match &self.polling {
            None => 0,
            Some(Polling { job: Some(job), began, .. }) => job.end - began,
            Some(polling) => polling.spent.max(polling.jobs_end - polling.began),
        }
    }

    /// Whether a network card limits the traffic from one host to the other.
    pub fn has_card(&self, from: HostId, to: HostId) -> bool {
        let ends = [from, to].map(|host| self.machine_of(host));
        ends[0] != ends[1] && ends.into_iter().flatten().any(|machine| self.machines[machine].card.is_some())
    }

    /// Whether a host's network card will still be busy at this time.
    pub fn is_card_busy_at(&self, host: HostId, at: u64) -> bool {
        let card = self.machine_of(host).and_then(|machine| self.machines[machine].card.as_ref());
        card.is_some_and(|card| card.out.is_busy_at(at) || card.into.is_busy_at(at))
    }

    /// Sends bytes through the network cards of both hosts. Returns the time at which they have passed both.
    pub fn pass(&mut self, now: u64, from: HostId, to: HostId, bytes: u64) -> u64 {
        if !self.has_card(from, to) {
            return now;
        }
        let ends = [from, to].map(|host| {
            let machine = self.machine_of(host)?;
            let card = self.machines[machine].card.as_mut()?;
            let way = if host == from { &mut card.out } else { &mut card.into };
            Some(way.serve(now, time_for(bytes, card.bytes_per_second), bytes))
        });
        ends.into_iter().flatten().fold(now, u64::max)
    }
}
