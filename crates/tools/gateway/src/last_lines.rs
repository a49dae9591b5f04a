//! The end of a process's output, for the message about its exit.

use std::collections::VecDeque;

/// So many lines, each with so many characters, are kept.
const MAX_LINES: usize = 5;
const MAX_LINE_CHARS: usize = 300;

#[derive(Default)]
pub struct LastLines {
    lines: VecDeque<String>,
    is_in_stack_trace: bool,
    is_in_goroutine: bool,
}

impl LastLines {
    /// Takes whole lines. Java and Node print the frames of a stack behind the error, and Node then prints the error's
    /// fields. They would push the error out, so all that is indented from the first frame on is left out. So are the
    /// stacks of a Go panic.
    pub fn add(&mut self, lines: &str) {
        for line in lines.lines().filter(|line| !line.trim().is_empty()) {
            let is_indented = line.starts_with([' ', '\t']);
            let is_frame = is_indented && line.trim_start().starts_with("at ");
            self.is_in_stack_trace = is_frame || self.is_in_stack_trace && (is_indented || line == "}");
            let is_go_frame = is_indented || line.ends_with(')') || line.starts_with("created by ");
            self.is_in_goroutine =
                line.starts_with("goroutine ") && line.ends_with("]:") || self.is_in_goroutine && is_go_frame;
            if self.is_in_stack_trace || self.is_in_goroutine {
                continue;
            }

            if self.lines.len() == MAX_LINES {
                self.lines.pop_front();
            }
            self.lines.push_back(line.chars().take(MAX_LINE_CHARS).collect::<String>().replace(char::is_control, " "));
        }
    }

    /// The oldest first.
    pub fn to_vec(&self) -> Vec<String> {
        self.lines.iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_outlasts_its_frames_and_fields() {
        let mut last = LastLines::default();
        last.add("    ^\n\nError: connect ECONNREFUSED\n    at connect (node:net:1:2)\n");
        last.add("    at main (app.js:3:4) {\n  errno: -111,\n  port: 5432\n}\n\nNode.js v20.20.2\n");
        assert_eq!(last.to_vec(), ["    ^", "Error: connect ECONNREFUSED", "Node.js v20.20.2"]);
    }

    #[test]
    fn a_go_panic_outlasts_its_stacks() {
        let mut last = LastLines::default();
        last.add("panic: nil map\n\ngoroutine 15 [running]:\nmain.(*Sink).Call(0x1)\n\t/app/sink.go:42 +0x314\n");
        last.add("created by main.main in goroutine 1\n\t/app/main.go:9 +0xf6\nexit status 2\n");
        assert_eq!(last.to_vec(), ["panic: nil map", "exit status 2"]);
    }
}
