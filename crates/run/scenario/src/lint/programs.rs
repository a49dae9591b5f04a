//! Programs, and the phases and loads that are there for them.

use crate::derived::index::Index;
use crate::derived::setup::setup;
use crate::fault::Action;
use crate::lint::context::{Lint, terms};
use crate::model::case::Cases;
use crate::model::program::{Life, Program};
use crate::model::shape::RateSource;
use crate::model::{Keys, Load, Phase, Work};
use crate::syntax::diagnostic::{Spanned, Suggest, code};
use crate::syntax::term::NodeTerm;

impl Lint<'_> {
    pub(super) fn check_programs(&mut self) {
        let by_name = Index::of(self.scenario);
        for program in &self.scenario.programs {
            let Spanned { value: name, span } = &program.name;
            if self.scenario.loads.iter().any(|load| load.name.value == *name) {
                self.problems
                    .error(code::NAMED_TWICE, span.clone(), format!("a load is already named `{name}`"))
                    .label("the program and the load would get the same host names");
            }
            if !self.scenario.needs_cluster() {
                self.problems
                    .error(
                        code::NOT_TOGETHER,
                        span.clone(),
                        "echo loads run without a Kafka cluster, but a program needs one",
                    )
                    .label("use two separate scenarios");
            }
            for topic in program.copies.iter().flat_map(|copies| [&copies.from].into_iter().chain(copies.outputs())) {
                self.topic_of_load(topic, &by_name);
            }
            self.check_ports(program);
            if program.life == Life::Supporting {
                self.check_network_faults(program);
            }
        }
        for phase in self.scenario.phases.iter().filter(|phase| phase.pacing.follows_program()) {
            self.phase_of_program(phase);
        }
        for load in &self.scenario.loads {
            self.load_of_program(load);
        }
    }

    /// Checks that each `{port:NAME}` in a program's `env` names a supporting program.
    fn check_ports(&mut self, program: &Program) {
        let supporting = self.scenario.programs.iter().filter(|it| it.life == Life::Supporting);
        let known = Vec::from_iter(supporting.map(|it| it.name.value.as_str()));
        for rest in program.env.values().flat_map(|value| value.split("{port:").skip(1)) {
            if let Some((name, _)) = rest.split_once('}')
                && !known.contains(&name)
            {
                let span = self.find(&format!("{{port:{name}}}"));
                self.problems
                    .error(code::NO_SUCH_HOST, span, format!("there is no program `{name}` with `supporting = true`"))
                    .suggest(name, "supporting programs", known.iter().copied());
            }
        }
    }

    /// The connections to a supporting program do not use the simulated network.
    fn check_network_faults(&mut self, supporting: &Program) {
        let hosts = Vec::from_iter(supporting.hosts().map(NodeTerm::Host));
        for fault in self.scenario.faults.iter().filter(|fault| matches!(fault.action, Action::Network(_))) {
            if let Some((host, span)) = terms(&fault.action).into_iter().find(|(term, _)| hosts.contains(term)) {
                self.problems
                    .warning(
                        code::IN_VAIN,
                        span,
                        format!("network faults do not reach the supporting program `{host}`"),
                    )
                    .label("use `pause` or `kill`, or a phase with `cases = [\"dependency-resets\"]`");
            }
        }
    }

    fn phase_of_program(&mut self, phase: &Phase) {
        let span = phase.name.span.clone();
        if matches!(phase.pacing.cases, Some(Cases::All | Cases::Named(_))) && self.scenario.service_hosts().is_empty()
        {
            self.problems
                .error(code::NOT_TOGETHER, span, "`cases` needs a long-running program, but the scenario has none")
                .label("a program with `once`, `at_start` or `at_end` needs a [timeline] with times and faults");
        } else if phase.pacing.cases.is_some()
            && (phase.pacing.until_working
                || phase.pacing.until_rolled
                || phase.pacing.until_reassigned
                || phase.pacing.until_settled
                || phase.until_no_lag)
        {
            self.problems
                .error(code::NOT_TOGETHER, span, "a phase with `cases` ends when its last case ends")
                .label("remove `until`");
        } else if self.scenario.loads.iter().any(|load| load.options.shape.rate == RateSource::Phases) {
            self.problems
                .error(
                    code::NOT_TOGETHER,
                    span,
                    "this phase cannot set a rate, because its length depends on a program",
                )
                .label("set `rate` on each load");
        }
    }

    /// Without its header a record is known by its key, and only to the clients. The checks of retention and compaction
    /// read the disks.
    fn load_of_program(&mut self, load: &Load) {
        let shape = &load.options.shape;
        let Work::Produce(produce) = &load.work else { return };
        if !shape.omits_send_header {
            return;
        }
        let setup = setup(self.scenario);
        let topic = &produce.topic.value;
        let config = self.scenario.topic(topic).into_iter().flat_map(|topic| &topic.config);
        let has_retention = config.chain(&self.scenario.cluster.config).any(|(name, _)| name.contains("retention."));
        let may_delete =
            self.scenario.faults.iter().any(|it| matches!(it.action.word(), "delete_records" | "alter_config"));
        let needs = if self.scenario.programs.is_empty() || shape.content.size().is_none() {
            "a program, and a `value`"
        } else if produce.keys != Keys::Seq {
            "`keys = \"seq\"`"
        } else if setup.compacted.contains_key(topic) || has_retention || may_delete {
            "a topic without compaction, retention, `delete_records` and `alter_config`"
        } else {
            return;
        };
        self.problems
            .error(
                code::NOT_TOGETHER,
                load.name.span.clone(),
                "the checks could not tell the records of this load apart",
            )
            .label(format!("`send_header = false` needs {needs}"));
    }
}
