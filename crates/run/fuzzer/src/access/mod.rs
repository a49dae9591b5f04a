//! A client that changes its own ACLs and quotas all the time, and tries everything with whatever permissions it has.
//!
//! It needs no model: C-ACL, C-LOGIN and C-QUOTA check its responses by the metadata of the node that gave them.

pub(crate) mod logins;
mod requests;

use load::access::{acl, creation, deletion, quota};
use protocol::messages::create_acls_request::AclCreation;
use rand::RngExt;
use scenario::Right;
use security::acl::{Operation, Resource};
use security::quota::{CLIENT_ID, Key, USER};

use crate::caller::{Caller, To};
use crate::topics;
use logins::Logins;
use requests::Requests;

/// With more, a denial would nearly always win.
const ACLS_MAX: usize = 8;

pub async fn run(mut caller: Caller) {
    let caller = &mut caller;
    let security = caller.scenario().security.as_ref().expect("checked when the scenario was read").clone();
    let user = &security.user_on(&caller.cluster().config().client_id).to_owned();
    let Some(topic) = topics::create(caller, "ab", 1, &[]).await else { return };
    let mut acls = vec![acl(&Right::new(user, Operation::All, Resource::Topic, &caller.name("*")), true)];
    let mut requests = Requests::new(topic);
    let mut logins = security.sasl().map(|mechanism| Logins::new(caller, mechanism, user));
    while !caller.is_ended() {
        caller.pace().await;
        caller.take_violation();
        match (caller.rng.random_range(0..30), &mut logins) {
            (0..5, _) => change_acls(caller, user, &mut acls).await,
            (5, _) => change_quota(caller, user).await,
            (6 | 7, Some(logins)) => logins.act(caller).await,
            _ => requests.send(caller).await,
        };
    }
}

async fn change_acls(caller: &mut Caller, user: &str, acls: &mut Vec<AclCreation>) -> Option<()> {
    use Operation::{All, Describe, Read, Write};
    let index = caller.rng.random_range(0..ACLS_MAX);
    if index < acls.len() {
        return caller.ask(To::Anybody, deletion(acls.swap_remove(index))).await.map(drop);
    }
    let resource = caller.pick(&[Resource::Topic, Resource::Topic, Resource::Group, Resource::TransactionalId]);
    let any = caller.pick(resource.operations());
    let operation = caller.pick(&[All, All, Read, Write, Describe, any]);
    let name = caller.pick(&["*", "a*", "ab*", "abc*", "a", "ab"]);
    let right = Right::new(caller.pick(&[user, user, user, "*", "other"]), operation, resource, &caller.name(name));
    let mut new = acl(&right, !caller.one_in(3));
    if caller.one_in(8) {
        new.host = "192.0.2.1".into();
    }
    acls.push(new.clone());
    caller.ask(To::Anybody, creation([new])).await.map(drop)
}

async fn change_quota(caller: &mut Caller, user: &str) -> Option<()> {
    let id = caller.cluster().config().client_id.clone();
    let user = (USER, Some(user));
    let id = (CLIENT_ID, Some(&*id));
    let entity = caller.pick(&[vec![user], vec![id], vec![user, id], vec![user, (CLIENT_ID, None)]]);
    let (key, unit) = caller.pick(&[(Key::Produce, 100.0), (Key::Fetch, 100.0), (Key::RequestTime, 0.005)]);
    let value = caller.pick(&[None, Some(unit), Some(2.0 * unit), Some(10.0 * unit)]);
    caller.ask(To::Anybody, quota(&entity, [(key, value)])).await.map(drop)
}
