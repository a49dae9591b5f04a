//! The default output of `simctl compare`: the verdict and the largest changes, on one screen.

use collections::StableSort;
use report::document::{Block, Cell, Document, Table};
use report::layout::clip;
use report::metrics::{Amount, Kind};
use wording::counted;

use crate::shared::answers::pairs::MetricVerdict;

/// One metric of one scenario, on both sides.
pub struct Change {
    pub scenario: String,
    pub kind: Kind,
    pub means: [Amount; 2],
    pub call: MetricVerdict,
}

impl Change {
    fn has_harm(&self) -> bool {
        self.kind.is_harm() && self.means[1].value > 0.0
    }

    /// The relative size of the change, from 0 to 1. Halving and doubling are equally large.
    fn size(&self) -> f64 {
        let [a, b] = self.means.map(|mean| mean.value);
        if a == b { 0.0 } else { (a - b).abs() / a.max(b) }
    }

    /// The sort order on the screen. Regressions decide the verdict, so improvements and noise must not push them off
    /// it.
    fn rank(&self) -> u8 {
        match self.call {
            MetricVerdict::Worse if self.has_harm() => 0,
            MetricVerdict::Worse => 1,
            _ if self.has_harm() => 2,
            MetricVerdict::Better => 3,
            MetricVerdict::Unknown | MetricVerdict::Inconclusive | MetricVerdict::Same => 4,
        }
    }

    fn row(&self) -> Vec<String> {
        let [a, b] = self.means.map(|mean| self.kind.unit.show_amount(mean));
        let change = Cell::change_of(self.means).text;
        vec![clip(&self.scenario, 20), clip(&self.kind.key, 26), a, b, change, self.call.cell().text]
    }
}

/// Counts the changes in the headline, and adds a table of those that matter, the largest regression first.
pub(crate) fn add_changes(document: &mut Document, mut changes: Vec<Change>) {
    document.headline = Some(tally(&changes));

    changes.retain(|change| change.call != MetricVerdict::Same || change.has_harm());
    changes.stable_sort_by(|a, b| a.rank().cmp(&b.rank()).then(b.size().total_cmp(&a.size())));
    let header = ["scenario", "metric", "A", "B", "change", "verdict"];
    document.add(Block::table(Table::of_texts(&header, 2, changes.iter().map(Change::row).collect())).only_on_screen());
}

/// Counts the changes by verdict, as in `12 metrics compared, 1 worse, 11 same`.
fn tally(changes: &[Change]) -> String {
    let mut text = format!("{} compared", counted(changes.len(), "metric"));
    for call in [
        MetricVerdict::Worse,
        MetricVerdict::Better,
        MetricVerdict::Unknown,
        MetricVerdict::Inconclusive,
        MetricVerdict::Same,
    ] {
        let count = changes.iter().filter(|change| change.call == call).count();
        if count > 0 {
            text += &format!(", {count} {}", call.cell().text.to_lowercase());
        }
    }
    text
}

#[test]
fn the_largest_regression_comes_first_and_any_comparison_fits() {
    let long = "a-long-name ".repeat(40);
    let change = |after: u64| Change {
        scenario: long.clone(),
        kind: Kind::of(scenario::Metric::Lag),
        means: [100, after].map(Amount::from),
        call: if after > 100 { MetricVerdict::Worse } else { MetricVerdict::Better },
    };
    let mut document = Document::default();
    document.add_caveats(vec![long.clone(); 9]);
    add_changes(&mut document, (0..=150).map(change).collect());
    let text = report::document::screen::write(&document, 1);

    assert!(text.lines().find(|line| line.contains(" lag ")).unwrap().contains("+50.0%"), "{text}");
    assert!(text.lines().count() < 30 && text.lines().all(|line| line.chars().count() <= 100), "{text}");
}
