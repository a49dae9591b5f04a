//! The checks of authentication, ACLs and quotas: C-LOGIN, C-ACL and C-QUOTA.
//!
//! They follow who is on each connection, and which metadata each process has applied. For example, `needs` lists the
//! permissions that a Produce request needs, and `permissions` compares the response with the ACLs that the broker had.

pub(crate) mod client;
pub(crate) mod committed;
pub(crate) mod logins;
pub(crate) mod needs;
pub(crate) mod permissions;
pub(crate) mod quotas;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::Seconds;
use history::topics::name_of;
use protocol::messages::{BrokerRegistrationResponse, ProduceRequest};
use protocol::run_time::Time;
use protocol::{ApiKey, Offset, Str, Uuid};
use runtime::{Fact, WireMessage};

use crate::checker::Hindered;
use crate::checks::partitions::produce::header;
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::parts::Partitioned;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::checks::security::client::Client;
use crate::checks::security::committed::{Committed, Operation, Resource, Version};
use crate::checks::security::logins::Login;
use crate::checks::security::quotas::{QuotaUsage, wait_in};
use crate::event::{MessageTimes, StampedFact};
use crate::known;
use crate::model::Model;
use crate::model::clock::Restart;
use crate::model::track::Track;
use crate::words::Or;

rules! {
    /// The connection must stay muted for the throttle time.
    SERVED_EARLY = "quotas-kept/served-early", "a throttled connection was served before its throttle time had passed";
    /// A broker must have applied the metadata log up to its own registration.
    BEFORE_ACLS = "authorized/before-acls", "a starting broker served a client before it had loaded the ACLs",
        tags: [ClientHarm];
    /// Applies to Produce with acks=0, which has no response to check.
    FORBIDDEN_APPEND = "authorized/forbidden-append", "a leader appended a batch that the ACLs forbid",
        tags: [ClientHarm];
}

type UserOn = Box<dyn Fn(&str) -> Str + Send>;

/// How a cluster is secured. By default it is not.
#[derive(Default)]
#[non_exhaustive]
pub struct Policy {
    pub needs_login: bool,
    /// Without a login: the user in the certificate of a host.
    pub user_on: Option<UserOn>,
    /// `None` without an authorizer.
    pub super_users: Option<SortedSet<Str>>,
}

#[derive(Default)]
pub struct Access {
    pub policy: Policy,
    pub users: SortedMap<Str, Hindered>,
    committed: Committed,
    newest: Track<Version>,
    /// By host.
    processes: SortedMap<Arc<str>, Process>,
    usage: SortedMap<Arc<str>, QuotaUsage>,
    /// By connection.
    logins: SortedMap<u64, Login>,
    /// By connection: when its last wait ends, at the earliest and at the latest, by the node's clock.
    muted: SortedMap<u64, RangeInclusive<Time>>,
}

#[derive(Default)]
struct Process {
    version: Track<Version>,
    applied: Option<Offset>,
    /// The offset of its first registration.
    registered: Option<Offset>,
    /// When it has last answered a request that was forwarded to it.
    enveloped_at: Time,
    /// By the CRCs of their batches: the requests with acks=0 that lacked their right when they were read.
    denied: SortedMap<u32, Arc<WireMessage>>,
}

impl Process {
    /// The version that it had when a window began.
    fn version_at(&self, at: Time) -> Version {
        self.version.at(at).copied().unwrap_or(0)
    }
}

impl Access {
    /// The end of the last wait of the request's connection for a quota.
    pub fn unmuted(&self, judge: &Judge<'_>, request: &WireMessage) -> Option<Restart> {
        let ends_at = *self.muted.get(&request.route.connection)?.end();
        Some(Restart { at: judge.clock().timers.true_time(ends_at), why: "quota throttling" })
    }

    /// A property of a group in the metadata that a host has now.
    pub fn group_property(&self, host: &str, group: &Str, name: &'static str) -> Option<&str> {
        Some(self.committed.group_property(*self.processes.get(host)?.version.now(), group, name)?.trim())
    }

    /// Whether the newest metadata have this topic.
    pub fn has_topic(&self, id: Uuid) -> bool {
        self.committed.has_topic(self.committed.newest(), id)
    }

