//! `exit-code`: a test suite, or a check at the end, has failed.

use program_host::Exit;
use scenario::Life;

use crate::case::Case;
use crate::sheet::Sheet;
use crate::words::{Accusation, line, shown};

const SLUG: &str = "exit-code";

/// So many of its last lines are the evidence.
const LINES: usize = 8;

pub(crate) fn judge(case: Case<'_>, sheet: &mut Sheet) {
    for instance in case.instances.of(case.index).filter(|_| case.subject().life != Life::Service) {
        let Some((at_ns, exit, was_asked, last_lines)) = &instance.exit else { continue };
        let host = &instance.host;
        match (exit, was_asked) {
            (Exit::NotStarted(_), _) => {}
            (Exit::Code(0), false) => sheet.judged(SLUG, 1),
            // An instance without a command, whose clients come and go.
            (Exit::Code(0), true) if last_lines.is_empty() => {}
            (_, true) => sheet.inconclusive(SLUG, format!("{host} had to be stopped before it ended: see `patience`")),
            (_, false) => {
                let lines: Vec<&str> = last_lines.lines().filter(|text| !text.trim().is_empty()).collect();
                let story =
                    lines[lines.len().saturating_sub(LINES)..].iter().map(|text| line(*at_ns, host, shown(text)));
                let accusation =
                    Accusation { claim: format!("{host} {exit}"), count: 1, at_ns: *at_ns, story: story.collect() };
                sheet.accuse(SLUG, accusation.cure("Its own output says what has failed."));
            }
        }
    }
}
