//! Finds mistakes in scenarios that are valid in form: names of things that do not exist, SLOs without samples,
//! a quorum that loses its majority.

mod allowances;
mod avro;
mod clients;
mod context;
mod contradictions;
mod directories;
mod faults;
mod focus;
mod identity;
mod obstacles;
mod pacing;
mod placement;
mod programs;
mod properties;
mod queues;
mod quorum;
mod racks;
mod reassignments;
mod security;
mod seeded;
mod slo_plausibility;
mod slo_references;
mod topics;
mod traced;

use crate::derived::effective::Effective;
use crate::derived::index::Index;
use crate::fault::TriggerEvent;
use crate::generate::swarm::least;
use crate::model::{Scenario, Work};
use crate::syntax::diagnostic::{Problems, Source, Spanned, Suggest, code};
use crate::syntax::document::Entry;
use context::Lint;

/// Reports everything that makes no sense for at least one seed.
pub(super) fn lint(scenario: &Scenario, root: &[Entry], problems: &mut Problems, source: &Source) {
    once(scenario, problems, source);
    Lint { scenario, problems, source, starts: Vec::new() }.check_allowances();
    Lint { scenario, problems, source, starts: Vec::new() }.properties(root);
    Lint { scenario, problems, source, starts: Vec::new() }.check_assignments(root);
    avro::check_values(scenario, root, problems);
    seeded::check_chaos(scenario, problems);
    seeded::check_swarm(scenario, problems);
    if scenario.swarm.is_empty() || problems.has_errors() {
        return;
    }
    // Everything that the file names must exist for every seed.
    let before = problems.list.len();
    once(&least(scenario), problems, source);
    for mut problem in problems.list.split_off(before) {
        if !problems.list.iter().any(|known| known.place == problem.place && known.code == problem.code) {
            problem.note("this applies to seeds that pick the smallest values in [swarm]");
            problems.list.push(problem);
        }
    }
}

/// Reports what the last fault names and the scenario lacks.
pub(super) fn last_fault(scenario: &Scenario, problems: &mut Problems, source: &Source) {
    Lint { scenario, problems, source, starts: Vec::new() }.fault(scenario.faults.len() - 1);
}

/// The same for an event.
pub(super) fn event(scenario: &Scenario, event: &Spanned<TriggerEvent>, problems: &mut Problems, source: &Source) {
    Lint { scenario, problems, source, starts: Vec::new() }.event(event);
}

/// Reports programs that do not fit the rest of the scenario.
pub(super) fn programs(scenario: &Scenario, problems: &mut Problems, source: &Source) {
    Lint { scenario, problems, source, starts: Vec::new() }.check_programs();
}

fn once(scenario: &Scenario, problems: &mut Problems, source: &Source) {
    let mut lint = Lint { scenario, problems, source, starts: scenario.phase_starts() };
    let index = Index::of(scenario);
    lint.check_cluster();
    lint.check_topics();
    lint.check_loads(&index);
    for load in &scenario.loads {
        lint.clients(load, &index);
    }
    lint.racks();
    lint.check_programs();
    lint.security();
    lint.check_consumed_topics_have_records(&index);
    lint.phases();
    lint.pacing();
    lint.check_machines();
    lint.faults();
    lint.check_focus();
    lint.check_final_leader();
    lint.check_broker_counts();
    lint.check_reassignment_phases();
    lint.check_quorum();
    lint.check_contradictions();
    for slo in &scenario.expect.slo {
        lint.check_slo_references(slo);
        lint.check_slo_plausibility(slo);
    }
    lint.reach();
    lint.check_traced();
}

