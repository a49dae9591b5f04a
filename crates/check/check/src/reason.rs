//! Why a check does not count an item as evaluated.

/// What a [`Reason`] says of its items.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum ReasonKind {
    /// Kafka does this on purpose, so it is a part of the guarantee: compaction, deletion, expiry.
    ByDesign,
    /// The item violates the guarantee, and an observed event allows that.
    Exemption,
    /// The check cannot know whether the item keeps the guarantee.
    Unchecked,
    /// The same, and the item may be harm, like a record that is gone. Its run does not pass.
    Doubtful,
}

/// A reason for which items are set aside. Declare it with [`reasons!`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Reason {
    /// Its identifier in `result.json` and in regression scenarios, such as `unclean-election`. It never changes.
    pub id: &'static str,
    /// What a report prints, as the end of a sentence.
    pub why: &'static str,
    pub kind: ReasonKind,
}

impl Reason {
    pub const fn new(id: &'static str, why: &'static str, kind: ReasonKind) -> Self {
        Self { id, why, kind }
    }

    /// Whether the check says nothing about such an item.
    pub const fn leaves_unchecked(self) -> bool {
        matches!(self.kind, ReasonKind::Unchecked | ReasonKind::Doubtful)
    }

    pub const fn prevents_pass(self) -> bool {
        matches!(self.kind, ReasonKind::Doubtful)
    }
}

/// A reason with the doc comment of its declaration.
pub type DocumentedReason = (Reason, &'static str);

/// Declares the reasons of a file as constants, and lists them in `REASONS` for the crate's `catalog.rs`.
///
/// ```text
/// check::reasons! {
///     /// The items that it covers, and the event that the run must show. This appears in docs/reference/generated/exemptions.md.
///     EXPIRED: ByDesign = "offset-expired", "the offset had expired";
/// }
/// ```
#[macro_export]
macro_rules! declare_reasons {
    ($($(#[doc = $doc:literal])+ $vis:vis $constant:ident: $kind:ident = $id:literal, $why:literal;)+) => {
        $($vis const $constant: $crate::reason::Reason =
            $crate::reason::Reason::new($id, $why, $crate::reason::ReasonKind::$kind);)+

        pub(crate) const REASONS: &[$crate::reason::DocumentedReason] = &[$(($constant, concat!($($doc, "\n"),+))),+];
    };
}
pub use declare_reasons as reasons;
