//! Which fields of a message are shown, and under which label.
//!
//! Texts and bytes are hidden unless they are listed here, so no password, token or value of a property is ever shown.

use crate::parse::{Field, Struct, Type};

/// The texts that are names.
const NAMES: &[&str] = &[
    "CoordinatorKeys",
    "Group",
    "GroupId",
    "GroupIds",
    "GroupInstanceId",
    "GroupState",
    "Groups",
    "GroupsNames",
    "InstanceId",
    "Key",
    "Leader",
    "MemberId",
    "ResourceName",
    "SubscribedTopicNames",
    "TopicNames",
    "TransactionState",
    "TransactionalId",
    "TransactionalIds",
];
const PARTITIONS: &[&str] = &["Index", "Partition", "PartitionIds", "PartitionIndex", "PartitionIndexes", "Partitions"];
const NODES: &[&str] = &[
    "BrokerId",
    "BrokerIds",
    "CandidateId",
    "ControllerId",
    "Isr",
    "IsrNodes",
    "LeaderId",
    "NewIsr",
    "NodeId",
    "PreferredReadReplica",
    "Replicas",
];
/// Fields that explain nothing, or what the hosts of a message say already.
const NOISE: &[&str] = &[
    "AllowAutoTopicCreation",
    "ApiKeys",
    "AssignmentEpochs",
    "Brokers",
    "CommittedLeaderEpoch",
    "Configs",
    "Features",
    "FinalizedFeatures",
    "IsInternal",
    "KeyType",
    "Listeners",
    "MetadataHash",
    "NodeEndpoints",
    "OfflineReplicas",
    "ReplicaId",
    "ReplicaNodes",
    "SupportedFeatures",
    "VoterId",
];
const NOISY_ENDS: &[&str] = &["AuthorizedOperations", "Bytes", "Ms", "Port", "Timeout", "Timestamp"];

/// The words for the values 0, 1, 2 and so on of a field. An empty word is not shown.
const WORDS: &[(&str, &[&str])] = &[
    ("AcknowledgeTypes", &["gap", "accept", "release", "reject", "renew"]),
    ("DeliveryState", &["available", "acquired", "acknowledged", "archiving", "archived"]),
    ("Committed", &["abort", "commit"]),
    ("TransactionResult", &["abort", "commit"]),
    ("IsolationLevel", &["", "read_committed"]),
    ("VoteGranted", &["not granted", "granted"]),
    ("IsFenced", &["unfenced", "fenced"]),
    ("State", &["stable", "revoking", "waiting for partitions"]),
    (
        "TransactionStatus",
        &["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead"],
    ),
];

/// The labels that are not the words of their field's name.
const LABELS: &[(&str, &[&str])] = &[
    ("aborted", &["AbortedTransactions"]),
    ("acquired", &["AcquiredRecords"]),
    ("assigned", &["AssignedPartitions", "Assignment"]),
    ("diverging", &["DivergingEpoch"]),
    ("epoch", &["ProducerEpoch"]),
    ("error", &["ErrorCode", "PartitionErrorCode"]),
    ("forgets", &["ForgottenTopicsData"]),
    ("generation", &["GenerationId", "GenerationIdOrMemberEpoch"]),
    ("group", &["GroupId", "GroupIds", "Groups", "GroupsNames"]),
    ("instance", &["GroupInstanceId", "InstanceId"]),
    ("isr", &["IsrNodes", "NewIsrWithEpochs"]),
    ("key", &["CoordinatorKeys"]),
    ("last stable", &["LastStableOffset"]),
    ("leader epoch", &["CurrentLeaderEpoch"]),
    ("log start", &["LogStartOffset"]),
    ("offset", &["BaseOffset", "CommittedOffset", "FetchOffset"]),
    ("outcome", &["Committed", "TransactionResult"]),
    ("revoking", &["PartitionsPendingRevocation"]),
    ("state", &["TransactionStatus"]),
    ("topic", &["SubscribedTopicNames", "TopicNames"]),
    ("transaction", &["TransactionalId", "TransactionalIds"]),
];
/// The structs whose label stands before their content.
const HEADED: &[&str] = &[
    "AbortedTransactions",
    "AcquiredRecords",
    "AssignedPartitions",
    "Assignment",
    "DivergingEpoch",
    "ForgottenTopicsData",
    "NewIsrWithEpochs",
    "PartitionsPendingRevocation",
    "SnapshotId",
];

/// The name of a field in one spelling.
fn name(field: &Field) -> String {
    let name = field.name.trim_start_matches("V3AndBelow");
    name[..1].to_uppercase() + &name[1..]
}

pub fn label(field: &Field) -> String {
    let name = name(field);
    if name == "ReplicaEpoch" && field.ty == Type::Int32 {
        return "candidate epoch".to_owned();
    }
    if let Some((label, _)) = LABELS.iter().find(|(_, names)| names.contains(&name.as_str())) {
        return (*label).to_owned();
    }
    let mut label = String::new();
    for letter in name.trim_end_matches("Id").chars() {
        if letter.is_ascii_uppercase() && !label.is_empty() {
            label.push(' ');
        }
        label.push(letter.to_ascii_lowercase());
    }
    label
}

/// A variant of `Role`, as code.
pub fn role(owner: &Struct, field: &Field) -> String {
    let name = name(field);
    let name = name.as_str();
    let element = if let Type::Array(element) = &field.ty { &**element } else { &field.ty };
    if let Some((_, words)) = WORDS.iter().find(|(own, _)| *own == name && matches!(element, Type::Bool | Type::Int8)) {
        return format!("Words(&{words:?})");
    }
    let is_noise = NOISE.contains(&name) || NOISY_ENDS.iter().any(|end| name.ends_with(end) && name != "Timestamp");
    let role = match element {
        _ if is_noise => "Hidden",
        Type::String | Type::Uuid if ["Topic", "TopicId", "TopicName"].contains(&name) => "Topic",
        Type::String if name == "Name" && owner.name.contains("Topic") && !owner.name.contains("Config") => "Topic",
        Type::String if NAMES.contains(&name) => "Plain",
        Type::Bytes if name == "Assignment" => "Assignment",
        Type::Bytes if name == "RequestData" => "Request",
        Type::String | Type::Bytes | Type::Uuid | Type::Float64 => "Hidden",
        Type::Struct(_) if HEADED.contains(&name) => "Heading",
        Type::Int32 if PARTITIONS.contains(&name) => "Partition",
        Type::Int32 if NODES.contains(&name) => "Node",
        Type::Int16 if name.ends_with("ErrorCode") => "Error",
        Type::Bool => "Flag",
        _ => "Plain",
    };
    role.to_owned()
}

/// The value of a number that is not worth showing.
pub fn usual(field: &Field) -> Option<i64> {
    match name(field).as_str() {
        "LogStartOffset" | "LeaderRecoveryState" => Some(0),
        _ => field.default.as_ref()?.parse().ok(),
    }
}
