//! The pages of rules and of reasons, from their declarations.

use check::{CHECKS, ReasonKind, Tag};
use collections::SortedSet;
use report::rules::WITHOUT_CHECK;
use scenario::PROGRAM_CHECKS;
use sim::catalog::{NamedRule, reasons};

use super::markdown::{inline, paragraph, table};

const RULES_INTRODUCTION: &str = "Each [check](docs/internals/checks.md) consists of rules. Search this page for the name or the \
    message that a report prints. Names stay the same from release to release; messages may change. `!` marks a rule \
    that finds a lost, changed or invented record. The message of a [program rule](docs/reference/program-checks.md) is its advice. \
    [Protocol checks](docs/internals/checks.md) defines the terms in the details.";

const REASONS_INTRODUCTION: &str = "Use this page to look up a sentence that a report prints after `exempted`, \
    `design` or `unjudged`. [Exemptions](docs/internals/checks.md) explains these kinds. Each heading is a stable id; in \
    `result.json`, `reasons` maps the ids of a run to their sentences. *Tested by* names \
    [injected bugs](docs/internals/checks.md#injected-bugs) that act only under the entry's condition. The checks find these bugs, \
    which shows that the reason does not switch its check off.";

/// The id and the slug of each check.
fn checks() -> impl Iterator<Item = (&'static str, &'static str)> {
    CHECKS.iter().map(|it| (it.id, it.slug)).chain(PROGRAM_CHECKS.iter().map(|it| (it.id, it.slug)))
}

pub fn rules_page() -> String {
    let mut page = format!("# Rules\n\n{}", paragraph(RULES_INTRODUCTION));
    for (id, slug) in checks() {
        page += &format!("## {id}: `{slug}`\n\n{}", rule_table(|rule| rule.check() == slug));
    }
    page + "## Failures without a check\n\n" + &rule_table(|rule| WITHOUT_CHECK.contains(&rule.declaration))
}

fn rule_table(includes: impl Fn(&NamedRule) -> bool) -> String {
    let mut rows = Vec::new();
    for rule in NamedRule::all().iter().filter(|rule| includes(rule)) {
        let mark = if rule.has_tag(Tag::DataLoss) { " !" } else { "" };
        let message = inline(&rule.declaration.message.replace("{}", "…"));
        rows.push(vec![format!("`{}`{mark}", rule.name), message, doc_text(rule.declaration.doc)]);
    }
    table(&["rule", "message", "details"], &rows)
}

pub fn reasons_page() -> String {
    let mut page = format!("# Reasons\n\n{}", paragraph(REASONS_INTRODUCTION));
    for (kind, title) in [
        (ReasonKind::Exemption, "Exemptions"),
        (ReasonKind::ByDesign, "By design"),
        (ReasonKind::Unchecked, "Not checked"),
        (ReasonKind::Doubtful, "Not checked, and the run is inconclusive"),
    ] {
        page += &format!("## {title}\n\n");
        for (reason, doc) in reasons().iter().filter(|(reason, _)| reason.kind == kind) {
            let sentence = paragraph(&format!("**\"{}\"**", inline(reason.why)));
            page += &format!("### `{}`\n\n{sentence}{}\n\n", reason.id, doc_text(doc));
        }
    }
    page
}

/// A doc comment as Markdown. Comments link from the repository's root, and pages from their own folder.
fn doc_text(doc: &str) -> String {
    doc.replace("\n ", "\n").trim().to_owned()
}

#[test]
fn each_rule_has_a_check_and_each_check_has_a_rule() {
    let rules = NamedRule::all().iter().filter(|rule| !WITHOUT_CHECK.contains(&rule.declaration));
    assert_eq!(SortedSet::from_iter(rules.map(NamedRule::check)), checks().map(|(_, slug)| slug).collect());
}

#[test]
fn names_are_well_formed_and_unique() {
    let mut seen = SortedSet::new();
    let ids = reasons().into_iter().map(|(reason, _)| reason.id);
    for name in NamedRule::all().iter().map(|rule| rule.name.as_str()).chain(ids) {
        assert!(name.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '/')), "{name}");
        assert!(seen.insert(name), "{name} is declared twice");
    }

    // Reports add up the rows that have the same sentence.
    for (reason, _) in reasons() {
        assert!(seen.insert(reason.why), "{} has the sentence of another reason", reason.id);
    }
}
