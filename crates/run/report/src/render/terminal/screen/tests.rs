//! Tests of the default screen, with results that are built by hand.

use unicode_width::UnicodeWidthStr;

use crate::document::screen;
use crate::render::terminal::screen::run::of_run;
use crate::render::terminal::screen::violation::Failure;
use crate::result::decided::RunResult;
use crate::result::rows::{CheckOutcome, SloRow, SloVerdict, StoryRow};
use crate::result::step_rank::StepRank;
use crate::tests::{failing, result};
use crate::text::style::Style;

fn scenario() -> scenario::Scenario {
    scenario::good(include_str!("../../../../../../../scenarios/leader-failover.toml"))
}

/// Returns the screen of a result, after asserting that it fits and that colours do not change its text.
#[track_caller]
fn screen(result: &RunResult, max_lines: usize) -> String {
    let render = |colour| screen::write(&of_run(result, &scenario(), None, Style { colour, verbose: false }), 0);
    let text = render(false);
    assert!(text.lines().count() <= max_lines && text.lines().all(|line| line.width() <= 100), "{text}");

    let mut painted = render(true);
    for code in ["0", "1", "2", "31", "32"] {
        painted = painted.replace(&format!("\u{1b}[{code}m"), "");
    }
    assert_eq!(painted, text);
    text
}

#[test]
fn a_missed_slo_is_listed_first_and_long_lists_and_names_are_shortened_to_fit() {
    let mut result = result();
    result.identity.scenario = "注文".repeat(80);
    result.identity.sets = vec!["load.writers.rate=1/s".to_owned(); 50];
    result.evaluation.slo = vec![result.evaluation.slo[0].clone(); 60];
    result.evaluation.slo[59].verdict = SloVerdict::Missed;

    let text = screen(&result, 30);
    for words in ["  slo      ✗", "  lost ", "  outage ", "acks=all", "compatibility mode", "not shown here", " SLOs"]
    {
        assert!(text.contains(words), "no `{words}` in\n{text}");
    }
}

/// The number before `noun` in the line that counts what was left out, or 0.
fn omitted_count(text: &str, noun: &str) -> usize {
    let unwrapped = Vec::from_iter(text.split_whitespace()).join(" ");
    let Some((_, counts)) = unwrapped.split_once("not shown here: ") else { return 0 };
    let count = counts.split(", ").find_map(|it| it.trim_end_matches('s').strip_suffix(noun));
    count.map_or(0, |count| count.trim().parse().unwrap())
}

fn timeline_step(id: u64, text: String, is_first_violation: bool) -> StoryRow {
    StoryRow { at_ns: id, host: "b1".to_owned(), text, first_wrong: is_first_violation, id, by_check: false }
}

fn slos(verdict: SloVerdict, count: usize) -> Vec<SloRow> {
    vec![SloRow { verdict, ..result().evaluation.slo[0].clone() }; count]
}

#[test]
fn missed_and_undecided_slos_displace_the_other_findings() {
    let mut result = result();
    result.evaluation.slo =
        [slos(SloVerdict::Met, 20), slos(SloVerdict::NoSamples, 4), slos(SloVerdict::Missed, 5)].concat();

    let text = screen(&result, 30);
    assert_eq!([text.matches(" ✗ ").count(), text.matches(" ? ").count()], [5, 4], "{text}");
}

#[test]
fn each_missed_or_undecided_slo_is_shown_or_counted_with_its_outcome() {
    for (mut result, max_lines) in [(result(), 30), (failing(), 50)] {
        result.evaluation.slo = [slos(SloVerdict::NotJudged, 70), slos(SloVerdict::Missed, 60)].concat();

        let text = screen(&result, max_lines);
        assert_eq!(text.matches(" ✗ ").count() + omitted_count(&text, "missed SLO"), 60, "{text}");
        assert_eq!(text.matches(" ? ").count() + omitted_count(&text, "undecided SLO"), 70, "{text}");
    }
}

#[test]
fn undecided_slos_and_lower_bounds_are_shown_however_many_slos_were_missed() {
    let mut result = result();
    result.evaluation.slo = [slos(SloVerdict::Missed, 60), slos(SloVerdict::NoSamples, 3)].concat();
    result.measurements.reduction.states_without_window = vec!["zone with b3 down".to_owned()];

    let text = screen(&result, 30);
    assert_eq!(text.matches(" ? ").count(), 3, "{text}");
    assert!(text.contains("not measured at full size") && text.contains("  slo      ✗"), "{text}");
}

#[test]
fn a_second_missed_slo_has_precedence_over_the_settings() {
    let mut result = result();
    result.evaluation.slo = slos(SloVerdict::Missed, 2);
    let document = of_run(&result, &scenario(), None, Style::default());

    let screens = Vec::from_iter((0..30).map(|reserved_lines| screen::write(&document, reserved_lines)));
    assert!(screens[0].contains("acks=all"));
    for text in screens.iter().filter(|text| text.contains("acks=all")) {
        assert_eq!(text.matches(" ✗ ").count(), 2, "{text}");
    }
}

#[test]
fn a_warning_that_changes_the_answer_is_shown_or_counted_as_important() {
    let mut result = result();
    result.identity.plant = Some("trunc_to_hw".to_owned());
    result.findings.is_plant_unreached = true;

    result.evaluation.slo = slos(SloVerdict::Met, 60);
    assert!(screen(&result, 30).contains("trunc_to_hw never ran"));

    result.evaluation.slo = slos(SloVerdict::Missed, 60);
    assert!(omitted_count(&screen(&result, 30), "important warning") > 0);
}

#[test]
fn a_long_timeline_keeps_the_first_violation_and_the_step_before_it() {
    let mut result = failing();
    let step = |id| timeline_step(id, format!("step {id}"), id == 150);
    for check in &mut result.findings.checks {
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
fn a_long_timeline_keeps_evidence_and_violations_far_from_the_first_violation_and_drops_distant_context() {
    let result = failing();
    let (check, violation) = result.findings.violation().unwrap();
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
        violation.story.push(timeline_step(id, text, id == 100));
        ranks.push(rank);
    }

    let failure = Failure::new(&check.slug, &violation, &ranks);
    let text = screen::write(&of_run(&result, &scenario(), Some(failure), Style::default()), 0);

    assert!(text.lines().count() <= 50, "{text}");
    let unwrapped = Vec::from_iter(text.split_whitespace()).join(" ");
    for words in ["an old warning", "with its outcome", "request 99 ", "the wrong step", "the late harm"] {
        assert!(unwrapped.contains(words), "no `{words}` in\n{text}");
    }
    assert!(!unwrapped.contains("request 1 "), "{text}");
}
