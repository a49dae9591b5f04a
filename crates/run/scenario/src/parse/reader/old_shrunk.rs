//! Recognizes the generated faults in scenarios that were shrunk before the key `generated` existed.

use crate::fault::origin::FaultOrigin;
use crate::fault::{FaultLine, is_here};

/// Such a file has a name like `storm-7-shrunk` and two comments at the top. Its generated faults have labels like
/// `kill-3`. The name or the comments suffice, since a file that is kept is often renamed.
pub(super) fn mark_generated(faults: &mut [FaultLine], name: &str, text: &str) {
    if faults.iter().any(|fault| fault.origin == FaultOrigin::DeclaredGenerated) {
        return;
    }

    let origin = if name.strip_suffix("-shrunk").and_then(strip_number).is_some() {
        FaultOrigin::Generated
    } else if text.starts_with("# Made by: simctl shrink ") && text.contains("\n# Fails in: simctl ") {
        // The resolved scenario has no comments, so it needs the key.
        FaultOrigin::DeclaredGenerated
    } else {
        return;
    };

    for fault in faults {
        // The label may name another kind of fault, if shrinking simplified the fault after labelling it.
        if strip_number(&fault.label).is_some_and(is_here) {
            fault.origin = origin;
        }
    }
}

/// Turns `kill-3` into `kill`.
fn strip_number(text: &str) -> Option<&str> {
    let (stem, number) = text.rsplit_once('-')?;
    number.parse::<u64>().is_ok().then_some(stem)
}
