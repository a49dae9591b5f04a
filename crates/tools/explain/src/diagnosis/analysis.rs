//! Analyses the subject of a failure: finds its first violation, and selects the lines of its history that lead there.

use std::time::Duration;

use protocol::run_time::Time;
use report::story_time;
use transcript::Moment;

use super::affected::Affected;
use super::candidates::Candidates;
use super::first_violation;
use super::first_violation::step::FirstViolation;
use super::line::{self, Line, LineClass};
use super::run_index::{RunIndex, end_of, time};
use super::stall::Stall;
use super::subject::{EVIDENCE_TIME_PRECISION, Kind, Subject};
use crate::focus::{Focus, GROUP, TRANSACTION};

/// The number of lines that a failure timeline takes from the subject's whole history.
const HISTORY_LINES: usize = 16;
/// The number of lines that it takes instead if a check has already named the violating event.
const KNOWN_STEP_LINES: usize = 5;
/// At most this many lines of a stall serve as anchors, near which other lines are preferred.
const MAX_STALL_ANCHORS: usize = 2;
/// If no other anchor is known, this many of the pinned lines serve as anchors.
const MAX_PINNED_ANCHORS: usize = 3;
/// The time of a client's failure may be the time of its request. The response is assumed to follow within this time.
pub(crate) const MAX_RESPONSE_TIME: Duration = Duration::from_secs(1);

/// The state of the analysis of one failure.
pub struct Analysis<'a> {
    run: &'a RunIndex<'a>,
    pub subject: Subject,
    group: Option<Focus>,
    transaction: Option<Focus>,
    /// When the failure became visible. `None` if only the final state of the run shows it.
    noticed_at: Option<Moment>,
    stall: Stall,
    /// The response that violated a rule of the Kafka protocol, if the failure is about one.
    response: Option<FirstViolation>,
}

/// The result of an [`Analysis`].
pub struct Findings {
    /// Labelled texts for the evidence section of the report.
    pub evidence: Vec<(String, String)>,
    /// The lines for the failure timeline, the most important first.
    pub lines: Vec<Line>,
    /// The moment of a first violation that the analysis found and the check did not know.
    pub found_violation: Option<Moment>,
    /// The moment around which the failure timeline is built.
    pub at: Moment,
}

impl<'a> Analysis<'a> {
    pub fn new(run: &'a RunIndex<'a>, subject: Subject, noticed_at: Option<Moment>) -> Self {
        let focus = |label, name: &Option<String>| Some(Focus::named(label, name.as_ref()?, run.transcript));
        let group = focus(GROUP, &subject.group);
        let transaction = focus(TRANSACTION, &subject.transaction);
        Self { run, subject, group, transaction, noticed_at, stall: Stall::default(), response: None }
    }

    /// When the failure became visible, or else the end of the run.
    fn visible_at(&self) -> Moment {
        self.noticed_at.unwrap_or(Moment::end_of(self.run.result.measurements.counters.virtual_ns))
    }

    /// Takes the response that one of the subject's hosts read at `read_at` as a possible first violation. `why` says
    /// what is wrong with the response. Returns whether there is such a response.
    pub(crate) fn blame_response(&mut self, read_at: Time, why: &str) -> bool {
        for exchange in &self.run.transcript.exchanges {
            if let Some(response) = &exchange.response
                && response.read.is_some_and(|read| time(read) == read_at)
                && self.subject.hosts.iter().any(|host| **host == *exchange.from)
            {
                let why = format!("responds to the {} of {}: {why}", exchange.api, exchange.from);
                self.response =
                    Some(FirstViolation::new(Line::of_exchange(exchange, &[], LineClass::Pinned), why, None));
            }
        }
        self.response.is_some()
    }

