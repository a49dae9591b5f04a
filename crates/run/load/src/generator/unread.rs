//! Finds the acknowledged records that a reader never got, because they expired or were lost.

use history::counts::{BIN_NS, BinCounts};

use super::stream::Records;

/// `arrivals` has the records that a reader got of each bin. Both sides may count a record at the edge of a bin
/// differently, so only a shortfall that no later bin makes up for is one.
pub(super) fn never_read(bins: &[BinCounts], arrivals: &[u64]) -> Vec<Records> {
    let mut shortfalls = vec![0];
    for (index, bin) in bins.iter().enumerate() {
        let arrived = arrivals.get(index).copied().unwrap_or(0);
        shortfalls.push(shortfalls[index] + (bin.offered - bin.unacked) as i64 - arrived as i64);
    }
    let mut left = shortfalls[bins.len()] - arrivals.iter().skip(bins.len()).sum::<u64>() as i64;
    let mut unread = Vec::new();
    for index in (0..bins.len()).rev() {
        if let count @ 1.. = left - shortfalls[index].max(0) {
            let middle = index as u64 * BIN_NS + BIN_NS / 2;
            unread.push(Records { first: middle, last: middle, count: count as u64, size: 0 });
            left -= count;
        }
    }
    unread
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_in_the_neighbouring_bin_is_not_missing() {
        let bin = BinCounts { offered: 11, unacked: 1, ..BinCounts::default() };
        let unread = |arrivals: &[u64]| {
            Vec::from_iter(never_read(&[bin; 4], arrivals).iter().map(|it| (it.first / BIN_NS, it.count)))
        };
        assert_eq!(unread(&[9, 12, 9, 9, 1]), []);
        assert_eq!(unread(&[9, 11, 3]), [(3, 10), (2, 7)]);
    }
}
