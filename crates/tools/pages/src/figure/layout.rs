//! Turns the panels of a figure into the sections of a chart, and explains their symbols in the caption.

use collections::SortedSet;
use report::chart::layout::stack;

use super::model::{Figure, Panel, XAxis};
use super::{bars, lines};

impl Figure {
    pub fn svg(&self) -> String {
        let sections = self.panels.iter().map(|panel| match &panel.x {
            XAxis::Categories(names) => bars::section(panel, names),
            XAxis::Values(_) | XAxis::Metric(_) => lines::section(panel),
        });
        stack(&self.title, sections.collect(), &[self.explain_symbols(), self.caption.clone()].concat())
    }

    /// The notes that explain the arrows and crosses of line panels. Bar panels need none, because their labels say the
    /// same in words.
    fn explain_symbols(&self) -> Vec<String> {
        let with_lines = self.panels.iter().filter(|panel| !matches!(panel.x, XAxis::Categories(_)));
        let points = Vec::from_iter(with_lines.flat_map(Panel::points));
        let mut notes = Vec::new();
        if points.iter().filter_map(|point| point.y).any(|y| y.median.is_lower_bound) {
            notes.push("Arrow: a lower bound, because the run ended before the value was known".to_owned());
        }
        let problems = SortedSet::from_iter(points.iter().filter_map(|point| point.problem));
        if !problems.is_empty() {
            notes.push(format!("Red cross: {}", Vec::from_iter(problems).join(" or ")));
        }
        notes
    }
}
