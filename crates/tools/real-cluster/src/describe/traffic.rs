//! What the readings of a topic's logs say about its records: their rate, their size, and where they go.

use collections::SortedSet;

use super::observed::{LogReading, Topic};

/// The bytes around a batch, around a record in it, and of a transaction's marker.
const BATCH_HEADER: f64 = 61.0;
pub const AROUND_A_RECORD: f64 = 9.0;
const MARKER: f64 = 78.0;
/// The defaults of Java's producer.
const BATCH_SIZE: f64 = 16_384.0;
const LINGER_S: f64 = 0.005;

/// The size of a record of which nothing is known.
pub(crate) const USUAL_SIZE: f64 = 1_024.0;

#[derive(Clone, Debug)]
pub struct Traffic {
    /// Records a second, without the markers of transactions.
    pub rate: f64,
    /// The partitions whose growth is not known. Each counts with the mean of the others.
    pub unread: usize,
    /// The share of the offsets that are markers.
    pub markers: f64,
    /// The idempotent producers that wrote; `None` if none was seen.
    pub producers: Option<usize>,
    pub size: f64,
    pub size_from: SizeFrom,
    pub skew: Option<Skew>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SizeFrom {
    Sample,
    Growth,
    WholeLog,
    Nothing,
}

/// Some partitions get much more than the others.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Skew {
    pub partitions: usize,
    /// The share of all records that they get beyond what the others get.
    pub excess: f64,
}

impl Traffic {
    pub fn of(topic: &Topic) -> Self {
        let mut rates = Vec::new();
        let mut seconds = 0.0;
        for readings in &topic.partitions {
            if let [first, .., last] = &readings[..]
                && last.at > first.at
                && last.end >= first.end
            {
                seconds = (last.at - first.at).as_secs_f64();
                rates.push((last.end - first.end) as f64 / seconds);
            }
        }
        let offsets_per_s = rates.iter().sum::<f64>() * topic.partitions.len() as f64 / rates.len().max(1) as f64;
        let writers = Writers::of(topic);
        let markers = match &topic.sample {
            Some(sample) => sample.markers as f64 / (sample.markers as f64 + sample.sizes.len() as f64),
            None => writers.markers / writers.offsets.max(1.0),
        };
        let markers = markers.min(0.5);
        let rate = offsets_per_s * (1.0 - markers);
        let producers = if writers.ids.is_empty() { None } else { Some(writers.ids.len()) };
        let value_of = |per_offset: f64| {
            let stored = (per_offset - markers * MARKER) / (1.0 - markers);
            without_overhead(stored, rate / producers.unwrap_or(1) as f64)
        };
        let (size, size_from) = if let Some(sample) = &topic.sample {
            (sample.sizes.iter().sum::<u64>() as f64 / sample.sizes.len() as f64, SizeFrom::Sample)
        } else if let Some(per_offset) = growth_per_offset(topic) {
            (value_of(per_offset), SizeFrom::Growth)
        } else if let Some(per_offset) = size_per_offset(topic) {
            (value_of(per_offset), SizeFrom::WholeLog)
        } else {
            (USUAL_SIZE, SizeFrom::Nothing)
        };
        // Without keys, a producer stays with one partition for a whole batch.
        let has_keys = topic.is_compacted() || topic.sample.as_ref().is_some_and(|sample| sample.keyed > 0);
        let in_a_row = if has_keys { 1.0 } else { (BATCH_SIZE / size.max(1.0)).max(1.0) };
        let unread = topic.partitions.len() - rates.len();
        let skew = if unread == 0 { skew(&rates, in_a_row / seconds) } else { None };
        Self { rate, unread, markers, producers, size, size_from, skew }
    }

    pub fn bytes_per_s(&self) -> f64 {
        self.rate * self.size
    }
}

