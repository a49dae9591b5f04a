//! Whether a person wrote a fault or a seed generated it. Only a hand-written fault must have an effect.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FaultOrigin {
    Written,
    /// Generated, as its label shows. The file has no key for this, since baselines and replay tokens hold a digest of
    /// the file's text.
    Generated,
    /// Generated, as `generated = true` says. Shrinking adds this key when it replaces a label.
    DeclaredGenerated,
}

impl FaultOrigin {
    /// Two forms of labels are reserved: `chaos-07-kill` for `[chaos]`, and `copy-4711-kill` for the
    /// mutated scenarios that earlier releases have saved.
    pub(crate) fn from_label(label: &str) -> Self {
        match label.split('-').collect::<Vec<_>>()[..] {
            ["chaos" | "copy", number, _, ..] if number.parse::<u32>().is_ok() => Self::Generated,
            _ => Self::Written,
        }
    }
}
