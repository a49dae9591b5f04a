//! Shortens the warnings about a scenario to a few lines, which follow the answer.

use history::counted;
use scenario::{Problems, Source};

use crate::shared::answers::screen::paragraph;

const MAX_TITLE_LINES: usize = 3;

#[derive(Default)]
pub struct DeferredWarnings {
    title_lines: Vec<String>,
    omitted: usize,
}

impl DeferredWarnings {
    pub fn add(&mut self, problems: &Problems, source: &Source) {
        for problem in &problems.list {
            let rendered = Problems { list: vec![problem.clone()] }.render(source, false);
            let title = paragraph("", rendered.lines().next().unwrap_or_default());
            if self.title_lines.len() + title.len() <= MAX_TITLE_LINES {
                self.title_lines.extend(title);
            } else {
                self.omitted += 1;
            }
        }
    }

    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.title_lines.clone();
        if self.omitted > 0 {
            lines.push(format!("{} not shown; `simctl check` and -v explain all", counted(self.omitted, "warning")));
        } else if !lines.is_empty() {
            lines.push("`simctl check` and -v show the position and a suggestion".to_owned());
        }
        lines
    }
}
