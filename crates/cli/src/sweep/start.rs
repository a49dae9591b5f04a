//! Starts a sweep: reads the runs to resume, runs the canary (a run with an injected bug, which shows that the checks
//! work), and opens the result files.

use std::path::Path;

use local_machine::exit::INTERRUPTED;
use seed_search::sweep::canary::Canary;
use seed_search::sweep::journal;
use seed_search::sweep::part::Part;
use seed_search::sweep::table::Appender;
use seed_search::sweep::verdict::SweepVerdict;

use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;

/// Opens the result files of each scenario. With `resume`, no file is replaced unless all scenarios can be resumed.
pub(super) fn open(
    parts: &mut [Part],
    out: &Path,
    resume: bool,
    terminal: &mut Terminal,
) -> Result<Vec<Appender>, CommandError> {
    for part in &mut *parts {
        let journal = part.path(out, "sweep.jsonl");
        if resume && journal.exists() {
            add_earlier_runs(part, &journal)?;
        }
    }

    let canary = Canary::run(out).map_err(|cause| CommandError::Usage(format!("failed to start a run: {cause}")))?;
    let Some(canary) = canary else {
        terminal.error("interrupted before the first run");
        return Err(CommandError::Reported(INTERRUPTED));
    };

    let mut appenders = Vec::new();
    for part in parts {
        part.head.canary = Some(canary.clone());
        appenders.push(Appender::begin(out, part).map_err(|cause| CommandError::unwritable(&cause, &cause))?);
    }
    Ok(appenders)
}

/// Copies the runs of an earlier sweep from its journal. That sweep must have had the same options, and no other seeds.
fn add_earlier_runs(part: &mut Part, journal: &Path) -> Result<(), CommandError> {
    let earlier = journal::read(journal).map_err(CommandError::usage)?;
    let refuse = |why: String| format!("cannot resume {}: {why}; omit --resume to start over", journal.display());
    if let Some(difference) = earlier.head.difference(&part.head) {
        return Err(CommandError::Usage(refuse(difference.to_string())));
    }
    if earlier.records.iter().any(|record| !part.head.order.has(record.seed)) {
        let why = format!("the earlier sweep used the seeds {}, which --seeds must include", earlier.head.order.seeds);
        return Err(CommandError::Usage(refuse(why)));
    }

    if part.head.situations.is_empty() {
        part.head.situations = earlier.head.situations;
    }
    // A run without a result may have met a full disk or a pause of this machine, so it is made again.
    part.records = earlier.records;
    part.records.retain(|record| !matches!(record.verdict, SweepVerdict::Hung | SweepVerdict::Bug));
    part.sort();
    Ok(())
}