    /// Finds which hosts wait for what. With `follows_lagging`, a replica that lags behind becomes the subject, because
    /// the other hosts may only be waiting for that replica.
    pub(crate) fn analyze_stall(&mut self, follows_lagging: bool) {
        let partition = self.subject.partition.clone().map(Focus::partition);
        let stuck: Vec<&Focus> = self.group.iter().chain(&self.transaction).chain(&partition).collect();
        self.stall = Stall::of(self.run, &stuck, self.visible_at());
        if follows_lagging && let Some((host, log)) = self.stall.lagging.take() {
            self.subject.hosts = vec![host];
            self.subject.partition = Some(log);
        }
    }

    /// Determines the logs and nodes that the failure affects at the moment `at`. `extra_hosts` are affected in
    /// addition to the subject's hosts.
    pub(crate) fn find_affected(&mut self, extra_hosts: &[&str], at: Moment) -> Affected {
        let coordinator_focuses = self.group.take().into_iter().chain(self.transaction.take()).collect();
        Affected::of(self.run, &self.subject, coordinator_focuses, extra_hosts, at)
    }

    /// Finds the first violation, and chooses the lines that lead to it. `is_checked_by_rule` says whether a rule
    /// checked the response itself, rather than the data that the response returned.
    pub fn conclude(&mut self, is_checked_by_rule: bool) -> Findings {
        let Stall { evidence: waits, lines, stopping_steps, .. } = std::mem::take(&mut self.stall);
        let run = self.run;
        let subject = &self.subject;
        let group = self.group.as_ref();
        let transaction = self.transaction.as_ref();
        let end = self.visible_at();
        let response = self.response.take();
        let until = if end.id() > 0 || response.is_some() { end } else { end_of(time(end) + MAX_RESPONSE_TIME) };

        let found_violation = if subject.kind == Kind::Step {
            None
        } else {
            first_violation::find(run, subject, group, transaction, until)
        };
        // A violation that a rule observed takes precedence over a heuristic one.
        let found_violation =
            if is_checked_by_rule { response.or(found_violation) } else { found_violation.or(response) };
        let found_violation = found_violation.or(stopping_steps.into_iter().next());

        // The anchors are the moments near which lines are preferred, the most important first.
        let mut anchors = Vec::new();
        if let Some(step) = &found_violation {
            anchors.push(step.line.at);
        }
        anchors.extend(lines.iter().take(MAX_STALL_ANCHORS).map(|line| line.at));
        anchors.extend(self.noticed_at);
        anchors.extend(subject.times.iter().map(|at| end_of(*at + EVIDENCE_TIME_PRECISION)));

        let mut candidates = Candidates { run, subject, lines };
        candidates.gather(group, transaction);
        let mut lines = candidates.lines;
        if anchors.is_empty() {
            anchors.extend(
                lines
                    .iter()
                    .filter(|line| line.class == LineClass::Pinned)
                    .map(|line| line.at)
                    .take(MAX_PINNED_ANCHORS),
            );
            anchors.push(end);
        }
        lines.retain(|line| time(line.at) <= time(until) || line.class == LineClass::Pinned);
        if let Some(step) = &found_violation {
            lines.push(step.line.clone());
            lines.extend(step.contradicted.clone());
        }

        // The evidence names the group and the transactional id once, so that the lines need not repeat them.
        let mut evidence = Vec::new();
        for (label, name, focus) in [(GROUP, &subject.group, group), (TRANSACTION, &subject.transaction, transaction)] {
            let (Some(name), Some(focus)) = (name, focus) else { continue };
            let field = format!("{label} {name}");
            for line in &mut lines {
                line.omit_field(&field);
            }
            let log = focus.logs.first().map_or(String::new(), |log| format!(", whose state is stored in {log}"));
            evidence.push(("about".to_owned(), field + &log));
        }
        evidence.extend(waits);
        if let Some(FirstViolation { line, why, .. }) = &found_violation {
            evidence.push(("wrong".to_owned(), format!("at {} {} {why}", story_time(line.at.at_ns), line.host)));
        }

        let lines =
            line::choose(lines, &anchors, if subject.needs_history() { HISTORY_LINES } else { KNOWN_STEP_LINES });
        Findings { evidence, lines, found_violation: found_violation.map(|it| it.line.at), at: anchors[0] }
    }
}
