//! Links between pages, and the files that pages name, are there.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::manual::page::codes;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).expect("this crate lies three folders below").to_owned()
}

/// The pages of the manual, by their paths below the root.
#[expect(clippy::disallowed_methods, reason = "the test reads the project's own files; nothing is simulated")]
fn pages() -> BTreeMap<PathBuf, String> {
    let mut pages = BTreeMap::new();
    for folder in [
        "",
        "docs",
        "docs/start",
        "docs/guides",
        "docs/broker",
        "docs/reference",
        "docs/reference/generated",
        "docs/internals",
    ] {
        for entry in std::fs::read_dir(root().join(folder)).expect("a folder of the repository") {
            let path = entry.expect("an entry").path();
            if path.extension().is_some_and(|extension| extension == "md") {
                let name = Path::new(folder).join(path.file_name().expect("a file"));
                pages.insert(name, std::fs::read_to_string(&path).expect("a page"));
            }
        }
    }
    pages
}

/// The anchor of a heading, as GitHub makes it.
fn anchor(title: &str) -> String {
    let kept = title.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

#[expect(clippy::disallowed_methods, reason = "the test reads the project's own files; nothing is simulated")]
fn has_anchor(page: &Path, wanted: &str) -> bool {
    let text = std::fs::read_to_string(root().join(page)).unwrap_or_default();
    text.lines().filter(|line| line.starts_with('#')).any(|line| anchor(line.trim_start_matches(['#', ' '])) == wanted)
}

/// The path below the root that a relative link on this page refers to.
fn resolve(page: &Path, link: &str) -> PathBuf {
    let mut path = page.with_file_name("");
    for part in link.split('/') {
        if part == ".." {
            path.pop();
        } else {
            path.push(part);
        }
    }
    path
}

#[test]
fn every_link_leads_somewhere() {
    let pages = pages();
    assert!(pages.len() >= 10, "{} pages", pages.len());
    let mut wrong = Vec::new();
    for (name, text) in &pages {
        let targets = text.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target);
        for target in targets.filter(|target| !target.starts_with("https://")) {
            let (file, place) = target.split_once('#').unwrap_or((target, ""));
            let file = if file.is_empty() { name.clone() } else { resolve(name, file) };
            if !root().join(&file).exists() || !place.is_empty() && !has_anchor(&file, place) {
                wrong.push(format!("{}: {target}", name.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "links that lead nowhere: {wrong:#?}");
}

#[test]
fn every_file_that_a_page_names_is_there() {
    let folders = ["crates/", "dev/", "scripts/", "scenarios/", "tests/", "docs/"];
    let mut missing = Vec::new();
    for (name, text) in &pages() {
        // Commands name files before their arguments.
        let words = codes(text).into_iter().filter_map(|code| code.split_whitespace().next());
        let files = words.filter(|word| folders.iter().any(|folder| word.starts_with(folder)));
        missing
            .extend(files.filter(|file| !root().join(file).exists()).map(|file| format!("{}: {file}", name.display())));
    }
    assert!(missing.is_empty(), "pages name what is not there: {missing:#?}");
}
