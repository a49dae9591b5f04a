//! Reports properties that are valid one by one, and with which the cluster cannot work, at the places that set them.

use std::ops::Range;

use collections::SortedSet;

use super::context::Lint;
use super::obstacles::{self, Obstacle};
use crate::generate::swarm::corners;
use crate::syntax::diagnostic::Severity;
use crate::syntax::document::Entry;
use crate::syntax::tree;

impl Lint<'_> {
    pub(super) fn properties(&mut self, root: &[Entry]) {
        let mut reported = SortedSet::new();
        for plan in corners(self.scenario).filter(|plan| plan.needs_cluster()) {
            for obstacle in obstacles::find(&plan) {
                // The seeds of a swarm may draw what makes little sense, as long as it works.
                let is_reported = obstacle.severity == Severity::Error || self.scenario.swarm.is_empty();
                let (span, is_drawn) = place(root, &obstacle);
                if !is_reported
                    || !reported.insert((
                        obstacle.severity,
                        obstacle.names.clone(),
                        span.as_ref().map(|span| span.start),
                    ))
                {
                    continue;
                }
                let Obstacle { code, severity, title, label, .. } = obstacle;
                let problem = match span {
                    Some(span) => self.problems.error(code, span, title),
                    None => self.problems.whole(code, title),
                };
                problem.severity = severity;
                problem.label(label);
                problem
                    .notes
                    .extend(is_drawn.then(|| "this applies to some of the values that [swarm] can pick".to_owned()));
            }
        }
    }
}

/// The last place that sets one of an obstacle's properties, so the command line if it does; and whether one is drawn.
fn place(root: &[Entry], obstacle: &Obstacle) -> (Option<Range<usize>>, bool) {
    let own: Vec<&str> = obstacle.table.iter().map(String::as_str).collect();
    let places = |from: &[&str]| {
        let paths = [&own[..], &["cluster", "config"]]
            .into_iter()
            .flat_map(|table| obstacle.names.iter().map(move |name| [from, table, &[name]].concat()));
        paths.filter_map(|path| Some(tree::find(root, &path)?.key_span.clone())).max_by_key(|span| span.start)
    };
    let drawn = places(&["swarm"]);
    (places(&[]).into_iter().chain(drawn.clone()).max_by_key(|span| span.start), drawn.is_some())
}
