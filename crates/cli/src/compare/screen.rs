//! The default output of `simctl compare`: the verdict and the largest changes, on one screen.

use collections::StableSort;
use history::counted;
use pages::sheet::{Cell, Sheet};
use report::metrics::{Amount, Kind};

use crate::shared::answers::pairs::Call;
use crate::shared::answers::screen::{MAX_LINES, Screen, paragraph, shorten};

/// One metric of one scenario, on both sides.
pub struct Change {
    pub scenario: String,
    pub kind: Kind,
    pub means: [Amount; 2],
    pub call: Call,
}

#[derive(Default)]
pub struct Digest {
    pub changes: Vec<Change>,
    /// What the changes do not show, such as failed runs and missing data. The most important comes first.
    pub findings: Vec<String>,
    /// The command of a run that got worse.
    pub next: Option<String>,
}

impl Change {
    fn has_harm(&self) -> bool {
        self.kind.is_harm() && self.means[1].value > 0.0
    }

    /// From 0 to 1. Halving and doubling are equally large.
    fn size(&self) -> f64 {
        let [a, b] = self.means.map(|mean| mean.value);
        if a == b { 0.0 } else { (a - b).abs() / a.max(b) }
    }

    /// Regressions decide the verdict, so improvements and noise must not push them off the screen.
    fn rank(&self) -> u8 {
        match self.call {
            Call::Worse if self.has_harm() => 0,
            Call::Worse => 1,
            _ if self.has_harm() => 2,
            Call::Better => 3,
            Call::Unknown | Call::Inconclusive | Call::Same => 4,
        }
    }

    fn row(&self) -> Vec<String> {
        let [a, b] = self.means.map(|mean| self.kind.unit.show_amount(mean));
        let change = Cell::change_of(self.means).text;
        vec![shorten(&self.scenario, 20), shorten(&self.kind.key, 26), a, b, change, self.call.cell().text]
    }
}

impl Digest {
    /// The first two notes of the sheet describe the sides.
    pub fn render(mut self, sheet: &Sheet) -> String {
        let mut screen = Screen::default();
        screen.add_verdict(&sheet.verdict, &self.tally());
        screen.add_list(self.findings.iter().map(|finding| paragraph("  ", finding)).collect());

        self.changes.retain(|change| change.call != Call::Same || change.has_harm());
        self.changes.stable_sort_by(|a, b| a.rank().cmp(&b.rank()).then(b.size().total_cmp(&a.size())));
        let mut rows = vec![["scenario", "metric", "A", "B", "change", "verdict"].map(str::to_owned).to_vec()];
        rows.extend(self.changes.iter().map(Change::row));
        screen.add_rows(rows, 2);

        screen.add_sentences(&sheet.notes[..2]);
        if let Some(command) = &self.next {
            screen.add_command("next", command);
        }
        screen.render(MAX_LINES)
    }

    fn tally(&self) -> String {
        let mut parts = Vec::new();
        for call in [Call::Worse, Call::Better, Call::Unknown, Call::Inconclusive, Call::Same] {
            let count = self.changes.iter().filter(|change| change.call == call).count();
            if count > 0 {
                parts.push(format!(", {count} {}", call.cell().text.to_lowercase()));
            }
        }
        format!("{} compared{}", counted(self.changes.len(), "metric"), parts.concat())
    }
}

#[test]
fn the_largest_regression_comes_first_and_any_comparison_fits() {
    let long = "a-long-name ".repeat(40);
    let change = |after: u64| Change {
        scenario: long.clone(),
        kind: Kind::of(scenario::Metric::Lag),
        means: [100, after].map(Amount::from),
        call: if after > 100 { Call::Worse } else { Call::Better },
    };
    let changes = (0..=150).map(change).collect();
    let digest = Digest { changes, findings: vec![long.clone(); 9], next: Some("simctl run".to_owned()) };
    let text = digest.render(&Sheet { notes: vec![long; 3], ..Sheet::default() });

    assert!(text.lines().find(|line| line.contains(" lag ")).unwrap().contains("+50.0%"), "{text}");
    assert!(text.lines().count() < 30 && text.lines().all(|line| line.chars().count() <= 100), "{text}");
}
