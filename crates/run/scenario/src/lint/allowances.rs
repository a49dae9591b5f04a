//! Checks the names in `work(NAME)` and `effect(LABEL)` of `allow`.

use crate::derived::requirements::Requirement;
use crate::lint::context::Lint;
use crate::syntax::diagnostic::{Suggest, code};

impl Lint<'_> {
    /// An unknown name is no error: a seed may leave a load out, and a command may add a fault.
    pub(super) fn check_allowances(&mut self) {
        let scenario = self.scenario;
        for allow in &scenario.expect.allow {
            let Some(owed) = Requirement::read(&allow.what) else { continue };
            let (Requirement::Work(name) | Requirement::Effect(name)) = owed;
            let (kind, known): (&str, Vec<&str>) = match owed {
                Requirement::Work(_) => ("load or program", scenario.client_names().map(|it| &*it.value).collect()),
                Requirement::Effect(_) => ("fault", scenario.faults.iter().map(|it| &*it.label).collect()),
            };
            if !known.contains(&name) {
                let span = self.find(&allow.what);
                let title = format!("`{owed}` in `allow` refers to an unknown {kind} `{name}`");
                self.problems.warning(code::IN_VAIN, span, title).suggest(name, "names", known);
            }
        }
    }
}
