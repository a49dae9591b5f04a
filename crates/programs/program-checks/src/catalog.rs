//! Lists the files of this crate that declare rules. A test of `tidy` names any that is missing.

use history_checks::Rule;

pub const RULES: &[&[&Rule]] = &[
    crate::checks::accepts::RULES,
    crate::checks::acked::RULES,
    crate::checks::commits::RULES,
    crate::checks::crashes::RULES,
    crate::checks::exits::RULES,
    crate::checks::external_effects::RULES,
    crate::checks::external_inputs::RULES,
    crate::checks::guarantees::RULES,
    crate::checks::inputs::RULES,
    crate::checks::outputs::RULES,
    crate::checks::positions::RULES,
    crate::checks::retries::RULES,
    crate::progress::group::RULES,
    crate::progress::library::RULES,
    crate::progress::RULES,
    crate::progress::outsider::RULES,
    crate::progress::queue::RULES,
    crate::progress::reader::RULES,
    crate::progress::unread::RULES,
    crate::progress::watched::RULES,
    crate::progress::writer::RULES,
];
