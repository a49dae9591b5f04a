//! An administrator raises the level of a feature while the cluster serves (KIP-584).

use config::release::Release;

use crate::diagnostic::{Problems, Suggest, code};
use crate::document::Fields;

pub(super) const WORD: &str = "upgrade";

/// The feature of eligible leader replicas (KIP-966).
pub const ELR_FEATURE: &str = "eligible.leader.replicas.version";

/// A feature and its new level.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Upgrade {
    pub feature: &'static str,
    pub level: i16,
}

impl Upgrade {
    /// The upgrade of a feature to its highest level; `None` if the brokers do not know the feature.
    pub(crate) fn highest(name: &str) -> Option<Self> {
        let known = Release::current().features.into_iter().find(|known| known.name == name)?;
        Some(Self { feature: known.name, level: known.max })
    }
}

pub(super) fn read(fields: &mut Fields<'_>, problems: &mut Problems) -> Option<Upgrade> {
    let name = fields.text(WORD, problems)?;
    let highest = Upgrade::highest(name.value);
    let level = fields.integer("level", 1..=highest.map_or(i16::MAX, |highest| highest.level).into(), problems);
    let Some(highest) = highest else {
        let known = Release::current().features.into_iter().map(|known| known.name);
        problems
            .error(code::UNKNOWN_WORD, name.span, format!("unknown feature `{}`", name.value))
            .suggest(name.value, "features", known);
        return None;
    };
    Some(Upgrade { level: level.and_then(|level| level.value.try_into().ok()).unwrap_or(highest.level), ..highest })
}