    fn user(&self, request: &WireMessage) -> Str {
        let user = if self.policy.needs_login {
            self.logins.get(&request.route.connection).and_then(|login| Some(login.session.as_ref()?.0.clone()))
        } else {
            self.policy.user_on.as_ref().map(|user_on| user_on(&request.route.from))
        };
        user.unwrap_or(Str::from_static("ANONYMOUS"))
    }

    fn is_restricted(&self, user: &Str) -> bool {
        self.policy.super_users.as_ref().is_some_and(|all| !all.contains(user))
    }

    /// Takes a fact of any process, after it was checked.
    pub fn observe_fact(&mut self, fact: &StampedFact, model: &Model) {
        let timers = || &model.clocks.of(&fact.host).timers;
        match &fact.what {
            Fact::MetadataApplied { last, .. } if last.is_none() => {
                self.usage.remove(&fact.host);
                let process = known::of(&mut self.processes, &fact.host);
                process.version.set(fact.at(), 0);
                process.applied = None;
                process.registered = None;
            }
            Fact::MetadataApplied { last, records } => {
                let process = known::of(&mut self.processes, &fact.host);
                process.version.set(fact.at(), self.committed.apply(*last, records));
                process.applied = Some(*last);
                self.newest.set(fact.at(), self.committed.newest());
            }
            Fact::Muted { principal, wait, .. } => {
                if let Some(user) = principal.strip_prefix("User:") {
                    self.users.entry(user.into()).or_default().muted(*wait);
                }
            }
            Fact::ProduceTaken { principal, client_id, bytes } => {
                if let (Some(user), Some(usage)) = (principal.strip_prefix("User:"), self.usage.get_mut(&fact.host)) {
                    usage.produce_taken(&user.into(), client_id, *bytes, timers().shown(fact.at()));
                }
            }
            Fact::MessageRead(response) if response.frame.is_answer => {
                if response.frame.api == ApiKey::BrokerRegistration
                    && let Some(accepted) =
                        response.decode::<BrokerRegistrationResponse>().filter(|it| it.error_code == 0)
                    && let Some(process) = self.processes.get_mut(&fact.host)
                {
                    process.registered.get_or_insert(Offset(accepted.broker_epoch));
                }
            }
            Fact::MessageRead(request) if self.committed.has_had_quotas() => {
                let user = self.user(request);
                known::of(&mut self.usage, &fact.host).take(&user, request, timers().shown(fact.at()));
            }
            Fact::MessageWritten(response) => self.responded(&fact.host, model, response),
            _ => {}
        }
    }

    fn responded(&mut self, host: &Arc<str>, model: &Model, response: &WireMessage) {
        let Some(request) = &response.request else { return };
        let connection = request.route.connection;
        match request.frame.api {
            ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => {
                if let Some(refused) = self.logins.entry(connection).or_default().written(request, response) {
                    self.users.entry(refused).or_default().failed_logins += 1;
                }
            }
            ApiKey::Envelope => known::of(&mut self.processes, host).enveloped_at = response.written_at(),
            _ if self.committed.has_had_quotas() => {
                let user = self.user(request);
                let timers = &model.clocks.of(host).timers;
                let Some(read_at) = request.read_at() else { return };
                let [read_at, now] = [read_at, response.written_at()].map(|at| timers.shown(at));
                known::of(&mut self.usage, host).take(&user, response, now);
                let Some(wait) = wait_in(response).filter(|wait| !wait.is_zero()) else { return };
                let latest = self.muted.get(&connection).map_or(Time::ZERO, |end| *end.end()).max(now + wait);
                self.muted.insert(connection, read_at + wait..=latest);
            }
            _ => {}
        }
    }

    /// The versions by which a request may have been checked. Those of a controller count for a forwarded one.
    fn versions(&self, judge: &Judge<'_>, request: &WireMessage) -> Option<RangeInclusive<Version>> {
        let own = self.processes.get(&judge.node.host)?;
        let read_at = request.read_at()?;
        if !request.frame.api.is_forwardable() {
            return Some(own.version_at(read_at)..=*own.version.now());
        }
        let deciding = self.processes.values().filter(|it| it.enveloped_at >= read_at).chain([own]);
        Some(deciding.map(|it| it.version_at(read_at)).min()?..=self.committed.newest())
    }

