//! The screens of runs that are made by hand.

use unicode_width::UnicodeWidthStr;

use crate::render::terminal::page::Style;
use crate::render::terminal::screen::run::of_run;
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
