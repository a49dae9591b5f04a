//! The checks of authentication, ACLs and quotas: C-LOGIN, C-ACL and C-QUOTA.
//!
//! These checks track the user of each connection, and the metadata that each process has applied. For example, `needs`
//! lists the permissions that a Produce request requires, and `permissions` compares the response with the ACLs that
//! the broker had during the request.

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

use crate::checker::UserAccessStats;
use crate::checks::partitions::produce::first_batch_header;
use crate::checks::security::client::Sender;
use crate::checks::security::committed::{Operation, Resource, SecurityMetadata, Version};
use crate::checks::security::logins::SaslState;
use crate::checks::security::quotas::{QuotaUsage, throttle_time_of};
use crate::defaults;
use crate::display::ValueOr;
use crate::event::{MessageTimes, StampedFact};
use crate::model::Model;
use crate::model::clock::Restart;
use crate::model::track::TrackedValue;
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::partitions::Partitioned;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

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

/// Maps a client's host to its user.
type UserOfHost = Box<dyn Fn(&str) -> Str + Send>;

/// How a cluster is secured. The default is a cluster without authentication and ACLs.
#[derive(Default)]
pub struct Policy {
    /// Whether clients must authenticate with SASL.
    pub needs_login: bool,
    /// Without SASL: returns the user in the TLS certificate of a client's host.
    pub user_on: Option<UserOfHost>,
    /// The users to which ACLs do not apply. `None` if the cluster has no authorizer.
    pub super_users: Option<SortedSet<Str>>,
}

/// The state of the authentication, ACL and quota checks.
#[derive(Default)]
pub struct Access {
    pub policy: Policy,
    /// By user: the denied requests, failed authentications and throttle times, for the run's report.
    pub users: SortedMap<Str, UserAccessStats>,
    committed: SecurityMetadata,
    /// The history of the newest version of the security metadata that any node has applied.
    newest_version: TrackedValue<Version>,
    /// By host.
    processes: SortedMap<Arc<str>, Process>,
    /// By host: the traffic that the node has counted against quotas.
    usage: SortedMap<Arc<str>, QuotaUsage>,
    /// By connection id.
    logins: SortedMap<u64, SaslState>,
    /// By connection id: the earliest and the latest end of the last throttle time, by the node's clock.
    throttle_ends: SortedMap<u64, RangeInclusive<Time>>,
}

/// How far the process on one host has applied the metadata log.
#[derive(Default)]
struct Process {
    /// The history of the process's version of the security metadata.
    version: TrackedValue<Version>,
    /// The last offset of the metadata log that the process has applied.
    applied: Option<Offset>,
    /// The offset of the process's first broker registration.
    registered: Option<Offset>,
    /// When the process, as a controller, last answered an Envelope request.
    last_envelope_at: Time,
    /// By the CRC of a batch: the Produce request with acks=0 that lacked the permission to write the batch.
    unauthorized_batches: SortedMap<u32, Arc<WireMessage>>,
}

impl Process {
    /// The version of the security metadata that the process had at a time.
    fn version_at(&self, at: Time) -> Version {
        self.version.at(at).copied().unwrap_or(0)
    }
}

impl Access {
    /// When the last throttle time of the request's connection ends at the latest. Deadlines restart at that time.
    pub(crate) fn throttle_end(&self, context: &RuleContext<'_>, request: &WireMessage) -> Option<Restart> {
        let ends_at = *self.throttle_ends.get(&request.route.connection)?.end();
        Some(Restart { at: context.clock().monotonic.true_time_at(ends_at), why: "quota throttling" })
    }

    /// The value of a group config in the metadata that a host has applied.
    pub(crate) fn group_property(&self, host: &str, group: &Str, name: &'static str) -> Option<&str> {
        Some(self.committed.group_property(*self.processes.get(host)?.version.now(), group, name)?.trim())
    }

    /// Whether a topic exists in the newest committed metadata.
    pub fn has_topic(&self, id: Uuid) -> bool {
        self.committed.has_topic(self.committed.newest(), id)
    }

    /// The user that sent a request.
    fn user(&self, request: &WireMessage) -> Str {
        let user = if self.policy.needs_login {
            self.logins.get(&request.route.connection).and_then(|login| Some(login.session.as_ref()?.0.clone()))
        } else {
            self.policy.user_on.as_ref().map(|user_on| user_on(&request.route.from))
        };
        user.unwrap_or(Str::from_static("ANONYMOUS"))
    }

