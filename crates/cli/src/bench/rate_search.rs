//! Chooses the offered rates of the runs that find the highest sustainable rate of one point. Nothing runs here.
//!
//! A run at full speed comes first. If nothing falls behind in it, its throughput is sustainable, and a fixed rate must
//! beat it. Fixed rates alone would understate large batches, which fill only behind a queue that takes long to build.
//! One seed narrows the gap between the rates that keep up and those that fall behind. All seeds confirm the result.

/// The search ends when the rates that kept up and fell behind differ by less than this factor.
const RESOLUTION: f64 = 1.05;
/// The confirmed rate is this share of the last one. It leaves more room than the tolerance of a run takes away.
const HEADROOM: f64 = 0.97;
/// The factor by which the rate rises while no run has fallen behind. The first rise must also make up for
/// [`HEADROOM`].
const RISE: f64 = 1.1;
/// A run that stalls says little about the capacity, so the next rate is at least this share of its rate.
const MAX_FALL: f64 = 0.25;
const MAX_PROBES: u32 = 16;
const MAX_CONFIRMATIONS: u32 = 4;

/// What the runs at one rate have shown.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Outcome {
    KeptUp,
    /// Only this share of the records got through.
    FellBehind {
        share: f64,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// The first seed is to run.
    Probe,
    /// All seeds are to run.
    Confirm,
    /// No fixed rate has beaten the run at full speed, so the other seeds are to repeat that run.
    FullSpeed,
    /// The last runs are the result, whether they kept up or not.
    Done,
}

pub struct RateSearch {
    pub stage: Stage,
    /// In records per second.
    pub rate: f64,
    /// The throughput at full speed, if it was sustained.
    full_speed: Option<f64>,
    highest_kept_up: Option<f64>,
    lowest_behind: Option<f64>,
    /// The outcomes of the present stage so far.
    attempts: u32,
}

impl RateSearch {
    /// Begins a search from the throughput and the outcome of a run at full speed.
    pub(crate) fn after_full_speed(throughput: f64, outcome: Outcome) -> Self {
        let (rate, full_speed) = match outcome {
            Outcome::KeptUp => (throughput * RISE, Some(throughput)),
            // Producers that run ahead slow the rest down, so the capacity lies between both throughputs.
            Outcome::FellBehind { share } => (throughput * share.sqrt().max(MAX_FALL), None),
        };
        Self { stage: Stage::Probe, rate, full_speed, highest_kept_up: None, lowest_behind: None, attempts: 0 }
    }

    /// Takes the outcome at the present rate, and chooses the next stage and rate.
    pub fn advance(&mut self, outcome: Outcome) {
        self.attempts += 1;
        match (self.stage, outcome) {
            (Stage::Probe, _) => self.advance_probe(outcome),
            (Stage::Confirm, Outcome::FellBehind { share }) if self.attempts < MAX_CONFIRMATIONS => {
                self.rate *= HEADROOM * share.max(MAX_FALL);
            }
            (Stage::Confirm, Outcome::FellBehind { .. }) if self.full_speed.is_some() => self.rate = 0.0,
            _ => {
                self.stage = Stage::Done;
                return;
            }
        }

        let has_no_fixed_rate = self.highest_kept_up.is_none();
        if self.full_speed.is_some_and(|full_speed| has_no_fixed_rate || self.rate <= full_speed) {
            self.stage = Stage::FullSpeed;
        }
    }

    fn advance_probe(&mut self, outcome: Outcome) {
        let guess = match outcome {
            Outcome::KeptUp => {
                self.highest_kept_up = Some(self.rate);
                self.rate * RISE
            }
            Outcome::FellBehind { share } => {
                self.lowest_behind = Some(self.rate);
                self.rate * share.clamp(MAX_FALL, RESOLUTION.recip())
            }
        };

        let mut is_over = self.attempts == MAX_PROBES;
        self.rate = guess;
        if let (Some(low), Some(high)) = (self.highest_kept_up, self.lowest_behind) {
            is_over |= high <= low * RESOLUTION * 1.001;
            // What an overloaded run got through is usually close to the capacity.
            if !(low * RESOLUTION..high).contains(&guess) {
                self.rate = (low * high).sqrt();
            }
        }

        if is_over {
            self.stage = Stage::Confirm;
            self.attempts = 0;
            self.rate = HEADROOM * self.highest_kept_up.unwrap_or(guess);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(share: f64) -> Outcome {
        if share >= 0.98 { Outcome::KeptUp } else { Outcome::FellBehind { share } }
    }

    /// The fixed rate that a search ends with, for a cluster that gets `through(rate)` records to its consumers.
    fn finish(mut search: RateSearch, through: impl Fn(f64) -> f64) -> Option<f64> {
        for _ in 0..=MAX_PROBES + MAX_CONFIRMATIONS {
            match search.stage {
                Stage::Done => return Some(search.rate),
                Stage::FullSpeed => return None,
                Stage::Probe | Stage::Confirm => search.advance(outcome(through(search.rate) / search.rate)),
            }
        }
        panic!("the search does not end");
    }

    #[test]
    fn producers_that_outrun_replication_get_a_rate_just_below_the_capacity() {
        for capacity in [90.0, 12_500.0, 640_000.0] {
            for excess in [1.1, 1.5, 3.0] {
                // Producers take the bandwidth that replication needs, so an overload lowers the throughput.
                for collapse in [0.0, 0.25, 0.5] {
                    let through = |rate: f64| rate.min(capacity - collapse * (rate - capacity).max(0.0)).max(0.0);
                    let acked = excess * capacity;
                    let search = RateSearch::after_full_speed(acked, outcome(through(acked) / acked));
                    let rate = finish(search, through).unwrap();
                    assert!((0.9 * capacity..capacity).contains(&rate), "{rate} of {capacity} from {acked}");
                }
            }
        }
    }

    #[test]
    fn a_sustained_full_speed_stands_unless_a_fixed_rate_beats_it() {
        let search = || RateSearch::after_full_speed(1_000.0, Outcome::KeptUp);
        assert_eq!(finish(search(), |rate| rate.min(700.0)), None);
        assert_eq!(finish(search(), |rate| rate.min(1_000.0)), None);
        assert!((1_170.0..1_300.0).contains(&finish(search(), |rate| rate.min(1_300.0)).unwrap()));
    }

    #[test]
    fn a_search_ends_if_nothing_or_everything_gets_through() {
        assert!(finish(RateSearch::after_full_speed(1_000.0, outcome(0.0)), |_| 0.0).unwrap() < 1.0);
        assert!(finish(RateSearch::after_full_speed(1_000.0, outcome(1.0)), |rate| rate).unwrap() > 4_000.0);
    }
}
