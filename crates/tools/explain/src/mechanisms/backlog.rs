//! Finds the consumers that read a backlog from a broker, from the records that they processed.

use std::ops::Range;

use collections::SortedMap;
use history::{History, SendOutcome};
use protocol::NodeId;
use protocol::run_time::SECOND;
use report::outage::RunPast;

/// A record belongs to a backlog if it was acknowledged this long before it was read. A consumer that has read nothing
/// for this long starts anew.
const BACKLOG_AGE_NS: u64 = 2 * SECOND;
/// The traffic at an instant is that of this many seconds before and after it.
const SURROUNDING_SECONDS: usize = 5;
/// A consumer is catching up if it reads old records this many times as fast as the producers write.
const CATCH_UP_FACTOR: f64 = 1.5;
/// The backlog with which a consumer started matters if it is read at this share of the producers' rate.
const NOTABLE_SHARE: f64 = 0.25;

/// The bytes that clients wrote to each leader, and the old records that they read from it. Lists have an entry for
/// each second of the run.
#[derive(Default)]
pub(super) struct Backlogs {
    written: SortedMap<NodeId, Vec<u64>>,
    /// By leader: the consumers, in order of their names.
    read: SortedMap<NodeId, Vec<(String, OldBytes)>>,
}

#[derive(Default)]
struct OldBytes {
    all: Vec<u64>,
    /// The part that was already waiting when the consumer started or resumed.
    inherited: Vec<u64>,
}

/// The old records that one consumer read from one broker in one phase.
pub(super) struct BacklogRead<'a> {
    pub reader: &'a str,
    /// In simulated bytes.
    pub bytes_per_second: u64,
    pub length_ns: u64,
}

impl Backlogs {
    pub fn of(history: &History, states: &RunPast<'_>) -> Self {
        let mut backlogs = Self::default();
        let initial_loads = Vec::from_iter(history.loads.iter().map(|it| it.name == scenario::initial_load(&it.topic)));
        for send in history.sends.iter().filter(|send| !initial_loads[usize::from(send.load)]) {
            if let (SendOutcome::Ok(_), Some(state)) = (send.outcome, states.state_at(send.partition, send.done_ns)) {
                add(backlogs.written.entry(state.leader).or_default(), send.done_ns, send.size.into());
            }
        }

        let mut old_reads = SortedMap::new();
        // For each consumer: the time of its last start, and that of its last read.
        let mut times: SortedMap<&str, (u64, u64)> = SortedMap::new();
        for read in history.processed() {
            let reader = history.reader_of(read.load);
            let (start_ns, last_ns) = times.entry(reader).or_insert((read.at_ns, read.at_ns));
            if read.at_ns > *last_ns + BACKLOG_AGE_NS {
                *start_ns = read.at_ns;
            }
            *last_ns = read.at_ns;

            if let Some(send) = history.send_of(read.value)
                && read.at_ns.saturating_sub(send.done_ns) > BACKLOG_AGE_NS
                && let Some(state) = states.state_at(send.partition, read.at_ns)
            {
                let old: &mut OldBytes = old_reads.entry((state.leader, reader)).or_default();
                add(&mut old.all, read.at_ns, send.size.into());
                if send.done_ns < *start_ns {
                    add(&mut old.inherited, read.at_ns, send.size.into());
                }
            }
        }
        for ((leader, reader), old) in old_reads {
            backlogs.read.entry(leader).or_default().push((reader.to_owned(), old));
        }
        backlogs
    }

    /// Finds the consumer that read the largest backlog from `broker` around `at_ns`. A consumer that merely fell
    /// behind does not count: it is a victim of a busy broker, and adds no traffic.
    pub fn find(&self, broker: NodeId, at_ns: u64, phase: &Range<u64>) -> Option<BacklogRead<'_>> {
        let second = (at_ns / SECOND) as usize;
        let around = second.saturating_sub(SURROUNDING_SECONDS)..second + SURROUNDING_SECONDS;
        let sum = |bytes: &[u64]| within(bytes, &around).iter().sum::<u64>();
        let written = self.written.get(&broker).map_or(0, |bytes| sum(bytes)) as f64;

        let readers = self.read.get(&broker)?.iter().filter(|(_, old)| {
            sum(&old.all) as f64 > CATCH_UP_FACTOR * written || sum(&old.inherited) as f64 > NOTABLE_SHARE * written
        });
        let (reader, old) = readers.max_by_key(|(_, old)| sum(&old.all))?;

        let bytes = within(&old.all, &((phase.start / SECOND) as usize..phase.end.div_ceil(SECOND) as usize));
        let seconds = (bytes.iter().rposition(|it| *it > 0)? + 1 - bytes.iter().position(|it| *it > 0)?) as u64;
        Some(BacklogRead { reader, bytes_per_second: bytes.iter().sum::<u64>() / seconds, length_ns: seconds * SECOND })
    }
}

fn add(by_second: &mut Vec<u64>, at_ns: u64, bytes: u64) {
    let second = (at_ns / SECOND) as usize;
    by_second.resize(by_second.len().max(second + 1), 0);
    by_second[second] += bytes;
}

fn within<'b>(by_second: &'b [u64], seconds: &Range<usize>) -> &'b [u64] {
    &by_second[seconds.start.min(by_second.len())..seconds.end.min(by_second.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Producers write 100 bytes per second to node 1 for a minute. `spark` reads old records from 20 s to 30 s.
    /// Returns the rate and the length of the read that is found.
    fn find(all: u64, inherited: u64, broker: i32, at_s: u64) -> Option<(u64, u64)> {
        let series = |bytes| [vec![0; 20], vec![bytes; 10]].concat();
        let mut backlogs = Backlogs::default();
        backlogs.written.insert(NodeId(1), vec![100; 60]);
        let old = OldBytes { all: series(all), inherited: series(inherited) };
        backlogs.read.insert(NodeId(1), vec![("spark".to_owned(), old)]);
        backlogs.find(NodeId(broker), at_s * SECOND, &(0..60 * SECOND)).map(|it| (it.bytes_per_second, it.length_ns))
    }

    #[test]
    fn a_backlog_read_is_found_only_at_its_time_and_on_its_broker() {
        assert_eq!(find(400, 0, 1, 25), Some((400, 10 * SECOND)));
        assert_eq!(find(400, 400, 1, 45), None);
        assert_eq!(find(400, 400, 2, 25), None);
    }

    #[test]
    fn a_consumer_that_only_fell_behind_reads_no_backlog() {
        assert_eq!(find(80, 0, 1, 25), None);
        assert!(find(80, 80, 1, 25).is_some());
    }
}
