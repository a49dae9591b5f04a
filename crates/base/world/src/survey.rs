//! The state of hosts and links that checks sample periodically. Reading it does not affect the run.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;

use protocol::Timestamp;
use protocol::run_time::Time;

use crate::fault::network::{Link, NetworkFault, ResetOf};
use crate::fault::registry::AnyFault;
use crate::ids::HostId;
use crate::world::World;

/// A link or a network card with a backlog of this length is considered saturated.
const BACKLOG_NS: u64 = 1_000_000;

/// A file without its content.
#[derive(Clone, Debug)]
pub struct ListedFile {
    /// Its path on the disk.
    pub path: String,
    /// Distinguishes the file from others that had the same path. It does not change when the file is renamed.
    pub id: u64,
    /// Its length in bytes.
    pub size: u64,
}

impl World {
    /// The files of a disk, in the order of their paths.
    #[doc(hidden)]
    pub fn list_files(&self, host: HostId, device: &str) -> Vec<ListedFile> {
        self.with(|inner| {
            let Some(device) = inner.host(host).devices.get(device) else { return Vec::new() };
            let mut files = Vec::new();
            for (path, id) in device.names.files() {
                let size = device.files.get(&id).map_or(0, |file| file.len);
                files.push(ListedFile { path: path.to_owned(), id, size });
            }
            files
        })
    }

    /// Passes the path and size of each file of a host whose name ends with `suffix` to `visit`, which must not use
    /// the world.
    #[doc(hidden)]
    pub fn visit_files(&self, host: HostId, suffix: &str, visit: &mut dyn FnMut(&str, u64)) {
        self.with(|inner| {
            for device in inner.host(host).devices.values() {
                for (path, id) in device.names.files().filter(|(path, _)| path.ends_with(suffix)) {
                    visit(path, device.files.get(&id).map_or(0, |file| file.len));
                }
            }
        });
    }

    /// The hosts of the client and of the server, for each connection that the server has not closed.
    #[doc(hidden)]
    pub fn open_connections(&self) -> Vec<(HostId, HostId)> {
        self.with(|inner| inner.net.accepted())
    }

    /// The value of a host's wall clock. This reading does not count as a hit of a clock fault.
    #[doc(hidden)]
    pub fn wall_clock(&self, host: HostId) -> Timestamp {
        self.with(|inner| {
            let clock = &inner.host(host).clock;
            let ns = clock.error_ns(inner.now).saturating_add_unsigned(inner.now);
            Timestamp(clock.epoch_ms.load(Relaxed) + ns.div_euclid(1_000_000))
        })
    }

    /// The number of ports on which a host listens.
    #[doc(hidden)]
    pub fn listeners(&self, host: HostId) -> usize {
        self.with(|inner| inner.host(host).net.listeners.len())
    }

    /// Whether the process of a host has closed a listener, and has opened none since.
    #[doc(hidden)]
    pub fn has_closed_listener(&self, host: HostId) -> bool {
        self.with(|inner| inner.host(host).net.has_closed_listener)
    }

    /// The pairs of `hosts` whose communication may be disturbed: a fault may have hit a message between them since the
    /// given time, a connection attempt is being retried, or data is queued for a link or a network card. A pair may be
    /// listed in one order or in both.
    #[doc(hidden)]
    pub fn disturbed_links(&self, hosts: &[HostId], since: Time) -> BTreeSet<(HostId, HostId)> {
        let around = |some: &[HostId]| Link { from: some.to_vec(), to: hosts.to_vec(), both: false }.pairs();
        let mut pairs = BTreeSet::new();
        self.with(|inner| {
            for state in &inner.faults.all {
                let is_instant = matches!(state.fault, AnyFault::Network(NetworkFault::ResetConnections(_)));
                let ended = if is_instant { Some(state.began) } else { state.ended };
                if ended.is_some_and(|ended| ended < since) {
                    continue;
                }

                let fault = match &state.fault {
                    AnyFault::Network(fault) => fault,
                    AnyFault::ForceError(fault) => {
                        pairs.extend(fault.link.pairs());
                        continue;
                    }
                    AnyFault::Process(_) | AnyFault::Disk(_) | AnyFault::Clock(_) => continue,
                };

                // A node also sends requests to itself.
                if let NetworkFault::RefuseConnections(host) | NetworkFault::Hang(host) = fault {
                    pairs.insert((*host, *host));
                }
                pairs.extend(match fault {
                    NetworkFault::Cut(link)
                    | NetworkFault::SlowLink { link, .. }
                    | NetworkFault::Loss { link, .. }
                    | NetworkFault::Flap { link, .. }
                    | NetworkFault::DelayMessages { link, .. }
                    | NetworkFault::ResetConnections(ResetOf::Link(link)) => link.pairs(),
                    NetworkFault::LateMessage { of, .. } | NetworkFault::LostMessage(of) => of.link.pairs(),
                    NetworkFault::Isolate(host)
                    | NetworkFault::RefuseConnections(host)
                    | NetworkFault::Hang(host)
                    | NetworkFault::ResetConnections(ResetOf::Host(host)) => around(&[*host]),
                    NetworkFault::Swizzle { hosts, .. } => around(hosts),
                });
            }

            let soon = inner.now.saturating_add(BACKLOG_NS);
            for &from in hosts {
                let is_card_full = inner.hardware.is_card_busy_at(from, soon);
                for &to in hosts {
                    if from != to && (is_card_full || inner.net.links.is_busy_at(from, to, soon)) {
                        pairs.insert((from, to));
                    }
                }
            }

            for attempt in inner.net.attempts.values() {
                if attempt.tries > 0 {
                    pairs.insert((attempt.from, attempt.to));
                }
            }
        });
        pairs.retain(|(one, other)| hosts.contains(one) && hosts.contains(other));
        pairs
    }
}
