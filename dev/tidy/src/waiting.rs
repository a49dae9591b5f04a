//! Code that would make a run depend on more than its seed, and that clippy does not find. An unbiased `select!` draws
//! at random, and a `watch` wakes its receivers in an order of its own.

use std::path::Path;

use crate::sources::{all_rust, is_of_these_tests};

/// Lines of code (comments cut off) in which `wrong` finds a fault, as `path:line: code`.
fn lines_that(wrong: impl Fn(&Path, &[&str], usize) -> bool) -> Vec<String> {
    let mut found = Vec::new();
    for (path, text) in all_rust() {
        if is_of_these_tests(&path) {
            continue;
        }
        let lines: Vec<&str> = text.lines().map(|line| line.split("//").next().unwrap_or_default()).collect();
        for number in 0..lines.len() {
            if wrong(&path, &lines, number) {
                found.push(format!("{}:{}: {}", path.display(), number + 1, lines[number].trim()));
            }
        }
    }
    found
}

#[test]
fn selects_are_biased_and_watches_are_not_used() {
    let wrong = lines_that(|_, lines, at| {
        let biased = lines[at..].iter().take(2).any(|line| line.contains("biased;"));
        (lines[at].contains("select! {") && !biased) || imports_watch(&lines[at..])
    });
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Whether the code that begins here imports `sync::watch`, alone or among others: `sync::{oneshot, watch}`.
fn imports_watch(lines: &[&str]) -> bool {
    let Some((_, first)) = lines[0].split_once("sync::") else { return false };
    let text = first.to_owned() + &lines[1..].concat();
    let ends = |it: char| if text.starts_with('{') { it == '}' } else { !it.is_alphanumeric() };
    let names = text.split(ends).next().unwrap_or_default();
    names.split(|it: char| !it.is_alphanumeric()).any(|name| name == "watch")
}

#[test]
fn every_import_of_watch_is_found() {
    for text in ["use tokio::sync::watch;", "tokio::sync::watch::channel(0)", "use tokio::sync::{oneshot, watch};"] {
        assert!(imports_watch(&[text]), "{text}");
    }
    assert!(imports_watch(&["use tokio::sync::{", "    oneshot,", "    watch,", "};"]));
    assert!(!imports_watch(&["use tokio::sync::{", "    oneshot,", "};", "mod watch;"]));
}
