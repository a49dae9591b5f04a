//! What a plan is kept for. The comment at its beginning has a line for each claim:
//!
//! | line | what its run must show |
//! |---|---|
//! | `# uses: ID` | A check sets an item aside for the reason with this id in docs/reference/generated/exemptions.md |
//! | `# reaches: NAME` | It reaches this branch of `simctl list --probes` |
//! | `# finds: PLANT` | It fails with this injected bug |
//!
//! A claim is about the seed in the name of the file, unless ` (seed N)` follows it.

/// What a run must show.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Shown {
    Reason(String),
    Branch(String),
    Plant(String),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Claim {
    pub shown: Shown,
    pub seed: u64,
}

pub fn claims(text: &str, own_seed: u64) -> Vec<Claim> {
    let mut claims = Vec::new();
    for line in text.lines() {
        let Some((verb, rest)) = line.strip_prefix("# ").and_then(|line| line.split_once(": ")) else { continue };
        let shown = match verb {
            "uses" => Shown::Reason,
            "reaches" => Shown::Branch,
            "finds" => Shown::Plant,
            _ => continue,
        };
        claims.push(match rest.strip_suffix(')').and_then(|rest| rest.rsplit_once(" (seed ")) {
            Some((what, seed)) => Claim { shown: shown(what.to_owned()), seed: seed.parse().expect("a seed") },
            None => Claim { shown: shown(rest.to_owned()), seed: own_seed },
        });
    }
    claims
}

#[test]
fn a_claim_is_about_the_own_seed_unless_it_names_one() {
    let text = "# progress: a comment\n# uses: a-reason\n# finds: a_bug (seed 9)\nschema = 1\n";
    let reason = Claim { shown: Shown::Reason("a-reason".to_owned()), seed: 7 };
    assert_eq!(claims(text, 7), [reason, Claim { shown: Shown::Plant("a_bug".to_owned()), seed: 9 }]);
}
