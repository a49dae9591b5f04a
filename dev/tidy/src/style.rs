//! The code has plain statements and named types, except where this file gives a reason.

use crate::idioms::{Idiom, uses};
use crate::sources::{all_rust, is_test, root, rust};

/// An item that keeps an idiom.
struct Exception {
    /// The end of the file's path.
    file: &'static str,
    item: &'static str,
}

const fn item(file: &'static str, item: &'static str) -> Exception {
    Exception { file, item }
}

/// Items that have a long tuple or a text as their error, and those that implement them. Do not add to this list.
const UNNAMED_TYPES: &[Exception] = &[
    item("client/src/transaction/mod.rs", "send_offsets_with_epochs"),
    item("protocol/src/batch/old.rs", "parse"),
    item("world/src/hardware/placement.rs", "accounts"),
    item("world/src/hardware/placement.rs", "task_accounts"),
    item("metadata/src/delta.rs", "removed_topics"),
    item("history-checks/src/judge.rs", "Findings"),
];

/// An iterator, a stream or a slot that is not filled yet: `None` is "no value", and the value can be an error.
const OPTIONAL_OUTCOMES: &[Exception] = &[
    item("world/src/net/ports.rs", "Attempt"),
    item("broker/src/handlers/scatter.rs", "PartitionOutcome"),
    item("storage/src/scan.rs", "next"),
];

#[test]
fn statements_are_plain_and_types_are_named() {
    let mut sources = all_rust();
    sources.extend(rust(&root().join("benches")));
    let mut unused: Vec<&Exception> = UNNAMED_TYPES.iter().chain(OPTIONAL_OUTCOMES).collect();
    let mut wrong = Vec::new();
    for (path, text) in &sources {
        let path = path.strip_prefix(root()).expect("a file of the repository");
        for found in uses(text, is_test(path)).unwrap_or_else(|error| panic!("{}: {error}", path.display())) {
            let is_here = |it: &Exception| path.ends_with(it.file) && it.item == found.item;
            let is_allowed = match found.idiom {
                Idiom::LongTuple | Idiom::TextAsError => UNNAMED_TYPES.iter().any(is_here),
                Idiom::OptionOfResult => UNNAMED_TYPES.iter().chain(OPTIONAL_OUTCOMES).any(is_here),
                _ => false,
            };
            if is_allowed {
                unused.retain(|it| !is_here(it));
            } else {
                wrong.push(format!("{}, `{}`: {:?}: {}", path.display(), found.item, found.idiom, found.idiom.fix()));
            }
        }
    }
    for exception in unused {
        wrong.push(format!("{}, `{}`: needs no exception: remove it from this test", exception.file, exception.item));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
