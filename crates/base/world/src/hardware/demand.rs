//! The utilization of the resources that can limit throughput and that [`World::accounts`] does not show.

use protocol::{NodeId, TopicIdPartition};

use crate::ids::HostId;
use crate::inner::Inner;
use crate::world::World;

/// A resource of a host that can be busy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Facility {
    /// The drive of its machine, including the write-back that dirty pages still need.
    Drive,
    /// The average of the threads that [`World::set_threads`] allows.
    Threads,
    /// The average of the host's I/O threads.
    IoThreads,
    NetworkThread(usize),
    /// The replica fetcher thread with this source broker and index, while it appends.
    Fetcher(NodeId, usize),
    /// The lock of a partition's log.
    Log(TopicIdPartition),
    /// The link to another host.
    Link(HostId),
    /// The time for which an outgoing connection has requests in flight. The fields are its server and its number.
    Requests(HostId, u64),
    /// The round trips that the requests of such a connection need in order to get through its socket buffers.
    SendWindow(HostId, u64),
    /// The time for which the responses of such a connection wait for its socket buffers.
    ReceiveWindow(HostId, u64),
}

/// How long a facility has been busy so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Demand {
    pub host: HostId,
    pub facility: Facility,
    pub busy_ns: u64,
}

impl World {
    /// The demand on all facilities, ordered by host and facility. Closed connections are missing.
    pub fn demands(&self) -> Vec<Demand> {
        let mut all = Vec::new();
        let mut add = |host, facility, busy_ns| all.push(Demand { host, facility, busy_ns });
        self.with(|inner| {
            inner.machine_demands(&mut add);
            inner.network_demands(&mut add);
        });
        all.sort_unstable();
        all
    }
}

impl Inner {
    fn machine_demands(&mut self, add: &mut dyn FnMut(HostId, Facility, u64)) {
        for host in (0..self.hosts.len() as u32).map(HostId) {
            if let Some(drive) = self.hardware.drive(host) {
                add(host, Facility::Drive, drive.demand_ns());
            }

            let Some((_, threads)) = self.hardware.cpu(host) else { continue };
            if let Some(most) = threads.most {
                let cpu_ns: u64 = threads.done.iter().map(|done| done.cpu_ns).sum();
                add(host, Facility::Threads, cpu_ns / u64::from(most));
            }

            let Some(pools) = &threads.pools else { continue };
            add(host, Facility::IoThreads, pools.io.iter().map(|thread| thread.busy_ns / pools.io.len() as u64).sum());
            for (index, thread) in pools.network.iter().enumerate() {
                add(host, Facility::NetworkThread(index), thread.busy_ns);
            }
            for (&(source, index), thread) in &pools.fetchers {
                add(host, Facility::Fetcher(source, index), thread.busy_ns);
            }
            for (partition, log) in &pools.logs {
                add(host, Facility::Log(*partition), log.busy_ns);
            }
        }
    }

    fn network_demands(&mut self, add: &mut dyn FnMut(HostId, Facility, u64)) {
        for ((from, to), busy_ns) in self.net.links.busy(self.now) {
            add(from, Facility::Link(to), busy_ns);
        }

        for id in self.net.all() {
            let Some(conn) = self.net.conns[id.slot()].get(id) else { continue };
            let requests = &conn.pipes[0];
            let client = requests.from;
            let server = requests.to;
            add(client, Facility::Requests(server, id.number()), conn.in_flight.total(self.now));
            add(client, Facility::ReceiveWindow(server, id.number()), conn.blocked_responses.total(self.now));

            // Requests also fill the buffers while the broker is not reading, so their waiting time would be
            // misleading. Estimate one round trip per window instead.
            let latency = self.net.links.get(self.streams, &self.hosts, client, server).profile.latency;
            let busy_ns = u128::from(requests.read) * 2 * latency.as_nanos() / requests.window.max(1) as u128;
            add(client, Facility::SendWindow(server, id.number()), busy_ns as u64);
        }
    }
}
