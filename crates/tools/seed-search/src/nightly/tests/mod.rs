//! Nightly sweeps of made-up runs.

mod suspects;

use std::path::Path;

use report::Fingerprint;
use report::symptom::Symptom;

use super::ceiling::MaxFailureRate;
use super::past_sweeps::{NightlySweep, Status};
use super::policy::{Allowance, Policy};
use super::read::{Reading, parse, read_day};
use super::trend::Trend;
use crate::run_summary::RunSummary;
use crate::seeds::Seeds;
use crate::sweep::canary::Canary;
use crate::sweep::export::write_junit;
use crate::sweep::groups::Member;
use crate::sweep::part::Part;
use crate::sweep::part::tests::part;
use crate::sweep::verdict::SweepVerdict;

const LATE: &str = "answered-in-time/waiting-fetch";
const STALE: &str = "stale-refused/generation";
const LOST: &str = "acked-durable/gone";

fn entry(scope: &str) -> String {
    let key = if scope.contains('/') { "fingerprint" } else { "check" };
    let rest = "plan = 'Cargo.toml'\nseed = 1\nabout = 'seen'\nceiling = '5 in 10000'\nuntil = 2027-01-20";
    format!("[[known]]\n{key} = '{scope}'\n{rest}\n")
}

fn read(text: &str, today: &str) -> Reading {
    parse(&Path::new(env!("CARGO_MANIFEST_DIR")).join("a.known.toml"), text.to_owned(), read_day(today).unwrap())
}

fn policy(text: &str, today: &str) -> Policy {
    Policy::new(read(text, today).known.unwrap(), false)
}

fn known(scopes: &[&str]) -> Policy {
    policy(&String::from_iter(scopes.iter().map(|scope| entry(scope))), "2027-01-20")
}

/// A whole sweep of so many runs. The first ones fail with these symptoms.
fn sweep(runs: usize, failures: &[&[&str]]) -> [Part; 1] {
    let mut lines = vec![None; runs];
    for (line, texts) in lines.iter_mut().zip(failures) {
        let mut symptoms = Vec::new();
        for text in *texts {
            symptoms.push(Symptom { fingerprint: Some(Fingerprint::from((*text).to_owned())), ..Symptom::default() });
        }
        *line = Some(RunSummary { fingerprint: symptoms[0].fingerprint.clone(), symptoms, ..RunSummary::default() });
    }
    let mut part = part(lines);
    part.head.order.seeds = Seeds::read_many(&runs.to_string()).unwrap();
    for record in &mut part.records[failures.len()..] {
        record.verdict = SweepVerdict::Pass;
    }
    [part]
}

fn headline(known: &Policy, parts: &[Part]) -> String {
    NightlySweep::of(known, parts, false, Trend::default()).headline()
}

/// For each failed run of the first part, whether it is tolerated at the moment when it ends.
fn tolerated_while_running(policy: &Policy, parts: &[Part]) -> Vec<bool> {
    let part = &parts[0];
    let mut allowance = Allowance::new(policy, &[Part { head: part.head.clone(), records: Vec::new() }]);
    let failed = part.records.iter().filter(|record| record.verdict != SweepVerdict::Pass);
    failed.map(|record| allowance.take(Member { part, record })).collect()
}

fn junit_of(part: &Part, nightly: &NightlySweep<'_>) -> String {
    let cases = part.records.iter().map(|record| (String::new(), record));
    let mut xml = Vec::new();
    write_junit("a", cases, &[], "", Some(nightly), &mut xml).unwrap();
    String::from_utf8(xml).unwrap()
}

#[test]
fn a_ceiling_is_a_share_of_a_large_sweep_and_what_chance_gives_in_a_small_one() {
    let allowed =
        [1, 300, 600, 1_000, 2_000, 5_000, 10_000, 25_000].map(|runs| MaxFailureRate::OF_CLUSTER.allowed(runs));
    assert_eq!(allowed, [1, 1, 1, 2, 3, 5, 5, 12]);
    assert_eq!([0, 1, 20, 100].map(|runs| MaxFailureRate::OF_USER.allowed(runs)), [1, 1, 3, 5]);
}

#[test]
fn a_known_failure_hides_no_slo_and_no_doubt_of_its_run() {
    let soft = "objective/missed: throughput >= 6/s";
    let hard = "objective/missed: throughput >= 4/s";
    assert_eq!(headline(&known(&[soft]), &sweep(9, &[&[soft]])), "GREEN: 0 new, 1 known, 0 gone");
    assert!(headline(&known(&[soft]), &sweep(9, &[&[soft, hard]])).starts_with("RED: 1 new"));
    assert!(headline(&known(&[LATE]), &sweep(9, &[&[LATE, hard]])).starts_with("RED: 1 new"));
    assert!(headline(&known(&[soft, hard]), &sweep(9, &[&[soft, hard]])).starts_with("GREEN"));

    let mut parts = sweep(9, &[&[soft]]);
    let unreached = Fingerprint::from("inconclusive/not-reached: mine".to_owned());
    parts[0].records[0].line.as_mut().unwrap().doubts.push(unreached);
    assert!(headline(&known(&[soft]), &parts).starts_with("RED: 1 new"));
}

