//! The default output of a seed sweep or a merge: the verdict, each distinct failure, and the key metrics.

use std::path::Path;

use collections::StableSort;
use report::document::{Block, Document, Table, Tone};
use seed_search::nightly::past_sweeps::{NightlySweep, Status};
use seed_search::nightly::show::nightly_verdict_line;
use seed_search::shrink::Shrunk;
use seed_search::sweep::engine::Ending;
use seed_search::sweep::groups::{Member, distinct};
use seed_search::sweep::overview::Overview;
use seed_search::sweep::part::Part;
use seed_search::sweep::summary::{Summary, SummaryRow};
use seed_search::sweep::totals::Totals;
use wording::counted;

use crate::shared::answers::batch::describe_mode;
use crate::shared::output::kafka_risk_blocks;

/// A sweep that has ended.
pub struct SweepResult<'a> {
    pub parts: &'a [Part],
    pub totals: &'a Totals,
    pub overview: &'a Overview<'a>,
    pub nightly: Option<&'a NightlySweep<'a>>,
    pub ending: &'a Ending,
    /// The exit code that corresponds to the verdict.
    pub code: u8,
    /// The folder for reports.
    pub out: &'a Path,
}

impl SweepResult<'_> {
    /// The blocks of the screen. The caller adds the full report, the files and the commands.
    pub fn document(&self) -> Document {
        let mut document =
            Document { headline: Some(self.title()), has_failure: self.code != 0, ..Document::default() };
        document.set_verdict(
            &nightly_verdict_line(self.code, self.nightly),
            if self.code == 0 { Tone::Good } else { Tone::Bad },
        );
        document.add(Block::paragraph("", &self.totals.short_verdicts()));
        document.add_all(self.ending.notes.iter().map(|note| Block::paragraph("  ", note)));
        document.add(Block::names("note", "incomplete", self.ending.absent.clone()));

        match self.nightly {
            Some(nightly) => self.add_nightly_failures(&mut document, nightly),
            None => self.add_failures(&mut document),
        }
        document.add_all(kafka_risk_blocks(&self.overview.kafka_risks()));
        match self.parts {
            [only] => add_metrics(&mut document, only),
            several => add_harm(&mut document, several),
        }
        self.add_limits(&mut document);
        document
    }

    fn title(&self) -> String {
        if let Some(nightly) = self.nightly {
            return format!("the nightly sweep is {}", nightly.headline());
        }

        let mut words = match self.parts {
            [only] => vec![only.head.scenario.clone()],
            several => vec![counted(several.len(), "scenario")],
        };
        let orders = self.parts.iter().map(|part| &part.head.order);
        words.extend(distinct(orders.clone().map(|order| order.seeds.describe())));
        words.extend(distinct(orders.filter_map(|order| Some(format!("shard {}", order.shard?)))));
        words.join(", ")
    }

    fn add_failures(&self, document: &mut Document) {
        let mut items = Vec::new();
        for (index, (group, shrunk)) in self.overview.groups.iter().zip(&self.overview.shrunk).enumerate() {
            let runs = counted(group.members.len(), "run");
            let title = format!("{runs}: {} — {}", group.cause.check, group.cause.claim);
            let mut lines = vec![Block::paragraph(&format!("  #{:<4}", index + 1), &title)];
            lines.extend(self.reproduction(group.simplest(), shrunk.as_ref()));
            items.push(Block::group(lines));
        }
        document.add_list("failure", items);
    }

    fn add_nightly_failures(&self, document: &mut Document, nightly: &NightlySweep<'_>) {
        let mut items = Vec::new();
        let mut known = Vec::new();
        let mut gone = Vec::new();
        for failure in &nightly.alarms {
            let runs = counted(failure.members.len(), "run");
            match failure.status {
                Status::Known => known.push(format!("{} ({runs})", failure.scope)),
                Status::Gone => gone.push(failure.scope.to_string()),
                Status::New | Status::Above | Status::Expired | Status::Suspect => {
                    let head = format!("  {:<4} ", failure.status.word());
                    let mut lines = vec![Block::paragraph(&head, &format!("{runs}: {}", failure.title()))];
                    for text in [failure.entry_limits(), failure.assessment()].into_iter().flatten() {
                        lines.push(Block::paragraph(&" ".repeat(head.len()), &text));
                    }
                    if let Some(run) = failure.simplest() {
                        lines.extend(self.reproduction(run, failure.shrunk.as_ref()));
                    }
                    items.push(Block::group(lines));
                }
            }
        }

        document.add_list("failure", items);
        if nightly.suspect_runs() > 0 {
            let note = "a suspect is a false positive or a rare bug; it violated no critical rule";
            document.add(Block::labelled("note", note));
        }
        if let Some(file) = &nightly.known.file {
            document.add(Block::names("known", &format!("accepted by {}", file.display()), known));
        }
        document.add(Block::names("gone", "not seen in this sweep", gone));
        if nightly.has_proposals() {
            let note = "to accept a new failure until it is fixed, copy its [[known]] entry from the page";
            document.add(Block::labelled("note", note));
        }
    }

    fn reproduction(&self, run: Member<'_>, shrunk: Option<&Shrunk>) -> Vec<Block> {
        let mut lines = vec![Block::command("       repro ", &run.record.command)];
        if shrunk.is_some() {
            lines.push(Block::command("       shrunk ", run.next(shrunk, self.out)));
        }
        lines
    }

    fn add_limits(&self, document: &mut Document) {
        if self.totals.done() == 0 {
            document
                .add(Block::labelled("note", "nothing was run; a shard is empty if there are fewer seeds than shards"));
        }
        if let Some(text) = self.overview.situations() {
            document.add(Block::labelled("reach", &text));
        }
        let has_suspects = self.nightly.is_some_and(|nightly| nightly.suspect_runs() > 0);
        match self.overview.canary() {
            Some(canary) if canary.is_silent() => document.add(Block::labelled("canary", &canary.sentence())),
            Some(_) if self.code == 0 && !has_suspects => {
                document.add(Block::labelled("limit", &self.overview.rarity()))
            }
            _ => {}
        }

        if let [Part { head, .. }] = self.parts
            && let Some(mode) = &head.whose
            && !head.has_random_clusters()
        {
            let mut text = describe_mode(mode, &head.timers);
            if let Some(profile) = &head.hardware
                && mode.traced.is_none()
            {
                text.push_str(&format!(", hardware {}; {}", profile.name, profile.trust));
            }
            document.add(Block::labelled("model", &text));
        }
    }
}

