//! Explains a failed run: the claim, the evidence, the first wrong step, and a story that leads to it.

mod acknowledgement;
mod story;

use report::{CheckOutcome, Crash, RunResult, StoryRow, Style, ViolationRow, failure_text, story_time};
use serde::{Deserialize, Serialize};

use crate::played::{AROUND, Played, USUAL};
use crate::symptom::{CRASH, LOSS, Symptom, symptoms};

const SECOND: u64 = 1_000_000_000;

/// The explanation of a broken promise or a crash, with the fields of `failure.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Diagnosis {
    /// The slug of the check, or `crash`.
    pub check: String,
    /// Its time is that of the first wrong step.
    pub failure: ViolationRow,
}

impl Diagnosis {
    /// `None` if no promise was broken and no process crashed.
    pub fn of(played: &mut Played) -> Option<Self> {
        let result = &played.outcome.result;
        let symptoms = symptoms(result);
        let (first, later) = symptoms.split_first()?;
        let (check, mut failure) = match result.crashes.first() {
            Some(crash) if first.check == CRASH => (CRASH.to_owned(), of_crash(crash, first, later)),
            _ => {
                // A lost record is what users must see first. Otherwise the earliest failure heads the report.
                let shown = symptoms.iter().find(|symptom| symptom.check == LOSS).unwrap_or(first);
                (shown.check.clone(), violation_of(result, &shown.check)?.clone())
            }
        };
        let mut root = violation_of(result, &first.check).unwrap_or(&failure).clone();
        if let Some(at_ns) = first.at_ns.filter(|_| root.story.iter().all(|line| !line.first_wrong)) {
            let host = "client".to_owned();
            let text = first.claim.clone();
            root.story.push(StoryRow { at_ns, host, text, first_wrong: true, id: 0, by_check: true });
        }
        if first.check != check && root.first_wrong != failure.first_wrong {
            let when = first.at_ns.map_or(String::new(), |at| format!(" at {}", story_time(at)));
            failure.evidence.push(("cause".to_owned(), format!("{} broke{when}: {}", first.check, first.claim)));
            failure
                .evidence
                .extend(root.evidence.iter().map(|(label, text)| (String::new(), format!("{label}: {text}"))));
        }
        let at_ns = first.at_ns.or(root.at_ns);
        if let Some(at_ns) = at_ns {
            played.look_at(at_ns.saturating_sub(2 * SECOND)..at_ns + AROUND, USUAL.most);
        }
        let story = story::select(played, &first.check, &root, &failure, at_ns);
        Some(Self { check, failure: ViolationRow { story, at_ns, first_wrong: root.first_wrong, ..failure } })
    }

    /// The lines for a terminal.
    pub fn text(&self, style: Style) -> String {
        failure_text(&self.check, &self.failure, style)
    }
}

fn violation_of<'a>(result: &'a RunResult, slug: &str) -> Option<&'a ViolationRow> {
    match &result.checks.iter().find(|check| check.slug == slug)?.outcome {
        CheckOutcome::Violated(violation) => Some(violation),
        _ => None,
    }
}

/// A crash that came before any broken promise.
fn of_crash(crash: &Crash, symptom: &Symptom, later: &[Symptom]) -> ViolationRow {
    let Crash { at_ns, host, message } = crash.clone();
    let mut evidence = vec![("message".to_owned(), message.split_whitespace().collect::<Vec<_>>().join(" "))];
    evidence.extend(later.iter().map(|it| ("later".to_owned(), format!("{} — {}", it.check, it.claim))));
    let text = ["panicked", "gave up"].into_iter().find(|how| message.starts_with(how)).unwrap_or("did not form");
    ViolationRow {
        claim: format!("{host} {text}"),
        evidence,
        count: 1,
        first_wrong: None,
        allowed: false,
        story: vec![StoryRow { at_ns, host, text: text.to_owned(), first_wrong: true, id: 0, by_check: true }],
        site: symptom.site.clone(),
        partition: None,
        at_ns: Some(at_ns),
    }
}