    pub fn answered(&mut self, x: &Exchange<'_>) -> Ruling {
        let request = x.request;
        let api = x.request.frame.api;
        let may_wait = matches!(api, ApiKey::Produce | ApiKey::Fetch) || self.committed.has_had_quotas();
        let wait = if may_wait { wait_in(x.response).unwrap_or_default() } else { Duration::ZERO };
        let counts = !wait.is_zero() || self.committed.has_had_quotas();
        if !counts && self.policy.user_on.is_none() {
            return Err(Skip::NoItem);
        }
        let user = self.user(request);
        let guarantee = if counts { Guarantee::Quota } else { Guarantee::Acl };
        let versions = self.versions(x, request).or_unchecked(guarantee, Unknown::Past)?;
        let client = Client { user, request, limits: x.limits(guarantee)?, committed: &self.committed, versions };
        if self.policy.needs_login {
            let login = self.logins.entry(request.route.connection).or_default();
            x.count(login.judge(x, &client));
            if login.is_under_way() {
                return Err(Skip::NoItem);
            }
        }
        if counts {
            x.count(known::of(&mut self.usage, &x.node.host).judge(x, &client, wait));
        }
        if let Some(ends_at) = self.muted.get(&request.route.connection).map(|end| *end.start()) {
            x.require(
                x.shown(x.now) >= ends_at,
                SERVED_EARLY,
                format_args!("throttling ends at {}", Seconds(x.clock().timers.true_time(ends_at).0)),
            );
        }
        if self.is_restricted(&client.user) {
            let in_force = self.newest.at(x.read_at).copied().unwrap_or(0);
            let Process { applied, registered, .. } =
                self.processes.get(&x.node.host).or_unchecked(Guarantee::Acl, Unknown::Past)?;
            let mut is_denied = false;
            let ruling = needs::parts(x, &mut |permissions, code| {
                if registered.is_none() || applied < registered {
                    let detail = format_args!(
                        "the broker's metadata ends at {}, and its registration is at {}",
                        Or(*applied, "no offset"),
                        Or(*registered, "no offset")
                    );
                    x.require(false, BEFORE_ACLS, detail);
                }
                client.check_part(x, in_force, permissions, code);
                is_denied |= permissions::is_denial(code);
            });
            x.count(ruling);
            if is_denied {
                self.users.entry(client.user).or_default().denied += 1;
            }
        }
        Ok(())
    }

    /// A request with acks=0 has no response, so its batches are checked when they are written.
    pub fn check_fact(&mut self, judge: &Judge<'_>, fact: &Fact) -> Ruling {
        self.policy.super_users.as_ref().or_no_item()?;
        match fact {
            Fact::MessageRead(request) if request.frame.api == ApiKey::Produce && !request.frame.is_answer => {
                let mut is_denied = false;
                let produce: &ProduceRequest = request.decode().or_undecoded()?;
                if produce.acks != 0 {
                    return Err(Skip::NoItem);
                }
                for (key, part) in produce.parts() {
                    if !self.may_write(judge, request, needs::topic(&key.name, key.id))? {
                        let denied = &mut known::of(&mut self.processes, &judge.node.host).denied;
                        denied.extend(header(part).map(|header| (header.crc, Arc::clone(request))));
                        is_denied = true;
                    }
                }
                if is_denied {
                    self.users.entry(self.user(request)).or_default().denied += 1;
                }
            }
            Fact::BatchWritten { partition, batch, .. } => {
                let request =
                    known::of(&mut self.processes, &judge.node.host).denied.remove(&batch.header.crc).or_no_item()?;
                judge.on(partition).about("user", &self.user(&request)).require(
                    self.may_write(judge, &request, Resource::Topic(name_of(&partition.topic)))?,
                    FORBIDDEN_APPEND,
                    format_args!("the batch was sent with acks=0 by {}", request.route.from),
                );
            }
            _ => {}
        }
        Ok(())
    }

    fn may_write(&self, judge: &Judge<'_>, request: &WireMessage, topic: Resource<'_>) -> Ruling<bool> {
        let user = self.user(request);
        let versions = self.versions(judge, request).or_unchecked(Guarantee::Acl, Unknown::Past)?;
        let client =
            Client { user, request, limits: judge.limits(Guarantee::Acl)?, committed: &self.committed, versions };
        let right = needs::on(Operation::Write, topic);
        Ok(!self.is_restricted(&client.user) || client.versions.clone().any(|it| client.has(it, &right)))
    }
}
