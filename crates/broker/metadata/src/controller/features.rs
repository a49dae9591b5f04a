//! UpdateFeatures (KIP-584) changes the levels of the cluster's features. All updates are checked before the first one
//! is applied.
//!
//! `metadata.version` can rise to any level that all nodes support. It can fall as long as there can be no record that
//! the lower level does not have. Eligible leader replicas can be enabled in an existing cluster but not disabled,
//! because a partition without a leader may have no other replicas to elect. Features that this build does not
//! implement get a level only together with `metadata.version`, because Kafka's tools set all levels of a release at
//! once; beside brokers that implement them, only if all nodes do. They can always go back to 0. `kraft.version`
//! belongs to the quorum, and the crate `broker` handles it before.

use protocol::messages::feature_level_record::FeatureLevelRecord;
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::messages::update_features_response::{UpdatableFeatureResult, UpdateFeaturesResponse};
use protocol::{ErrorCode, NodeId, Str};

use super::Work;
use crate::broker::VersionRange;
use crate::configs::{self, topic_config};
use crate::feature::{self, ELR_VERSION, GROUP_VERSION, IDLE_FEATURES, KRAFT_VERSION, METADATA_VERSION, SHARE_VERSION};
use crate::level::MetadataVersion;
use crate::resource::{ConfigResource, ResourceKind};

/// `FeatureUpdate.UpgradeType`: to a higher level.
const UPGRADE: i8 = 1;
/// To a lower level.
const DOWNGRADE: i8 = 2;
/// To a lower level, even if metadata are lost.
const UNSAFE_DOWNGRADE: i8 = 3;

/// The response if a level cannot be set. Nothing was changed.
pub fn level_refused(feature: &str, level: i16, why: &str) -> UpdateFeaturesResponse {
    UpdateFeaturesResponse {
        error_code: ErrorCode::InvalidUpdateVersion.code(),
        error_message: Some(Str::from(format!("nothing was changed: {feature} cannot be {level}: {why}"))),
        ..Default::default()
    }
}

