//! Finds markers that have begun to expire although their transactions still have records.
//!
//! A cleaning gives a marker a delete horizon, and a later one removes it. If records are left by then, their
//! transaction ends with the producer's next marker, or never.

use collections::SortedSet;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};

const TRANSACTIONAL: u8 = 0x10;
const CONTROL: u8 = 0x20;
const DELETE_HORIZON: u8 = 0x40;

/// Takes the batches of a log in their order.
#[derive(Default)]
pub struct Markers {
    /// The producers that have records since their last marker.
    open: SortedSet<i64>,
    /// The markers that have a delete horizon although records of their transactions are left.
    pub expiring: Vec<Offset>,
}

impl Markers {
    pub fn take(&mut self, base: Offset, batch: &Chunks) {
        let mut header = [0; HEADER_SIZE];
        batch.copy_to(&mut header);
        let attributes = header[22];
        let producer = i64::from_be_bytes(header[43..51].try_into().expect("eight bytes"));
        let has_records = header[57..] != [0; 4];
        if attributes & CONTROL != 0 {
            if self.open.remove(&producer) && attributes & DELETE_HORIZON != 0 {
                self.expiring.push(base);
            }
        } else if attributes & TRANSACTIONAL != 0 && has_records {
            self.open.insert(producer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `v` is a batch of a transaction and `e` an emptied one; `m` is a marker and `M` one with a delete horizon.
    fn expiring(log: &str) -> Vec<Offset> {
        let mut markers = Markers::default();
        for (base, kind) in (0..).zip(log.chars()) {
            let mut header = [0; HEADER_SIZE];
            header[22] = match kind {
                'm' => TRANSACTIONAL | CONTROL,
                'M' => TRANSACTIONAL | CONTROL | DELETE_HORIZON,
                _ => TRANSACTIONAL,
            };
            header[60] = u8::from(kind != 'e');
            markers.take(Offset(base), &header.to_vec().into());
        }
        markers.expiring
    }

    #[test]
    fn a_marker_expires_only_without_records() {
        assert_eq!(expiring("vmeMM"), []);
        assert_eq!(expiring("vmveM"), [Offset(4)]);
    }
}
