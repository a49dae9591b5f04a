//! The rules of logins and ACLs.

use protocol::messages::{AccessControlEntryRecord as Acl, ProduceRequest};
use protocol::{Chunks, ErrorCode, MetadataRecord as Record, Offset, Uuid};
use runtime::Fact;

use crate::checks::requests::tests::fetch::Fetch;
use crate::checks::requests::tests::lab::{Lab, ORDERS, ORDERS_ID, batch, exempted, pick, rule};
use crate::checks::requests::tests::partitions;

const SERVED: &str = "authorized/forbidden-request";
const DENIED: &str = "authorized/denied";
const READ: i8 = 3;
const WRITE: i8 = 4;

fn apply(lab: &mut Lab, last: i64, records: impl IntoIterator<Item = Record>) {
    let records = records.into_iter().map(|it| it.encode_framed(0).unwrap()).collect();
    lab.fact(Fact::MetadataApplied { last: Offset(last), records });
}

/// The node has these records at offset 5, and the user of all requests is `ann`.
pub fn secure(lab: &mut Lab, records: impl IntoIterator<Item = Record>) {
    lab.dispatcher.access.policy.user_on = Some(Box::new(|_| "ann".into()));
    apply(lab, 5, records.into_iter().chain([m!(TopicRecord { name: ORDERS.into(), topic_id: ORDERS_ID }).into()]));
}

fn authorize(lab: &mut Lab, registered: i64, acls: impl IntoIterator<Item = Acl>) {
    secure(lab, acls.into_iter().zip(1..).map(|(acl, id)| Acl { id: Uuid::from_halves(1, id), ..acl }.into()));
    lab.dispatcher.access.policy.super_users = Some([].into());
    lab.receive((m!(BrokerRegistrationRequest {}), m!(BrokerRegistrationResponse { broker_epoch: registered })));
    lab.orders(2);
}

fn allow(operation: i8) -> Acl {
    let resource_name = ORDERS.into();
    let principal = "User:ann".into();
    let host = "*".into();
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

fn refuse(lab: &mut Lab, code: ErrorCode) {
    Fetch::new(|_, data| data.error_code = code.code()).play(lab);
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
        rule(DENIED, |lab, wrong| {
            authorize(lab, 5, pick(wrong, &allowing, &forbidding).clone());
            refuse(lab, ErrorCode::TopicAuthorizationFailed);
        });
    }
}

#[test]
fn a_node_may_use_old_acls_only_until_it_has_the_change_and_never_those_before_its_start() {
    exempted(SERVED, "acl-change-not-applied", |lab, wrong| {
        authorize(lab, 5, [allow(READ)]);
        lab.node = 2;
        apply(lab, 7, [m!(RemoveAccessControlEntryRecord { id: Uuid::from_halves(1, 1) }).into()]);
        lab.node = 1;
        apply(lab, pick(wrong, 7, 6), []);
        fetch(lab);
    });
    rule("authorized/before-acls", |lab, wrong| {
        authorize(lab, pick(wrong, 6, 5), [allow(READ)]);
        fetch(lab);
    });
}

pub fn produce(acks: i16, records: Chunks) -> ProduceRequest {
    let partition_data = vec![m!(produce_request::PartitionProduceData { records: Some(records) })];
    m!(ProduceRequest {
        acks,
        topic_data: vec![m!(produce_request::TopicProduceData { topic_id: ORDERS_ID, partition_data })]
    })
}

#[test]
fn records_without_a_response_need_their_right_too() {
    rule("authorized/forbidden-append", |lab, wrong| {
        authorize(lab, 5, [allow(pick(wrong, READ, WRITE))]);
        lab.read(&produce(0, batch(0, 2, false).bytes));
        lab.append(ORDERS, batch(0, 2, false));
    });
}

