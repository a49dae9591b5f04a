//! The records that the consumers of loads have returned.

use std::fmt;
use std::sync::OnceLock;

use protocol::Offset;

use crate::ids::{ClientId, PartitionIndex};
use crate::row_index::RowIndex;
use crate::sends::Value;
use crate::table::Table;

/// One record that a load's consumer returned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Read {
    /// Index into `History::loads`.
    pub load: u16,
    /// The client of the load, from 0.
    pub client: u16,
    /// Index into `History::partitions`.
    pub partition: u32,
    pub offset: Offset,
    pub value: Value,
    pub at_ns: u64,
}

impl Read {
    pub const fn client_id(&self) -> ClientId {
        ClientId::new(self.load, self.client)
    }

    /// The consumer and its partition, which have one position.
    pub const fn reader(&self) -> (ClientId, PartitionIndex) {
        (self.client_id(), PartitionIndex(self.partition))
    }
}

/// In the order in which consumers returned them. A read takes some 10 bytes.
#[derive(Clone, Default)]
pub struct Reads {
    rows: Table<COLUMNS>,
    /// The indexes are built on first use, and discarded by each change.
    by_load: OnceLock<RowIndex>,
    by_partition: OnceLock<RowIndex>,
}

impl Reads {
    pub const fn len(&self) -> usize {
        self.rows.len()
    }

    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Panics if there is no such read.
    pub fn at(&self, index: usize) -> Read {
        from_row(self.rows.row(index))
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = Read> + ExactSizeIterator + Clone {
        (0..self.len()).map(|index| self.at(index))
    }

    /// The reads of the wanted loads, in order and with their indexes.
    pub fn of_loads<'a>(&'a self, is_wanted: &dyn Fn(u16) -> bool) -> impl Iterator<Item = (usize, Read)> + use<'a> {
        let by_load = self.by_load.get_or_init(|| RowIndex::new(self.iter().map(|read| read.load.into())));
        by_load.rows(is_wanted).map(move |index| (index, self.at(index)))
    }

    /// The reads from one partition, in order.
    pub fn of_partition(&self, partition: u32) -> impl Iterator<Item = Read> {
        let by_partition = self.by_partition.get_or_init(|| RowIndex::new(self.iter().map(|it| it.partition as usize)));
        by_partition.rows_of(partition as usize).map(|index| self.at(index))
    }

    pub fn push(&mut self, read: Read) {
        self.by_load.take();
        self.by_partition.take();
        self.rows.push(&to_row(&read));
    }

    pub fn change_all(&mut self, mut change: impl FnMut(&mut Read)) {
        self.by_load.take();
        self.by_partition.take();
        for index in 0..self.len() {
            let mut read = self.at(index);
            change(&mut read);
            self.rows.set(index, &to_row(&read));
        }
    }
}

impl FromIterator<Read> for Reads {
    fn from_iter<I: IntoIterator<Item = Read>>(reads: I) -> Self {
        let mut all = Self::default();
        for read in reads {
            all.push(read);
        }
        all
    }
}

impl fmt::Debug for Reads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

const COLUMNS: usize = 6;

fn to_row(read: &Read) -> [u64; COLUMNS] {
    let (is_foreign, id) = match read.value {
        Value::Of(id) => (0, id),
        Value::Foreign => (1, 0),
    };
    let client = u64::from(read.load) << 16 | u64::from(read.client);
    [client, u64::from(read.partition), read.offset.0 as u64, is_foreign, id, read.at_ns]
}

const fn from_row([client, partition, offset, is_foreign, id, at_ns]: [u64; COLUMNS]) -> Read {
    Read {
        load: (client >> 16) as u16,
        client: client as u16,
        partition: partition as u32,
        offset: Offset(offset as i64),
        value: if is_foreign == 0 { Value::Of(id) } else { Value::Foreign },
        at_ns,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_come_back_as_they_were_given() {
        let first = Read { load: 1, client: 2, partition: 3, offset: Offset(4), value: Value::Of(0), at_ns: 6 };
        let list = [
            first,
            Read { value: Value::Foreign, offset: Offset::NONE, ..first },
            Read { load: u16::MAX, client: u16::MAX, partition: u32::MAX, value: Value::Of(u64::MAX), ..first },
        ];
        assert_eq!(Reads::from_iter(list).iter().collect::<Vec<_>>(), list);
    }
}
