//! The colours of text in a terminal.
//!
//! `anstyle` would change the output, because it writes bold red as two escape sequences.

/// How a report is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Style {
    pub colour: bool,
    /// Whether to show all details (`-v`), such as service times, every check and the coverage probes.
    pub verbose: bool,
}

impl Style {
    /// Each line gets its own colour codes, so that a screen can leave out or clip any line.
    fn paint(self, code: &str, text: &str) -> String {
        if !self.colour {
            return text.to_owned();
        }
        Vec::from_iter(text.split('\n').map(|line| format!("\u{1b}[{code}m{line}\u{1b}[0m"))).join("\n")
    }

    pub(crate) fn bold(self, text: &str) -> String {
        self.paint("1", text)
    }

    pub(crate) fn good(self, text: &str) -> String {
        self.paint("32", text)
    }

    pub(crate) fn bad(self, text: &str) -> String {
        self.paint("1;31", text)
    }

    pub(crate) fn dim(self, text: &str) -> String {
        self.paint("2", text)
    }
}
