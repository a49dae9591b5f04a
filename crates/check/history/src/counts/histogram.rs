//! An HDR histogram of times, which can be written, read and added.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// Times in µs, from 1 µs on, with a precision of `DIGITS` digits. It grows with its largest value.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Sparse", into = "Sparse")]
pub struct Histogram<const DIGITS: u8 = 3> {
    /// `None` until a sample is added.
    buckets: Option<hdrhistogram::Histogram<u64>>,
    /// The buckets with samples of one that was read from a file and not changed. Those of a second take a tenth of the
    /// memory in this form. Invariant: empty if there are `buckets`.
    packed: Vec<(u64, u64)>,
    /// The exact maximum, since the buckets know only a range.
    max_us: u64,
    censored: u64,
    censored_us: Option<(u64, u64)>,
}

impl<const DIGITS: u8> PartialEq for Histogram<DIGITS> {
    fn eq(&self, other: &Self) -> bool {
        self.filled().eq(other.filled())
            && (self.max_us, self.censored, self.censored_us) == (other.max_us, other.censored, other.censored_us)
    }
}

impl<const DIGITS: u8> Eq for Histogram<DIGITS> {}

/// Only the buckets that have samples, each with its highest value.
#[derive(Serialize, Deserialize)]
struct Sparse {
    buckets: Vec<(u64, u64)>,
    max_us: u64,
    censored: u64,
    censored_us: Option<(u64, u64)>,
}

impl<const DIGITS: u8> Histogram<DIGITS> {
    /// Adds so many samples of a time, rounded up to whole µs. A censored time is only a lower bound.
    pub fn record(&mut self, nanos: u64, count: u64, is_censored: bool) {
        let micros = nanos.div_ceil(1_000).max(1);
        self.put(micros, count);
        self.max_us = self.max_us.max(micros);
        if is_censored {
            self.censor(count, (micros, micros));
        }
    }

    fn put(&mut self, micros: u64, count: u64) {
        let buckets = self.buckets.get_or_insert_with(|| unpack(DIGITS, &std::mem::take(&mut self.packed)));
        put_into(buckets, micros, count);
    }

    fn unpacked(&self) -> Cow<'_, hdrhistogram::Histogram<u64>> {
        match &self.buckets {
            Some(buckets) => Cow::Borrowed(buckets),
            None => Cow::Owned(unpack(DIGITS, &self.packed)),
        }
    }

    fn censor(&mut self, count: u64, (youngest, oldest): (u64, u64)) {
        let known = self.censored_us.unwrap_or((youngest, oldest));
        self.censored += count;
        self.censored_us = Some((known.0.min(youngest), known.1.max(oldest)));
    }

    fn filled(&self) -> impl Iterator<Item = (u64, u64)> {
        let buckets = self.buckets.iter().flat_map(hdrhistogram::Histogram::iter_recorded);
        buckets.map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value())).chain(self.packed.iter().copied())
    }

    /// Adds the samples of another one.
    pub fn add(&mut self, other: &Self) {
        for (micros, count) in other.filled() {
            self.put(micros, count);
        }
        self.max_us = self.max_us.max(other.max_us);
        if let Some(ages) = other.censored_us {
            self.censor(other.censored, ages);
        }
    }

    /// The same, which keeps the form of the other one if this one is empty.
    pub fn absorb(&mut self, other: Self) {
        if self.buckets.is_none() && self.packed.is_empty() { *self = other } else { self.add(&other) }
    }

    /// The sum of some histograms.
    pub fn sum<'a>(parts: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut sum = Self::default();
        for part in parts {
            sum.add(part);
        }
        sum
    }

    pub fn samples(&self) -> u64 {
        self.buckets.as_ref().map_or_else(|| self.filled().map(|(_, count)| count).sum(), hdrhistogram::Histogram::len)
    }

    /// 0 without samples.
    pub fn quantile_us(&self, quantile: f64) -> u64 {
        self.unpacked().value_at_quantile(quantile).min(self.max_us)
    }

    pub fn mean_us(&self) -> u64 {
        (self.unpacked().mean() as u64).min(self.max_us)
    }

    pub const fn max_us(&self) -> u64 {
        self.max_us
    }

    /// Each time in µs that has samples, with their number.
    pub fn counts(&self) -> Vec<(u64, u64)> {
        self.filled().map(|(value, count)| (value.min(self.max_us), count)).collect()
    }

    /// The number of samples above a time.
    pub fn above(&self, micros: u64) -> u64 {
        self.filled().filter(|(value, _)| (*value).min(self.max_us) > micros).map(|(_, count)| count).sum()
    }

    /// The number of censored samples.
    pub const fn censored(&self) -> u64 {
        self.censored
    }

    /// The least and the greatest censored sample.
    pub const fn censored_us(&self) -> Option<(u64, u64)> {
        self.censored_us
    }
}

impl<const DIGITS: u8> From<Histogram<DIGITS>> for Sparse {
    fn from(it: Histogram<DIGITS>) -> Self {
        Self { buckets: it.filled().collect(), max_us: it.max_us, censored: it.censored, censored_us: it.censored_us }
    }
}

impl<const DIGITS: u8> From<Sparse> for Histogram<DIGITS> {
    fn from(Sparse { buckets, max_us, censored, censored_us }: Sparse) -> Self {
        Self { buckets: None, packed: buckets, max_us, censored, censored_us }
    }
}

fn unpack(digits: u8, packed: &[(u64, u64)]) -> hdrhistogram::Histogram<u64> {
    let mut buckets = hdrhistogram::Histogram::new(digits).expect("at most 5 digits");
    for (micros, count) in packed {
        put_into(&mut buckets, *micros, *count);
    }
    buckets
}

fn put_into(buckets: &mut hdrhistogram::Histogram<u64>, micros: u64, count: u64) {
    buckets.record_n(micros.min(u64::MAX / 1_000), count).expect("it grows");
}
