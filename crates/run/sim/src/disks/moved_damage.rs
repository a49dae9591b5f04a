//! A move copies the files of a log byte by byte, and with them what a fault has changed. So does a repair with the
//! corrupt batches that are not committed yet. The world marks such bytes only in the file that the fault has struck.

use collections::SortedSet;
use runtime::Damage;

/// The bytes at the place of a damage, in the log that the broker has now.
#[derive(Clone)]
pub(super) struct Found {
    pub device: String,
    pub bytes: Vec<u8>,
}

#[derive(Clone)]
struct Known {
    damage: Damage,
    first: Found,
    has_moved: bool,
}

/// The damage in the logs of one broker.
#[derive(Clone, Default)]
pub(super) struct MovedDamage {
    known: Vec<Known>,
    /// The directories of the logs that the broker knows to be corrupt. Only their repair may copy damage on one disk.
    pub logs_in_repair: SortedSet<String>,
}

impl MovedDamage {
    /// Takes what the world has `marked` now. Returns the earlier damage whose bytes were copied.
    pub fn follow(&mut self, marked: &[Damage], read: impl Fn(&Damage) -> Option<Found>) -> Vec<Damage> {
        let mut copied = Vec::new();
        for mut known in std::mem::take(&mut self.known) {
            if !marked.contains(&known.damage) {
                let Some(found) = read(&known.damage) else { continue };
                known.has_moved |= found.device != known.first.device;
                let log = known.damage.path.split_once('/').map_or("", |(log, _)| log);
                if !(known.has_moved || self.logs_in_repair.contains(log)) || found.bytes != known.first.bytes {
                    continue;
                }
                copied.push(known.damage.clone());
            }
            self.known.push(known);
        }
        for damage in marked {
            if self.known.iter().all(|known| known.damage != *damage)
                && let Some(first) = read(damage)
            {
                self.known.push(Known { damage: damage.clone(), first, has_moved: false });
            }
        }
        copied
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_follows_only_the_same_bytes_into_a_copy() {
        let copies_during = |repair: Option<&str>, later: &[(&str, u8)]| {
            let damage =
                Damage { path: "orders-0/0.log".to_owned(), from: 7, to: 8, fault: runtime::DiskFaultKind::BitRot };
            let found = |device: &str, byte| Some(Found { device: device.to_owned(), bytes: vec![byte] });
            let mut moved = MovedDamage::default();
            moved.logs_in_repair.extend(repair.map(str::to_owned));
            assert_eq!(moved.follow(&[damage], |_| found("a", 1)), []);
            Vec::from_iter(later.iter().map(|(device, byte)| moved.follow(&[], |_| found(device, *byte)).len()))
        };
        let copies = |later| copies_during(None, later);
        assert_eq!(copies_during(Some("orders-0"), &[("a", 1), ("a", 2)]), [1, 0], "a repair has kept it once");
        assert_eq!(copies(&[("b", 1), ("a", 1), ("a", 2), ("a", 1)]), [1, 1, 0, 0]);
        assert_eq!(copies(&[("b", 2)]), [0], "it was copied before the fault");
        assert_eq!(copies(&[("a", 1), ("b", 1)]), [0, 0], "it was written anew");
    }
}
