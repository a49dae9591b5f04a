//! Places hosts on machines, configures their hardware, and reads its usage.

use runtime::{ThreadPools, Work};

use crate::hardware::cores::{Threads, WorkDone};
use crate::hardware::data_scale::DataScale;
use crate::hardware::hiccups::Hiccups;
use crate::hardware::machine::{Machine, Totals};
use crate::hardware::pools::Pools;
use crate::hardware::profile::MachineProfile;
use crate::hardware::quantiles::Quantiles;
use crate::hardware::station::Account;
use crate::ids::HostId;
use crate::world::World;

impl World {
    /// Puts a host on the machine of this name. The first host of a machine gives it its profile.
    ///
    /// # Panics
    /// If a process has been started on the host.
    pub fn place(&self, host: HostId, machine: &str, profile: MachineProfile) {
        self.with(|inner| {
            assert_eq!(inner.host(host).starts, 0, "a host is placed before its first process starts");
            let machines = &mut inner.hardware.machines;
            let index = machines.iter().position(|known| known.name == machine).unwrap_or_else(|| {
                machines.push(Machine::new(machine, profile, inner.streams));
                machines.len() - 1
            });
            inner.hardware.places.resize_with(inner.hosts.len(), || None);
            inner.hardware.places[host.index()] = Some((index, Threads::default()));
        });
    }

    /// Removes the limits that CPUs, disks and network cards put on reading. Measurements are meaningless afterwards.
    #[doc(hidden)]
    pub fn lift_read_limits(&self) {
        self.suspend_data_costs(true);
        self.with(|inner| {
            for machine in &mut inner.hardware.machines {
                machine.lift_read_limits();
            }
        });
    }

    /// Counts each byte of record data on connections to `port` as `factor` bytes. All hosts must be placed.
    #[doc(hidden)]
    pub fn scale_data(&self, factor: u64, port: u16) {
        self.change_data_scale(|scale| DataScale { factor: factor as usize, port, ..scale });
    }

    /// While data costs are suspended, logs are written and read in very little time.
    #[doc(hidden)]
    pub fn suspend_data_costs(&self, is_suspended: bool) {
        self.change_data_scale(|scale| DataScale { is_suspended, ..scale });
    }

    fn change_data_scale(&self, change: impl FnOnce(DataScale) -> DataScale) {
        self.with(|inner| {
            let scale = change(inner.hardware.data_scale);
            inner.hardware.data_scale = scale;
            for drive in inner.hardware.machines.iter_mut().filter_map(|machine| machine.drive.as_mut()) {
                drive.set_data_scale(scale);
            }
        });
    }

    /// Lets the processes of a host use at most `most` cores at a time. It has no effect on a host without cores.
    ///
    /// # Panics
    /// If `most` is 0.
    pub fn set_threads(&self, host: HostId, most: u32) {
        assert!(most > 0, "a process without a thread");
        self.with(|inner| {
            if let Some((_, threads)) = inner.hardware.cpu(host) {
                threads.most = Some(most);
            }
        });
    }

    /// Gives the brokers on a host the thread pools of Apache Kafka. Call it after [`World::place`].
    ///
    /// # Panics
    /// If a process has been started on the host.
    pub fn set_thread_pools(&self, host: HostId, sizes: ThreadPools) {
        self.with(|inner| {
            assert_eq!(inner.host(host).starts, 0, "a host gets its pools before its first process starts");
            inner.hardware.pool_sizes.insert(host, sizes);
            if let Some((cores, threads)) = inner.hardware.cpu(host) {
                cores.bookings.0.resize(cores.profile.cores as usize, 0);
                threads.pools = Some(Pools::new(sizes));
            }
        });
    }

    /// Sets whether all page caches are full from now on, as after a long load. Then writes cannot outrun the drives.
    pub fn set_page_caches_full(&self, are_full: bool) {
        self.with(|inner| {
            for drive in inner.hardware.machines.iter_mut().filter_map(|machine| machine.drive.as_mut()) {
                drive.set_cache_full(inner.now, are_full);
            }
        });
    }

    /// Pauses the processes of a host for `length` ns after about `every` ns of CPU time, as a garbage collector would.
    /// It has no effect on a host without cores.
    ///
    /// # Panics
    /// If `every` is 0.
    pub fn set_pauses(&self, host: HostId, length: Quantiles, every: u64) {
        let pauses = Hiccups::new(length, every, self.rng(&format!("pauses/{}", self.name(host))));
        self.with(|inner| {
            if let Some((_, threads)) = inner.hardware.cpu(host) {
                threads.pauses = Some(pauses);
            }
        });
    }

    /// Stalls the drive of a host's machine for `length` ns after about `every` ns of fsyncs. Only the first call for a
    /// machine counts. It has no effect on a host without a drive.
    ///
    /// # Panics
    /// If `every` is 0.
    pub fn set_stalls(&self, host: HostId, length: Quantiles, every: u64) {
        let stalls = Hiccups::new(length, every, self.rng(&format!("stalls/{}", self.name(host))));
        self.with(|inner| {
            if let Some(drive) = inner.hardware.drive(host) {
                drive.stalls.get_or_insert(stalls);
            }
        });
    }

    /// The use of each resource so far, by the names of its machine and of the resource: `cpu`, `disk`, `sync`,
    /// `nic-out` or `nic-in`. Those of later machines come last.
    pub fn accounts(&self) -> Vec<(String, &'static str, Account)> {
        self.with(|inner| {
            let mut all = Vec::new();
            for machine in &mut inner.hardware.machines {
                let accounts = machine.accounts(inner.now).into_iter();
                all.extend(accounts.map(|(resource, account)| (machine.name.clone(), resource, account)));
            }
            all
        })
    }

    /// The usage of each task that runs on cores, ordered by task number. A task uses one core at a time, so it can be
    /// the bottleneck of a machine that has idle cores.
    pub fn task_accounts(&self) -> Vec<(u64, HostId, &'static str, Account)> {
        let mut tasks: Vec<_> = self.with(|inner| {
            inner.hardware.lanes.values().map(|lane| (lane.number, lane.host, lane.name, lane.account)).collect()
        });
        tasks.sort_unstable_by_key(|(number, ..)| *number);
        tasks
    }

    /// The work that the cores have done for a host so far, in the order of [`Work::WORDS`].
    pub fn work_done(&self, host: HostId) -> [WorkDone; Work::WORDS.len()] {
        self.with(|inner| inner.hardware.cpu(host).map(|(_, threads)| threads.done).unwrap_or_default())
    }

    /// The totals over all hosts that [`World::counters`] does not have.
    pub fn totals(&self) -> Totals {
        self.with(|inner| inner.hardware.totals)
    }
}
