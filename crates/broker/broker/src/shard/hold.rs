//! Pauses retention and compaction, so that a simulation can inspect logs and disks while they do not change.

use runtime::Env;

struct Hold {
    is_held: bool,
}

/// Pauses or resumes retention and compaction in the broker of this process. Only simulations call this.
pub fn hold_logs(env: &Env, is_held: bool) {
    if let Some(locals) = env.locals() {
        locals.set(Hold { is_held });
    }
}

pub(super) fn are_logs_held(env: &Env) -> bool {
    env.locals().and_then(|locals| locals.get::<Hold>()).is_some_and(|hold| hold.is_held)
}