fn shows_harm(row: &SummaryRow) -> bool {
    row.kind.is_harm() && row.spread.worst.value > 0.0
}

/// Adds the table of key metrics. For generated clusters it has only the requested metrics, because their runs are not
/// comparable, and some of them are allowed to lose records.
fn add_metrics(document: &mut Document, part: &Part) {
    let requested = &part.head.order.metrics;
    let is_fixed = !part.head.has_random_clusters();
    let summary = Summary::of(&part.records, requested);

    let is_key = |row: &SummaryRow| {
        is_fixed && !row.kind.is_of_load() && (row.spread.worst.value > 0.0 || row.kind.is_more_better())
    };
    let mut shown = Vec::from_iter(summary.rows.iter().filter(|row| requested.contains(&row.kind.key) || is_key(row)));
    shown.stable_sort_by_key(|row| (!shows_harm(row), !requested.contains(&row.kind.key)));

    let mut rows = Vec::new();
    for row in shown {
        let [median, worst] = [row.spread.median, row.spread.worst].map(|it| row.kind.unit.show_amount(it));
        rows.push(vec![row.name(), median, worst, row.spread.seed.to_string()]);
    }
    document.add(Block::table(Table::of_texts(&["metric", "median", "worst", "worst seed"], 1, rows)).only_on_screen());

    document.add_all(summary.missing.iter().map(|text| Block::paragraph("  ", text)));
    if is_fixed && let Some(sentence) = summary.not_recovered_sentence() {
        document.add(Block::labelled("harm", &sentence));
    }
}

/// Lists the scenarios in which clients were harmed. Scenarios that generate their clusters are left out.
fn add_harm(document: &mut Document, parts: &[Part]) {
    let mut items = Vec::new();
    for part in parts.iter().filter(|part| !part.head.has_random_clusters()) {
        let summary = Summary::of(&part.records, &[]);
        let mut harms = Vec::new();
        for SummaryRow { kind, spread } in summary.rows.iter().filter(|row| shows_harm(row)) {
            harms.push(format!("{} {} (seed {})", kind.key, kind.unit.show_amount(spread.worst), spread.seed));
        }
        if summary.not_recovered.runs > 0 {
            harms.push(format!("{} did not recover", counted(summary.not_recovered.runs, "run")));
        }
        if !harms.is_empty() {
            items.push(Block::labelled("harm", &format!("{}: {}", part.head.scenario, harms.join(", "))));
        }
    }
    document.add_list("harmed scenario", items);
}
