//! The excuses of the judge: the sentences that `docs/reasons.md` quotes, and that the code has as reasons without
//! another kind; and those that the code gives to `Reason::excuse`.

use std::collections::BTreeSet;
use std::path::Path;

const PAGE: &str = include_str!("../../../../docs/reasons.md");

/// What stands before a reason that is no excuse.
const OTHER_KINDS: [&str; 3] = ["by_design(", "unjudged(", "doubtful("];

pub fn all() -> BTreeSet<String> {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut code = String::new();
    for folder in ["check/check/src", "check/audit/src", "run/fuzzer/src", "run/load/src", "run/sim/src"] {
        read_code(&crates.join(folder), &mut code);
    }
    let mut excuses = BTreeSet::new();
    for rest in code.split("Reason::excuse(").skip(1) {
        if let Some((why, _)) = rest.trim_start().strip_prefix('"').and_then(|rest| rest.split_once('"')) {
            excuses.insert(why.to_owned());
        }
    }
    for line in PAGE.lines() {
        for quote in line.split('"').skip(1).step_by(2).filter(|quote| quote.contains(' ')) {
            let literal = format!("\"{quote}\"");
            let befores = Vec::from_iter(code.match_indices(&literal).map(|(at, _)| code[..at].trim_end()));
            let has_other_kind = |before: &&str| OTHER_KINDS.iter().any(|kind| before.ends_with(kind));
            if !befores.is_empty() && !befores.iter().any(has_other_kind) {
                excuses.insert(quote.to_owned());
            }
        }
    }
    excuses
}

/// Appends the sources in a folder, without their tests.
fn read_code(folder: &Path, code: &mut String) {
    for entry in folder.read_dir().expect("a folder") {
        let path = entry.expect("a file").path();
        if path.file_stem().is_some_and(|stem| stem == "tests") {
            continue;
        }
        if path.is_dir() {
            read_code(&path, code);
        } else if path.extension().is_some_and(|it| it == "rs") {
            let text = std::fs::read_to_string(&path).expect("a text");
            code.push_str(text.split_once("#[cfg(test)]\nmod tests {").map_or(&text, |(before, _)| before));
        }
    }
}
