//! The value of a nameConstraints extension, and how Java combines those of nested CAs.

use crate::der::{SEQUENCE, Value};
use crate::names::general::GeneralName;

#[derive(Clone, Default)]
pub struct Subtrees {
    permitted: Vec<GeneralName>,
    excluded: Vec<GeneralName>,
}

impl Subtrees {
    pub fn parse(extension: Value<'_>) -> Option<Self> {
        let mut subtrees = Self::default();
        for field in extension.elements(SEQUENCE)? {
            let bases = match field.tag {
                0xA0 => &mut subtrees.permitted,
                0xA1 => &mut subtrees.excluded,
                _ => return None,
            };
            if !bases.is_empty() || field.body.is_empty() {
                return None;
            }

            for subtree in field.elements(field.tag)? {
                // RFC 5280 allows only the minimum 0, and no maximum.
                let ([base] | [base, Value { tag: 0x80, body: [0] }]) = subtree.elements(SEQUENCE)?[..] else {
                    return None;
                };
                bases.push(GeneralName::parse_base(base));
            }
        }
        Some(subtrees)
    }

    pub(crate) fn has_malformed_base(&self) -> bool {
        self.permitted.iter().chain(&self.excluded).any(GeneralName::is_malformed)
    }

    /// Only subtrees of the name's own form count. A subtree that cannot be compared with the name refuses it.
    pub fn allows(&self, name: &GeneralName) -> bool {
        let is_permitted = !has_form(&self.permitted, name) || is_within(name, &self.permitted) == Some(true);
        is_permitted && is_within(name, &self.excluded) == Some(false)
    }

    /// Adds the constraints of a certificate further down the path. `None` if Java cannot combine them.
    pub fn combine(&self, lower: &Self) -> Option<Self> {
        let mut excluded = [&self.excluded[..], &lower.excluded].concat();
        if !self.excluded.is_empty() && !lower.excluded.is_empty() {
            excluded = remove_covered(&excluded)?;
        }

        let mut permitted = Vec::new();
        for base in intersect(&self.permitted, &lower.permitted)? {
            if !is_within(&base, &excluded)? {
                permitted.push(base);
            }
        }
        Some(Self { permitted, excluded })
    }
}

fn has_form(bases: &[GeneralName], name: &GeneralName) -> bool {
    bases.iter().any(|base| base.has_form_of(name))
}

fn is_within(name: &GeneralName, bases: &[GeneralName]) -> Option<bool> {
    bases.iter().try_fold(false, |found, base| Some(base.contains(name)? || found))
}

/// Removes the subtrees that lie within others.
fn remove_covered(bases: &[GeneralName]) -> Option<Vec<GeneralName>> {
    let mut kept = Vec::new();
    for (index, base) in bases.iter().enumerate() {
        if !is_within(base, &kept)? && !is_within(base, &bases[index + 1..])? {
            kept.push(base.clone());
        }
    }
    Some(kept)
}

/// Java's intersection is smaller than that of RFC 5280. Of the lower subtrees within one upper subtree it keeps only
/// the first, and likewise of those whose form is new. It fails when it drops the last upper subtree of a form.
fn intersect(upper: &[GeneralName], lower: &[GeneralName]) -> Option<Vec<GeneralName>> {
    if upper.is_empty() || lower.is_empty() {
        return Some([upper, lower].concat());
    }
    let upper = remove_covered(upper)?;
    let lower = remove_covered(lower)?;

    let mut kept = Vec::new();
    let mut narrowed = Vec::new();
    for (index, base) in upper.iter().enumerate() {
        if !has_form(&lower, base) || is_within(base, &lower)? {
            kept.push(base.clone());
        } else if let Some(first) = lower.iter().find(|it| base.contains(it) == Some(true)) {
            narrowed.push(first.clone());
        } else if !has_form(&kept, base) && !has_form(&upper[index + 1..], base) {
            return None;
        }
    }

    kept.append(&mut narrowed);
    for base in lower {
        if !has_form(&kept, &base) {
            kept.push(base);
        }
    }
    Some(kept)
}
