//! Lets a simulated run read logs and disks while neither retention nor compaction changes them.

use runtime::Env;

struct Hold {
    is_held: bool,
}

/// While logs are held, the broker of this process removes no record by itself. A server never calls this.
pub fn hold_logs(env: &Env, is_held: bool) {
    if let Some(locals) = env.locals() {
        locals.set(Hold { is_held });
    }
}

pub(super) fn are_logs_held(env: &Env) -> bool {
    env.locals().and_then(|locals| locals.get::<Hold>()).is_some_and(|hold| hold.is_held)
}
