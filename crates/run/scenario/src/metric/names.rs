//! Looks metrics up by name, and fills their parameters into the texts of the table.

use std::fmt;
use std::sync::LazyLock;

use super::spec::View;
use super::table::Metric;
use crate::syntax::diagnostic::closest;

static WORDS: LazyLock<Vec<(&str, Metric)>> = LazyLock::new(Metric::with_words);

/// Every name and alias.
static NAMES: LazyLock<Vec<(String, Metric)>> = LazyLock::new(|| {
    let mut names = Vec::new();
    for (word, metric) in WORDS.iter() {
        let spec = metric.spec();
        for name in [spec.name].iter().chain(spec.aliases) {
            names.push((name.replace("{}", word), *metric));
        }
    }
    names
});

impl Metric {
    /// All metrics, in the order of reports.
    pub fn all() -> Vec<Self> {
        let mut all = Vec::from_iter(WORDS.iter().map(|(_, metric)| *metric));
        all.dedup();
        all
    }

    /// The metric with this name or alias.
    pub fn find(name: &str) -> Option<Self> {
        NAMES.iter().find(|(known, _)| known == name).map(|(_, metric)| *metric)
    }

    /// The name or alias that an unknown name probably means.
    pub fn suggest(name: &str) -> Option<&'static str> {
        // Monitoring tools put the client before the metric, as in `consumer-lag`.
        let name = name.strip_prefix("consumer-").or(name.strip_prefix("consumer_")).unwrap_or(name);
        closest(name, &Vec::from_iter(NAMES.iter().map(|(known, _)| known.as_str())))
    }

    /// For error messages.
    pub const WHERE_LISTED: &str = "docs/reference/generated/metrics.md lists all metrics";

    /// The name in reports and stored files.
    pub fn name(self) -> String {
        self.fill(self.spec().name)
    }

    pub fn help(self) -> String {
        self.fill(self.spec().help.trim())
    }

    fn fill(self, text: &str) -> String {
        text.replace("{}", WORDS.iter().rfind(|(_, metric)| *metric == self).map_or("", |(word, _)| word))
    }

    /// The metric under which results store this one. They do not tell an echo from a produce request.
    pub const fn stored_as(self) -> Self {
        if let Self::Echo(statistic) = self { Self::Produce(statistic) } else { self }
    }

    pub fn is_in(self, view: View) -> bool {
        self.spec().views.contains(&view)
    }
}

/// The spelling in messages about SLOs: the first alias, like `produce.p99`, or else the name.
impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let spec = self.spec();
        let word = WORDS.iter().find(|(_, metric)| metric == self).map_or("?", |(word, _)| word);
        f.write_str(&spec.aliases.first().unwrap_or(&spec.name).replace("{}", word))
    }
}

#[test]
fn no_two_metrics_share_a_name() {
    for (name, metric) in NAMES.iter() {
        assert_eq!(Metric::find(name), Some(*metric));
    }
}
