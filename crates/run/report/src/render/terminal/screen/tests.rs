//! The screens of runs that are made by hand.

use unicode_width::UnicodeWidthStr;

use crate::render::terminal::page::Style;
use crate::render::terminal::screen::run::of_run;
use crate::render::terminal::screen::violation::Failure;
use crate::result::step_rank::StepRank;
use crate::result::{CheckOutcome, RunResult, SloVerdict, StoryRow};
use crate::tests::{failing, result};

#[track_caller]
fn screen(result: &RunResult, max_lines: usize) -> String {
    let plan = scenario::good(include_str!("../../../../../../../scenarios/leader-failover.toml"));
    let render = |colour| of_run(result, &plan, None, Style { colour, verbose: false }).render(0, "see -v");
    let text = render(false);
    assert!(text.lines().count() <= max_lines && text.lines().all(|line| line.width() <= 100), "{text}");

    let mut painted = render(true);
    for code in ["0", "1", "2", "32", "1;31"] {
        painted = painted.replace(&format!("\u{1b}[{code}m"), "");
    }
    assert_eq!(painted, text);
    text
}

#[test]
fn a_missed_slo_comes_first_and_long_lists_and_names_are_cut() {
    let mut result = result();
    result.scenario = "注文".repeat(80);
    result.sets = vec!["load.writers.rate=1/s".to_owned(); 50];
    result.slo = vec![result.slo[0].clone(); 60];
    result.slo[59].verdict = SloVerdict::Missed;

    let text = screen(&result, 30);
    for words in ["  slo      ✗", "  lost ", "  outage ", "acks=all", "compatibility mode", "not shown here", " SLOs"]
    {
        assert!(text.contains(words), "no `{words}` in\n{text}");
    }
}

#[test]
fn a_long_timeline_keeps_the_first_violation_and_the_step_before_it() {
    let mut result = failing();
    let step = |id| StoryRow {
        at_ns: id,
        host: "b1".to_owned(),
        text: format!("step {id}"),
        first_wrong: id == 150,
        id,
        by_check: false,
    };
    for check in &mut result.checks {
        if let CheckOutcome::Violated(violation) = &mut check.outcome {
            violation.story = (0..200).map(step).collect();
        }
    }

    let text = screen(&result, 50);
    for words in ["step 149\n", "step 150 <- first violation", "timeline steps"] {
        assert!(text.contains(words), "no `{words}` in\n{text}");
    }
}

#[test]
fn old_evidence_and_late_harm_displace_the_steps_around_the_first_violation() {
    let result = failing();
    let (check, violation) = result.violation().unwrap();
    let mut violation = violation.clone();
    violation.story.clear();
    let mut ranks = Vec::new();
    for id in 0..200_u64 {
        let (text, rank) = match id {
            0 => (format!("an old warning {} with its outcome", "that is long ".repeat(50)), StepRank::Evidence(1)),
            100 => ("the wrong step".to_owned(), StepRank::Violation),
            199 => ("the late harm".to_owned(), StepRank::Violation),
            _ => (format!("request {id}"), StepRank::Context(id.abs_diff(100) as usize)),
        };
        let host = "b1".to_owned();
        violation.story.push(StoryRow { at_ns: id, host, text, first_wrong: id == 100, id, by_check: false });
        ranks.push(rank);
    }

    let plan = scenario::good(include_str!("../../../../../../../scenarios/leader-failover.toml"));
    let failure = Failure::new(&check.slug, &violation, &ranks);
    let text = of_run(&result, &plan, Some(failure), Style::default()).render(0, "see -v");

    assert!(text.lines().count() <= 50, "{text}");
    let unwrapped = Vec::from_iter(text.split_whitespace()).join(" ");
    for words in ["an old warning", "with its outcome", "request 99 ", "the wrong step", "the late harm"] {
        assert!(unwrapped.contains(words), "no `{words}` in\n{text}");
    }
    assert!(!unwrapped.contains("request 1 "), "{text}");
}
