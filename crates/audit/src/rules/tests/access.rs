//! The rules of logins, ACLs and quotas.

use protocol::messages::{AccessControlEntryRecord as Acl, ProduceRequest};
use protocol::{Chunks, ErrorCode, MetadataRecord as Record, Offset, Uuid};
use runtime::{Fact, Hindrance};

use crate::rules::tests::fetch::Fetch;
use crate::rules::tests::lab::{Lab, ORDERS, ORDERS_ID, batch, excused, pick, rule};

const SERVED: &str = "a node served what the ACLs forbid";
const DRIFT: &str = "the host's timers drifted";
const READ: i8 = 3;
const WRITE: i8 = 4;

fn apply(lab: &mut Lab, last: i64, records: impl IntoIterator<Item = Record>) {
    let records = records.into_iter().map(|it| it.encode_framed(0).unwrap()).collect();
    lab.fact(Fact::MetadataApplied { last: Offset(last), records });
}

/// The node has these records at offset 5, and the user of all requests is `ann`.
fn secure(lab: &mut Lab, records: impl IntoIterator<Item = Record>) {
    lab.dispatcher.access.policy.user_on = Some(Box::new(|_| "ann".into()));
    apply(lab, 5, records);
}

fn authorize(lab: &mut Lab, registered: i64, acls: impl IntoIterator<Item = Acl>) {
    secure(lab, acls.into_iter().zip(1..).map(|(acl, id)| Acl { id: Uuid::from_halves(1, id), ..acl }.into()));
    lab.dispatcher.access.policy.super_users = Some([].into());
    lab.receive((m!(BrokerRegistrationRequest {}), m!(BrokerRegistrationResponse { broker_epoch: registered })));
    lab.orders(2);
}

fn allow(operation: i8) -> Acl {
    let (resource_name, principal, host) = (ORDERS.into(), "User:ann".into(), "*".into());
    m!(AccessControlEntryRecord {
        resource_type: 2,
        resource_name,
        pattern_type: 3,
        principal,
        host,
        operation,
        permission_type: 3
    })
}

fn fetch(lab: &mut Lab) {
    Fetch::new(|_, _| {}).play(lab);
}

/// With `wrong` the drift is over long before what follows.
fn drift(lab: &mut Lab, wrong: bool) {
    lab.fact(Fact::Hindered { by: Hindrance::Drift, begins: true });
    if wrong {
        lab.fact(Fact::Hindered { by: Hindrance::Drift, begins: false });
    }
    lab.wait(12_001);
}

#[test]
fn a_response_agrees_with_the_acls() {
    let named = |name: &str, pattern_type| Acl { resource_name: name.into(), pattern_type, ..allow(READ) };
    let deny = |acl| Acl { permission_type: 2, ..acl };
    let of = |principal: &str| Acl { principal: principal.into(), ..allow(READ) };
    for (forbidding, allowing) in [
        (vec![allow(WRITE)], vec![allow(READ)]),
        (vec![named("ord", 3)], vec![named("ord", 4)]),
        (vec![named("*", 4)], vec![named("*", 3)]),
        (vec![of("User:bob")], vec![of("User:*")]),
        (vec![Acl { host: "192.0.2.1".into(), ..allow(READ) }], vec![allow(2)]),
        (vec![allow(READ), deny(named("o", 4))], vec![allow(READ), deny(allow(WRITE))]),
    ] {
        rule(SERVED, |lab, wrong| {
            authorize(lab, 5, pick(wrong, &forbidding, &allowing).clone());
            fetch(lab);
        });
        rule("a node denied what its ACLs allow", |lab, wrong| {
            authorize(lab, 5, pick(wrong, &allowing, &forbidding).clone());
            Fetch::new(|_, data| data.error_code = ErrorCode::TopicAuthorizationFailed.code()).play(lab);
        });
    }
}

#[test]
fn a_node_may_use_old_acls_only_until_it_has_the_change_and_never_those_before_its_start() {
    excused(SERVED, "the node had not yet applied", |lab, wrong| {
        authorize(lab, 5, [allow(READ)]);
        lab.node = 2;
        apply(lab, 7, [m!(RemoveAccessControlEntryRecord { id: Uuid::from_halves(1, 1) }).into()]);
        lab.node = 1;
        apply(lab, pick(wrong, 7, 6), []);
        fetch(lab);
    });
    rule("a broker served a client before it had the ACLs of its start", |lab, wrong| {
        authorize(lab, pick(wrong, 6, 5), [allow(READ)]);
        fetch(lab);
    });
}

fn produce(acks: i16, records: Chunks) -> ProduceRequest {
    let partition_data = vec![m!(produce_request::PartitionProduceData { records: Some(records) })];
    m!(ProduceRequest {
        acks,
        topic_data: vec![m!(produce_request::TopicProduceData { topic_id: ORDERS_ID, partition_data })]
    })
}

#[test]
fn records_without_a_response_need_their_right_too() {
    rule("a leader appended a batch that the ACLs forbid", |lab, wrong| {
        authorize(lab, 5, [allow(pick(wrong, READ, WRITE))]);
        lab.read(&produce(0, batch(0, 2, false).bytes));
        lab.append(ORDERS, batch(0, 2, false));
    });
}