#[test]
fn only_a_failure_with_its_own_entry_and_below_its_ceiling_is_known() {
    let known = known(&[LATE, STALE]);
    assert_eq!(headline(&known, &sweep(9, &[&[LATE, "progress/core"]])), "GREEN: 0 new, 1 known, 1 gone");
    assert_eq!(headline(&known, &sweep(9, &[&[LATE], &[LATE]])), "RED: 0 new, 1 above a ceiling, 0 known, 1 gone");
    assert_eq!(headline(&known, &sweep(9, &[&[&format!("{LATE}+damaged")]])), "RED: 1 new, 0 known, 2 gone");
}

#[test]
fn a_large_scenario_does_not_hide_a_small_one() {
    let parts = [sweep(3_000, &[]), sweep(9, &[&[LATE], &[LATE]])].concat();
    assert!(headline(&known(&[LATE]), &parts).contains("1 above a ceiling"));
}

#[test]
fn no_entry_covers_a_panic_or_a_lost_record_also_behind_a_known_failure() {
    let known = known(&["answered-in-time", "api-conduct"]);
    let colour = |symptoms: &[&str]| NightlySweep::of(&known, &sweep(9, &[symptoms]), false, Trend::default()).colour();
    for symptoms in [&[LATE][..], &["api-conduct/record-changed+border"], &[LATE, "acked-durable/gone+border"]] {
        assert_eq!(colour(symptoms), "green", "{symptoms:?}");
    }
    for symptoms in
        [&["api-conduct/record-changed"][..], &["api-conduct/unnamed"], &[LATE, LOST], &[LATE, "crash/panic: a.rs: b"]]
    {
        assert_eq!(colour(symptoms), "red", "{symptoms:?}");
    }
    let mut parts = sweep(9, &[&[LATE]]);
    parts[0].records[0].verdict = SweepVerdict::Nondeterministic;
    assert_eq!(NightlySweep::of(&known, &parts, false, Trend::default()).worst(), 5);
}

#[test]
fn a_nightly_sweep_that_lacks_something_is_not_green() {
    let known = known(&[]);
    let mut short = sweep(9, &[]);
    short[0].records.pop();
    let mut silent = sweep(9, &[]);
    silent[0].head.canary = Some(Canary::Silent(None));
    for (parts, lacks_parts) in [(short, false), (silent, false), (sweep(9, &[]), true)] {
        assert_eq!(NightlySweep::of(&known, &parts, lacks_parts, Trend::default()).colour(), "incomplete");
    }
}

#[test]
fn junit_skips_a_known_run_until_its_last_day() {
    let parts = sweep(9, &[&[LATE]]);
    for (today, worst, counts) in
        [("2027-01-20", 0, "skipped=\"1\" failures=\"0\""), ("2027-01-21", 1, "skipped=\"0\" failures=\"2\"")]
    {
        let known = policy(&entry(LATE), today);
        let nightly = NightlySweep::of(&known, &parts, false, Trend::default());
        assert_eq!(nightly.worst(), worst);
        let xml = junit_of(&parts[0], &nightly);
        assert!(xml.contains(counts), "{xml}");
        assert_eq!(NightlySweep::of(&known, &sweep(9, &[]), false, Trend::default()).worst(), worst);
    }
}

#[test]
fn known_runs_count_as_failures_of_a_running_sweep_only_above_their_ceiling() {
    let parts = sweep(600, &[&[STALE], &[LATE], &[LATE]]);
    assert_eq!(tolerated_while_running(&known(&[LATE]), &parts), [false, true, false]);
}

#[test]
fn fingerprints_whose_runs_lead_to_each_other_are_one_new_failure() {
    let parts = sweep(9, &[&[STALE, LOST], &[LOST], &[&format!("{STALE}+twinned")], &[LATE]]);
    assert_eq!(headline(&known(&[]), &parts), "RED: 2 new (4 fingerprints), 0 known, 0 gone");
}

#[test]
fn the_next_nightly_sweep_knows_what_is_gone_and_a_second_report_replaces_the_first() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("deep/nights.jsonl");
    let nightly = |today: &str, failures: &[&[&str]]| {
        let known = policy("", today);
        let parts = sweep(9, failures);
        let nightly = NightlySweep::of(&known, &parts, false, Trend::read(&file).unwrap());
        nightly.trend.save().unwrap();
        nightly.json()
    };
    nightly("2027-01-01", &[&[LATE], &[LATE]]);
    nightly("2027-01-02", &[]);
    let json = nightly("2027-01-02", &[]);
    assert_eq!(json["headline"], "GREEN: 0 new, 0 known, 1 gone");
    assert_eq!(json["alarms"][0]["trend"], serde_json::json!([2, 0]));
    assert_eq!(json["alarms"][0]["last_seen"], "2027-01-01");
}

