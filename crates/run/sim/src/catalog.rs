//! All rules and reasons, gathered from the crates that declare them.

use std::sync::LazyLock;

use collections::StableSort;
pub use history_checks::clue::Clue;
use history_checks::rule::name_in_check;
use history_checks::{CHECKS, Check, DocumentedReason, Input, Rule};
pub use history_checks::{ReasonKind, Tag};

/// A rule under one of its names. A rule that several checks report has a name in each.
#[derive(Debug)]
pub struct NamedRule {
    /// As fingerprints have it: `answered-in-time/waiting-fetch`.
    pub name: String,
    pub declaration: &'static Rule,
}

static RULES: LazyLock<Vec<NamedRule>> = LazyLock::new(|| {
    let crates = [
        history_checks::catalog::RULES,
        cluster_checks::catalog::RULES,
        fuzzer::catalog::RULES,
        program_checks::catalog::RULES,
    ];
    let mut rules = Vec::new();
    for &declaration in crates.concat().into_iter().flatten().chain(report::rules::WITHOUT_CHECK) {
        rules.push(NamedRule { name: declaration.name.to_owned(), declaration });
        for slug in declaration.also_in {
            rules.push(NamedRule { name: name_in_check(declaration.name, slug), declaration });
        }
    }

    rules.stable_sort_by_key(|rule| rule.name.clone());
    rules
});

impl NamedRule {
    /// All rules, sorted by name.
    pub fn all() -> &'static [Self] {
        &RULES
    }

    pub fn find(name: &str) -> Option<&'static Self> {
        RULES.iter().find(|rule| rule.name == name)
    }

    /// The part of its name before the `/`.
    pub fn check(&self) -> &str {
        self.name.split_once('/').map_or(&self.name, |(check, _)| check)
    }

    pub fn has_tag(&self, tag: Tag) -> bool {
        self.declaration.tags.contains(&tag)
    }

    /// Whether it checks a user's program or what a scenario asks for, and not the cluster.
    pub fn is_of_user(&self) -> bool {
        let check = self.check();
        ["objective", "inconclusive"].contains(&check) || scenario::PROGRAM_CHECKS.iter().any(|it| it.slug == check)
    }

    /// Whether a nightly sweep with `--suspects` only lists its rare violations.
    pub fn can_be_suspect(&self) -> bool {
        !self.declaration.is_critical() && (!self.is_of_user() || self.check() == "inconclusive")
    }

    /// Whether its fingerprints go on with a text.
    pub fn has_detail(&self) -> bool {
        ["crash", "objective", "inconclusive"].contains(&self.check())
    }
}

/// The checks that evaluate messages, times and progress, whose alarms may be known as a whole.
pub fn broad_checks() -> impl Iterator<Item = &'static str> {
    let is_broad = |it: &&Check| it.inputs.contains(&Input::Messages) || ["C-API", "C-LIVE", "C-OWED"].contains(&it.id);
    CHECKS.iter().filter(is_broad).filter(|it| !Check::is_of_share_groups(it.id)).map(|check| check.slug)
}

/// Whether the check with this id reads what the clients sent and received.
pub fn reads_client_history(id: &str) -> bool {
    Check::of(id).is_some_and(|check| check.inputs.contains(&Input::Clients))
}

/// All reasons for which a check exempts an item or leaves it unchecked, sorted by id.
pub fn reasons() -> Vec<DocumentedReason> {
    let mut reasons = [history_checks::catalog::REASONS, cluster_checks::catalog::REASONS].concat().concat();
    reasons.stable_sort_by_key(|(reason, _)| reason.id);
    reasons
}
