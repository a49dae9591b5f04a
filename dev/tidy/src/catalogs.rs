//! Each declared rule and reason is used, and its file is listed in the crate's `catalog.rs`.

use crate::imports::module;
use crate::sources::{crates, rust};

#[test]
fn each_rule_and_reason_is_listed_and_used() {
    let mut wrong = Vec::new();
    for folder in crates().values() {
        let source = folder.join("src");
        let files = rust(&source);
        let catalog = source.join("catalog.rs");
        for (path, text) in &files {
            let module = module(&path.strip_prefix(&source).expect("a file below").to_string_lossy()).join("::");
            for (opening, list) in [("rules! {", "RULES"), ("reasons! {", "REASONS")] {
                let constants = declared_constants(text, opening);

                // `report` has a single block, which it exports itself.
                let is_exported = text.contains(&format!(" = {list};"));
                let entry = format!("crate::{module}::{list}");
                let is_listed = files.get(&catalog).is_some_and(|text| text.contains(&entry));
                if constants.is_empty() || is_exported {
                    continue;
                }
                if !is_listed {
                    wrong.push(format!("add `{entry}` to {}", catalog.display()));
                }

                // The compiler takes every constant for used, because the list names it.
                for constant in constants {
                    if files.values().flat_map(|text| text.matches(constant)).nth(1).is_none() {
                        wrong.push(format!("{}: nothing uses {constant}", path.display()));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// The constants in the block that begins with the line `opening`.
fn declared_constants<'a>(text: &'a str, opening: &str) -> Vec<&'a str> {
    let from_opening = text.lines().skip_while(|line| line.trim_start_matches("check::") != opening);
    let code = from_opening.take_while(|line| *line != "}").filter(|line| !line.contains("///"));
    code.filter_map(|line| line.split_once(" = \"")?.0.split(':').next()?.split(' ').next_back()).collect()
}
