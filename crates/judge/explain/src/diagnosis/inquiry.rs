//! Follows the thing that broke: finds its first wrong step, and the lines of its life that lead there.

use report::story_time;
use transcript::Moment;

use super::clues::{Clues, Kind};
use super::life::Life;
use super::line::{self, Class, Line};
use super::scene::{SECOND, Scene};
use super::waits::Standstill;
use super::wrong;
use super::wrong::step::Wrong;
use crate::focus::{Focus, GROUP, TRANSACTION};

/// The lines that a story has of a whole life.
const LIFE_LINES: usize = 16;
/// Those that it has of the messages before a step that a check has named.
const STEP_LINES: usize = 5;

pub struct Inquiry<'a> {
    scene: &'a Scene<'a>,
    pub clues: Clues,
    group: Option<Focus>,
    transaction: Option<Focus>,
    /// When the failure showed, unless only the end of the run shows it.
    shown: Option<Moment>,
    standstill: Standstill,
}

pub struct Findings {
    pub evidence: Vec<(String, String)>,
    pub lines: Vec<Line>,
    /// A wrong step that the check does not know.
    pub wrong: Option<Moment>,
    /// The moment that matters most.
    pub at: Moment,
}

impl<'a> Inquiry<'a> {
    pub fn new(scene: &'a Scene<'a>, clues: Clues, shown: Option<Moment>) -> Self {
        let focus = |label, name: &Option<String>| Some(Focus::named(label, name.as_ref()?, scene.transcript));
        let (group, transaction) = (focus(GROUP, &clues.group), focus(TRANSACTION, &clues.transaction));
        Self { scene, clues, group, transaction, shown, standstill: Standstill::default() }
    }

    fn end(&self) -> Moment {
        self.shown.unwrap_or(Moment::end_of(self.scene.result.virtual_ns))
    }

    /// Finds who waits. With `follows_laggard` the story is that of the host for which the others may wait.
    pub fn look_at_standstill(&mut self, follows_laggard: bool) {
        let partition = self.clues.partition.clone().map(Focus::partition);
        let stuck: Vec<&Focus> = self.group.iter().chain(&self.transaction).chain(&partition).collect();
        self.standstill = Standstill::of(self.scene, &stuck, self.end());
        if let Some((host, log)) = self.standstill.laggard.take().filter(|_| follows_laggard) {
            (self.clues.hosts, self.clues.partition) = (vec![host], Some(log));
        }
    }

    pub fn findings(&mut self) -> Findings {
        let Standstill { evidence: waits, lines, stops, .. } = std::mem::take(&mut self.standstill);
        let (scene, clues, end) = (self.scene, &self.clues, self.end());
        let (group, transaction) = (self.group.as_ref(), self.transaction.as_ref());
        // The time of a client's failure may be that of its request.
        let until = if end.id() > 0 { end } else { Moment::end_of(end.at_ns + SECOND) };
        let wrong = (clues.kind != Kind::Step).then(|| wrong::first(scene, clues, group, transaction, until));
        let wrong = wrong.flatten().or(stops.into_iter().next());
        let mut anchors: Vec<Moment> =
            wrong.iter().map(|it| &it.line).chain(lines.iter().take(2)).map(|it| it.at).collect();
        // Times in evidence are rounded.
        anchors.extend(self.shown.into_iter().chain(clues.times.iter().map(|at_ns| Moment::end_of(at_ns + 1_000_000))));
        let mut life = Life { scene, clues, lines };
        life.gather(group, transaction);
        let mut lines = life.lines;
        if anchors.is_empty() {
            anchors.extend(lines.iter().filter(|line| line.class == Class::Pinned).map(|line| line.at).take(3));
            anchors.push(end);
        }
        lines.retain(|line| line.at.at_ns <= until.at_ns || line.class == Class::Pinned);
        lines.extend(wrong.iter().flat_map(|it| [&it.line].into_iter().chain(&it.against)).cloned());
        let mut evidence = Vec::new();
        for (label, name, focus) in [(GROUP, &clues.group, group), (TRANSACTION, &clues.transaction, transaction)] {
            let Some((name, focus)) = name.as_ref().zip(focus) else { continue };
            let field = format!("{label} {name}");
            lines.iter_mut().for_each(|line| line.omit(&field));
            let log = focus.logs.first().map_or(String::new(), |log| format!(", whose records are in {log}"));
            evidence.push(("about".to_owned(), field + &log));
        }
        evidence.extend(waits);
        if let Some(Wrong { line, why, .. }) = &wrong {
            evidence.push(("wrong".to_owned(), format!("at {} {} {why}", story_time(line.at.at_ns), line.host)));
        }
        let lines = line::choose(lines, &anchors, if clues.has_life() { LIFE_LINES } else { STEP_LINES });
        Findings { evidence, lines, wrong: wrong.map(|it| it.line.at), at: anchors[0] }
    }
}