#[test]
fn a_proposed_entry_lacks_only_its_plan_and_its_words() {
    let known = known(&[]);
    let json = NightlySweep::of(&known, &sweep(9, &[&[LATE], &[LATE], &[LOST]]), false, Trend::default()).json();
    let problems = read(json["alarms"][0]["proposal"].as_str().unwrap(), "2027-01-20").problems;
    let titles: Vec<&str> = problems.iter().map(|problem| &problem.title[..16]).collect();
    assert_eq!(titles, ["there is no file", "`about` is empty"]);
    assert!(json["alarms"][1]["proposal"].is_null());
}

#[test]
fn each_mistake_has_its_place_and_its_advice() {
    let good = entry(LATE);
    for (text, words) in [
        (good.replace("waiting-fetch", "waiting-fech"), "toml:2:15|did you mean `answered-in-time/waiting-fetch`?"),
        (good.replace("-fetch", "-fetch+rotten"), "the valid suffixes are +border"),
        (good.replace("-fetch", "-fetch: late"), "invalid fingerprint"),
        (entry(LOST), "a lost|cannot be accepted"),
        (entry("crash/panic: a.rs: b"), "a panic cannot be accepted"),
        (entry("run/hung"), "reliable result cannot be accepted"),
        (entry("acked-durable"), "not a check whose failures can all be accepted"),
        (good.replace("ceiling", "cieling"), "did you mean `ceiling`?|lacks `ceiling`"),
        (good.replace("5 in", "6 in"), "toml:6:11|at most 5 in 10000"),
        (good.replace("5 in 10000", "5%"), "invalid ceiling"),
        (good.replace("01-20", "02-20"), "the latest is 2027-02-19"),
        (good.replace("= 1", "= -1"), "invalid seed"),
        (good.replace("[[known]]", "[known]"), "`[[known]]`"),
        (good.replace("'seen'", "seen"), "not TOML"),
        (good.repeat(2), "duplicate entry"),
        (good.repeat(21), "at most 20 entries"),
    ] {
        let reading = read(&text, "2027-01-20");
        let problems = reading.problems(Path::new("a.toml"), false);
        assert!(reading.known.is_none() && words.split('|').all(|it| problems.contains(it)), "{words}\n{problems}");
    }
    assert!(read(&entry("stalled/no-commit").replace("10000", "100"), "2026-12-21").known.is_some());
}

#[test]
fn a_nightly_sweep_that_is_reported_late_is_compared_with_the_days_before_it() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("nights.jsonl");
    let mut days = Vec::new();
    for day in ["2027-01-10", "2027-01-12", "2027-01-11", "2027-01-13"] {
        let known = policy("", day);
        let parts = sweep(1, &[]);
        let nightly = NightlySweep::of(&known, &parts, false, Trend::read(&file).unwrap());
        nightly.trend.save().unwrap();
        days.push(String::from_iter(nightly.trend.sweeps.iter().map(|nightly| &nightly.day[9..])));
    }
    assert_eq!(days, ["0", "02", "01", "0123"]);
}

#[test]
fn a_nightly_sweep_says_why_it_offers_no_entry_and_why_it_is_empty() {
    let known = known(&[]);
    let text =
        |parts: &[Part]| NightlySweep::of(&known, parts, false, Trend::default()).lines(Path::new(""), true).join("\n");
    assert!(text(&sweep(9, &[&[LOST]])).contains("data-loss event cannot"));
    assert!(!text(&sweep(9, &[&[LATE]])).contains("accepted"));
    assert!(text(&[part(Vec::new())]).contains("nothing was run"));
}

#[test]
fn failures_of_an_earlier_release_match_after_source_files_have_moved() {
    const EXIT: &str = "crash/exit: gave up: epoch N has two leaders, N and N";
    let known = known(&[LATE, EXIT]);
    let mut old = sweep(100, &[&["crash/panic: crates/judge/audit/src/shadow.rs: no log"], &[LATE], &[EXIT]]);
    old[0].head.build.commit = "a9abf038".to_owned();
    old[0].records[1].line.as_mut().unwrap().symptoms[0].site = "crates/judge/audit/src/owed/mod.rs:7".to_owned();
    let trend = NightlySweep::of(&known, &old, false, Trend::default()).trend;

    for (panic, gone) in [
        ("crash/panic: crates/check/cluster-checks/src/model/replica.rs: no log", 0),
        ("crash/panic: crates/check/cluster-checks/src/shadow.rs: no leader", 1),
        ("crash/panic: crates/check/history/src/shadow.rs: no log", 1),
    ] {
        let new = sweep(100, &[&[panic], &[LATE], &[EXIT]]);
        let nightly = NightlySweep::of(&known, &new, false, trend.clone());
        let count = |status| nightly.alarms.iter().filter(|failure| failure.status == status).count();
        assert_eq!([Status::New, Status::Known, Status::Gone].map(count), [1, 2, gone], "{panic}");
    }
}