/// What the sequence numbers and epochs of a topic's producers show.
#[derive(Default)]
struct Writers {
    ids: SortedSet<i64>,
    /// By which the logs grew while their producers were known.
    offsets: f64,
    markers: f64,
}

impl Writers {
    fn of(topic: &Topic) -> Self {
        let mut writers = Self::default();
        for readings in &topic.partitions {
            for pair in readings.windows(2) {
                writers.add(&pair[0], &pair[1]);
            }
        }
        writers
    }

    fn add(&mut self, before: &LogReading, after: &LogReading) {
        let (Some(former), Some(present)) = (&before.producers, &after.producers) else { return };
        let offsets = (after.end - before.end).max(0);
        let mut sequences = 0;
        let mut epochs = 0;
        let mut transactional = 0;
        for (id, state) in present {
            let old = former.get(id);
            if old == Some(state) {
                continue;
            }
            self.ids.insert(*id);
            transactional += i64::from(state.is_transactional);
            match old {
                Some(old) if old.epoch == state.epoch => {
                    sequences += i64::from(state.sequence) - i64::from(old.sequence)
                }
                Some(old) if state.is_transactional => epochs += i64::from(state.epoch - old.epoch).max(1),
                _ => sequences += i64::from(state.sequence) + 1,
            }
        }
        self.offsets += offsets as f64;
        if transactional > 0 {
            // With KIP-890 each transaction has an epoch. Otherwise markers are the offsets without a sequence.
            let markers = if epochs > 0 { epochs } else { offsets - sequences };
            self.markers += markers.clamp(0, (offsets + 1) / 2) as f64;
        }
    }
}

/// Over the times in which nothing was seen to leave a log.
fn growth_per_offset(topic: &Topic) -> Option<f64> {
    let mut bytes = 0;
    let mut offsets = 0;
    for pair in topic.partitions.iter().flat_map(|readings| readings.windows(2)) {
        if let [before, after] = pair
            && let (Some(from), Some(to)) = (before.bytes, after.bytes)
            && before.leader == after.leader
            && before.start == after.start
            && to >= from
            && after.end >= before.end
        {
            bytes += to - from;
            offsets += after.end - before.end;
        }
    }
    if bytes > 0 && offsets > 0 { Some(bytes as f64 / offsets as f64) } else { None }
}

/// A compacted log has fewer records than offsets.
fn size_per_offset(topic: &Topic) -> Option<f64> {
    let mut bytes = 0;
    let mut offsets = 0;
    for last in topic.partitions.iter().filter_map(|readings| readings.last()) {
        if let (Some(size), Some(start)) = (last.bytes, last.start) {
            bytes += size;
            offsets += last.end - start;
        }
    }
    if bytes > 0 && offsets > 0 && !topic.is_compacted() { Some(bytes as f64 / offsets as f64) } else { None }
}

/// Takes away a record's share of its batch, as Java's producer makes batches at this rate.
fn without_overhead(stored: f64, rate_of_a_producer: f64) -> f64 {
    let in_a_batch = (1.0 + rate_of_a_producer * LINGER_S).min(BATCH_SIZE / stored).max(1.0);
    stored - AROUND_A_RECORD - BATCH_HEADER / in_a_batch
}

/// `grain` is the rate that one choice of a partition adds to it.
fn skew(rates: &[f64], grain: f64) -> Option<Skew> {
    let all: f64 = rates.iter().sum();
    let mean = all / rates.len() as f64;
    let most = rates.iter().copied().fold(0.0, f64::max);
    let chance = 4.0 * (mean * grain).sqrt() + 2.0 * grain;
    if most <= 1.5 * mean || most - mean <= chance {
        return None;
    }
    let cool: Vec<f64> = rates.iter().copied().filter(|rate| *rate < (0.75 * most).max(mean)).collect();
    let even = cool.iter().sum::<f64>() / cool.len() as f64 * rates.len() as f64;
    Some(Skew { partitions: rates.len() - cool.len(), excess: 1.0 - even / all })
}
