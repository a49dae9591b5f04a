//! Brokers: registration, heartbeats, sessions, fencing and controlled shutdown; and the registration of controllers.
//!
//! | state | request | next |
//! |---|---|---|
//! | fenced | wants to shut down | SHUTDOWN_NOW |
//! | fenced | does not want to be fenced, and has read its registration record (KAFKA-13959) | UNFENCED |
//! | unfenced | wants to be fenced (and to shut down) | FENCED (SHUTDOWN_NOW) |
//! | unfenced | wants to shut down | leads partitions: CONTROLLED_SHUTDOWN, else SHUTDOWN_NOW |
//! | controlled shutdown | – | leads none and all active brokers know it: SHUTDOWN_NOW |
//!
//! Sessions are soft state. One begins with the registration, and not with the first heartbeat as in Kafka, so that a
//! late registration of a former process cannot replace a new one. It ends exactly `session_timeout` after the last
//! heartbeat. In Kafka the session of a cleanly stopped broker must expire before another incarnation can register;
//! here SHUTDOWN_NOW ends it, unless the controller is [like Kafka's](super::Controller::like_kafka).

use collections::SortedSet;
use instrument::{Timer, TimerKind, inject};
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use protocol::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use protocol::messages::broker_registration_request::BrokerRegistrationRequest;
use protocol::messages::broker_registration_response::BrokerRegistrationResponse;
use protocol::messages::controller_registration_request::ControllerRegistrationRequest;
use protocol::messages::controller_registration_response::ControllerRegistrationResponse;
use protocol::messages::register_broker_record::{BrokerEndpoint, BrokerFeature, RegisterBrokerRecord};
use protocol::messages::register_controller_record::{ControllerEndpoint, ControllerFeature, RegisterControllerRecord};
use protocol::messages::unregister_broker_record::UnregisterBrokerRecord;
use protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use protocol::{BrokerEpoch, ErrorCode, NodeId, Offset, Str, Uuid};

use super::Work;
use super::corrupt_replicas::CorruptReplicas;
use super::log_reports::LogReports;
use super::replica_limit::ReplicaLimit;
use super::request::{heartbeat_refused, registration_refused};
use super::session::Session;
use crate::broker::{FENCE, UNFENCE};
use crate::feature::METADATA_VERSION;

const SESSION: Timer =
    Timer::of(TimerKind::Silence, "broker.session.timeout.ms", "the session of an unresponsive broker to expire");
/// It only says when the old session ended. What kept the broker from asking earlier is not known here.
const NEXT_ATTEMPT: Timer = Timer::fixed(TimerKind::Repeat, "a broker's next attempt to register");

/// The state of a broker after a heartbeat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Next {
    Fenced,
    Unfenced,
    ControlledShutdown,
    ShutdownNow,
}

