//! The value of an SLO's metric, as far as the run knows it.

/// A measured value. Times are in nanoseconds, and shares range from 0 to 1.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Value {
    Exact { number: f64, samples: u64 },
    AtLeast { number: f64, samples: u64, why: String },
    Unknown { why: String },
}

/// The two sides of an SLO, before they are compared.
pub(crate) struct SloReading {
    /// `None` without samples.
    pub(super) value: Option<Value>,
    pub samples: u64,
    /// If no recovery from the SLO's fault was observed: the time that the recovery took at least.
    pub(super) recover_after_ns: Option<u64>,
    /// `None` if the limit refers to a phase without a value.
    pub(super) limit: Option<f64>,
    pub(super) limit_text: String,
}

impl SloReading {
    /// The measured value, or a lower bound for it.
    pub fn number(&self) -> Option<f64> {
        match &self.value {
            Some(value) => value.sampled().map(|(number, _)| number),
            None => self.recover_after_ns.map(|nanos| nanos as f64),
        }
    }
}

impl Value {
    /// The number, and how many samples it has.
    pub const fn sampled(&self) -> Option<(f64, u64)> {
        match *self {
            Self::Exact { number, samples } | Self::AtLeast { number, samples, .. } => Some((number, samples)),
            Self::Unknown { .. } => None,
        }
    }

    pub fn unknown(why: &str) -> Self {
        Self::Unknown { why: why.to_owned() }
    }

    pub const fn count(number: u64, samples: u64) -> Self {
        Self::Exact { number: number as f64, samples }
    }

    /// A lower bound for a count. A lower bound of 0 carries no information, so it becomes `Unknown`.
    pub fn at_least(number: u64, why: String) -> Self {
        if number == 0 { Self::Unknown { why } } else { Self::AtLeast { number: number as f64, samples: 1, why } }
    }
}