impl Lint<'_> {
    pub(super) fn check_cluster(&mut self) {
        let hosts = self.scenario.cluster.hosts();
        for host in self.scenario.cluster.host_config.keys() {
            if !hosts.contains(host) {
                // `racks` may name it instead.
                let table = format!("config_{host}");
                let span = self.find(if self.source.text.contains(&table) { &table } else { host });
                self.no_such_host(host, span);
            }
        }
        for host in self.scenario.hardware.hosts.keys() {
            if !hosts.contains(host) {
                let span = self.find(&format!("hardware.{host}"));
                self.no_such_host(host, span);
            }
        }
    }

    pub(super) fn check_topics(&mut self) {
        let brokers = self.scenario.cluster.brokers;
        let effective = Effective::of(self.scenario);
        for topic in &self.scenario.topics {
            let replicas = topic.replicas.value;
            if replicas > brokers {
                const DEFAULT: &str = "default.replication.factor";
                let is_default = self.scenario.cluster.config.get(DEFAULT) == Some(&replicas.to_string());
                let note =
                    is_default.then(|| format!("`{DEFAULT}` is {replicas}; `--brokers N` sets the broker count"));
                self.problems
                    .error(
                        code::TOO_FEW_BROKERS,
                        topic.replicas.span.clone(),
                        format!(
                            "topic `{}` has {replicas} replicas, but the cluster has only {}",
                            topic.name.value,
                            wording::counted(brokers, "broker")
                        ),
                    )
                    .label("each replica needs a broker of its own")
                    .notes
                    .extend(note);
            }
            let min_isr = effective.min_isr(topic);
            if min_isr == replicas && brokers > 1 && !self.scenario.is_drawn() {
                let title = format!(
                    "topic `{}` tolerates no broker failure: its replication factor equals min.insync.replicas \
                     ({replicas})",
                    topic.name.value
                );
                self.problems
                    .warning(code::NO_RESERVE, topic.replicas.span.clone(), title)
                    .label("restarting any replica blocks producers with acks=all; add a replica");
            }
            if min_isr > replicas && replicas <= brokers {
                // Kafka uses the smaller one of the two, so this is valid, but it was hardly intended.
                self.problems
                    .warning(
                        code::NEVER_ACKNOWLEDGED,
                        topic.replicas.span.clone(),
                        format!(
                            "min.insync.replicas {min_isr} of topic `{}` exceeds its replication factor",
                            topic.name.value
                        ),
                    )
                    .label("the replication factor applies instead, so every replica must be in sync");
            }
        }
    }

    pub(super) fn check_loads(&mut self, index: &Index<'_>) {
        let has_echo = !self.scenario.needs_cluster();
        let hosts = self.scenario.cluster.hosts();
        for load in &self.scenario.loads {
            match &load.work {
                Work::Produce(produce) => {
                    self.topic_of_load(&produce.topic, index);
                    if let Some(mbit_s) = self.scenario.hardware.link.mbit_s {
                        let mbit = produce.pace.record.saturating_mul(produce.pace.rate) / 1_000 * 8 / 1_000_000;
                        if mbit > mbit_s {
                            self.problems
                                .warning(
                                    code::LINK_TOO_SLOW,
                                    load.name.span.clone(),
                                    format!("this load sends {mbit} Mbit/s, but a link carries only {mbit_s} Mbit/s"),
                                )
                                .label("the link can never keep up");
                        }
                    }
                }
                Work::Consume { .. } => {
                    for topic in load.consumed_topics().chain(load.written()).chain(load.dead_letter_topic()) {
                        self.topic_of_load(topic, index);
                    }
                }
                Work::Fuzzer { .. } => {}
                Work::Echo { from, to, .. } => {
                    for host in [from, to] {
                        if !hosts.contains(&host.value) {
                            self.no_such_host(&host.value, host.span.clone());
                        }
                    }
                }
            }
            if has_echo && !matches!(load.work, Work::Echo { .. }) {
                self.problems
                    .error(
                        code::NOT_TOGETHER,
                        load.name.span.clone(),
                        "echo loads run without a Kafka cluster, but this load needs one",
                    )
                    .label("use two separate scenarios");
            }
        }
    }

    pub(super) fn topic_of_load(&mut self, topic: &Spanned<String>, index: &Index<'_>) {
        if index.topic(&topic.value).is_none() {
            self.no_such_topic(&topic.value, topic.span.clone(), "");
        }
    }

    pub(super) fn phases(&mut self) {
        for (index, phase) in self.scenario.phases.iter().enumerate() {
            if self.scenario.phases[..index].iter().any(|other| other.name.value == phase.name.value) {
                self.problems.error(
                    code::NAMED_TWICE,
                    phase.name.span.clone(),
                    format!("duplicate phase name `{}`", phase.name.value),
                );
            }
            for load in phase.pause.iter().chain(&phase.resume) {
                if !self.scenario.loads.iter().any(|known| known.name.value == load.value) {
                    let known: Vec<&str> = self.scenario.loads.iter().map(|load| load.name.value.as_str()).collect();
                    self.problems
                        .error(code::NO_SUCH_LOAD, load.span.clone(), format!("there is no load `{}`", load.value))
                        .suggest(&load.value, "loads", known);
                }
            }
            if phase.pacing.until_rolled && !self.scenario.faults.iter().any(|fault| phase.begins_roll(fault)) {
                self.problems
                    .error(
                        code::NOT_TOGETHER,
                        phase.name.span.clone(),
                        "`until = \"rolled\"` has no `roll` to wait for",
                    )
                    .label(format!("no `roll` has `at = \"{}\"`", phase.name.value));
            }
            if phase.until_no_lag && !self.scenario.loads.iter().any(|load| load.consumed().is_some()) {
                self.problems
                    .error(
                        code::VACUOUS_SLO,
                        phase.name.span.clone(),
                        "no load consumes, so there is no lag to wait for",
                    )
                    .label("remove `until`");
            }
        }
    }

    pub(super) fn reach(&mut self) {
        for reach in &self.scenario.expect.reach {
            if let Some(topic) = &reach.topic {
                let place = self.inside(&reach.text.span, topic);
                self.partition(topic, reach.partition, place);
            }
        }
    }
}
