//! The reasons for which a check skips an item instead of counting it as checked or as a violation.

/// What a [`Reason`] means for the items that it covers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ReasonKind {
    /// Kafka does this on purpose, so the guarantee includes it. Examples are compaction, deletion and expiry.
    ByDesign,
    /// The item violates the guarantee, but Kafka permits the violation after an event that the run observed.
    Exemption,
    /// The check lacks the evidence to decide whether the item satisfies the guarantee.
    Unchecked,
    /// Like `Unchecked`, but the item may be real damage, such as a missing record. The run does not pass.
    Doubtful,
}

/// A reason for which a check skips items. Declare it with [`reasons!`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Reason {
    /// The stable identifier in `result.json` and in regression scenarios, such as `unclean-election`.
    pub id: &'static str,
    /// The explanation that a report prints, worded as the end of a sentence.
    pub why: &'static str,
    pub kind: ReasonKind,
}

impl Reason {
    pub const fn new(id: &'static str, why: &'static str, kind: ReasonKind) -> Self {
        Self { id, why, kind }
    }

    /// Whether it remains unknown if an item with this reason satisfies the guarantee.
    pub const fn leaves_unchecked(self) -> bool {
        matches!(self.kind, ReasonKind::Unchecked | ReasonKind::Doubtful)
    }

    /// Whether a single item with this reason makes the run inconclusive.
    pub const fn prevents_pass(self) -> bool {
        matches!(self.kind, ReasonKind::Doubtful)
    }
}

/// A reason with the doc comment of its declaration.
pub type DocumentedReason = (Reason, &'static str);

/// Declares the reasons of a file as constants, and lists them in `REASONS` for the crate's `catalog.rs`.
///
/// ```text
/// history_checks::reasons! {
/// /// Which items the reason covers, and after which event. This appears in docs/reference/generated/exemptions.md.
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
