//! Registrations of brokers and controllers.

use std::collections::BTreeMap;

use protocol::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use protocol::messages::register_broker_record::{self, RegisterBrokerRecord};
use protocol::messages::register_controller_record::{self, RegisterControllerRecord};
use protocol::{BrokerEpoch, NodeId, Offset, Str, Uuid};

/// The address of a listener.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    pub host: Str,
    pub port: u16,
    /// Kafka's number of the protocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    pub security_protocol: i16,
}

/// The levels of a feature that a node supports, both ends included.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VersionRange {
    pub min: i16,
    pub max: i16,
}

impl VersionRange {
    pub const fn contains(self, level: i16) -> bool {
        self.min <= level && level <= self.max
    }
}

/// An entry of a registration's endpoints. The records of brokers and controllers have different types with the same
/// fields.
fn endpoint(name: &Str, host: &Str, port: u16, security_protocol: i16) -> (Str, Endpoint) {
    (name.detached(), Endpoint { host: host.detached(), port, security_protocol })
}

/// An entry of a registration's features.
fn levels(name: &Str, min: i16, max: i16) -> (Str, VersionRange) {
    (name.detached(), VersionRange { min, max })
}

/// One registration of a broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerRegistration {
    /// `node.id`.
    pub id: NodeId,
    /// The name of this registration; see [`BrokerEpoch`].
    pub epoch: BrokerEpoch,
    /// The name of this start of the process.
    pub incarnation: Uuid,
    pub endpoints: BTreeMap<Str, Endpoint>,
    /// The levels that it supports, by feature name.
    pub features: BTreeMap<Str, VersionRange>,
    /// `broker.rack`.
    pub rack: Option<Str>,
    /// A fenced broker leads no partition, and clients do not see it.
    pub fenced: bool,
    /// The broker has asked to stop, and its partitions get other leaders (KIP-841).
    pub in_controlled_shutdown: bool,
    /// The ids of its log directories.
    pub log_dirs: Vec<Uuid>,
    /// The log directories that get no new partitions (KIP-1066).
    pub cordoned: Option<Vec<Uuid>>,
    /// The offset of the record that created or last changed this registration. A broker whose image is older does not
    /// know of it (KAFKA-13959).
    pub registered_at: Offset,
}

impl BrokerRegistration {
    /// The registration that the record at `offset` creates.
    pub fn registered(record: &RegisterBrokerRecord, offset: Offset) -> Self {
        Self {
            id: NodeId(record.broker_id),
            epoch: BrokerEpoch(record.broker_epoch),
            incarnation: record.incarnation_id,
            endpoints: (record.end_points.iter())
                .map(|end| endpoint(&end.name, &end.host, end.port, end.security_protocol))
                .collect(),
            features: (record.features.iter())
                .map(|it| levels(&it.name, it.min_supported_version, it.max_supported_version))
                .collect(),
            rack: record.rack.as_ref().map(Str::detached),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            log_dirs: record.log_dirs.clone(),
            cordoned: record.cordoned_log_dirs.clone(),
            registered_at: offset,
        }
    }

    /// The record that creates this registration.
    pub fn record(&self) -> RegisterBrokerRecord {
        RegisterBrokerRecord {
            broker_id: self.id.0,
            incarnation_id: self.incarnation,
            broker_epoch: self.epoch.0,
            end_points: (self.endpoints.iter())
                .map(|(name, end)| register_broker_record::BrokerEndpoint {
                    name: name.clone(),
                    host: end.host.clone(),
                    port: end.port,
                    security_protocol: end.security_protocol,
                    ..Default::default()
                })
                .collect(),
            features: (self.features.iter())
                .map(|(name, range)| register_broker_record::BrokerFeature {
                    name: name.clone(),
                    min_supported_version: range.min,
                    max_supported_version: range.max,
                    ..Default::default()
                })
                .collect(),
            rack: self.rack.clone(),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            log_dirs: self.log_dirs.clone(),
            cordoned_log_dirs: self.cordoned.clone(),
            ..Default::default()
        }
    }

    /// # Panics
    /// If the change is for another registration: the log contradicts itself.
    #[must_use]
    pub fn changed(&self, change: &BrokerRegistrationChangeRecord) -> Self {
        assert_eq!(change.broker_epoch, self.epoch.0, "broker {}: change of another registration", self.id);
        let mut next = self.clone();
        match change.fenced {
            FENCE => next.fenced = true,
            UNFENCE => next.fenced = false,
            _ => {}
        }
        if change.in_controlled_shutdown == 1 {
            next.in_controlled_shutdown = true;
        }
        if !change.log_dirs.is_empty() {
            next.log_dirs.clone_from(&change.log_dirs);
        }
        if change.cordoned_log_dirs.is_some() {
            next.cordoned.clone_from(&change.cordoned_log_dirs);
        }
        next
    }

    /// This registration, fenced or unfenced by one of the records that were used before metadata.version 3.3.
    #[must_use]
    pub(crate) fn with_fenced(&self, fenced: bool) -> Self {
        Self { fenced, ..self.clone() }
    }

    /// Whether it may lead partitions and be in an ISR.
    pub const fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }
}

/// The value of `BrokerRegistrationChangeRecord.Fenced` that fences a broker.
pub(crate) const FENCE: i8 = 1;
/// The value of `BrokerRegistrationChangeRecord.Fenced` that unfences a broker.
pub(crate) const UNFENCE: i8 = -1;

/// The registration of a controller (KIP-919).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ControllerRegistration {
    /// `node.id`.
    pub id: NodeId,
    /// The name of this start of the process.
    pub incarnation: Uuid,
    pub endpoints: BTreeMap<Str, Endpoint>,
    /// The levels that it supports, by feature name.
    pub features: BTreeMap<Str, VersionRange>,
}

impl ControllerRegistration {
    /// The registration that a record creates.
    pub fn registered(record: &RegisterControllerRecord) -> Self {
        Self {
            id: NodeId(record.controller_id),
            incarnation: record.incarnation_id,
            endpoints: (record.end_points.iter())
                .map(|end| endpoint(&end.name, &end.host, end.port, end.security_protocol))
                .collect(),
            features: (record.features.iter())
                .map(|it| levels(&it.name, it.min_supported_version, it.max_supported_version))
                .collect(),
        }
    }

    /// The record that creates this registration.
    pub fn record(&self) -> RegisterControllerRecord {
        RegisterControllerRecord {
            controller_id: self.id.0,
            incarnation_id: self.incarnation,
            end_points: (self.endpoints.iter())
                .map(|(name, end)| register_controller_record::ControllerEndpoint {
                    name: name.clone(),
                    host: end.host.clone(),
                    port: end.port,
                    security_protocol: end.security_protocol,
                    ..Default::default()
                })
                .collect(),
            features: (self.features.iter())
                .map(|(name, range)| register_controller_record::ControllerFeature {
                    name: name.clone(),
                    min_supported_version: range.min,
                    max_supported_version: range.max,
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        }
    }
}
