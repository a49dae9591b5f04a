//! Tests how fault cases are combined into runs and repeated, and what the generated description of a program says.

use report::{Activity, Contention, Fingerprint};
use scenario::Case;
use seed_search::program_findings::ProgramViolation;
use seed_search::run_summary::RunSummary;
use seed_search::sweep::record::Record;
use seed_search::sweep::verdict::SweepVerdict;
use serde_json::json;

use super::description::Description;
use super::queue::{Entry, Outcome, Queue, Run};
use super::selection::{order, save_history};

fn entry(name: &str) -> Entry {
    Entry::new(Case::read(name).unwrap(), None)
}

/// Runs five cases through a queue, with made-up results. Each run starts at most three cases. For each case, `result`
/// returns the name of the check that the case violates, the reason why its run has no verdict, or an empty text for a
/// pass. Returns the outcome of each case, and the indexes of the cases that each run started.
fn run_queue(at_once: usize, result: impl Fn(usize, &Queue) -> &'static str) -> (Vec<Outcome>, Vec<Vec<usize>>) {
    let names = ["killed", "restarted", "lost-leader", "Fetch-late", "Produce-lost"];
    let mut queue = Queue::new(names.map(entry).into(), at_once);
    let mut runs = Vec::new();
    while let Some(batch) = queue.next(0, true) {
        let begun: Vec<usize> = batch.entries.iter().copied().take(3).collect();
        let mut line = RunSummary::default();
        let mut verdict = SweepVerdict::Pass;
        for (start_ns, index) in (0..).step_by(10).zip(&begun) {
            line.cases
                .push(serde_json::from_value(json!({ "name": "", "start_ns": start_ns, "end": "recovered" })).unwrap());
            let text = result(*index, &queue).to_owned();
            if !text.is_empty() {
                line.contention = serde_json::from_value(json!(text)).ok();
                verdict = if line.contention.is_some() { SweepVerdict::Inconclusive } else { SweepVerdict::Fail };
                line.fingerprint = Some(Fingerprint::from(text.clone()));
                line.program_findings.violations.push(ProgramViolation {
                    check: text.clone(),
                    rule: text.clone(),
                    at_ns: Some(start_ns + 5),
                    ..ProgramViolation::default()
                });
                line.signature.clone_from(&text);
                line.why = text;
            }
        }
        queue.add(&batch, Run { name: String::new(), record: Record::of(line, verdict, None, 0.0) });
        runs.push(begun);
    }
    (queue.entries.iter().map(|entry| entry.outcome).collect(), runs)
}

#[test]
fn a_suspected_case_is_repeated_alone_and_its_neighbours_run_again() {
    use Outcome::{Failed, NoVerdict, Passed};
    let with = |check| run_queue(1, move |index, _| if index == 2 { check } else { "" });
    let outcomes = vec![Passed, Passed, Failed, Passed, Passed];
    assert_eq!(with("skipped"), (outcomes.clone(), vec![vec![0, 1, 2], vec![2], vec![1], vec![3, 4]]));
    assert_eq!(with("exit-code"), (outcomes, vec![vec![0, 1, 2], vec![0], vec![1], vec![2], vec![3, 4]]));
    assert_eq!(with("rebalance-ends").0, [Passed, Passed, NoVerdict, Passed, Passed], "a check of the cluster");
}

#[test]
fn a_case_with_a_violation_does_not_pass_even_if_its_repetition_does() {
    use Outcome::{Passed, Unconfirmed};
    let checks = ["retry-duplicate", "", "stalled"];
    let (outcomes, _) = run_queue(1, |index, queue| if queue.runs.is_empty() { checks[index] } else { "" });
    assert_eq!(outcomes, [Unconfirmed, Passed, Unconfirmed, Passed, Passed]);
}

#[test]
fn the_core_comes_first_and_then_the_cases_that_have_not_passed_yet() {
    let out = tempfile::tempdir().unwrap();
    let mut entries = ["half-open", "Fetch-late", "Fetch-lost", "OffsetCommit-kill-before"].map(entry);
    entries[0].outcome = Outcome::Passed;
    entries[1].outcome = Outcome::Failed;
    entries[3].outcome = Outcome::Passed;
    save_history(&entries, out.path()).unwrap();

    order(&mut entries, out.path());
    assert_eq!(entries.map(|it| it.name()), ["OffsetCommit-kill-before", "Fetch-late", "Fetch-lost", "half-open"]);
}

#[test]
fn a_core_case_without_an_effect_on_a_busy_machine_is_repeated() {
    let mut queue = Queue::new(vec![entry("killed-after-commit")], 1);
    queue.entries[0].is_core = true;
    for (contention, outcome) in [(Some(Contention::BusyMachine), Outcome::NoVerdict), (None, Outcome::NoEffect)] {
        let cases = serde_json::from_value(json!([{ "name": "", "start_ns": 0, "end": "no-effect" }])).unwrap();
        let line = RunSummary { cases, contention, ..RunSummary::default() };
        let batch = queue.next(0, true).unwrap();
        queue.add(&batch, Run { name: String::new(), record: Record::of(line, SweepVerdict::Inconclusive, None, 0.0) });
        assert_eq!(queue.entries[0].outcome, outcome);
    }
}

#[test]
fn runs_that_disturb_each_other_are_made_one_at_a_time() {
    for why in ["port-in-use", "busy-machine"] {
        assert_eq!(run_queue(8, |_, queue| if queue.at_once > 1 { why } else { "" }).0, [Outcome::Passed; 5]);
    }
}

#[test]
fn a_created_and_read_topic_gets_a_producer_unless_it_is_a_changelog() {
    let names = ["readings", "app-counts-changelog"];
    let mut activity = json!(Activity::default());
    activity["created"] = json!(names);
    activity["missing"] = json!(["\"no topic"]);
    activity["reads"] =
        json!(names.map(|it| json!({ "topic": it, "partitions": [0], "is_read_committed": true, "records": 0 })));
    activity["topics"] =
        json!(names.map(|it| json!({ "topic": it, "partitions": 8, "replicas": 1, "is_compacted": false })));
    let activity = serde_json::from_value(activity).unwrap();
    let mut description = Description::default();
    assert_eq!([(); 2].map(|()| description.learn(&activity, &[])), [true, false]);
    let scenario = scenario::good(&description.text());
    assert_eq!(Vec::from_iter(scenario.loads.iter().map(|load| &load.written().unwrap().value)), ["readings"]);
    assert_eq!(scenario.topic("readings").unwrap().partitions, 8);
    assert_eq!(scenario::good(&scenario.resolved()).resolved(), scenario.resolved());
}
