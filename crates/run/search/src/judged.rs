//! How many items each check has judged, and how many it has excused for each reason: in one run, or in many.

use std::collections::BTreeMap;

use report::{CheckOutcome, RunResult, count, words_of, wrap};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// What the checks of a run have not judged, each as `check: reason`.
pub(crate) fn not_judged(result: &RunResult) -> Vec<String> {
    let mut lines: Vec<String> = result.not_judged.iter().map(ToString::to_string).collect();
    let mut left_out: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for check in &result.checks {
        if let CheckOutcome::NotJudged { why } = &check.outcome
            && result.not_judged.iter().all(|row| row.slug != check.slug)
        {
            left_out.entry(why).or_default().push(&check.slug);
        }
    }
    for (why, slugs) in left_out {
        lines.push(format!("{}: {why}", slugs.join(", ")));
    }
    for program in &result.programs {
        lines.extend(program.unjudged.iter().map(|text| format!("{}, {text}", program.name)));
    }
    lines
}

/// The items of one check.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
struct Items {
    /// In runs in which the check held.
    judged: u64,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    excused: BTreeMap<String, u64>,
}

impl Items {
    fn all_excused(&self) -> u64 {
        self.excused.values().sum()
    }
}

/// By the slug of the check.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct JudgedItems(BTreeMap<String, Items>);

impl JudgedItems {
    pub fn of(result: &RunResult) -> Self {
        let mut all = Self::default();
        for check in &result.checks {
            if let CheckOutcome::Held { judged, .. } = check.outcome {
                all.items(&check.slug).judged = judged;
            }
        }
        for excuse in &result.excused {
            *all.items(&excuse.slug).excused.entry(excuse.why.clone()).or_default() += excuse.items;
        }
        all
    }

    fn items(&mut self, slug: &str) -> &mut Items {
        self.0.entry(slug.to_owned()).or_default()
    }

    pub fn add(&mut self, other: &Self) {
        for (slug, more) in &other.0 {
            let items = self.items(slug);
            items.judged += more.judged;
            for (why, excused) in &more.excused {
                *items.excused.entry(why.clone()).or_default() += excused;
            }
        }
    }

    /// Lines for a terminal: the checks that excused something, or `in_full` all checks and all reasons.
    pub fn lines(&self, in_full: bool, width: usize) -> Vec<String> {
        let mut lines = Vec::new();
        if in_full {
            for (index, (slug, items)) in self.0.iter().enumerate() {
                lines.push(format!("  {:<8} {slug}: {}", if index == 0 { "judged" } else { "" }, count(items.judged)));
                for (why, excused) in &items.excused {
                    let text = format!("{} excused, as {why}", count(*excused));
                    lines.extend(wrap("             ", &words_of(&text), " ", width));
                }
            }
        } else if self.0.values().any(|items| !items.excused.is_empty()) {
            let mut words = Vec::new();
            for (slug, items) in &self.0 {
                let excused = items.all_excused();
                if excused > 0 {
                    words.push(format!("{slug} {} of {}", count(excused), count(excused + items.judged)));
                }
            }
            words.push("(-v says why)".to_owned());
            lines.extend(wrap("  excused  ", &words, " · ", width));
        }
        lines
    }

    /// A row for each check.
    pub fn json(&self) -> Value {
        let row = |(slug, items): (&String, &Items)| {
            let excused = items.excused.iter().map(|(why, items)| json!({ "why": why, "items": items }));
            json!({ "slug": slug, "judged": items.judged, "excused": excused.collect::<Value>() })
        };
        self.0.iter().map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_add_up_by_check_and_reason_after_a_journal() {
        let run = |text: &str| serde_json::from_str::<JudgedItems>(text).unwrap();
        let mut all = run(r#"{"a": {"judged": 5, "excused": {"it was late": 1}}, "b": {"judged": 2}}"#);
        all.add(&run(r#"{"a": {"judged": 0, "excused": {"it was late": 2, "it was gone": 4}}}"#));
        assert_eq!(all.lines(false, 100), ["  excused  a 7 of 12 · (-v says why)"]);
        assert_eq!(all.json()[0]["excused"][1], json!({ "why": "it was late", "items": 3 }));
        assert_eq!(all.lines(true, 100).len(), 4);
    }
}
