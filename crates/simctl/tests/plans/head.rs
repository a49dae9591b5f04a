//! What a regression test is kept for. CONTRIBUTING.md describes the lines `uses:`, `reaches:` and `finds:`.

/// What a run must show.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Claim {
    /// A check exempts an item for the reason with this id.
    Uses(String),
    /// The run reaches this branch of `simctl list --probes`.
    Reaches(String),
    /// The run fails with this injected bug.
    Finds(String),
}

/// The claims in the comments of a file. `marker` begins a comment.
pub fn claims(text: &str, marker: &str) -> Vec<Claim> {
    let mut claims = Vec::new();
    for line in text.lines() {
        let Some(comment) = line.trim_start().strip_prefix(marker) else { continue };
        match comment.trim().split_once(": ") {
            Some(("uses", id)) => claims.push(Claim::Uses(id.to_owned())),
            Some(("reaches", name)) => claims.push(Claim::Reaches(name.to_owned())),
            Some(("finds", name)) => claims.push(Claim::Finds(name.to_owned())),
            _ => {}
        }
    }
    claims
}

#[test]
fn other_comments_are_not_claims() {
    let text = "# progress: a comment\n# uses: a-reason\n# finds: a_bug\nschema = 1\n";
    assert_eq!(claims(text, "#"), [Claim::Uses("a-reason".to_owned()), Claim::Finds("a_bug".to_owned())]);
}
