//! Shortens a list of messages to a fixed number of terminal lines.

use report::{columns, words_of, wrap};

const WIDTH: usize = 100;

/// The first `items` that fit into `max_lines`, which must be at least 2. Only the first line has the `label`.
pub fn excerpt(label: &str, items: &[String], max_lines: usize) -> Vec<String> {
    let indent = " ".repeat(label.len());
    let mut lines = Vec::new();
    for (index, item) in items.iter().enumerate() {
        let mut wrapped = wrap(if index == 0 { label } else { &indent }, &words_of(item), " ", WIDTH - 2);
        let remaining = items.len() - index;
        let room = max_lines - lines.len() - usize::from(remaining > 1);
        if wrapped.len() > room {
            if index > 0 {
                lines.push(format!("{indent}and {remaining} more"));
                break;
            }
            wrapped.truncate(room);
            wrapped[room - 1].push('…');
        }

        for (row, line) in wrapped.iter().enumerate() {
            lines.push(clip(&format!("{}{line}", if row == 0 { "" } else { "  " })));
        }
    }
    lines
}

/// Cuts a line that is wider than the screen.
pub fn clip(line: &str) -> String {
    if columns::truncate(line, WIDTH) == line {
        return line.to_owned();
    }
    format!("{}…", columns::truncate(line, WIDTH - 1))
}
