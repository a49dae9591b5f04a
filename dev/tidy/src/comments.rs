//! Every file begins with a description, and the documents that comments and pages name exist.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::sources::{all_rust, files, is_of_these_tests, read, root};

/// The files with comments or docs: each line of them, of code only its comment.
fn lines() -> BTreeMap<PathBuf, Vec<String>> {
    let is_text = |path: &Path| {
        let extension = path.extension().map(|extension| extension.to_string_lossy().into_owned());
        extension.is_none_or(|extension| ["rs", "md", "toml", "py", "sh", "properties"].contains(&extension.as_str()))
    };
    let mut found = BTreeMap::new();
    for folder in ["benches", "crates", "dev", "docs", "examples", "scenarios", "scripts"] {
        found.extend(files(&root().join(folder), &is_text));
    }
    for entry in std::fs::read_dir(root()).expect("the repository").map(|entry| entry.expect("an entry").path()) {
        if entry.extension().is_some_and(|extension| extension == "md" || extension == "toml") {
            found.insert(entry.clone(), read(&entry));
        }
    }
    found.retain(|path, _| !is_of_these_tests(path));
    let comments = |(path, text): (PathBuf, String)| {
        let is_code = path.extension().is_some_and(|extension| extension == "rs");
        let comment = |line: &str| {
            if is_code { line.split_once("//").map(|(_, it)| it.to_owned()) } else { Some(line.to_owned()) }
        };
        let lines = text.lines().map(|line| comment(line).unwrap_or_default()).collect();
        (path, lines)
    };
    found.into_iter().map(comments).collect()
}

/// Lines in which `wrong` finds something, as `path:line: what`.
fn wrong_in_lines(wrong: impl Fn(&Path, &str) -> Vec<String>) -> Vec<String> {
    let mut found = Vec::new();
    for (path, lines) in lines() {
        for (number, line) in lines.iter().enumerate() {
            let place = format!("{}:{}", path.strip_prefix(root()).unwrap_or(&path).display(), number + 1);
            found.extend(wrong(&path, line).into_iter().map(|what| format!("{place}: {what}")));
        }
    }
    found
}

/// The files of Markdown that a line names. Addresses of other places are left out.
fn documents(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|letter: char| !letter.is_alphanumeric() && !"_-./".contains(letter));
    let words = words.map(|word| word.trim_end_matches('.')).filter(|word| !word.starts_with("//"));
    words.filter(|word| word.strip_suffix(".md").is_some_and(|name| !name.is_empty() && !name.ends_with('/')))
}

/// Words that tell of a plan, which a reader of the project does not have: "issue B", "TODO".
fn plans(line: &str) -> impl Iterator<Item = String> {
    let words: Vec<&str> =
        line.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let is_letter = |word: &str| word.len() == 1 && word.chars().all(|letter| letter.is_ascii_uppercase());
    let issue = |pair: &[&str]| matches!(pair[0].to_lowercase().as_str(), "issue" | "issues") && is_letter(pair[1]);
    let issues: Vec<String> = words.windows(2).filter(|pair| issue(pair)).map(|pair| pair.join(" ")).collect();
    let marks = words.iter().filter(|word| ["TODO", "FIXME"].contains(word)).map(|word| (*word).to_owned());
    marks.chain(issues).collect::<Vec<_>>().into_iter()
}

#[test]
fn a_line_gives_its_documents_and_its_plans() {
    let line =
        "//! As `docs/internals/simulator.md` says (kafka.md §2), see https://example.com/a.md and *.md: README.md.";
    assert_eq!(documents(line).collect::<Vec<_>>(), ["docs/internals/simulator.md", "kafka.md", "README.md"]);
    assert_eq!(plans("comes with issue D; TODO: issues A and B").collect::<Vec<_>>(), ["TODO", "issue D", "issues A"]);
    assert_eq!(plans("a vote is issued. A tissue, an issue").count(), 0);
}

#[test]
fn every_document_that_is_named_exists() {
    let wrong = wrong_in_lines(|path, line| {
        let folder = path.parent().expect("a file lies in a folder");
        let missing = documents(line).filter(|name| !root().join(name).exists() && !folder.join(name).exists());
        missing.map(str::to_owned).collect()
    });
    assert!(wrong.is_empty(), "state the fact itself, or name a file of the repository: {wrong:#?}");
}

#[test]
fn no_comment_tells_of_a_plan() {
    let wrong = wrong_in_lines(|_, line| plans(line).collect());
    assert!(wrong.is_empty(), "say what is, not what was planned: {wrong:#?}");
}

#[test]
fn every_file_says_what_it_is() {
    let silent: Vec<PathBuf> =
        all_rust().into_iter().filter(|(_, text)| !text.starts_with("//!")).map(|(path, _)| path).collect();
    assert!(silent.is_empty(), "files without a first `//!` line: {silent:#?}");
}

#[test]
fn every_scenario_says_what_it_is_about() {
    let mut count = 0;
    for entry in std::fs::read_dir(root().join("scenarios")).expect("the folder scenarios") {
        let path = entry.expect("a directory entry").path();
        let name = path.to_string_lossy();
        if name.ends_with(".toml") && !name.ends_with(".known.toml") {
            let scenario: toml::Table = read(&path).parse().expect("a scenario");
            let about = scenario.get("about").and_then(|about| about.as_str()).unwrap_or_default();
            assert!(about.len() > 20, "{} needs an `about` that is a sentence", path.display());
            count += 1;
        }
    }
    assert!(count > 0, "no scenario at all");
}

#[test]
fn comments_and_pages_wrap_at_120_columns() {
    let mut wrong = Vec::new();
    let pages = lines().into_keys().filter(|path| path.extension().is_some_and(|extension| extension == "md"));
    for path in all_rust().into_keys().chain(pages) {
        let is_page = path.extension().is_some_and(|extension| extension == "md");
        let mut in_code = false;
        for (number, line) in read(&path).lines().enumerate() {
            let comment = line.trim_start().strip_prefix("//").map(|rest| rest.trim_start_matches(['/', '!']));
            let Some(text) = if is_page { Some(line) } else { comment }.map(str::trim_start) else { continue };
            in_code ^= text.starts_with("```");
            // Tables, pictures and the templates of generated code cannot be wrapped.
            let is_prose = !in_code && !text.starts_with(['|', '!']) && !text.ends_with('\\');
            if is_prose && line.chars().count() > 120 {
                wrong.push(format!("{}:{}", path.display(), number + 1));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
