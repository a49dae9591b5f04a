//! Follows `docs/start/tutorial.md` and `README.md` as a reader does, and compares the commands' output with the pages.
//!
//! | the page has | the test |
//! |---|---|
//! | "Save this as `FILE`:", then a block of TOML | writes the file |
//! | "Add this to the end of `FILE`:", then a block of TOML | appends to it |
//! | a paragraph "In `FILE`, change `OLD` to `NEW`" | replaces that text |
//! | a block `console` with `$ simctl …` | runs the command; a line `…` of the output stands for any lines |
//!
//! With `WAVETANK_REWRITE=1` the test writes the outputs into the page instead. Read the sentences around them then.

#![expect(clippy::disallowed_methods, reason = "the test reads the page, and rewrites it on request")]

use std::collections::BTreeSet;

use crate::cli::support::Workdir;
use crate::cli::{repository, text};

const GAP: &str = "…";

/// Whether `shown` is `printed` with a [`GAP`] for lines that are left out.
fn is_excerpt(shown: &[&str], printed: &[&str]) -> bool {
    match shown.split_first() {
        None => printed.is_empty(),
        Some((&GAP, rest)) => (0..=printed.len()).any(|skipped| is_excerpt(rest, &printed[skipped..])),
        Some((line, rest)) => printed.first() == Some(line) && is_excerpt(rest, &printed[1..]),
    }
}

/// The place of the first of `lines` that has the largest share of its words in common with `line`.
fn most_like(line: &str, lines: &[&str]) -> usize {
    let words: BTreeSet<&str> = line.split_whitespace().collect();
    let likeness = |other: &str| {
        let other: BTreeSet<&str> = other.split_whitespace().collect();
        1000 * words.intersection(&other).count() / words.union(&other).count().max(1)
    };
    (0..lines.len()).rev().max_by_key(|place| likeness(lines[*place])).expect("more lines of output")
}

/// The excerpt of `printed` whose parts begin and end with lines like those of `shown`.
fn renewed<'a>(shown: &[&str], mut printed: &[&'a str]) -> Vec<&'a str> {
    let parts: Vec<&[&str]> = shown.split(|line| *line == GAP).collect();
    let mut excerpt = Vec::new();
    for (number, part) in parts.iter().enumerate() {
        if number > 0 {
            excerpt.push(GAP);
        }
        let (Some(first), Some(last)) = (part.first(), part.last()) else { continue };
        if number > 0 {
            printed = &printed[most_like(first, printed)..];
        }
        let length = if number + 1 == parts.len() { printed.len() } else { most_like(last, printed) + 1 };
        excerpt.extend(&printed[..length]);
        printed = &printed[length..];
    }
    excerpt
}

/// Makes the changes to files that this prose asks for.
fn edit(workdir: &Workdir, prose: &str) {
    for paragraph in prose.split("\n\n") {
        if let ["In ", file, ", change ", old, " to ", new, ..] = paragraph.split('`').collect::<Vec<_>>()[..] {
            let before = workdir.read(file);
            assert_eq!(before.matches(old).count(), 1, "`{old}` in {file}");
            workdir.write(file, &before.replace(old, new));
        }
    }
}

/// Writes a block into the file that the last sentence before it names.
fn save(workdir: &Workdir, prose: &str, block: &str) {
    let (order, file) = prose.trim_end().strip_suffix("`:").and_then(|it| it.rsplit_once(" `")).expect("a file's name");
    if order.ends_with("Save this as") {
        workdir.write(file, block);
    } else {
        assert!(order.ends_with("Add this to the end of"), "what is to be done with\n{block}");
        workdir.write(file, &(workdir.read(file) + block));
    }
}

#[test]
fn the_tutorial_prints_what_its_page_shows_and_ends_with_a_pass() {
    follow_page("docs/start/tutorial.md", &[]);
}

#[test]
fn the_scenario_of_the_readme_prints_what_the_page_shows_and_passes() {
    // The shell blocks show no output, and their commands take minutes or need other programs.
    follow_page("README.md", &["sh"]);
}

/// Saves the page's files and runs its commands, of which the last must pass.
fn follow_page(name: &str, skipped_languages: &[&str]) {
    let path = repository().join(name);
    let page = std::fs::read_to_string(&path).expect("the page");
    let workdir = Workdir::new();
    let mut new_page = page.clone();
    let mut stale = Vec::new();
    let mut last = None;
    let pieces: Vec<&str> = page.split("```").collect();
    for &[prose, fenced] in pieces.as_chunks().0 {
        let (language, block) = fenced.split_once('\n').expect("a block has lines");
        edit(&workdir, prose);
        if skipped_languages.contains(&language) {
            continue;
        }
        if language == "toml" {
            save(&workdir, prose, block);
            continue;
        }
        assert_eq!(language, "console", "a block that the test would not try:\n{block}");
        let (prompt, shown) = block.split_once('\n').expect("a command");
        let command = prompt.strip_prefix("$ simctl ").expect("a command of simctl");
        let mut simctl = crate::program::with_default_output();
        let output = simctl.current_dir(workdir.path("")).args(command.split(' ')).output().unwrap();
        let stdout = text(&output.stdout);
        let stderr = text(&output.stderr);
        assert!(matches!(output.status.code(), Some(0 | 3)) && !stderr.contains("warning["), "{prompt}\n{stderr}");
        let shown: Vec<&str> = shown.lines().collect();
        let printed: Vec<&str> = stdout.lines().collect();
        if !is_excerpt(&shown, &printed) {
            new_page = new_page.replace(block, &format!("{prompt}\n{}\n", renewed(&shown, &printed).join("\n")));
            stale.push(format!("{prompt}\n{stdout}"));
        }
        last = Some((output.status.code(), printed.iter().any(|line| line.starts_with("PASS"))));
    }
    assert_eq!(last, Some((Some(0), true)), "the last command passes");
    if std::env::var_os("WAVETANK_REWRITE").is_some() {
        std::fs::write(&path, new_page).expect("the page can be written");
    } else {
        assert!(stale.is_empty(), "the page shows other outputs; WAVETANK_REWRITE=1 renews them\n{}", stale.join("\n"));
    }
}

#[test]
fn an_excerpt_follows_new_metrics_and_lines() {
    let shown = ["FAIL 1", GAP, "p99 8ms", "lost 0 records", GAP];
    let printed = ["FAIL 2", "simctl 0.1.0", "p99 9ms", "lag 4", "lost 0 records", "page here"];
    assert!(!is_excerpt(&shown, &printed) && !is_excerpt(&printed[..2], &printed));
    let excerpt = renewed(&shown, &printed);
    assert_eq!(excerpt, ["FAIL 2", GAP, "p99 9ms", "lag 4", "lost 0 records", GAP]);
    assert!(is_excerpt(&excerpt, &printed));
}
