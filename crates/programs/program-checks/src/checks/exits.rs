//! `exit-code`: a program that is expected to finish, such as a test suite or a final check, exited with a failure.

use program_host::Exit;
use scenario::Life;

use crate::findings::Findings;
use crate::model::instances::LastExit;
use crate::view::ProgramView;
use crate::words::{Evidence, line, shown};

history_checks::rules! {
    FAILED = "exit-code/failed", "See the program's own output for the cause.";
}

const SLUG: &str = "exit-code";

/// How many of the program's last output lines a violation shows.
const SHOWN_OUTPUT_LINES: usize = 8;

pub(crate) fn judge(view: ProgramView<'_>, findings: &mut Findings) {
    if !matches!(view.subject().life, Life::Once | Life::AtEnd) || view.instances.is_lister(view.name()) {
        return;
    }
    for instance in view.instances.of(view.index) {
        let Some(LastExit { at, exit, was_asked, last_lines }) = &instance.exit else { continue };
        let host = &instance.host;
        match (exit, was_asked) {
            (Exit::NotStarted(_), _) => {}
            (Exit::Code(0), false) => findings.count_checked(SLUG, 1),
            // The instance has no command of its own. Its clients are started by the user, and may connect and
            // disconnect at any time.
            (Exit::Code(0), true) if last_lines.is_empty() => {}
            (_, true) => findings.mark_inconclusive(
                SLUG,
                format!("{host} did not exit in time and was stopped; raise `patience` to wait longer"),
            ),
            (_, false) => {
                let lines: Vec<&str> = last_lines.lines().filter(|text| !text.trim().is_empty()).collect();
                let story = lines[lines.len().saturating_sub(SHOWN_OUTPUT_LINES)..]
                    .iter()
                    .map(|text| line(*at, host, shown(text)));
                let evidence = Evidence { claim: format!("{host} {exit}"), count: 1, at: *at, story: story.collect() };
                findings.report(SLUG, evidence.fix(FAILED));
            }
        }
    }
}
