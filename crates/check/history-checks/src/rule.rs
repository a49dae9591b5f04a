//! The identity of a rule: one way in which a run can fail.

/// One way in which a run can fail. Declare it with [`rules!`].
#[derive(PartialEq, Eq, Debug)]
pub struct Rule {
    /// `CHECK/RULE`, such as `acked-durable/gone`. Users' known-failure files contain the name, so it never changes.
    pub name: &'static str,
    /// The text that a report prints for a violation. For a rule about a user's program, this is advice on how to fix
    /// the program. [`Violation::naming`](crate::Violation::naming) fills in each `{}`.
    pub message: &'static str,
    /// The doc comment of the declaration.
    pub doc: &'static str,
    pub tags: &'static [Tag],
    /// The slugs of other checks that also report this rule. Such a check puts its own slug before the slash of the
    /// rule's name.
    pub also_in: &'static [&'static str],
}

impl Rule {
    /// Whether a single violation of this rule fails the nightly sweep. Other rules must be violated repeatedly.
    pub fn is_critical(&self) -> bool {
        self.tags.contains(&Tag::ClientHarm) || self.tags.contains(&Tag::Critical)
    }
}

/// What a rule is about. The first three tags say how serious a violation is, and the last one where the rule is
/// judged. The others select what the failure timeline shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tag {
    /// For a client, committed records, offsets or metadata are lost, changed, duplicated, wrongly visible or
    /// unreadable at the end of the run. Or a client got access without authorization.
    ClientHarm,
    /// The same damage as `ClientHarm`, but observed inside the cluster. Crashes and runs without a reliable result
    /// have this tag too. A mistake that merely can lead to such damage is not critical, because another rule reports
    /// the damage if it occurs.
    Critical,
    /// A record is lost, changed or invented. A known-failure file may tolerate such a violation only if it follows a
    /// permitted data-loss event.
    DataLoss,
    /// The rule is about a consumer group or a share group.
    Group,
    /// The rule is about a group member. The failure timeline shows the member's group only if the evidence names the
    /// group.
    Member,
    /// The rule is about offsets. The failure timeline of a group then includes the group's offset commits.
    Offsets,
    /// The rule is about a transaction or its markers.
    Transaction,
    /// The rule is about the metadata quorum.
    Quorum,
    /// This rule about requests needs only a node's files and messages, so other brokers must keep it too.
    Outside,
}

/// The name of a rule when the check `slug` reports it: `acked-durable/gone` becomes `acks-one/gone`.
pub fn name_in_check(name: &str, slug: &str) -> String {
    let suffix = name.split_once('/').map_or("unnamed", |(_, suffix)| suffix);
    format!("{slug}/{suffix}")
}

/// Declares the rules of a file as constants, and lists them in `RULES` for the crate's `catalog.rs`.
///
/// ```text
/// history_checks::rules! {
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
