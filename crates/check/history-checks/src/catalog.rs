//! Lists the rules and reasons of each file of this crate. A test in `dev/tidy` fails if a file is missing here.

use crate::reason::DocumentedReason;
use crate::rule::Rule;

pub const RULES: &[&[&Rule]] = &[
    crate::acknowledged::RULES,
    crate::compaction::RULES,
    crate::duplicates::RULES,
    crate::groups::commits::RULES,
    crate::groups::fencing::RULES,
    crate::groups::members::RULES,
    crate::groups::owners::RULES,
    crate::groups::reads::RULES,
    crate::latest::RULES,
    crate::observed::RULES,
    crate::order::RULES,
    crate::progress::RULES,
    crate::runs::RULES,
    crate::timestamps::RULES,
    crate::transactions::outcomes::RULES,
    crate::transactions::pipelines::RULES,
    crate::transactions::reads::RULES,
    crate::consumed::RULES,
];

pub const REASONS: &[&[DocumentedReason]] = &[
    crate::age::REASONS,
    crate::record_outcome::REASONS,
    crate::producer_state::REASONS,
    crate::groups::advances::REASONS,
    crate::groups::expiry::REASONS,
    crate::groups::fencing::REASONS,
    crate::groups::members::REASONS,
    crate::groups::owners::REASONS,
    crate::groups::reads::REASONS,
    crate::judge::REASONS,
    crate::compaction_model::REASONS,
    crate::data_loss::REASONS,
    crate::observed::REASONS,
    crate::obstacle::REASONS,
    crate::premise::REASONS,
    crate::progress::REASONS,
    crate::runs::acknowledged::REASONS,
    crate::runs::REASONS,
    crate::runs::outcome::REASONS,
    crate::timestamps::REASONS,
    crate::transactions::outcomes::REASONS,
    crate::transactions::pipelines::REASONS,
];