    /// Whether ACLs apply to a user: the cluster has an authorizer, and the user is not a superuser.
    fn is_subject_to_acls(&self, user: &Str) -> bool {
        self.policy.super_users.as_ref().is_some_and(|all| !all.contains(user))
    }

    /// Updates the state with a fact from any process. The rules have already checked the fact.
    pub fn observe_fact(&mut self, fact: &StampedFact, model: &Model) {
        let timers = || &model.clocks.for_host(&fact.host).monotonic;
        match &fact.what {
            // The process starts again from empty metadata.
            Fact::MetadataApplied { last, .. } if last.is_none() => {
                self.usage.remove(&fact.host);
                let process = defaults::get_or_default(&mut self.processes, &fact.host);
                process.version.set(fact.at(), 0);
                process.applied = None;
                process.registered = None;
            }
            Fact::MetadataApplied { last, records } => {
                let process = defaults::get_or_default(&mut self.processes, &fact.host);
                process.version.set(fact.at(), self.committed.apply(*last, records));
                process.applied = Some(*last);
                self.newest_version.set(fact.at(), self.committed.newest());
            }
            Fact::Muted { principal, wait, .. } => {
                if let Some(user) = principal.strip_prefix("User:") {
                    self.users.entry(user.into()).or_default().record_throttle(*wait);
                }
            }
            Fact::ProduceTaken { principal, client_id, bytes } => {
                if let (Some(user), Some(usage)) = (principal.strip_prefix("User:"), self.usage.get_mut(&fact.host)) {
                    usage.record_produce_started(&user.into(), client_id, *bytes, timers().reading_at(fact.at()));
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
                defaults::get_or_default(&mut self.usage, &fact.host).record_message(
                    &user,
                    request,
                    timers().reading_at(fact.at()),
                );
            }
            Fact::MessageWritten(response) => self.record_response(&fact.host, model, response),
            _ => {}
        }
    }

    fn record_response(&mut self, host: &Arc<str>, model: &Model, response: &WireMessage) {
        let Some(request) = &response.request else { return };
        let connection = request.route.connection;
        match request.frame.api {
            ApiKey::SaslHandshake | ApiKey::SaslAuthenticate => {
                if let Some(refused) = self.logins.entry(connection).or_default().apply_response(request, response) {
                    self.users.entry(refused).or_default().failed_logins += 1;
                }
            }
            ApiKey::Envelope => {
                defaults::get_or_default(&mut self.processes, host).last_envelope_at = response.written_at()
            }
            _ if self.committed.has_had_quotas() => {
                let user = self.user(request);
                let timers = &model.clocks.for_host(host).monotonic;
                let Some(read_at) = request.read_at() else { return };
                let [read_at, now] = [read_at, response.written_at()].map(|at| timers.reading_at(at));
                defaults::get_or_default(&mut self.usage, host).record_message(&user, response, now);

                // The throttle time began at some moment between reading the request and writing the response.
                let Some(throttle_time) = throttle_time_of(response).filter(|throttle_time| !throttle_time.is_zero())
                else {
                    return;
                };
                let latest =
                    self.throttle_ends.get(&connection).map_or(Time::ZERO, |end| *end.end()).max(now + throttle_time);
                self.throttle_ends.insert(connection, read_at + throttle_time..=latest);
            }
            _ => {}
        }
    }

    /// The versions of the security metadata with which a request may have been authorized. For a request that the
    /// broker may have forwarded, the versions of the controllers count as well.
    fn versions(&self, context: &RuleContext<'_>, request: &WireMessage) -> Option<RangeInclusive<Version>> {
        let own = self.processes.get(&context.node.host)?;
        let read_at = request.read_at()?;
        if !request.frame.api.is_forwardable() {
            return Some(own.version_at(read_at)..=*own.version.now());
        }

        let authorizers = self.processes.values().filter(|it| it.last_envelope_at >= read_at).chain([own]);
        Some(authorizers.map(|it| it.version_at(read_at)).min()?..=self.committed.newest())
    }

    /// Checks the authentication, the throttling and the authorization of one exchange.
    pub(crate) fn check_exchange(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        let request = exchange.request;
        let api = exchange.request.frame.api;
        let may_be_throttled = matches!(api, ApiKey::Produce | ApiKey::Fetch) || self.committed.has_had_quotas();
        let throttle_time =
            if may_be_throttled { throttle_time_of(exchange.response).unwrap_or_default() } else { Duration::ZERO };
        let involves_quota = !throttle_time.is_zero() || self.committed.has_had_quotas();
        if !involves_quota && self.policy.user_on.is_none() {
            return Err(Skip::NotApplicable);
        }

        let user = self.user(request);
        let guarantee = if involves_quota { Guarantee::QuotasKept } else { Guarantee::Authorized };
        let versions = self.versions(exchange, request).or_unchecked(guarantee, Unknown::EarlierEvent)?;
        let client =
            Sender { user, request, limits: exchange.limits(guarantee)?, committed: &self.committed, versions };

        if self.policy.needs_login {
            let login = self.logins.entry(request.route.connection).or_default();
            exchange.count_if_unchecked(login.check_response(exchange, &client));
            if login.is_under_way() {
                return Err(Skip::NotApplicable);
            }
        }

        if involves_quota {
            exchange.count_if_unchecked(
                defaults::get_or_default(&mut self.usage, &exchange.node.host).check_throttle_time(
                    exchange,
                    &client,
                    throttle_time,
                ),
            );
        }
        if let Some(ends_at) = self.throttle_ends.get(&request.route.connection).map(|end| *end.start()) {
            exchange.require(
                exchange.monotonic_time_at(exchange.now) >= ends_at,
                SERVED_EARLY,
                format_args!("throttling ends at {}", Seconds(exchange.clock().monotonic.true_time_at(ends_at).0)),
            );
        }

        if self.is_subject_to_acls(&client.user) {
            let committed_version = self.newest_version.at(exchange.read_at).copied().unwrap_or(0);
            let Process { applied, registered, .. } =
                self.processes.get(&exchange.node.host).or_unchecked(Guarantee::Authorized, Unknown::EarlierEvent)?;
            let mut is_denied = false;
            let result = needs::visit_entries(exchange, &mut |permissions, code| {
                if registered.is_none() || applied < registered {
                    let detail = format_args!(
                        "the broker's metadata ends at {}, and its registration is at {}",
                        ValueOr(*applied, "no offset"),
                        ValueOr(*registered, "no offset")
                    );
                    exchange.require(false, BEFORE_ACLS, detail);
                }
                client.check_entry(exchange, committed_version, permissions, code);
                is_denied |= permissions::is_denial(code);
            });
            exchange.count_if_unchecked(result);
            if is_denied {
                self.users.entry(client.user).or_default().denied += 1;
            }
        }
        Ok(())
    }

    /// Checks the authorization of Produce with acks=0. Such a request has no response, so the rule remembers the
    /// batches that lack permission, and reports a violation if the leader appends one.
    pub(crate) fn check_fact(&mut self, context: &RuleContext<'_>, fact: &Fact) -> RuleResult {
        self.policy.super_users.as_ref().or_not_applicable()?;
        match fact {
            Fact::MessageRead(request) if request.frame.api == ApiKey::Produce && !request.frame.is_answer => {
                let mut is_denied = false;
                let produce: &ProduceRequest = request.decode().or_undecodable()?;
                if produce.acks != 0 {
                    return Err(Skip::NotApplicable);
                }
                for (key, part) in produce.parts() {
                    if !self.may_write(context, request, needs::topic_resource(&key.name, key.id))? {
                        let denied =
                            &mut defaults::get_or_default(&mut self.processes, &context.node.host).unauthorized_batches;
                        denied.extend(first_batch_header(part).map(|header| (header.crc, Arc::clone(request))));
                        is_denied = true;
                    }
                }
                if is_denied {
                    self.users.entry(self.user(request)).or_default().denied += 1;
                }
            }
            Fact::BatchWritten { partition, batch, .. } => {
                let request = defaults::get_or_default(&mut self.processes, &context.node.host)
                    .unauthorized_batches
                    .remove(&batch.header.crc)
                    .or_not_applicable()?;
                context.with_partition(partition).with_name(Name::User(&self.user(&request))).require(
                    self.may_write(context, &request, Resource::Topic(name_of(&partition.topic)))?,
                    FORBIDDEN_APPEND,
                    format_args!("the batch was sent with acks=0 by {}", request.route.from),
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether any version of the ACLs that the node has had since reading the request allows writing to the topic.
    fn may_write(&self, context: &RuleContext<'_>, request: &WireMessage, topic: Resource<'_>) -> RuleResult<bool> {
        let user = self.user(request);
        let versions = self.versions(context, request).or_unchecked(Guarantee::Authorized, Unknown::EarlierEvent)?;
        let client = Sender {
            user,
            request,
            limits: context.limits(Guarantee::Authorized)?,
            committed: &self.committed,
            versions,
        };
        let write_permission = needs::permission(Operation::Write, topic);
        Ok(!self.is_subject_to_acls(&client.user)
            || client.versions.clone().any(|it| client.has_permission(it, &write_permission)))
    }
}
