//! Generates Rust from `schemas/`: `messages.rs` (structs and codecs), `api_keys.rs`, `error_codes.rs`,
//! `any_request.rs`, `any_response.rs`, `metadata_record.rs`, and `json.rs` and `random.rs`, which only tests include.
//! `build/parse.rs` has the grammar of the schemas, `build/emit.rs` the form of the generated code.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "a build script reads its inputs and speaks to cargo over standard output"
)]

mod emit;
mod error;
mod json;
mod names;
mod parse;
mod random;
mod tables;

use std::path::{Path, PathBuf};

use error::BuildError;

/// The APIs whose requests and responses are generated: all except streams groups and telemetry. Every crate depends
/// on this one, so unused messages are left out to save compile time.
const APIS: &[&str] = &[
    "Produce",
    "Fetch",
    "ListOffsets",
    "Metadata",
    "OffsetCommit",
    "OffsetFetch",
    "FindCoordinator",
    "JoinGroup",
    "Heartbeat",
    "LeaveGroup",
    "SyncGroup",
    "DescribeGroups",
    "ListGroups",
    "SaslHandshake",
    "ApiVersions",
    "CreateTopics",
    "DeleteTopics",
    "DeleteRecords",
    "InitProducerId",
    "OffsetForLeaderEpoch",
    "AddPartitionsToTxn",
    "AddOffsetsToTxn",
    "EndTxn",
    "WriteTxnMarkers",
    "TxnOffsetCommit",
    "DescribeAcls",
    "CreateAcls",
    "DeleteAcls",
    "DescribeConfigs",
    "AlterConfigs",
    "AlterReplicaLogDirs",
    "DescribeLogDirs",
    "SaslAuthenticate",
    "CreatePartitions",
    "CreateDelegationToken",
    "RenewDelegationToken",
    "ExpireDelegationToken",
    "DescribeDelegationToken",
    "DeleteGroups",
    "ElectLeaders",
    "IncrementalAlterConfigs",
    "AlterPartitionReassignments",
    "ListPartitionReassignments",
    "OffsetDelete",
    "DescribeClientQuotas",
    "AlterClientQuotas",
    "DescribeUserScramCredentials",
    "AlterUserScramCredentials",
    "Vote",
    "BeginQuorumEpoch",
    "EndQuorumEpoch",
    "DescribeQuorum",
    "AlterPartition",
    "UpdateFeatures",
    "Envelope",
    "FetchSnapshot",
    "DescribeCluster",
    "DescribeProducers",
    "BrokerRegistration",
    "BrokerHeartbeat",
    "UnregisterBroker",
    "DescribeTransactions",
    "ListTransactions",
    "AllocateProducerIds",
    "ConsumerGroupHeartbeat",
    "ConsumerGroupDescribe",
    "ControllerRegistration",
    "AssignReplicasToDirs",
    "ListConfigResources",
    "DescribeTopicPartitions",
    "ShareGroupHeartbeat",
    "ShareGroupDescribe",
    "ShareFetch",
    "ShareAcknowledge",
    "AddRaftVoter",
    "RemoveRaftVoter",
    "UpdateRaftVoter",
    "InitializeShareGroupState",
    "ReadShareGroupState",
    "WriteShareGroupState",
    "DeleteShareGroupState",
    "ReadShareGroupStateSummary",
    "DescribeShareGroupOffsets",
    "AlterShareGroupOffsets",
    "DeleteShareGroupOffsets",
];

/// Families of which all messages are generated.
const FAMILIES: &[&str] = &[
    "header",
    "metadata",
    "raft",
    "control",
    "storage",
    "principal",
    "consumer_protocol",
    "group",
    "transaction",
    "share",
];

/// Messages of these families that are not generated: the records of streams groups, the keys of records, which
/// `coordinator` reads by itself, and values that Kafka no longer writes.
fn is_left_out(name: &str) -> bool {
    let unused = ["Streams", "Legacy", "ConsumerGroupPartitionMetadata"];
    let is_key = ["OffsetCommitKey", "GroupMetadataKey", "TransactionLogKey"].contains(&name)
        || name.starts_with("ConsumerGroup")
        || name.starts_with("Share");
    unused.iter().any(|start| name.starts_with(start)) || is_key && name.ends_with("Key")
}

fn main() {
    if let Err(error) = generate() {
        eprintln!("{error}");
        std::process::exit(1);
    }
}

fn generate() -> Result<(), BuildError> {
    println!("cargo::rerun-if-changed=schemas");
    println!("cargo::rerun-if-changed=build");
    let root = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?).join("schemas");
    let out = PathBuf::from(std::env::var("OUT_DIR")?);

    let mut messages = Vec::new();
    for family in FAMILIES {
        let all = parse::file(&root.join(format!("{family}.schema")))?;
        messages.extend(all.into_iter().filter(|message| !is_left_out(&message.root.name)));
    }
    let mut missing: Vec<&str> = APIS.to_vec();
    for path in listed(&root.join("rpc"))? {
        let name = path.file_stem().and_then(|stem| stem.to_str()).and_then(|stem| stem.split_once('-'));
        let Some((_, api)) = name else {
            return Err(BuildError::FileName { path });
        };
        if let Some(at) = missing.iter().position(|wanted| *wanted == api) {
            missing.swap_remove(at);
            messages.extend(parse::file(&path)?);
        }
    }
    if !missing.is_empty() {
        return Err(BuildError::NoSchema { apis: missing });
    }

    let api_versions = tables::Csv::read(&root.join("api_versions.csv"))?;
    let errors = tables::Csv::read(&root.join("errors.csv"))?;
    write(&out.join("messages.rs"), &emit::messages(&messages)?)?;
    write(&out.join("metadata_record.rs"), &emit::metadata_record(&messages))?;
    write(&out.join("json.rs"), &json::converters(&messages))?;
    write(&out.join("random.rs"), &random::generators(&messages))?;
    write(&out.join("api_keys.rs"), &tables::api_keys(&api_versions)?)?;
    write(&out.join("any_request.rs"), &tables::any_message(APIS, "Request"))?;
    write(&out.join("any_response.rs"), &tables::any_message(APIS, "Response"))?;
    write(&out.join("error_codes.rs"), &tables::error_codes(&errors)?)
}

/// The files of a folder by name.
fn listed(folder: &Path) -> Result<Vec<PathBuf>, BuildError> {
    let entries = std::fs::read_dir(folder).map_err(|error| BuildError::file(folder, error))?;
    let mut paths = entries
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<Result<Vec<_>, _>>()
        .map_err(BuildError::FolderEntry)?;
    paths.sort();
    Ok(paths)
}

fn read(path: &Path) -> Result<String, BuildError> {
    std::fs::read_to_string(path).map_err(|error| BuildError::file(path, error))
}

fn write(path: &Path, text: &str) -> Result<(), BuildError> {
    std::fs::write(path, text).map_err(|error| BuildError::file(path, error))
}
