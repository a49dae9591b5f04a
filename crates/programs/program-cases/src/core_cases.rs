//! The core: the cases that find mistakes of applications. The other cases mostly test the client library.

use protocol::{ApiKey, ErrorCode};
use scenario::{Case, Incident, ProgramState, RequestFault};

const fn request(api: ApiKey, fault: RequestFault) -> Case {
    Case::Request { api, fault, state: ProgramState::Steady }
}

/// The most promising first. A program gets those that fit it.
pub const CORE: &[Case] = &[
    // One record stops the consumer for good.
    Case::Incident(Incident::BadRecordBytes),
    Case::Incident(Incident::BadRecordMissingField),
    Case::Incident(Incident::BadRecordTombstone),
    Case::Incident(Incident::BadRecordOddText),
    Case::Incident(Incident::BadRecordLargeField),
    Case::Incident(Incident::BadRecordRefused),
    // A record is dropped when the database or an HTTP call fails.
    Case::Incident(Incident::DependencyResets),
    Case::Incident(Incident::DependencyErrors),
    Case::Incident(Incident::DependencyStalls),
    Case::Incident(Incident::DependencyRestarts),
    Case::Incident(Incident::DependencyStallsThenKilled),
    Case::Incident(Incident::DependencyResetsThenStopped),
    Case::Incident(Incident::DependencyResetsThenRebalance),
    Case::Incident(Incident::DependencySlow),
    // Work is lost or repeated around a commit.
    Case::Incident(Incident::LostResponse),
    Case::Incident(Incident::KilledAfterCommit),
    request(ApiKey::OffsetCommit, RequestFault::KillBefore),
    request(ApiKey::EndTxn, RequestFault::KillBefore),
    request(ApiKey::ShareAcknowledge, RequestFault::KillBefore),
    Case::Incident(Incident::LostLeader),
    Case::Incident(Incident::WritesFailThenKilled),
    Case::Incident(Incident::Killed),
    Case::Incident(Incident::Restarted),
    request(ApiKey::Produce, RequestFault::KillBefore),
    request(ApiKey::Produce, RequestFault::KillAfter),
    // A restart without committed offsets begins at the end of the log.
    Case::Incident(Incident::KilledBeforeFirstCommit),
    // The program does not get what it found at its first start.
    Case::Incident(Incident::ExpiredOffset),
    Case::Incident(Incident::AddedPartition),
    Case::Incident(Incident::StartBeforeKafka),
    // State outlives the assignment of its partition.
    Case::Incident(Incident::Rebalances),
    Case::Incident(Incident::Zombie),
    // The program depends on one broker, or gives up during an outage.
    Case::Incident(Incident::KilledSource),
    Case::Incident(Incident::KilledDestination),
    Case::Incident(Incident::ClusterRestart),
    // An error or an aborted record reaches the application.
    Case::Incident(Incident::LostCommit),
    Case::Incident(Incident::RetryRefused),
    request(ApiKey::Produce, RequestFault::Error(ErrorCode::MessageTooLarge)),
    request(ApiKey::OffsetCommit, RequestFault::Lost),
    request(ApiKey::OffsetCommit, RequestFault::Error(ErrorCode::RebalanceInProgress)),
    Case::Incident(Incident::AbortedInputs),
];
