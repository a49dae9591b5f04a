//! The table of the checks that evaluate a program. `safety` and `allow` may name them like those of the cluster.

/// The rules that recognize a known bug of a client library. `allow` may name one without allowing its whole check.
#[doc(hidden)]
pub const LIBRARY_BUGS: &[&str] = &["stalled/librdkafka-offset-fetch"];

/// A row of [`PROGRAM_CHECKS`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProgramCheck {
    /// Its id in docs/reference/program-checks.md: `P-ACK`.
    pub id: &'static str,
    /// Its name in scenarios and reports: `acked-lost`.
    pub slug: &'static str,
    /// What it counts as checked.
    pub unit: &'static str,
}

const fn check(id: &'static str, slug: &'static str, unit: &'static str) -> ProgramCheck {
    ProgramCheck { id, slug, unit }
}

/// Causes stand before what may follow from them, since a report tells the first broken check in full.
pub const PROGRAM_CHECKS: &[ProgramCheck] = &[
    check("P-ACK", "acked-lost", "acknowledged records"),
    check("P-RETRY", "retry-duplicate", "stored records"),
    check("P-ORDER", "reordered", "records with an order"),
    check("P-OWNER", "foreign-commit", "commits of members"),
    check("P-SKIP", "skipped", "records below committed offsets"),
    check("P-INPUT", "input-lost", "inputs"),
    check("P-TWICE", "output-twice", "inputs with an output"),
    check("P-OUTPUT", "output-unfounded", "outputs"),
    check("P-SAID", "said-lost", "claims and committed records"),
    check("P-CRASH", "crashed", "processes that met errors"),
    check("P-STALL", "stalled", "writers and groups"),
    check("P-EXIT", "exit-code", "instances"),
];
