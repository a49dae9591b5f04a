//! Faults that name something that does not exist, or that begin too late.

use std::ops::Range;

use crate::fault::{Action, At, Awaited, Clients, FaultLine, Heal, Senders, TriggerEvent};
use crate::lint::context::{Lint, terms};
use crate::syntax::diagnostic::{Spanned, Suggest, code};
use crate::syntax::document::within;
use crate::syntax::reach::EventTerm;
use crate::syntax::term::NodeTerm;
use crate::syntax::units;

impl Lint<'_> {
    pub(super) fn faults(&mut self) {
        let end = self.starts.last().copied().unwrap_or_default();
        let measured =
            self.scenario.phases.iter().rposition(|phase| phase.measure).map_or(0, |last| self.starts[last + 1]);
        for (index, fault) in self.scenario.faults.iter().enumerate() {
            self.fault(index);
            let word = fault.action.word();
            let Some(begins) = self.begins(fault) else { continue };
            let seconds = units::show_duration(begins);
            if begins >= end {
                self.problems
                    .error(
                        code::AFTER_THE_END,
                        fault.span.clone(),
                        format!("{word} at {seconds} is scheduled after the end of the run"),
                    )
                    .label(format!("the last phase ends at {}", units::show_duration(end)));
            } else if begins >= measured && !matches!(fault.action, Action::Heal(_)) {
                self.problems.warning(
                    code::AFTER_THE_LAST_MEASURED,
                    fault.span.clone(),
                    format!(
                        "{word} at {seconds} is after the last measured phase (ends {}), so it cannot affect any \
                         metric",
                        units::show_duration(measured)
                    ),
                );
            }
        }
    }

    /// Checks what a fault names.
    pub(super) fn fault(&mut self, index: usize) {
        let fault = &self.scenario.faults[index];
        if self.scenario.faults[..index].iter().any(|other| other.label == fault.label) {
            self.problems
                .error(code::NAMED_TWICE, fault.span.clone(), format!("duplicate fault label `{}`", fault.label))
                .label("give this fault a unique `label`");
        }
        if let At::Phase(phase, _) = &fault.at.value
            && !self.scenario.phases.iter().any(|known| known.name.value == *phase)
        {
            let text = self.source.text[fault.at.span.clone()].trim_matches(['"', '\'']).to_owned();
            let place = within(&fault.at.span, 0..phase.len(), &text, self.source);
            self.no_such_phase(phase, place, "fault");
        }
        for (term, span) in terms(&fault.action) {
            let clients = match fault.action.traits().clients {
                Clients::None => Vec::new(),
                Clients::All => self.scenario.client_hosts(),
                Clients::Killable => self.scenario.mortal_hosts(),
                Clients::Rollable => self.scenario.rollable_hosts(),
                Clients::Services => self.scenario.server_hosts(),
                Clients::OnlyWorkloads => {
                    self.client(term, span);
                    continue;
                }
            };
            self.term(term, span, clients);
        }
        if let Action::Heal(Heal::Label(label)) = &fault.action
            && !self.scenario.faults.iter().any(|known| known.label == label.value)
        {
            self.no_such_label(label.value.as_str(), label.span.clone());
        }
        self.check_trigger(fault);
        self.check_details(fault);
        self.check_directories(fault);
        self.check_forced_errors(fault);
        self.security_fault(fault);
        self.identity(fault);
        self.voter_fault(fault);
        self.check_topic_change(fault);
        self.check_reassignment(fault);
    }

    /// Checks the event that a fault follows, and who means its host.
    fn check_trigger(&mut self, fault: &FaultLine) {
        let event = fault.on.as_ref().map(|on| &on.event);
        if let Some(event) = event {
            self.event(event);
        }
        let has_host = matches!(event, Some(Spanned { value: TriggerEvent::Reached(it), .. }) if it.kind.has_host());
        if let Some((_, span)) = terms(&fault.action).into_iter().find(|(term, _)| term.is_there() && !has_host) {
            self.problems
                .error(
                    code::NOT_TOGETHER,
                    span,
                    "the target `there` needs an `on` event that happens on a specific host",
                )
                .label("for example `on = \"truncated(orders/0)\"`");
        }
    }

    pub(super) fn event(&mut self, Spanned { value: event, span }: &Spanned<TriggerEvent>) {
        match event {
            TriggerEvent::Struck(label) => {
                let other = self.scenario.faults.iter().find(|known| known.label == *label);
                let place = self.inside(span, label);
                match other {
                    None => self.no_such_label(label, place),
                    Some(other) if other.action.before_link().is_empty() => {
                        self.problems
                            .error(code::NOT_TOGETHER, place, format!("`{label}` is not a message fault"))
                            .label("expected a `late_message`, `lost_message` or `force_error` fault");
                    }
                    Some(_) => {}
                }
            }
            TriggerEvent::Reached(EventTerm { topic: Some(topic), partition, .. }) => {
                let place = self.inside(span, topic);
                self.partition(topic, *partition, place);
            }
            TriggerEvent::Reached(_) => {}
        }
    }

    /// Checks the partitions and groups that the further keys of a fault name.
    fn check_details(&mut self, fault: &FaultLine) {
        let details = &fault.details;
        if let Some(Spanned { value: (topic, partition), span }) = &details.of {
            self.partition(topic, Some(*partition), span.clone());
        }
        let Some(Spanned { value: until, span }) = &details.until else { return };
        match &until.state {
            Awaited::NextEpoch(role) | Awaited::SecondEpoch(role) | Awaited::Returned(role) => {
                self.term(role, span.clone(), Vec::new())
            }
            Awaited::NextGeneration(group) => {
                self.term(&NodeTerm::Coordinator(group.clone()), span.clone(), Vec::new())
            }
            Awaited::Event(EventTerm { topic: Some(topic), partition, .. }) => {
                self.partition(topic, *partition, self.inside(span, topic));
            }
            _ => {}
        }
    }

    /// Checks whose requests get forced errors.
    fn check_forced_errors(&mut self, fault: &FaultLine) {
        let Action::ForceError(forced) = &fault.action else { return };
        let link = &forced.requests.link;
        for sender in &link.value.from {
            let load =
                self.scenario.client_on(&sender.to_string()).map(|(load, _)| &self.scenario.loads[usize::from(load)]);
            let is_client = matches!(sender, NodeTerm::Host(host) if !self.scenario.cluster.hosts().contains(host));
            let others = if is_client { Senders::Nodes } else { Senders::Clients };
            let why = match forced.requests.apis.iter().find(|api| Senders::of(**api) == others) {
                _ if load.is_some_and(|load| load.fuzzer().is_some()) => {
                    "a protocol fuzzer would report the injected error as a broker bug".to_owned()
                }
                Some(api) if is_client => format!("only nodes send {api}"),
                Some(api) => format!("only clients send {api}"),
                None => continue,
            };
            self.problems
                .error(
                    code::NOT_TOGETHER,
                    link.span.clone(),
                    format!("`force_error` cannot be applied to these requests from `{sender}`"),
                )
                .label(why);
        }
    }

    /// Checks the host of a client that is to do something.
    fn client(&mut self, term: &NodeTerm, span: Range<usize>) {
        let mut clients = self.scenario.client_hosts();
        clients.retain(|host| self.scenario.client_on(host).is_some());
        let name = term.to_string();
        if !clients.contains(&name) {
            let title = format!("`{name}` is not a workload client");
            self.problems.error(code::NO_SUCH_HOST, span, title).suggest(
                &name,
                "clients",
                clients.iter().map(String::as_str),
            );
        }
    }

    /// Checks a host term. `clients`: the hosts of clients that it may name.
    pub(super) fn term(&mut self, term: &NodeTerm, span: Range<usize>, clients: Vec<String>) {
        let mut hosts = self.scenario.cluster.hosts();
        let has_clients = |rack: &str| self.scenario.clients_in(rack).iter().any(|host| clients.contains(host));
        let empty_rack = term.rack().filter(|rack| self.scenario.cluster.rack(rack).is_empty() && !has_clients(rack));
        hosts.extend(clients);
        for host in term.hosts() {
            if !hosts.iter().any(|known| known == host) {
                let place = self.inside(&span, host);
                self.no_such_host(host, place);
            }
        }
        if let Some((topic, partition)) = term.partition() {
            let place = self.inside(&span, topic);
            self.partition(topic, Some(partition), place);
        }
        if let Some(rack) = empty_rack {
            let place = self.inside(&span, rack);
            let known = self.scenario.cluster.racks();
            self.problems.error(code::NO_SUCH_HOST, place, format!("`cluster.racks` has no rack `{rack}`")).suggest(
                rack,
                "racks",
                known.keys().map(String::as_str),
            );
        }
        // The groups of a program are known only when it runs.
        if let Some(group) = term.group()
            && self.scenario.programs.is_empty()
            && !self.scenario.group_names().any(|known| known == group)
        {
            let place = self.inside(&span, group);
            let known: Vec<&str> = self.scenario.group_names().map(String::as_str).collect();
            let title = format!("no load uses the group `{group}`");
            self.problems.error(code::NO_SUCH_LOAD, place, title).suggest(group, "groups", known);
        }
        if !self.scenario.needs_cluster() && (term.partition().is_some() || *term == NodeTerm::Controller) {
            self.problems
                .error(
                    code::NOT_TOGETHER,
                    span,
                    format!("`{term}` needs a Kafka cluster, but echo loads run without one"),
                )
                .label("use a host name");
        }
    }
}
