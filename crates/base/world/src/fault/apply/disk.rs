//! Begins and ends faults of disks.

use std::collections::BTreeMap;

use rand_chacha::ChaCha8Rng;
use runtime::cause::Cause;

use crate::disk::device::Device;
use crate::disk::profile::SlowDisk;
use crate::fault::disk::{DiskFault, Drive};
use crate::fault::refinement::Refinement;
use crate::fault::registry::{AnyFault, FaultState, Faults};
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;
use crate::streams::Streams;

impl Drive {
    fn describe(&self, inner: &Inner) -> String {
        let host = inner.names(&[self.host]);
        self.device.as_ref().map_or_else(|| host.clone(), |device| format!("{host}:{device}"))
    }
}

impl DiskFault {
    /// The disk of the fault, as a scenario names it.
    pub(super) fn target(&self, inner: &Inner) -> String {
        self.disk().describe(inner)
    }
}

impl Device {
    fn begin(&mut self, id: FaultId, fault: &DiskFault, rng: ChaCha8Rng) {
        if let DiskFault::Slow { read, write, fsync, x, .. } = fault {
            self.slowed.push((id, SlowDisk { read: *read, write: *write, sync: *fsync, x: (*x).max(1) }));
        }
        if let Some(harm) = fault.harm(self.used()) {
            self.active_faults.begin(id, harm, rng);
        }
    }
}

impl Faults {
    /// Applies the active faults to a disk that is being used for the first time.
    pub fn apply_to_new_disk(&self, host: HostId, name: &str, streams: Streams, device: &mut Device) {
        for state in self.all.iter().filter(|state| state.ended.is_none()) {
            match &state.fault {
                AnyFault::Disk(fault) if fault.disk().is(host, name) => {
                    device.begin(state.id, fault, streams.get(&self.stream_name(state.id, name)));
                }
                AnyFault::Disk(_)
                | AnyFault::Network(_)
                | AnyFault::Process(_)
                | AnyFault::Clock(_)
                | AnyFault::ForceError(_) => {}
            }
        }
    }

    /// The name of the random stream for a fault on a disk. It depends on the fault's label and not on its id, so that
    /// adding or removing other faults does not change it.
    fn stream_name(&self, id: FaultId, device: &str) -> String {
        let state = &self.all[id.0 as usize];
        let of = |state: &FaultState| match &state.fault {
            AnyFault::Disk(fault) => (fault.word(), fault.disk().host),
            AnyFault::Network(_) | AnyFault::Process(_) | AnyFault::Clock(_) | AnyFault::ForceError(_) => {
                ("", HostId(u32::MAX))
            }
        };
        let same = |other: &&FaultState| other.label == state.label && of(other) == of(state);
        let before = self.all[..id.0 as usize].iter().filter(same).count();
        let (word, host) = of(state);
        format!("{word}/{}/{before}/{}/{device}", state.label, host.0)
    }
}

impl Inner {
    pub(super) fn apply_disk(&mut self, id: FaultId, fault: DiskFault, refinement: Refinement) {
        self.faults.of_files.extend(refinement.files.map(|files| (id, files)));
        let host = fault.disk().host;
        let streams = self.streams;
        let mut corrupted_paths = Vec::new();
        let devices = self.host(host).devices.keys();
        let names: BTreeMap<String, String> =
            devices.map(|name| (name.to_string(), self.faults.stream_name(id, name))).collect();

        // A disk that is first used later gets its faults then.
        for (name, device) in &mut self.host_mut(host).devices {
            if !fault.disk().is(host, name) {
                continue;
            }
            let mut rng = streams.get(&names[&**name]);
            if let DiskFault::BitRot { files, share, .. } = &fault {
                corrupted_paths.extend(match &refinement.places {
                    Some(locate) => device.rot_places(files, locate, *share, &mut rng),
                    None => device.rot(files, *share, &mut rng),
                });
            }
            device.begin(id, &fault, rng);
        }

        let cause = Cause(self.current);
        for _ in corrupted_paths.iter() {
            self.faults.hit(id);
        }
        corrupted_paths.dedup();
        for path in corrupted_paths {
            self.report_damage(host, cause, fault.kind(), path);
        }
    }

    pub(super) fn heal_disk(&mut self, id: FaultId, fault: DiskFault) {
        let host = fault.disk().host;
        for device in self.host_mut(host).devices.values_mut() {
            device.slowed.retain(|(fault, _)| *fault != id);
            device.active_faults.end(id);
        }
        self.faults.of_files.retain(|(fault, _)| *fault != id);
        self.release_held(host);
    }
}