/// Why a feature cannot get a level.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
enum LevelError {
    #[error("this version does not know the feature")]
    UnknownFeature,
    #[error("this version does not know the level")]
    UnknownLevel,
    #[error("this version has the levels {least} to {greatest}")]
    OutOfRange { least: i16, greatest: i16 },
    #[error("this version does not implement the feature")]
    NotImplemented,
    #[error("{role} {id} does not know this level")]
    UnknownToNode { role: &'static str, id: NodeId },
    #[error("it is {present}, and a downgrade must be asked for as one")]
    NoUpgrade { present: i16 },
    #[error("it is {present}: that is no downgrade")]
    NoDowngrade { present: i16 },
    #[error("unknown kind of update {kind}")]
    UnknownKind { kind: i8 },
    #[error("this version cannot go back from {present}")]
    Irreversible { present: i16 },
    #[error("it needs metadata.version {needs}")]
    NeedsVersion { needs: &'static str },
    #[error("it is {} ({present}), and may have records that {next} cannot read", present.level())]
    UnreadableRecords { present: MetadataVersion, next: MetadataVersion },
}

impl Work<'_> {
    pub(super) fn update_features(&mut self, request: &UpdateFeaturesRequest) -> UpdateFeaturesResponse {
        for update in &request.feature_updates {
            if let Err(why) = self.check_level(update, &request.feature_updates) {
                return level_refused(&update.feature, update.max_version_level, &why.to_string());
            }
        }
        if !request.validate_only {
            for update in &request.feature_updates {
                self.set_level(&update.feature, update.max_version_level);
            }
        }
        let result = |update: &FeatureUpdateKey| UpdatableFeatureResult {
            feature: update.feature.clone(),
            error_message: None,
            ..Default::default()
        };
        UpdateFeaturesResponse {
            error_message: None,
            results: request.feature_updates.iter().map(result).collect(),
            ..Default::default()
        }
    }

    fn level(&self, feature: &str) -> i16 {
        self.state.features.get(feature).copied().unwrap_or(0)
    }

    /// Checks one update. `all` has the other updates of the request.
    fn check_level(&self, update: &FeatureUpdateKey, all: &[FeatureUpdateKey]) -> Result<(), LevelError> {
        let feature = &*update.feature;
        let level = update.max_version_level;
        let present = self.level(&update.feature);
        let idle = IDLE_FEATURES.iter().find(|(name, _)| name == &feature).map(|(_, levels)| levels);
        if feature == KRAFT_VERSION {
            return Err(LevelError::UnknownFeature);
        }
        let levels = feature::levels(feature).or(idle).ok_or(LevelError::UnknownFeature)?;
        if !levels.contains(&level) {
            return Err(LevelError::OutOfRange { least: *levels.start(), greatest: *levels.end() });
        }
        // If one of Kafka's brokers has the feature, Kafka's controller would refuse ours at their next start.
        if self.is_implemented(feature) || self.has_broker_with(feature) {
            self.check_nodes(feature, level)?;
        } else if level > 0 && !all.iter().any(|it| *it.feature == *METADATA_VERSION) {
            return Err(LevelError::NotImplemented);
        }
        // Version 0 of the request has a flag instead of the type.
        let kind = if update.allow_downgrade && level < present { DOWNGRADE } else { update.upgrade_type };
        match kind {
            UPGRADE if level < present => {
                return Err(LevelError::NoUpgrade { present });
            }
            DOWNGRADE | UNSAFE_DOWNGRADE if level > present => {
                return Err(LevelError::NoDowngrade { present });
            }
            UPGRADE | DOWNGRADE | UNSAFE_DOWNGRADE => {}
            kind => return Err(LevelError::UnknownKind { kind }),
        }
        match feature {
            METADATA_VERSION => self.check_version(level),
            ELR_VERSION if level < present => Err(LevelError::Irreversible { present }),
            ELR_VERSION | GROUP_VERSION if level > 0 => {
                let version = all.iter().find(|it| *it.feature == *METADATA_VERSION);
                let version = version.map_or(self.level(METADATA_VERSION), |it| it.max_version_level);
                let (knows, needs): (fn(MetadataVersion) -> bool, _) = match feature {
                    ELR_VERSION => (MetadataVersion::has_elr, "23 (4.0-IV1)"),
                    _ => (MetadataVersion::has_consumer_groups, "22 (4.0-IV0)"),
                };
                if !MetadataVersion::from_level(version).is_some_and(knows) {
                    return Err(LevelError::NeedsVersion { needs });
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Whether the cluster acts on a feature. A release may leave out share groups, so for them the nodes must say so.
    pub(super) fn is_implemented(&self, feature: &str) -> bool {
        if feature != SHARE_VERSION {
            return feature::levels(feature).is_some();
        }
        self.state.brokers.iter().any(|(_, broker)| broker.features.contains_key(feature))
            || self.state.controllers.iter().any(|(_, controller)| controller.features.contains_key(feature))
    }

    /// Whether a broker that serves implements the feature.
    fn has_broker_with(&self, feature: &str) -> bool {
        self.state.brokers.iter().any(|(_, broker)| !broker.fenced && broker.features.contains_key(feature))
    }

    /// Checks that all brokers and all registered controllers support the level.
    fn check_nodes(&self, feature: &str, level: i16) -> Result<(), LevelError> {
        let knows = |range: Option<&VersionRange>| match range {
            Some(range) => (range.min..=range.max).contains(&level),
            None => level == 0,
        };
        let unaware = |role: &'static str, id: &NodeId| Err(LevelError::UnknownToNode { role, id: *id });
        let mut brokers = self.state.brokers.iter();
        if let Some((id, _)) = brokers.find(|(_, it)| !knows(it.features.get(feature))) {
            return unaware("broker", id);
        }
        let mut controllers = self.state.controllers.iter();
        match controllers.find(|(_, it)| !knows(it.features.get(feature))) {
            Some((id, _)) => unaware("controller", id),
            None => Ok(()),
        }
    }

    fn check_version(&self, level: i16) -> Result<(), LevelError> {
        let present = self.state.version();
        let next = MetadataVersion::from_level(level);
        let next = next.ok_or(LevelError::UnknownLevel)?;
        if next < present && present.has_more_records_than(next) {
            return Err(LevelError::UnreadableRecords { present, next });
        }
        Ok(())
    }

    fn set_level(&mut self, feature: &Str, level: i16) {
        if self.level(feature) == level {
            return;
        }
        if *feature == *ELR_VERSION {
            self.share_min_isr();
        }
        self.push(FeatureLevelRecord { name: feature.clone(), feature_level: level, ..Default::default() }.into());
    }

    /// Stores `min.insync.replicas` as one value for the whole cluster, like [`opening`](super::bootstrap::opening) for
    /// a new one.
    fn share_min_isr(&mut self) {
        let name = Str::from_static(configs::MIN_ISR);
        let cluster = ConfigResource::cluster();
        let has_own =
            |resource: &ConfigResource| self.state.configs.get(resource).is_some_and(|it| it.contains_key(&name));
        let brokers =
            self.state.configs.iter().map(|(resource, _)| resource).filter(|it| it.kind == ResourceKind::Broker);
        let mut records: Vec<_> =
            brokers.filter(|it| **it != cluster && has_own(it)).map(|it| it.record(name.clone(), None)).collect();
        if !has_own(&cluster) {
            let default = || topic_config(&name).and_then(|config| config.default).map(Str::from_static);
            records.push(cluster.record(name.clone(), self.config.topic_defaults.get(&name).cloned().or_else(default)));
        }
        for record in records {
            self.push(record);
        }
    }
}