/// The first exchange of a login. The salt of `ann` is `abc`.
fn log_in(lab: &mut Lab, mechanism: &str, [message, reply]: [&'static str; 2], error_code: i16) {
    secure(lab, [m!(UserScramCredentialRecord { name: "ann".into(), mechanism: 1, salt: "abc".into() }).into()]);
    (lab.dispatcher.access.policy.needs_login, lab.connection) = (true, Some(1));
    lab.orders(2);
    lab.call((m!(SaslHandshakeRequest { mechanism: mechanism.into() }), m!(SaslHandshakeResponse {})));
    let response = m!(SaslAuthenticateResponse { auth_bytes: reply.into(), error_code });
    lab.call((m!(SaslAuthenticateRequest { auth_bytes: message.into() }), response));
}

#[test]
fn a_connection_is_served_only_during_its_session() {
    let serve = |lab: &mut Lab, error_code, after_ms| {
        log_in(lab, "PLAIN", ["\0ann\0word", ""], error_code);
        lab.wait(after_ms);
        fetch(lab);
    };
    rule("a node served a connection without a login", |lab, wrong| serve(lab, pick(wrong, 58, 0), 0));
    let claim = "a node served a connection after the end of its session";
    rule(claim, |lab, wrong| serve(lab, 0, pick(wrong, 1_051, 1_049)));
    excused(claim, DRIFT, |lab, wrong| {
        drift(lab, wrong);
        serve(lab, 0, 1_051);
    });
}

#[test]
fn scram_has_the_users_of_the_metadata() {
    let claim = "a node has another credential of a user than its metadata";
    let scram = "SCRAM-SHA-256";
    rule(claim, |lab, wrong| log_in(lab, scram, ["n,,n=ann,r=1", pick(wrong, "r=12,s=YWJk", "r=12,s=YWJj")], 0));
    rule(claim, |lab, wrong| log_in(lab, scram, [pick(wrong, "n,,n=ann,r=1", "n,,n=bob,r=1"), ""], 58));
}

/// Each user may write 1,000 bytes a second. One writes a little more than so many, and gets this wait.
fn write(lab: &mut Lab, user: &'static str, bytes: usize, throttle_time_ms: i32) {
    let entity = vec![m!(client_quota_record::EntityData { entity_type: "user".into(), entity_name: None })];
    secure(lab, [m!(ClientQuotaRecord { entity, key: "producer_byte_rate".into(), value: 1e3 }).into()]);
    lab.dispatcher.access.policy.user_on = Some(Box::new(move |_| user.into()));
    let partition_responses = vec![m!(produce_response::PartitionProduceResponse { error_code: 2 })];
    let responses = vec![m!(produce_response::TopicProduceResponse { topic_id: ORDERS_ID, partition_responses })];
    lab.call((produce(1, vec![0; bytes].into()), m!(ProduceResponse { responses, throttle_time_ms })));
    lab.wait(200);
}

#[test]
fn a_wait_is_what_the_own_bytes_of_the_window_demand() {
    let too_short = "a client above its quota was not throttled enough";
    let too_long = "a client was throttled for more than it had used";
    let twice = |lab: &mut Lab, first, pause_ms, wait_ms| {
        write(lab, first, 7_000, 0);
        lab.wait(pause_ms);
        write(lab, "ann", 7_000, wait_ms);
    };
    for (claim, outside, inside) in [(too_short, 2_000, 2_100), (too_long, 4_100, 4_000)] {
        rule(claim, |lab, wrong| twice(lab, "ann", 0, pick(wrong, outside, inside)));
        excused(claim, DRIFT, |lab, wrong| {
            drift(lab, wrong);
            twice(lab, "ann", 0, outside);
        });
    }
    rule(too_short, |lab, wrong| twice(lab, "ann", pick(wrong, 10_600, 10_800), 0));
    rule(too_long, |lab, wrong| twice(lab, pick(wrong, "bob", "ann"), 0, 4_000));
    rule(too_long, |lab, wrong| {
        secure(lab, []);
        lab.call((m!(FetchRequest {}), m!(FetchResponse { throttle_time_ms: wrong.into() })));
    });
}

#[test]
fn a_throttled_connection_is_muted() {
    let claim = "a throttled connection was served before its wait was over";
    let serve = |lab: &mut Lab, after_ms| {
        lab.connection = Some(1);
        write(lab, "ann", 11_000, 1_000);
        lab.wait(after_ms);
        lab.call((m!(ListGroupsRequest {}), m!(ListGroupsResponse {})));
    };
    rule(claim, |lab, wrong| serve(lab, pick(wrong, 799, 800)));
    excused(claim, DRIFT, |lab, wrong| {
        drift(lab, wrong);
        serve(lab, 799);
    });
}

#[test]
fn the_time_for_a_response_begins_when_the_wait_is_over() {
    rule("a Fetch waited longer than it allows", |lab, wrong| {
        lab.orders(2);
        lab.connection = Some(1);
        write(lab, "ann", 11_000, 1_000);
        // The client has read the response.
        lab.receive((m!(ListGroupsRequest {}), m!(ListGroupsResponse {})));
        let Fetch { request, response } = Fetch::new(|_, _| {});
        lab.serve(&request, |lab| lab.wait(pick(wrong, 851, 849)), &response);
    });
}