impl Work<'_> {
    /// Whether the registration `epoch` of the broker `id` has a valid session.
    fn has_session(&self, id: NodeId, epoch: BrokerEpoch) -> bool {
        self.active.sessions.get(&id).is_some_and(|session| {
            session.epoch == epoch && self.now.mono < session.contact + self.config.session_timeout
        })
    }

    pub(super) fn register_broker(&mut self, request: &BrokerRegistrationRequest) -> BrokerRegistrationResponse {
        match self.try_register_broker(request) {
            Ok(epoch) => BrokerRegistrationResponse { broker_epoch: epoch.0, ..Default::default() },
            Err(code) => registration_refused(code),
        }
    }

    fn try_register_broker(&mut self, request: &BrokerRegistrationRequest) -> Result<BrokerEpoch, ErrorCode> {
        let id = NodeId(request.broker_id);
        if request.cluster_id != self.config.cluster_id {
            return Err(ErrorCode::InconsistentClusterId);
        }
        let known = self.state.brokers.get(&id).cloned();
        let mut other_process = known
            .as_ref()
            .filter(|known| known.incarnation != request.incarnation_id && self.has_session(id, known.epoch));
        inject!(quick_bounce_unnoticed, other_process = None);
        if let Some(known) = other_process {
            instrument::sometimes!("broker_duplicate_refused");
            let session = self.active.sessions.get_mut(&id).expect("it has a session");
            session.is_waited_for = true;
            session.has_lost_directory = known.has_directory_outside(&request.log_dirs);
            inject!(unmounted_disk_leads, session.has_lost_directory = false);
            return Err(ErrorCode::DuplicateBrokerRegistration);
        }
        if self.state.version().has_directories() {
            self.check_log_dirs(id, &request.log_dirs)?;
        }
        self.check_features(request)?;

        // The file that a clean shutdown leaves names the registration that ended with it.
        let last_epoch = known.as_ref().map(|known| known.epoch.0);
        let mut was_clean_shutdown = last_epoch == Some(request.previous_broker_epoch);
        inject!(last_replica_standing, was_clean_shutdown = true);

        // The same incarnation registers again, because it did not get the response. Its state stays the same
        // (KAFKA-16952).
        let again = known.is_some();
        let had_several = known.as_ref().is_some_and(|known| known.log_dirs.len() > 1);
        let mut same = known.clone().filter(|known| known.incarnation == request.incarnation_id);
        inject!(repeated_registration_is_new, same = None);
        match (again, &same) {
            (true, Some(_)) => instrument::sometimes!("broker_same_incarnation"),
            (true, None) => instrument::sometimes!("broker_registered_again"),
            (false, _) => {}
        }
        let epoch = same.as_ref().map_or(BrokerEpoch(self.active.next_offset.0), |known| known.epoch);
        if same.is_none() {
            self.remove_restarted_from_isrs(id, was_clean_shutdown);
            let old = self.active.sessions.insert(id, Session::new(epoch, self.now.mono));
            if let Some(Session { is_waited_for: true, contact, .. }) = old {
                SESSION.ran_out_for(id.0, self.now.mono.since(contact));
                NEXT_ATTEMPT.ran_out_for(id.0, self.now.mono.since(contact + self.config.session_timeout));
            }
        }
        let mut record = RegisterBrokerRecord {
            broker_id: id.0,
            incarnation_id: request.incarnation_id,
            broker_epoch: epoch.0,
            end_points: (request.listeners.iter())
                .map(|listener| BrokerEndpoint {
                    name: listener.name.clone(),
                    host: listener.host.clone(),
                    port: listener.port,
                    security_protocol: listener.security_protocol,
                    ..Default::default()
                })
                .collect(),
            features: (request.features.iter())
                .map(|feature| BrokerFeature {
                    name: feature.name.clone(),
                    min_supported_version: feature.min_supported_version,
                    max_supported_version: feature.max_supported_version,
                    ..Default::default()
                })
                .collect(),
            rack: request.rack.clone(),
            fenced: same.as_ref().is_none_or(|known| known.fenced),
            in_controlled_shutdown: same.as_ref().is_some_and(|known| known.in_controlled_shutdown),
            log_dirs: match &same {
                // A directory that has failed since stays offline.
                Some(known) if !known.log_dirs.is_empty() => known.log_dirs.clone(),
                _ => request.log_dirs.clone(),
            },
            cordoned_log_dirs: same.and_then(|known| known.cordoned.clone()),
            ..Default::default()
        };
        inject!(shutdown_outlives_restart if known.as_ref().is_some_and(|known| known.in_controlled_shutdown), {
            record.in_controlled_shutdown = true;
        });
        self.push(record.into());
        if let Some(previous) = known.filter(|known| known.epoch != epoch) {
            self.mark_replaced_directories(&previous);
        }
        // At later levels a heartbeat tells that the broker reports its directories, before it is unfenced.
        if had_several && !self.state.version().has_cordoned_directories() {
            self.take_out_offline_replicas(id);
        }
        Ok(epoch)
    }

    /// Takes a broker that has restarted out of every ISR. Without the proof of a clean shutdown, the broker is not an
    /// eligible leader either.
    fn remove_restarted_from_isrs(&mut self, id: NodeId, was_clean_shutdown: bool) {
        inject!(quick_bounce_unnoticed if self.state.is_active(id), return);
        self.remove_from_isrs(id, !was_clean_shutdown && self.state.has_elr());
    }

    /// Removes the registration of a broker that will not return. If the broker is alive, its requests have a stale
    /// epoch until it restarts.
    pub(super) fn unregister_broker(&mut self, request: &UnregisterBrokerRequest) -> UnregisterBrokerResponse {
        let id = NodeId(request.broker_id);
        let Some(epoch) = self.state.brokers.get(&id).map(|broker| broker.epoch.0) else {
            return UnregisterBrokerResponse {
                error_code: ErrorCode::BrokerIdNotRegistered.code(),
                error_message: Some(Str::from(format!("broker {id} is not registered"))),
                ..Default::default()
            };
        };
        self.remove_from_isrs(id, false);
        self.push(UnregisterBrokerRecord { broker_id: id.0, broker_epoch: epoch, ..Default::default() }.into());
        self.active.sessions.remove(&id);
        UnregisterBrokerResponse::default()
    }

    /// Checks that there is at least one directory, and that none is reserved (the first 100 ids), repeated, or
    /// registered by another broker.
    fn check_log_dirs(&self, id: NodeId, log_dirs: &[Uuid]) -> Result<(), ErrorCode> {
        let reserved = |dir: &Uuid| u128::from_be_bytes(dir.0) < 100;
        let mut distinct = SortedSet::new();
        if log_dirs.is_empty() || log_dirs.iter().any(|dir| reserved(dir) || !distinct.insert(*dir)) {
            return Err(ErrorCode::InvalidRegistration);
        }
        let mut others = self.state.brokers.iter().filter(|(other, _)| **other != id);
        if others.any(|(_, broker)| broker.log_dirs.iter().any(|dir| distinct.contains(dir))) {
            return Err(ErrorCode::InvalidRegistration);
        }
        Ok(())
    }

    /// Checks that the broker supports a range of metadata.version, and that its ranges contain every finalized level.
    /// Levels of features that this build does not use are ignored: directories from Kafka have them.
    fn check_features(&self, request: &BrokerRegistrationRequest) -> Result<(), ErrorCode> {
        let range = |name: &str| request.features.iter().find(|feature| feature.name == *name);
        if range(METADATA_VERSION).is_none() {
            return Err(ErrorCode::InvalidRegistration);
        }
        for (name, level) in self.state.features.iter() {
            let spoken = match range(name) {
                Some(feature) => (feature.min_supported_version..=feature.max_supported_version).contains(level),
                None => !self.is_implemented(name),
            };
            if !spoken {
                return Err(ErrorCode::UnsupportedVersion);
            }
        }
        Ok(())
    }

    pub(super) fn heartbeat(&mut self, request: &BrokerHeartbeatRequest) -> BrokerHeartbeatResponse {
        let id = NodeId(request.broker_id);
        let epoch = BrokerEpoch(request.broker_epoch);
        let Some(broker) = self.state.brokers.get(&id).filter(|broker| broker.epoch == epoch).cloned() else {
            instrument::sometimes!("heartbeat_stale_epoch");
            return heartbeat_refused(ErrorCode::StaleBrokerEpoch);
        };
        let has_new_reports = self.active.logs.record_reports(id, LogReports::of(request));
        self.take_corrupt_replicas(id, CorruptReplicas::of(request));
        self.directories_reported(request);
        let now = self.now.mono;
        let known_to = Offset(request.current_metadata_offset);
        let session = self.active.sessions.entry(id).or_insert(Session::new(epoch, now));
        // A broker asks to stay fenced while it starts. Such a heartbeat may arrive on an abandoned connection, behind
        // later ones.
        let want_fence = request.want_fence && known_to >= session.metadata_offset;
        *session = Session { contact: now, metadata_offset: known_to, limit: ReplicaLimit::of(request), ..*session };
        let shutdown_offset = session.shutdown_offset;
        let mut caught_up = known_to >= broker.registered_at;
        inject!(unfenced_only_at_log_end, caught_up &= known_to >= self.state.committed());

        let next = if broker.fenced {
            if request.want_shut_down {
                Next::ShutdownNow
            } else if !request.want_fence && caught_up {
                Next::Unfenced
            } else {
                Next::Fenced
            }
        } else if let Some(offset) = shutdown_offset {
            if !self.leads_any(id) && offset <= self.lowest_active_offset() {
                Next::ShutdownNow
            } else {
                Next::ControlledShutdown
            }
        } else {
            match (want_fence, request.want_shut_down) {
                (true, true) => Next::ShutdownNow,
                (true, false) => Next::Fenced,
                (false, true) if self.leads_any(id) => Next::ControlledShutdown,
                (false, true) => Next::ShutdownNow,
                (false, false) => Next::Unfenced,
            }
        };

        match next {
            Next::Fenced | Next::ShutdownNow if !broker.fenced => self.fence(id),
            Next::Unfenced if broker.fenced => self.unfence(id),
            Next::ControlledShutdown if shutdown_offset.is_none() => self.begin_controlled_shutdown(id),
            Next::Unfenced if has_new_reports => self.compare_logs(),
            _ => {}
        }
        inject!(shutdown_offset_moves if next == Next::ControlledShutdown && shutdown_offset.is_some(), {
            self.begin_controlled_shutdown(id);
        });
        if next == Next::ShutdownNow && !self.is_like_kafka {
            // Unlike Kafka, this ends the session, so that the next start of the broker need not wait for it.
            self.active.sessions.remove(&id);
        }
        BrokerHeartbeatResponse {
            is_caught_up: caught_up,
            is_fenced: matches!(next, Next::Fenced | Next::ShutdownNow),
            should_shut_down: next == Next::ShutdownNow,
            ..Default::default()
        }
    }

    fn leads_any(&self, id: NodeId) -> bool {
        self.state.partitions.iter().any(|(_, partition)| partition.leader == id)
    }

    /// The lowest metadata offset of the active brokers' images. Without active brokers there is no limit.
    fn lowest_active_offset(&self) -> Offset {
        // As in Kafka the session decides: a registration still says that it shuts down when it is unfenced again.
        let shuts_down = |id| self.active.sessions.get(id).is_some_and(|session| session.shutdown_offset.is_some());
        let active = self.state.brokers.iter().filter(|(id, broker)| {
            inject!(shutdown_ignores_unfenced, return broker.is_active());
            !broker.fenced && !shuts_down(*id)
        });
        let known_to = |id| self.active.sessions.get(id).map_or(Offset::NONE, |session| session.metadata_offset);
        active.map(|(id, _)| known_to(id)).min().unwrap_or(Offset(i64::MAX))
    }

    fn registration_change(&self, id: NodeId) -> BrokerRegistrationChangeRecord {
        let epoch = self.state.brokers.get(&id).expect("a registered broker").epoch;
        BrokerRegistrationChangeRecord { broker_id: id.0, broker_epoch: epoch.0, ..Default::default() }
    }

    /// Removes a broker from every ISR and fences it.
    fn fence(&mut self, id: NodeId) {
        // KAFKA-13173: the records for the second broker, made from the same state, replaced those for the first.
        inject!(two_fencings_one_state if self.expired().nth(1).is_some(), return self.mark_fenced(id));
        self.remove_from_isrs(id, false);
        self.mark_fenced(id);
    }

    /// Records that a broker is fenced, which ends its controlled shutdown.
    fn mark_fenced(&mut self, id: NodeId) {
        let change = BrokerRegistrationChangeRecord { fenced: FENCE, ..self.registration_change(id) };
        self.push(change.into());
        if let Some(session) = self.active.sessions.get_mut(&id) {
            session.shutdown_offset = None;
        }
    }

    /// Unfences a broker, then looks for leaders of all partitions without one. A broker that is still marked as
    /// shutting down is not active and cannot become a leader.
    fn unfence(&mut self, id: NodeId) {
        let change = BrokerRegistrationChangeRecord { fenced: UNFENCE, ..self.registration_change(id) };
        self.push(change.into());
        self.active.logs.record_unfencing(id, self.now.mono);
        inject!(election_waits_for_timer, return);
        self.elect_missing_leaders();
    }

    fn begin_controlled_shutdown(&mut self, id: NodeId) {
        instrument::sometimes!("controlled_shutdown");
        if !self.state.brokers.get(&id).expect("a registered broker").in_controlled_shutdown {
            let change = BrokerRegistrationChangeRecord { in_controlled_shutdown: 1, ..self.registration_change(id) };
            self.push(change.into());
        }
        self.remove_from_isrs(id, false);
        let last = self.active.next_offset.plus(-1);
        self.active.sessions.get_mut(&id).expect("it has just sent a heartbeat").shutdown_offset = Some(last);
    }

    /// The unfenced brokers whose sessions have expired.
    fn expired(&self) -> impl Iterator<Item = NodeId> {
        let brokers = self.state.brokers.iter();
        brokers.filter(|(id, broker)| !broker.fenced && !self.has_session(**id, broker.epoch)).map(|(id, _)| *id)
    }

    /// Fences one broker whose session has expired, and returns whether there was one. Each is fenced by an operation
    /// of its own, which sees the result of the one before (KAFKA-13173).
    pub(super) fn fence_one_expired(&mut self) -> bool {
        // The broker that is fenced last remains the last in-sync replica, so it should be one that has its logs.
        let has_lost_directory = |id: &NodeId| self.active.sessions.get(id).is_some_and(|it| it.has_lost_directory);
        let Some(id) = self.expired().find(has_lost_directory).or_else(|| self.expired().next()) else { return false };
        instrument::sometimes!("broker_session_expired");
        if let Some(session) = self.active.sessions.get(&id) {
            SESSION.ran_out_for(id.0, self.now.mono.since(session.contact));
        }
        self.fence(id);
        true
    }

    pub(super) fn register_controller(
        &mut self,
        request: &ControllerRegistrationRequest,
    ) -> ControllerRegistrationResponse {
        let version = self.state.version();
        if !version.has_controller_registrations() {
            let why = format!("at metadata.version {version} controllers do not register");
            return ControllerRegistrationResponse {
                error_code: ErrorCode::UnsupportedVersion.code(),
                error_message: Some(Str::from(why)),
                ..Default::default()
            };
        }
        let record = RegisterControllerRecord {
            controller_id: request.controller_id,
            incarnation_id: request.incarnation_id,
            zk_migration_ready: request.zk_migration_ready,
            end_points: (request.listeners.iter())
                .map(|listener| ControllerEndpoint {
                    name: listener.name.clone(),
                    host: listener.host.clone(),
                    port: listener.port,
                    security_protocol: listener.security_protocol,
                    ..Default::default()
                })
                .collect(),
            features: (request.features.iter())
                .map(|feature| ControllerFeature {
                    name: feature.name.clone(),
                    min_supported_version: feature.min_supported_version,
                    max_supported_version: feature.max_supported_version,
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };
        self.push(record.into());
        ControllerRegistrationResponse { error_message: None, ..Default::default() }
    }
}
