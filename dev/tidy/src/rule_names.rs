//! Each claim of a check has one name in the tables of rules, and each name there has its claim.

use std::collections::{BTreeMap, BTreeSet};

use crate::claims::{Claims, find};
use crate::sources::{files, is_test, root, rust};

const TABLES: &str = "crates/run/report/src/rules";

/// Folders whose checks share their functions.
struct Judges {
    folders: &'static [&'static str],
    /// What tells their rules apart.
    word: &'static str,
}

const JUDGES: [Judges; 3] = [
    Judges { folders: &["crates/check/check/src", "crates/check/audit/src"], word: "claim" },
    Judges { folders: &["crates/run/fuzzer/src"], word: "claim" },
    // A claim about a program is made of its names and figures.
    Judges { folders: &["crates/run/program-checks/src"], word: "cure" },
];

fn claims() -> Claims {
    let mut all = Claims::default();
    for Judges { folders, word } in JUDGES {
        let mut sources = BTreeMap::new();
        for folder in folders {
            for (path, text) in rust(&root().join(folder)) {
                let path = path.strip_prefix(root()).expect("a file of the repository");
                if !is_test(path) {
                    sources.insert(path.display().to_string(), text);
                }
            }
        }
        let found = find(&sources, word);
        all.texts.extend(found.texts);
        all.unfollowed.extend(found.unfollowed);
    }
    all
}

fn mistakes(claims: &Claims, tables: &str) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut check = "";
    let mut names = BTreeSet::new();
    let mut named = BTreeSet::new();
    let mut texts = BTreeSet::new();
    for line in tables.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let Some((name, claim)) = line.split_once(": ") else {
            check = line.trim_matches(['[', ']']);
            continue;
        };
        let name = name.trim_end_matches('!');
        if !name.chars().all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-') {
            wrong.push(format!("{check}/{name}: a name has small letters, digits and `-`"));
        }
        if !names.insert((check, name)) {
            wrong.push(format!("{check}/{name}: two rules have this name"));
        }
        if !named.insert((check, claim)) {
            wrong.push(format!("{check}/{name}: its claim has another name already"));
        }
        if !claims.texts.contains_key(claim) {
            wrong.push(format!("{check}/{name}: no rule has its claim; give it the new words, or remove it: {claim}"));
        }
        texts.insert(claim);
    }
    for (claim, file) in &claims.texts {
        if !texts.contains(claim.as_str()) {
            wrong.push(format!("{file}: add this line below the [slug] of its check: NAME: {claim}"));
        }
    }
    for call in &claims.unfollowed {
        wrong.push(format!("{call}: give it a text, a constant, or a variable `claim`"));
    }
    wrong
}

#[test]
fn each_claim_has_one_name() {
    let tables = files(&root().join(TABLES), &|path| path.extension().is_some_and(|it| it == "txt"));
    let wrong = mistakes(&claims(), &String::from_iter(tables.into_values()));
    assert!(wrong.is_empty(), "the tables in {TABLES} do not fit the sources:\n{}", wrong.join("\n"));
}

#[test]
fn a_missing_a_repeated_and_a_needless_name_are_found() {
    let texts = ["a", "b"].map(|claim| (claim.to_owned(), "x.rs".to_owned())).into();
    let claims = Claims { texts, unfollowed: Vec::new() };
    let count = |tables: &str| mistakes(&claims, tables).len();
    assert_eq!(count("[c]\none: a\ntwo!: b\n[d]\none: a"), 0);
    for tables in ["one: a", "one: a\none!: b", "one: a\ntwo: b\nthree: b", "one: a\ntwo: b\nthree: c"] {
        assert_eq!(count(tables), 1, "{tables}");
    }
}
