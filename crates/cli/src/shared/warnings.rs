//! Shortens the warnings about a scenario to a few lines, which follow the answer.

use report::layout::{WIDTH, clip, paragraph};
use scenario::{Omission, Problems, Source, code};
use wording::counted;

const MAX_TITLE_LINES: usize = 3;
const MAX_TITLE_WIDTH: usize = 220;

#[derive(Default)]
pub struct DeferredWarnings {
    titles: Vec<Title>,
    /// The warnings that have no title in the list.
    omitted: usize,
}

struct Title {
    lines: Vec<String>,
    /// The settings that the warning lists.
    settings: Vec<String>,
}

impl DeferredWarnings {
    pub fn add(&mut self, problems: &Problems, source: &Source) {
        for problem in &problems.list {
            let rendered = Problems { list: vec![problem.clone()] }.render(source, false);
            let mut text = rendered.lines().next().unwrap_or_default().to_owned();
            let mut settings = Vec::new();
            // The user must know which settings were ignored or overridden. The first note of the warning names them.
            if [code::UNKNOWN_PROPERTY, code::REPLACED].contains(&problem.code)
                && let Some(names) = problem.notes.first()
            {
                text.push_str(&format!(": {names}"));
                settings.extend(names.split(", ").map(str::to_owned));
            }

            let title = paragraph("", &clip(&text, MAX_TITLE_WIDTH));
            self.titles.push(Title { lines: title.lines().map(|line| clip(line, WIDTH)).collect(), settings });
        }
    }

    /// Only counts the warnings about settings that the answer names itself.
    pub fn omit_named(&mut self, omissions: &[Omission]) {
        let is_named = |setting: &String| omissions.iter().any(|omission| omission.items.contains(setting));
        let is_repeated = |title: &mut Title| !title.settings.is_empty() && title.settings.iter().all(is_named);
        self.omitted += self.titles.extract_if(.., is_repeated).count();
    }

    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut omitted = self.omitted;
        for title in &self.titles {
            if lines.len() + title.lines.len() <= MAX_TITLE_LINES {
                lines.extend_from_slice(&title.lines);
            } else {
                omitted += 1;
            }
        }

        if omitted > 0 {
            lines.push(format!("{} not shown; `simctl check` and -v explain all", counted(omitted, "warning")));
        } else if !lines.is_empty() {
            lines.push("`simctl check` and -v show the position and a suggestion".to_owned());
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_properties_are_named_and_further_warnings_are_counted() {
        let source = Source { path: "s.toml".into(), text: "a = 1".into(), sets_from: 5 };
        let mut problems = Problems::default();
        for _ in 0..5 {
            problems.warning(code::UNKNOWN_PROPERTY, 0..1, "no effect").note("num.io.threads");
        }

        let mut warnings = DeferredWarnings::default();
        warnings.add(&problems, &source);
        let lines = warnings.lines();
        assert_eq!(lines[0], "warning[S030]: no effect: num.io.threads");
        assert!(lines.len() == 4 && lines[3].starts_with("2 warnings not shown"), "{lines:?}");

        warnings.omit_named(&[Omission { label: "ignored", items: vec!["num.io.threads".to_owned()] }]);
        assert!(warnings.lines()[0].starts_with("5 warnings not shown"));
    }
}
