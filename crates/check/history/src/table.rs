//! Rows of numbers in few bytes.
//!
//! Rows that follow each other are alike: they have the same load and size, and times and offsets that are close. So a
//! block keeps its first row whole, and of each row the distances from that one, in as many bytes as the largest
//! distance of the column needs. A column that is equal in all rows takes none.

const BLOCK_ROWS: usize = 1024;
const WORD: usize = size_of::<u64>();

/// It never moves its rows, so it needs no memory beyond theirs while it grows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table<const COLUMNS: usize> {
    blocks: Vec<Block<COLUMNS>>,
    len: usize,
}

impl<const COLUMNS: usize> Table<COLUMNS> {
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn row(&self, index: usize) -> [u64; COLUMNS] {
        assert!(index < self.len, "row {index} of {}", self.len);
        self.blocks[index / BLOCK_ROWS].row(index % BLOCK_ROWS)
    }

    pub(crate) fn set(&mut self, index: usize, row: &[u64; COLUMNS]) {
        assert!(index < self.len, "row {index} of {}", self.len);
        self.blocks[index / BLOCK_ROWS].set(index % BLOCK_ROWS, row);
    }

    pub(crate) fn push(&mut self, row: &[u64; COLUMNS]) {
        if self.len.is_multiple_of(BLOCK_ROWS) {
            self.blocks.push(Block::new(*row, [0; COLUMNS]));
        }
        self.len += 1;
        self.set(self.len - 1, row);
    }
}

/// A row that was never set equals the first one.
#[derive(Clone, Debug)]
struct Block<const COLUMNS: usize> {
    first: [u64; COLUMNS],
    /// By column: the bytes of a distance.
    widths: [u8; COLUMNS],
    /// The columns that have a width.
    varying: Vec<Varying>,
    /// The sum of the widths.
    row_bytes: usize,
    /// The distances, row by row. A word of zeros follows, so that each can be read as a word.
    bytes: Box<[u8]>,
}

/// Where a row has the distance of a column.
#[derive(Clone, Copy, Debug)]
struct Varying {
    column: usize,
    /// The bytes of the row before it.
    at: usize,
    /// The high bits of the word there, which belong to what follows.
    unused_bits: u32,
}

impl<const COLUMNS: usize> Block<COLUMNS> {
    fn new(first: [u64; COLUMNS], widths: [u8; COLUMNS]) -> Self {
        let mut varying = Vec::new();
        let mut row_bytes = 0;
        for (column, width) in widths.into_iter().enumerate() {
            if width > 0 {
                varying.push(Varying { column, at: row_bytes, unused_bits: u64::BITS - 8 * u32::from(width) });
                row_bytes += usize::from(width);
            }
        }
        Self { first, widths, varying, row_bytes, bytes: vec![0; BLOCK_ROWS * row_bytes + WORD].into() }
    }

    fn row(&self, index: usize) -> [u64; COLUMNS] {
        let mut row = self.first;
        let bytes = &self.bytes[index * self.row_bytes..];
        for &Varying { column, at, unused_bits } in &self.varying {
            let distance = (word_at(bytes, at) << unused_bits).cast_signed() >> unused_bits;
            row[column] = row[column].wrapping_add_signed(distance);
        }
        row
    }

    fn set(&mut self, index: usize, row: &[u64; COLUMNS]) {
        let distances: [i64; COLUMNS] =
            std::array::from_fn(|column| row[column].wrapping_sub(self.first[column]).cast_signed());
        let widths = std::array::from_fn(|column| width_of(distances[column]).max(self.widths[column]));
        if widths != self.widths {
            self.widen(widths);
        }
        self.write(index, &distances);
    }

    #[cold]
    fn widen(&mut self, widths: [u8; COLUMNS]) {
        let mut wider = Self::new(self.first, widths);
        // Rows behind the last one that differs from the first need no copy.
        let used = self.bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last / self.row_bytes + 1);
        for index in 0..used {
            wider.set(index, &self.row(index));
        }
        *self = wider;
    }

    fn write(&mut self, index: usize, distances: &[i64; COLUMNS]) {
        let bytes = &mut self.bytes[index * self.row_bytes..];
        for &Varying { column, at, unused_bits } in &self.varying {
            let own = u64::MAX >> unused_bits;
            let word = word_at(bytes, at) & !own | distances[column].cast_unsigned() & own;
            bytes[at..at + WORD].copy_from_slice(&word.to_le_bytes());
        }
    }
}

#[inline]
fn word_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(*bytes[at..].first_chunk().expect("a word follows the rows"))
}

/// The bytes that a number needs with its sign. Zero needs none.
const fn width_of(number: i64) -> u8 {
    let magnitude = if number < 0 { !number } else { number };
    if number == 0 { 0 } else { (i64::BITS - magnitude.leading_zeros() + 1).div_ceil(8) as u8 }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Numbers of every width, and those at the borders between widths.
    fn number() -> impl Strategy<Value = u64> {
        (0..64u32, -2..2i64, any::<bool>()).prop_map(|(bits, off, is_negative)| {
            let number = (1u64 << bits).wrapping_add_signed(off);
            if is_negative { number.wrapping_neg() } else { number }
        })
    }

    proptest! {
        #[test]
        fn a_table_holds_what_a_list_holds(
            steps in prop::collection::vec(([number(), number(), number()], 0..200usize, any::<prop::sample::Index>()), 1..40)
        ) {
            let mut table = Table::default();
            let mut list = Vec::new();
            for (row, pushes, place) in steps {
                for _ in 0..pushes {
                    table.push(&row);
                    list.push(row);
                }
                if !list.is_empty() {
                    let index = place.index(list.len());
                    table.set(index, &row);
                    list[index] = row;
                }
            }
            prop_assert_eq!((0..table.len()).map(|index| table.row(index)).collect::<Vec<_>>(), list);
        }
    }

    #[test]
    fn a_row_takes_the_bytes_of_its_distances() {
        let mut table = Table::default();
        for index in 0..BLOCK_ROWS as u64 {
            table.push(&[u64::MAX, (1 << 60) + index, 7 - index % 2]);
        }
        assert_eq!(table.blocks[0].widths, [0, 2, 1]);
    }
}
