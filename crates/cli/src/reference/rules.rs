//! The pages of rules and of reasons, from their declarations.

use collections::SortedSet;
use history_checks::{CHECKS, ReasonKind, Tag};
use report::rules::WITHOUT_CHECK;
use scenario::PROGRAM_CHECKS;
use sim::catalog::{NamedRule, reasons};

use super::markdown::{inline, paragraph, table};

const RULES_INTRODUCTION: &str = "Each [check](docs/internals/checks.md) consists of rules. Search this page for the \
    rule name or the message that a report prints. Rule names are stable across releases; messages may change. `!` \
    marks a rule that detects a lost, changed or phantom record. One violation of a *critical* rule makes a \
    [nightly sweep](docs/guides/ci.md#red-or-suspect) red; the other rules with `!` concern a step or a single \
    copy, and a critical rule reports any loss of committed data that follows. Of the rules about requests, those \
    marked *outside* are also judged on [Apache Kafka](docs/guides/apache-kafka.md). For a \
    [program rule](docs/reference/program-checks.md), the message is advice on how to fix the program.";

const DEADLINE_TERMS: &str = "Deadlines are measured on a fault-adjusted clock, which stops while a fault holds up the \
    node. The *reconnect time* ends 1.2 s after both brokers were unfenced, or `request.timeout.ms` plus 1.2 s after \
    their network link was last disturbed, whichever is later. A *fetch cycle* is twice `replica.fetch.wait.max.ms`, \
    plus the fetch backoff, plus 10 ms for each replica on the follower. A *cleaner pass* is the time needed to \
    process the node's compacted logs three times, at the log cleaner's configured rate or at 5 MB/s.";

const REASONS_INTRODUCTION: &str = "This page lists the reasons that a report prints after `exempted`, `design` or \
    `unjudged` (not checked). [Checks](docs/internals/checks.md) explains the three kinds. Each heading is a stable \
    id; `reasons` in `result.json` maps the ids to their sentences. The *read-back* is the final read of all \
    partitions at the end of a run. *Tested by* lists [injected bugs](docs/internals/checks.md#injected-bugs) that \
    are active only when the reason applies. The checks still find these bugs, which shows that the reason does not \
    disable its check.";

/// The id and the slug of each check.
fn checks() -> impl Iterator<Item = (&'static str, &'static str)> {
    CHECKS.iter().map(|it| (it.id, it.slug)).chain(PROGRAM_CHECKS.iter().map(|it| (it.id, it.slug)))
}

pub fn rules_page() -> String {
    let mut page = format!("# Rules\n\n{}{}", paragraph(RULES_INTRODUCTION), paragraph(DEADLINE_TERMS));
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
        let critical = if rule.declaration.is_critical() { " *critical*" } else { "" };
        let outside = if rule.has_tag(Tag::Outside) { " *outside*" } else { "" };
        rows.push(vec![format!("`{}`{mark}{critical}{outside}", rule.name), message, doc_text(rule.declaration.doc)]);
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
