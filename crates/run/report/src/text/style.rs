//! The colours of text in a terminal.

use anstyle::AnsiColor;

/// How a report is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Style {
    pub colour: bool,
    /// Whether to show all details (`-v`), such as service times, every check and the coverage probes.
    pub verbose: bool,
}

impl Style {
    /// Each line gets its own colour codes, so that a screen can leave out or clip any line.
    fn paint(self, look: anstyle::Style, text: &str) -> String {
        if !self.colour {
            return text.to_owned();
        }
        Vec::from_iter(text.split('\n').map(|line| format!("{look}{line}{look:#}"))).join("\n")
    }

    pub(crate) fn bold(self, text: &str) -> String {
        self.paint(anstyle::Style::new().bold(), text)
    }

    pub(crate) fn good(self, text: &str) -> String {
        self.paint(AnsiColor::Green.on_default(), text)
    }

    pub(crate) fn bad(self, text: &str) -> String {
        self.paint(AnsiColor::Red.on_default().bold(), text)
    }

    pub(crate) fn dim(self, text: &str) -> String {
        self.paint(anstyle::Style::new().dimmed(), text)
    }
}
