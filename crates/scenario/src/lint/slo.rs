//! Objectives that have no samples.

use crate::diagnostic::{Suggest, code};
use crate::lint::context::Lint;
use crate::model::{Load, Work};
use crate::slo::{Limit, Metric, Placed, Slo, When};

impl Lint<'_> {
    pub(super) fn slo(&mut self, slo: &Slo) {
        let program = slo.scope.as_ref().filter(|_| slo.metric == Metric::Recover);
        if let Some(program) = program {
            self.slo_program(slo, program);
        } else if let Some(scope) = &slo.scope
            && self.scenario.topic(&scope.value).is_none()
        {
            let place = self.place(slo, &scope.at);
            self.no_such_topic(&scope.value, place, &format!("`{}({})`: ", slo.metric, scope.value));
        }
        match &slo.when {
            When::Phase(phase) => self.slo_phase(slo, phase),
            When::After(label) => {
                if !self.scenario.faults.iter().any(|fault| fault.label == label.value) {
                    let place = self.place(slo, &label.at);
                    self.no_such_label(&label.value, place);
                }
            }
            When::Run => {}
        }
        if let Limit::PercentOf(_, phase) = &slo.value {
            self.slo_phase(slo, phase);
        }
        if let (Limit::Bound, false) = (&slo.value, self.scenario.needs_cluster()) {
            self.problems.error(
                code::VACUOUS_SLO,
                slo.text.span.clone(),
                "an echo has no bound that follows from a configuration",
            );
        }
        let phase = match &slo.when {
            When::Phase(phase) => Some(phase.value.as_str()),
            When::After(_) | When::Run => None,
        };
        let awake = |load: &&Load| phase.is_none_or(|phase| !self.scenario.pauses(&load.name.value, phase));
        let produced = |topic: Option<&str>| {
            self.scenario
                .loads
                .iter()
                .filter(awake)
                .filter_map(Load::written)
                .any(|written| topic.is_none_or(|topic| written.value == topic))
        };
        let consumed = |topic: Option<&str>| {
            self.scenario.loads.iter().any(|load| match &load.work {
                Work::Consume { topic: consumed, .. } => {
                    topic.is_none_or(|topic| consumed.value == topic) && produced(Some(&consumed.value))
                }
                _ => false,
            })
        };
        let scope = slo.scope.as_ref().map(|scope| scope.value.as_str());
        let echoes = !self.scenario.needs_cluster();
        let mut phases = self.scenario.phases.iter().filter(|it| phase.is_none_or(|name| it.name.value == name));
        let fed = match slo.metric {
            Metric::Capacity => phases.any(|it| it.pacing.ramp().is_some()),
            Metric::DrainTime => phases.any(|it| it.until_no_lag),
            Metric::Lag => self.scenario.loads.iter().any(|load| load.consumed().is_some()),
            Metric::Produce(_) => produced(scope),
            Metric::EndToEnd(_) => consumed(scope),
            Metric::Echo(_) => echoes,
            Metric::Throughput | Metric::Unavailable | Metric::Availability | Metric::Recover | Metric::Errors => {
                produced(scope) || echoes
            }
        };
        let scope_known = scope.is_none_or(|topic| self.scenario.topic(topic).is_some());
        if !fed && scope_known && program.is_none() {
            self.problems
                .error(
                    code::VACUOUS_SLO,
                    slo.text.span.clone(),
                    format!("`{}` would have no samples: no load feeds it", slo.metric),
                )
                .label(match slo.metric {
                    Metric::Capacity => "it needs a phase whose `rate` is a ramp",
                    Metric::DrainTime => "it needs a phase with `until`",
                    _ => "an objective without samples is never met",
                });
        }
    }

    /// The scope of `recover` is a program.
    fn slo_program(&mut self, slo: &Slo, program: &Placed<String>) {
        let known = || self.scenario.programs().iter().map(|known| known.name.value.as_str());
        if known().all(|name| name != program.value) {
            let (place, names) = (self.place(slo, &program.at), known().collect::<Vec<_>>());
            let title = format!("`recover({0})`: there is no program `{0}`", program.value);
            self.problems.error(code::VACUOUS_SLO, place, title).suggest(&program.value, "programs", names);
        }
    }

    pub(super) fn slo_phase(&mut self, slo: &Slo, phase: &Placed<String>) {
        let place = self.place(slo, &phase.at);
        match self.scenario.phases.iter().find(|known| known.name.value == phase.value) {
            None => self.no_such_phase(&phase.value, place, "objective"),
            Some(known) if !known.measure => {
                self.problems
                    .error(code::VACUOUS_SLO, place, format!("phase `{}` is not measured", phase.value))
                    .label("it has `measure = false`");
            }
            Some(_) => {}
        }
    }
}
