//! Reads the state of a world from outside, and sets the speed of links and disks.

use std::backtrace::Backtrace;
use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::Chunks;
use protocol::run_time::Time;

use crate::causes::Causes;
use crate::disk::device::{Damage, Device};
use crate::disk::profile::DiskProfile;
use crate::executor::{KEEPS_BACKTRACES, LAST_BACKTRACE, RUNNING};
use crate::ids::HostId;
use crate::inner::{Counters, Inner};
use crate::kernel::Kernel;
use crate::net::buffers::{HostBuffers, SocketBuffers};
use crate::net::carried::Carried;
use crate::net::link::LinkProfile;
use crate::tape::{SentFrame, Tape};
use crate::trace::{Checkpoint, Recorded, TraceHash};
use crate::world::World;

impl World {
    /// The trace hash of everything so far.
    pub fn trace_hash(&self) -> TraceHash {
        self.with(|inner| inner.trace.hash())
    }

    /// The trace hash after every thousandth event.
    pub fn checkpoints(&self) -> Vec<Checkpoint> {
        self.with(|inner| inner.trace.checkpoints.clone())
    }

    /// Records all events with numbers in this window for [`World::recorded`]. The trace hash does not change.
    pub fn record(&self, window: std::ops::Range<u64>) {
        self.with(|inner| inner.trace.window = window);
    }

    /// The recorded events so far.
    pub fn recorded(&self) -> Vec<Recorded> {
        self.with(|inner| inner.trace.recorded.clone())
    }

    /// The host whose task is running now.
    pub fn running_host(&self) -> Option<HostId> {
        RUNNING.get()
    }

    /// Keeps a backtrace of each panic of a process from now on. This does not affect the trace hash.
    pub fn keep_backtraces(&self) {
        KEEPS_BACKTRACES.set(true);
    }

    /// Takes the backtrace of the last panic.
    pub fn take_backtrace(&self) -> Option<Backtrace> {
        LAST_BACKTRACE.take()
    }

    /// Records the frames that processes write in `tape`.
    pub fn record_frames(&self, tape: Tape<SentFrame>) {
        self.with(|inner| inner.trace.frames = tape);
    }

    /// Takes the frames that have been recorded.
    pub fn take_frames(&self) -> Vec<SentFrame> {
        self.with(|inner| inner.trace.frames.take())
    }

    /// Keeps the causes of the last `most` events up to `until`.
    #[doc(hidden)]
    pub fn record_causes(&self, most: usize, until: Time) {
        self.with(|inner| inner.record_causes(most, until));
    }

    /// Ends [`World::record_causes`], and returns what was kept.
    #[doc(hidden)]
    pub fn take_causes(&self) -> Causes {
        self.with(Inner::take_causes)
    }

    /// The counters so far.
    pub fn counters(&self) -> Counters {
        self.with(|inner| inner.counters)
    }

    /// The number of future events, timers included.
    pub fn pending(&self) -> usize {
        self.with(|inner| inner.heap.len())
    }

    /// Sets the speed of the link from one host to another, in this direction only.
    pub fn set_link(&self, from: HostId, to: HostId, profile: LinkProfile) {
        self.with(|inner| inner.set_link(from, to, profile));
    }

    /// Gives a host's later connections these buffers: those that it opens, and those that it accepts.
    pub fn set_socket_buffers(&self, host: HostId, connecting: SocketBuffers, accepted: SocketBuffers) {
        self.with(|inner| inner.net.buffers.insert(host, HostBuffers { connecting, accepted }));
    }

    /// The bytes that have arrived since the first call of this function, by sender and receiver.
    pub fn carried(&self) -> BTreeMap<(HostId, HostId), Carried> {
        self.with(|inner| inner.net.carried.get_or_insert_default().clone())
    }

    /// How long each link with limited bandwidth has been sending, in ns, excluding the time in which faults slowed it.
    /// The key is the sender and the receiver.
    pub fn busy_links(&self) -> BTreeMap<(HostId, HostId), u64> {
        self.with(|inner| inner.net.links.busy(inner.now).collect())
    }

    /// The time at which the last operation that `slow_disk` has delayed completes. That may be long after the fault
    /// ends.
    pub fn disks_slowed_until(&self) -> Time {
        self.with(|inner| {
            let devices = inner.hosts.iter().flat_map(|host| host.devices.values());
            Time(devices.map(|device| device.slowed_until).max().unwrap_or(0))
        })
    }

    /// Sets the speed of the disk called `device`.
    pub fn set_disk(&self, host: HostId, device: &str, profile: DiskProfile) {
        self.with(|inner| inner.device_mut(host, device).profile = profile);
    }

    /// Sets the kernel of all hosts. No process may have started.
    pub fn set_kernel(&self, kernel: Kernel) {
        self.with(|inner| inner.kernel = kernel);
    }

    /// Sets how many bytes the disk called `device` can hold.
    pub fn set_capacity(&self, host: HostId, device: &str, capacity: Option<u64>) {
        self.with(|inner| inner.device_mut(host, device).capacity = capacity);
    }

    /// The names of the disks of `host`.
    pub fn devices(&self, host: HostId) -> Vec<Arc<str>> {
        self.with(|inner| inner.host(host).devices.keys().cloned().collect())
    }

    /// Every file of a disk, as a process on its host would read it. The contents are shared and not copied.
    pub fn files(&self, host: HostId, device: &str) -> BTreeMap<String, Chunks> {
        self.files_where(host, device, |_| true)
    }

    /// The paths of the directories on a disk, sorted, and without its root.
    pub fn directories(&self, host: HostId, device: &str) -> Vec<String> {
        self.with(|inner| {
            let device = inner.host(host).devices.get(device);
            device.into_iter().flat_map(|it| it.names.directories()).map(str::to_owned).collect()
        })
    }

    /// Like [`World::files`], for the paths that `wanted` accepts.
    pub fn files_where(&self, host: HostId, device: &str, wanted: impl Fn(&str) -> bool) -> BTreeMap<String, Chunks> {
        self.with(|inner| inner.host(host).devices.get(device).map(|it| it.contents(wanted)).unwrap_or_default())
    }

    /// Like [`Self::files_where`], but large files may have parts that [`runtime::Packed`] must unpack.
    #[doc(hidden)]
    pub fn packed_files(&self, host: HostId, device: &str, wanted: impl Fn(&str) -> bool) -> BTreeMap<String, Chunks> {
        self.with(|inner| inner.host(host).devices.get(device).map(|it| it.packed_contents(wanted)).unwrap_or_default())
    }

    /// Every file of a disk as it would be after a power loss that discards everything that is not durable.
    pub fn durable_files(&self, host: HostId, device: &str) -> BTreeMap<String, Chunks> {
        self.with(|inner| inner.host(host).devices.get(device).map(Device::durable).unwrap_or_default())
    }

    /// The files that a power loss would now remove under both their old and their new name, because `lost_rename` is
    /// active and their renames are not durable.
    pub fn endangered_files(&self, host: HostId, device: &str) -> Vec<String> {
        self.with(|inner| {
            let device = inner.host(host).devices.get(device).filter(|it| it.active_faults.lost_names().is_some());
            device.into_iter().flat_map(|it| it.names.renaming()).map(str::to_owned).collect()
        })
    }

    /// The byte ranges of a disk that faults have corrupted and that have not been overwritten since: flipped bits,
    /// misdirected sectors, and data that a power loss destroyed although an fsync had reported it as durable.
    pub fn damage(&self, host: HostId, device: &str) -> Vec<Damage> {
        self.with(|inner| inner.host(host).devices.get(device).map(Device::damage).unwrap_or_default())
    }
}
