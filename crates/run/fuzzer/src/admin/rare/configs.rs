//! Changes of configurations with an unusual form or value.

use ErrorCode::{BrokerIdNotRegistered, InvalidConfig, InvalidRequest, UnsupportedVersion};
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::{ErrorCode, Str};
use rand::RngExt;

use super::outcome::{Outcome, RARE_ERROR};
use crate::admin::configs::{self, BROKER, BROKER_LOGGER, GROUP, Resource, TOPIC};
use crate::admin::model::{APPEND, Change, DELETE, SET};
use crate::caller::{Caller, To};
use crate::topics::Topic;
use crate::verdict::default;

/// Changes of a resource, and the errors that they may get.
#[derive(Clone, Copy)]
struct Row {
    kind: i8,
    name: &'static str,
    changes: &'static [Edit],
    errors: &'static [ErrorCode],
}

const fn row(kind: i8, name: &'static str, changes: &'static [Edit], errors: &'static [ErrorCode]) -> Row {
    Row { kind, name, changes, errors }
}

/// An operation on a property, whose value may be [`NULL`] or [`LONG`].
struct Edit {
    name: &'static str,
    operation: i8,
    value: &'static str,
}

const fn edit(name: &'static str, operation: i8, value: &'static str) -> Edit {
    Edit { name, operation, value }
}

/// It stands for the client's topic, or for the broker that is asked.
const OWN: &str = "own";
/// These stand for the value null, and for the longest string.
const NULL: &str = "null";
const LONG: &str = "long";

const VALID: &[ErrorCode] = &[ErrorCode::None];
/// The outcome depends on the cluster's features.
const UNLESS_ELIGIBLE: &[ErrorCode] = &[ErrorCode::None, InvalidConfig];

const AT_BROKERS: &[Row] = &[
    row(TOPIC, OWN, &[edit("flush.ms", SET, "1"), edit("flush.ms", SET, "2")], &[InvalidRequest]),
    row(TOPIC, OWN, &[edit("flush.ms", SET, NULL)], &[InvalidRequest]),
    row(TOPIC, OWN, &[edit("flush.ms", 9, "1")], &[InvalidRequest]),
    row(TOPIC, OWN, &[edit("cleanup.policy", APPEND, LONG)], &[InvalidConfig]),
    row(
        TOPIC,
        OWN,
        &[edit("min.compaction.lag.ms", SET, "9"), edit("max.compaction.lag.ms", SET, "8")],
        &[InvalidConfig],
    ),
    row(TOPIC, OWN, &[edit("remote.storage.enable", SET, "true")], &[InvalidConfig]),
    row(TOPIC, OWN, &[edit("min.cleanable.dirty.ratio", SET, "Infinity")], &[InvalidConfig]),
    row(TOPIC, OWN, &[edit("compression.gzip.level", SET, "-1")], VALID),
    row(TOPIC, "", &[edit("flush.ms", SET, "1")], &[InvalidRequest]),
    row(BROKER, OWN, &[edit("log.retention.ms", APPEND, "1")], &[InvalidConfig]),
    row(BROKER, OWN, &[edit("log.retention.ms", SET, "0")], &[InvalidRequest]),
    row(BROKER, OWN, &[edit("max.connections", SET, "0")], &[InvalidRequest]),
    row(BROKER, OWN, &[edit("compression.lz4.level", SET, "18")], &[InvalidRequest]),
    row(BROKER, OWN, &[edit("compression.gzip.level", SET, "-1"), edit("log.preallocate", SET, "true")], VALID),
    row(BROKER, OWN, &[edit("min.insync.replicas", SET, "1")], UNLESS_ELIGIBLE),
    row(BROKER, "", &[edit("min.insync.replicas", DELETE, NULL)], UNLESS_ELIGIBLE),
    row(BROKER, "", &[edit("min.insync.replicas", SET, "1")], VALID),
    row(BROKER, "", &[edit("log.cleanup.policy", APPEND, "compact")], VALID),
    row(BROKER, "", &[edit("sasl.enabled.mechanisms", SET, "PLAIN")], &[InvalidRequest]),
    row(GROUP, OWN, &[edit("share.auto.offset.reset", SET, "earliest")], VALID),
];

/// A broker would refuse these itself.
const AT_CONTROLLERS: &[Row] = &[
    row(77, OWN, &[], &[UnsupportedVersion]),
    row(BROKER, "9999", &[], &[BrokerIdNotRegistered]),
    row(BROKER, "one", &[], &[InvalidRequest]),
    row(
        GROUP,
        OWN,
        &[edit("consumer.session.timeout.ms", SET, "5000"), edit("consumer.heartbeat.interval.ms", SET, "5000")],
        &[InvalidConfig],
    ),
];

/// Lets a broker validate a change.
pub async fn validate(caller: &mut Caller, topic: &Topic) -> Outcome {
    let node = caller.route(To::Anybody).await?;
    let row = caller.pick(AT_BROKERS);
    let own = if row.kind == BROKER { node.to_string().into() } else { topic.name.clone() };
    validate_row(caller, To::Node(node), row, own).await
}

/// Lets a controller validate a change.
pub(crate) async fn validate_at_controller(caller: &mut Caller, to: To<'_>) -> Outcome {
    let row = caller.pick(AT_CONTROLLERS);
    validate_row(caller, to, row, caller.name(OWN)).await
}

/// Now and then the request names its resource twice, which no node accepts.
async fn validate_row(caller: &mut Caller, to: To<'_>, row: Row, own: Str) -> Outcome {
    let Row { kind, name, changes, errors } = row;
    let config = |&Edit { name, operation, value }: &Edit| {
        let value = match value {
            NULL => None,
            LONG => Some("x".repeat(i16::MAX as usize).into()),
            _ => Some(value.into()),
        };
        AlterableConfig { name: name.into(), config_operation: operation, value, ..default() }
    };
    let resource = AlterConfigsResource {
        resource_type: kind,
        resource_name: if name == OWN { own } else { name.into() },
        configs: changes.iter().map(config).collect(),
        ..default()
    };
    let (times, errors) = if caller.one_in(8) { (2, &[InvalidRequest][..]) } else { (1, errors) };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource; times], validate_only: true, ..default() };
    Some((caller.ask(to, request).await?.responses.pop()?.error_code, errors.to_vec()))
}

/// Changes what does no harm, or asks for loggers in a wrong way.
pub async fn change(caller: &mut Caller) -> Outcome {
    let to = To::Anybody;
    let (kind, key, errors) = match caller.rng.random_range(0..5) {
        0 => {
            let described = configs::describe(caller, to, (BROKER_LOGGER, &Str::EMPTY), None).await?;
            return Some((described.error_code, vec![InvalidRequest]));
        }
        1 => (BROKER_LOGGER, "root", vec![InvalidRequest]),
        // It is kept, and described like a secret.
        2 => (BROKER, "no.such.key", vec![ErrorCode::None]),
        // It may be halved or doubled at once.
        _ => (BROKER, "log.cleaner.threads", vec![ErrorCode::None, InvalidRequest]),
    };
    let changes = [Change { name: key, operation: SET, value: caller.rng.random_range(1..=3).to_string() }];
    let resource = Resource { kind, name: &Str::EMPTY, changes: &changes };
    let code = configs::alter(caller, to, &[resource], kind == BROKER_LOGGER, false).await?[0];
    caller.expect(code, &errors, RARE_ERROR)?;
    Some((configs::describe(caller, to, (BROKER, &Str::EMPTY), None).await?.error_code, vec![ErrorCode::None]))
}
