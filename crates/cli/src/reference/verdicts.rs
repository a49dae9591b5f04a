//! The page of verdict reasons and exit causes, made from the comments on their declarations.

use super::markdown::{inline, paragraph, table};

const REASONS: &str = include_str!("../../../run/report/src/verdict/reason.rs");
const EXIT_CAUSES: &str = include_str!("../../../base/runtime/src/fatal.rs");

/// A row for each documented variant of an enum: the two parts of its comment, before and after `separator`.
fn rows(source: &str, name: &str, separator: &str) -> Vec<Vec<String>> {
    let (_, body) = source.split_once(&format!("pub enum {name} {{")).expect("the declaration");
    let mut rows = Vec::new();
    let mut lines = Vec::new();
    for line in body.lines().take_while(|line| *line != "}") {
        if let Some(comment) = line.trim().strip_prefix("/// ") {
            lines.push(comment);
        } else if !lines.is_empty() {
            let comment = std::mem::take(&mut lines).join(" ");
            let (left, right) = comment.split_once(separator).unwrap_or_else(|| panic!("no `{separator}`: {comment}"));
            rows.push(vec![inline(left), inline(right)]);
        }
    }
    rows
}

pub fn page() -> String {
    let mut page = "# Verdict reasons and exit causes\n\n## Verdict reasons\n\n".to_owned();
    page += &paragraph("A report prints the reasons next to the verdict. The most severe reason decides the verdict.");
    page += &table(&["verdict", "reason"], &rows(REASONS, "VerdictReason", ": "));
    page += "## Exit causes\n\n";
    page += &paragraph(
        "A simulated node that exits by itself fails the run, unless a fault explains the exit. Besides the causes \
         below, a node may exit because of a partition that a fault damaged or removed, or refuse to start with \
         another node's log directory. A panic always fails the run.",
    );
    page + &table(&["cause", "the exit is expected"], &rows(EXIT_CAUSES, "ExitCause", " Expected "))
}