/// The first exchange of a login. The salt of `ann` is `abc`.
fn log_in(lab: &mut Lab, mechanism: &str, [message, reply]: [&'static str; 2], error_code: i16) {
    secure(lab, [m!(UserScramCredentialRecord { name: "ann".into(), mechanism: 1, salt: "abc".into() }).into()]);
    lab.dispatcher.access.policy.needs_login = true;
    lab.connection = Some(1);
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
    rule("authenticated/without-login", |lab, wrong| serve(lab, pick(wrong, 58, 0), 0));
    let claim = "authenticated/after-session";
    rule(claim, |lab, wrong| serve(lab, 0, pick(wrong, 1_051, 1_049)));
    rule(claim, |lab, wrong| {
        lab.fact(Fact::TimersSet { drift_ppm: -500_000 });
        serve(lab, 0, pick(wrong, 2_101, 2_099));
    });
    rule("authenticated/during-login", |lab, wrong| {
        serve(lab, 0, 0);
        lab.call((m!(SaslHandshakeRequest {}), m!(SaslHandshakeResponse {})));
        refuse(lab, pick(wrong, ErrorCode::None, ErrorCode::IllegalSaslState));
    });
}

#[test]
fn scram_has_the_users_of_the_metadata() {
    let claim = "authenticated/credential";
    let scram = "SCRAM-SHA-256";
    rule(claim, |lab, wrong| log_in(lab, scram, ["n,,n=ann,r=1", pick(wrong, "r=12,s=YWJk", "r=12,s=YWJj")], 0));
    rule(claim, |lab, wrong| log_in(lab, scram, [pick(wrong, "n,,n=ann,r=1", "n,,n=bob,r=1"), ""], 58));
}

#[test]
fn a_topic_id_is_unknown_only_if_the_metadata_lack_it() {
    let describe = |lab: &mut Lab, topic_id, code: ErrorCode| {
        let topics =
            vec![m!(metadata_response::MetadataResponseTopic { topic_id, name: None, error_code: code.code() })];
        lab.call((m!(MetadataRequest { topics: Some(Vec::new()) }), m!(MetadataResponse { topics })));
    };
    exempted(SERVED, "refused-before-authorization", |lab, wrong| {
        authorize(lab, 5, []);
        apply(lab, 6, (!wrong).then(|| m!(RemoveTopicRecord { topic_id: ORDERS_ID }).into()));
        describe(lab, ORDERS_ID, ErrorCode::UnknownTopicId);
    });
    exempted(SERVED, "refused-before-authorization", |lab, wrong| {
        authorize(lab, 5, [Acl { resource_name: "*".into(), ..allow(READ) }]);
        describe(lab, Uuid::from_halves(9, 9), pick(wrong, ErrorCode::None, ErrorCode::UnknownTopicId));
    });
}

#[test]
fn a_user_without_permissions_gets_only_errors_that_tell_nothing() {
    use ErrorCode::*;
    let create = |lab: &mut Lab, code: ErrorCode| {
        authorize(lab, 5, []);
        let topics =
            vec![m!(create_topics_response::CreatableTopicResult { name: ORDERS.into(), error_code: code.code() })];
        lab.call((m!(CreateTopicsRequest {}), m!(CreateTopicsResponse { topics })));
    };
    for code in [InvalidRequest, UnsupportedVersion] {
        exempted(SERVED, "refused-before-authorization", |lab, wrong| {
            create(lab, pick(wrong, TopicAlreadyExists, code))
        });
    }
    for code in [RequestTimedOut, NotController] {
        exempted(SERVED, "refused-before-authorization", |lab, wrong| {
            create(lab, code);
            refuse(lab, pick(wrong, code, TopicAuthorizationFailed));
        });
    }
    rule(DENIED, |lab, wrong| create(lab, pick(wrong, GroupAuthorizationFailed, TopicAuthorizationFailed)));
}

#[test]
fn a_false_follower_and_a_transaction_without_an_id_are_denied() {
    rule(DENIED, |lab, wrong| {
        let of_nodes = Acl { resource_type: 4, resource_name: "kafka-cluster".into(), ..allow(9) };
        authorize(lab, 5, [pick(wrong, of_nodes, allow(READ))]);
        let mut fetch = Fetch::new(|_, data| data.error_code = ErrorCode::TopicAuthorizationFailed.code());
        fetch.request.replica_state.replica_id = 2;
        fetch.play(lab);
    });
    exempted(DENIED, "refused-before-authorization", |lab, wrong| {
        authorize(lab, 5, [allow(WRITE)]);
        let (_, response) = partitions::produce(1, 0, ErrorCode::TransactionalIdAuthorizationFailed);
        lab.call((produce(1, batch(0, 2, !wrong).bytes), response));
    });
}
