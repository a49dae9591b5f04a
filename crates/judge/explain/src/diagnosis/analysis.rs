//! Follows the thing that broke: finds its first wrong step, and the lines of its history that lead there.

use report::story_time;
use transcript::Moment;

use super::candidates::Candidates;
use super::line::{self, Class, Line};
use super::run_index::{RunIndex, SECOND};
use super::stall::Stall;
use super::subject::{Kind, Subject};
use super::wrong_step;
use super::wrong_step::step::WrongStep;
use crate::focus::{Focus, GROUP, TRANSACTION};

/// The lines that a story has of the subject's whole history.
const HISTORY_LINES: usize = 16;
/// Those that it has of the messages before a step that a check has named.
const STEP_LINES: usize = 5;

pub struct Analysis<'a> {
    run: &'a RunIndex<'a>,
    pub subject: Subject,
    group: Option<Focus>,
    transaction: Option<Focus>,
    /// When the failure showed, unless only the end of the run shows it.
    shown: Option<Moment>,
    stall: Stall,
}

pub struct Findings {
    pub evidence: Vec<(String, String)>,
    pub lines: Vec<Line>,
    /// A wrong step that the check does not know.
    pub wrong: Option<Moment>,
    /// The moment that matters most.
    pub at: Moment,
}

impl<'a> Analysis<'a> {
    pub fn new(run: &'a RunIndex<'a>, subject: Subject, shown: Option<Moment>) -> Self {
        let focus = |label, name: &Option<String>| Some(Focus::named(label, name.as_ref()?, run.transcript));
        let (group, transaction) = (focus(GROUP, &subject.group), focus(TRANSACTION, &subject.transaction));
        Self { run, subject, group, transaction, shown, stall: Stall::default() }
    }

    fn end(&self) -> Moment {
        self.shown.unwrap_or(Moment::end_of(self.run.result.virtual_ns))
    }

    /// Finds who waits. With `follows_lagging` the story is that of the host for which the others may wait.
    pub fn look_at_stall(&mut self, follows_lagging: bool) {
        let partition = self.subject.partition.clone().map(Focus::partition);
        let stuck: Vec<&Focus> = self.group.iter().chain(&self.transaction).chain(&partition).collect();
        self.stall = Stall::of(self.run, &stuck, self.end());
        if let Some((host, log)) = self.stall.lagging.take().filter(|_| follows_lagging) {
            (self.subject.hosts, self.subject.partition) = (vec![host], Some(log));
        }
    }

    pub fn findings(&mut self) -> Findings {
        let Stall { evidence: waits, lines, stops, .. } = std::mem::take(&mut self.stall);
        let (run, subject, end) = (self.run, &self.subject, self.end());
        let (group, transaction) = (self.group.as_ref(), self.transaction.as_ref());
        // The time of a client's failure may be that of its request.
        let until = if end.id() > 0 { end } else { Moment::end_of(end.at_ns + SECOND) };
        let wrong = (subject.kind != Kind::Step).then(|| wrong_step::first(run, subject, group, transaction, until));
        let wrong = wrong.flatten().or(stops.into_iter().next());
        let mut anchors: Vec<Moment> =
            wrong.iter().map(|it| &it.line).chain(lines.iter().take(2)).map(|it| it.at).collect();
        // Times in evidence are rounded.
        anchors
            .extend(self.shown.into_iter().chain(subject.times.iter().map(|at_ns| Moment::end_of(at_ns + 1_000_000))));
        let mut candidates = Candidates { run, subject, lines };
        candidates.gather(group, transaction);
        let mut lines = candidates.lines;
        if anchors.is_empty() {
            anchors.extend(lines.iter().filter(|line| line.class == Class::Pinned).map(|line| line.at).take(3));
            anchors.push(end);
        }
        lines.retain(|line| line.at.at_ns <= until.at_ns || line.class == Class::Pinned);
        lines.extend(wrong.iter().flat_map(|it| [&it.line].into_iter().chain(&it.against)).cloned());
        let mut evidence = Vec::new();
        for (label, name, focus) in [(GROUP, &subject.group, group), (TRANSACTION, &subject.transaction, transaction)] {
            let Some((name, focus)) = name.as_ref().zip(focus) else { continue };
            let field = format!("{label} {name}");
            lines.iter_mut().for_each(|line| line.omit(&field));
            let log = focus.logs.first().map_or(String::new(), |log| format!(", whose records are in {log}"));
            evidence.push(("about".to_owned(), field + &log));
        }
        evidence.extend(waits);
        if let Some(WrongStep { line, why, .. }) = &wrong {
            evidence.push(("wrong".to_owned(), format!("at {} {} {why}", story_time(line.at.at_ns), line.host)));
        }
        let lines = line::choose(lines, &anchors, if subject.needs_history() { HISTORY_LINES } else { STEP_LINES });
        Findings { evidence, lines, wrong: wrong.map(|it| it.line.at), at: anchors[0] }
    }
}
