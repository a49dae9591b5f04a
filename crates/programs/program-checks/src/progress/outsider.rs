//! Whether an instance that has lost its place in a group rejoins. The group's lag does not show this, because the
//! other instances take over its partitions.

use wording::counted;

use crate::model::groups::{Group, Outsider};
use crate::model::instances::Process;
use crate::progress::watched::{State, Watched};
use crate::words::{duration, shown};

history_checks::rules! {
    NO_REJOIN = "stalled/no-rejoin",
        "Do not retry a commit that fails with UNKNOWN_MEMBER_ID or ILLEGAL_GENERATION. The partitions have a new \
         owner, so discard their pending work, and poll to rejoin the group.";
}

/// This many attempts to commit the same offsets show that an instance is stuck.
const MIN_ATTEMPTS: usize = 3;

/// One state for each running instance that is known to be outside the group.
pub(super) fn states(watched: Watched<'_>, name: &str, group: &Group) -> Vec<State> {
    let mut states = Vec::new();
    for (process, outsider) in &group.outsiders {
        if process.program == watched.view.index && watched.view.instances.is_present(*process) {
            states.push(state(watched, name, *process, outsider));
        }
    }
    states
}

fn state(watched: Watched<'_>, group: &str, process: Process, outsider: &Outsider) -> State {
    let Watched { view, wait, is_due } = watched;
    if !is_due {
        return State::Waiting;
    }

    let absence = format!("{} has not rejoined the group {}", view.instances.host(process), shown(group));
    let middle = wait.now - wait.length() / 2;
    if outsider.attempts < MIN_ATTEMPTS || outsider.since > middle || outsider.last_at < middle {
        return State::Unclear(format!("{absence} after a refused commit; it may have finished, or still be working"));
    }

    let claim = format!(
        "{absence} for {}, and has made {} to commit the same offsets",
        duration(wait.now - outsider.since),
        counted(outsider.attempts, "attempt")
    );
    let story = vec![view.by(outsider.since, process, "has a commit refused, because it is no longer a member")];
    State::Stalled(Box::new(watched.evidence(claim, story).fix(NO_REJOIN)))
}
