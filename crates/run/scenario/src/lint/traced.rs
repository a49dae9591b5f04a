//! What cannot apply if the nodes are traced programs.

use std::ops::Range;

use crate::derived::traced::{UnsupportedFault, check_fault};
use crate::lint::context::Lint;
use crate::syntax::diagnostic::code;

impl Lint<'_> {
    pub(super) fn check_traced(&mut self) {
        let scenario = self.scenario;
        if scenario.traced_broker().is_none() {
            if scenario.next_broker().is_some() {
                let problem = self.find("next_broker");
                self.problems
                    .error(code::NOT_TOGETHER, problem, "`next_broker` needs `broker`")
                    .note("--broker names the broker with which the nodes start");
            }
            return;
        }

        for line in &scenario.faults {
            if let Err(why) = check_fault(line, scenario.next_broker().is_some())
                && !scenario.cluster.skips_unsupported_faults
            {
                let title = format!("this `{}` cannot apply to another broker: {why}", line.action.word());
                let advice = match why {
                    UnsupportedFault::NoNextBroker => "--next-broker names the release to which the nodes move",
                    _ => "--skip-faults leaves it out",
                };
                self.problems.error(code::NOT_TOGETHER, line.span.clone(), title).note(advice);
            }
        }

        if !scenario.needs_cluster() {
            self.refuse_with_broker("an echo load", self.find("echo"), "it uses no broker");
        }
        if scenario.security.is_some() {
            self.refuse_with_broker("[security]", self.find("security"), "simulated TLS has no real handshake");
        }
        if scenario.scale.is_automatic() || !scenario.scale.is_full() {
            self.refuse_with_broker("a reduced run", self.find("scale"), "lower the rates instead");
        }
        for topic in scenario.topics.iter().filter(|topic| topic.initial_size > 0) {
            let advice = "fill the topic in a phase with `measure = false`";
            self.refuse_with_broker("`initial_size`", topic.name.span.clone(), advice);
        }
        for phase in &scenario.phases {
            if phase.pacing.follows_cluster() || phase.pacing.ramp().is_some() {
                let why = "computing takes no simulated time, so use --on local for that";
                self.refuse_with_broker("a search for the capacity", phase.name.span.clone(), why);
            }
        }
    }

    fn refuse_with_broker(&mut self, what: &str, span: Range<usize>, why: &str) {
        self.problems.error(code::NOT_TOGETHER, span, format!("{what} cannot run with another broker")).label(why);
    }
}
