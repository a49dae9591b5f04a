//! The identity of a rule: one way in which a run can fail.

/// One way in which a run can fail. Declare it with [`rules!`].
#[derive(PartialEq, Eq, Debug)]
pub struct Rule {
    /// `CHECK/RULE`, such as `acked-durable/gone`. Users' files contain it, so it never changes.
    pub name: &'static str,
    /// What a report prints; for a program rule, the advice. Each `{}` is filled in per violation.
    pub message: &'static str,
    /// The doc comment of the declaration.
    pub doc: &'static str,
    pub tags: &'static [Tag],
    /// Other checks that report this rule. Their slug then replaces the first part of the name.
    pub also_in: &'static [&'static str],
}

impl Rule {
    /// Whether one violation of it makes a nightly sweep red. Other rules must repeat.
    pub fn is_critical(&self) -> bool {
        self.tags.contains(&Tag::ClientHarm) || self.tags.contains(&Tag::Critical)
    }
}

/// What a rule is about. The first three tags say how serious a violation is, and the others select what the failure
/// timeline shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Tag {
    /// For a client, committed records, offsets or metadata are lost, changed, duplicated, wrongly visible or
    /// unreadable at the end of the run. Or a client got access without authorization.
    ClientHarm,
    /// The same damage as `ClientHarm`, seen inside the cluster. Also a crash, and a run without a reliable result. A
    /// wrong step that can only lead to such damage is not critical: if it does, another rule reports that.
    Critical,
    /// A record is lost, changed or invented. A known-failure file may list this only after permitted data loss.
    DataLoss,
    /// A consumer group or a share group.
    Group,
    /// A group member. The timeline shows its group only if the evidence names the group.
    Member,
    /// Offsets. The timeline of a group then includes its offset commits.
    Offsets,
    /// A transaction or its markers.
    Transaction,
    /// The metadata quorum.
    Quorum,
}

/// The name of a rule when the check `slug` reports it: `acked-durable/gone` becomes `acks-one/gone`.
pub fn name_in_check(name: &str, slug: &str) -> String {
    let own_part = name.split_once('/').map_or("unnamed", |(_, own_part)| own_part);
    format!("{slug}/{own_part}")
}

/// Declares the rules of a file as constants, and lists them in `RULES` for the crate's `catalog.rs`.
///
/// ```text
/// check::rules! {
///     /// Details that the message leaves out. They appear in docs/reference/generated/rules.md.
///     GONE = "commit-durable/gone", "a committed offset is gone", tags: [ClientHarm, DataLoss, Offsets];
/// }
/// ```
///
/// `tags` and `also_in` are optional.
#[macro_export]
macro_rules! declare_rules {
    ($(
        $(#[doc = $doc:literal])*
        $vis:vis $constant:ident = $name:literal, $message:literal
        $(, tags: [$($tag:ident),+])? $(, also_in: [$($check:literal),+])?;
    )+) => {
        $($vis const $constant: &$crate::rule::Rule = &$crate::rule::Rule {
            name: $name,
            message: $message,
            doc: concat!($($doc, "\n"),*),
            tags: &[$($($crate::rule::Tag::$tag),+)?],
            also_in: &[$($($check),+)?],
        };)+

        pub(crate) const RULES: &[&$crate::rule::Rule] = &[$($constant),+];
    };
}
pub use declare_rules as rules;
