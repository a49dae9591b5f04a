//! Tables of names hold what the code uses. (The compiler sees to the converse: a name without a row does not compile.)

use crate::sources::{all_rust, is_of_these_tests, read, root};

/// The first arguments of the calls of `function` in a text, where they are strings.
fn names(text: &str, function: &str) -> Vec<String> {
    let call = format!("{function}(");
    let arguments = text.split(&call).skip(1).filter_map(|rest| rest.trim_start().strip_prefix('"')?.split_once('"'));
    arguments.map(|(name, _)| name.to_owned()).collect()
}

/// The rows that the file `table` makes with `row`, and that no call of `user` names outside of it and of tests.
fn unused(table: &str, row: &str, user: &str) -> Vec<String> {
    let table = root().join(table);
    let mut rows = names(&read(&table), row);
    assert!(!rows.is_empty(), "{} has no call of `{row}`", table.display());
    for (path, text) in all_rust() {
        if !is_of_these_tests(&path) && path != table && !path.components().any(|it| it.as_os_str() == "tests") {
            let used = names(&text, user);
            rows.retain(|name| !used.contains(name));
        }
    }
    rows
}

#[test]
fn every_probe_is_used() {
    let unused = unused("crates/probe/src/probes.rs", "probe", "sometimes!");
    assert!(unused.is_empty(), "rows of `probe::PROBES` that no `sometimes!` counts: {unused:?}");
}

#[test]
fn every_effect_is_used_by_a_driver() {
    let unused = unused("crates/runtime/src/effect.rs", "effect", "effect!");
    assert!(unused.is_empty(), "rows of `runtime::effect::EFFECTS` that no driver names: {unused:?}");
}
