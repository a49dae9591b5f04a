//! How many seeds of a plan fail, and what that means for its use as a test.

/// A plan that fails on this share of its seeds is a test on any one seed.
const STRONG_SHARE: f64 = 0.9;

/// The number of runs, and how many of them had the outcome that is counted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Rate {
    pub hits: usize,
    pub runs: usize,
}

impl Rate {
    pub(crate) const fn add(&mut self, is_hit: bool) {
        self.runs += 1;
        self.hits += is_hit as usize;
    }

    pub(crate) fn share(self) -> f64 {
        self.hits as f64 / self.runs.max(1) as f64
    }

    /// The share that a change must reach, so that chance alone seldom makes the plan larger. A low rate may rise in
    /// small steps, because a single failure is then all that a trial can show.
    pub(crate) fn clearly_higher_share(self) -> f64 {
        let share = self.share();
        (share + 0.2 * (1.0 - share)).min(1.5 * share + 0.02)
    }

    pub(crate) fn standard_error(self) -> f64 {
        (self.share() * (1.0 - self.share()) / self.runs.max(1) as f64).sqrt()
    }

    /// Whether the hits so far are plausible for a true share of `needed`: at most 1.3 standard deviations below it.
    pub(crate) fn may_reach(self, needed: f64) -> bool {
        let expected = needed.max(0.0) * self.runs as f64;
        self.hits as f64 + 0.5 >= expected - 1.3 * (expected * (1.0 - needed)).sqrt()
    }
}

/// The measured rates of a shrunk plan, on seeds that the search has not used.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Strength {
    /// The seeds that fail in the same way.
    pub fails: Rate,
    /// How many of the other seeds fail too, with another first violation.
    pub other_failures: usize,
    /// The seeds that pass without the injected bug, if there is one.
    pub passes_without_bug: Option<Rate>,
}

impl Strength {
    /// The rates as sentences, for the top of the file and for the terminal.
    pub fn describe(&self) -> Vec<String> {
        let Rate { hits, runs } = self.fails;
        if runs == 0 {
            return vec!["The budget left no runs for other seeds, so a pass of this file proves nothing.".to_owned()];
        }

        let others = match self.other_failures {
            0 => String::new(),
            count => format!(", and in another way on {count}"),
        };
        let mut lines = vec![format!("It fails in the same way on {hits} of {runs} other seeds{others}.")];
        if let Some(Rate { hits, runs }) = self.passes_without_bug {
            lines.push(format!("Without the injected bug, it passes on {hits} of {runs} seeds."));
        }

        let hits = hits + self.other_failures;
        if (Rate { hits, runs }).share() < STRONG_SHARE {
            // With so many seeds, a sweep misses the failure once in a hundred times.
            let seeds = (0.01_f64.ln() / (1.0 - hits.max(1) as f64 / (runs + 1) as f64).ln()).ceil();
            let bound = if hits == 0 { "more than" } else { "at least" };
            lines.push(format!("A pass means something only in a sweep of {bound} {seeds} seeds."));
        }
        lines
    }
}

#[test]
fn a_weak_plan_says_how_many_seeds_a_sweep_needs() {
    let describe = |hits, runs| Strength { fails: Rate { hits, runs }, ..Strength::default() }.describe().join(" ");
    assert_eq!(describe(18, 20), "It fails in the same way on 18 of 20 other seeds.");
    assert!(describe(20, 199).ends_with("a sweep of at least 44 seeds."));
    assert!(describe(0, 99).ends_with("a sweep of more than 459 seeds."));
    assert!(describe(0, 0).ends_with("proves nothing."));
}
