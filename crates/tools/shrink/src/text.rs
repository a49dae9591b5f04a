//! Reads and writes the texts of plans.

use scenario::Scenario;

/// Lines that begin like this stay in a file even if they say a default. Those with a blank are items of a list.
const ESSENTIAL: [&str; 4] = ["safety", "timers", "acks", " "];

/// The plan of a text, if it has no errors.
pub(crate) fn parse(text: &str) -> Option<Scenario> {
    scenario::read("plan.toml", text.as_bytes(), &[]).ok().map(|reading| reading.scenario)
}

/// The file of a plan, below a line for each comment. It leaves out each line that says a default.
pub fn file_text(plan: &Scenario, comments: &[String]) -> String {
    let resolved = plan.resolved();
    let mut lines: Vec<&str> = resolved.lines().collect();
    for index in (0..lines.len()).rev() {
        if lines[index].is_empty() || ESSENTIAL.iter().any(|start| lines[index].starts_with(start)) {
            continue;
        }
        let line = lines.remove(index);
        let is_same = parse(&lines.join("\n")).is_some_and(|without| without.resolved() == resolved);
        if !is_same {
            lines.insert(index, line);
        }
    }
    lines.dedup_by(|next, line| next.is_empty() && line.is_empty());

    let mut text = String::new();
    for comment in comments {
        text.push_str(&format!("# {}\n", comment.replace(char::is_control, " ")));
    }
    text.push_str(&lines.join("\n").replace(", measure = true }", " }"));
    text.push('\n');
    text
}

/// The plan with another text in place of a whole word in its faults: a host, or a partition. `only` is the index of
/// one fault; without it, the final leader is renamed too. `None` if that gives no valid scenario.
pub(crate) fn renamed(plan: &Scenario, only: Option<usize>, names: &[(&str, &str)]) -> Option<Scenario> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && !"-_/.".contains(letter);
    let mut text = String::new();
    let mut next_fault = 0;
    for line in plan.resolved().split_inclusive('\n') {
        let mut is_meant = only.is_none() && line.starts_with("final_leader = ");
        if line.starts_with("  { at = ") {
            is_meant = only.is_none_or(|only| only == next_fault);
            next_fault += 1;
        }
        if !is_meant {
            text.push_str(line);
            continue;
        }
        for piece in line.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            match names.iter().find(|(old, _)| *old == word) {
                Some((_, new)) => text.push_str(new),
                None => text.push_str(word),
            }
            text.push_str(&piece[word.len()..]);
        }
    }
    parse(&text)
}
