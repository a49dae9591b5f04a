//! The connections of a watch. They take only requests that read.
//!
//! FindCoordinator is not among them, since it makes a cluster create `__consumer_offsets`.

use std::time::Duration;

use collections::SortedMap;
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use protocol::messages::{
    ApiVersionsRequest, ConsumerGroupDescribeRequest, DescribeClientQuotasRequest, DescribeConfigsRequest,
    DescribeGroupsRequest, DescribeLogDirsRequest, DescribeProducersRequest, FetchRequest, ListGroupsRequest,
    ListOffsetsRequest, MetadataRequest, MetadataResponse, OffsetFetchRequest, ShareGroupDescribeRequest,
};
use protocol::{Monotonic, Request};
use runtime::{Address, Env};
use transport::client::{Connection, RpcError};

use super::observed::Unread;
use crate::run::{Survey, connect};

const TIMEOUT: Duration = Duration::from_secs(15);
/// So many requests are on their way at a time.
const IN_FLIGHT: usize = 64;

/// A request that changes nothing in a cluster.
pub trait Reads: Request {
    /// The last version in the form that is used here.
    const NEWEST: i16 = i16::MAX;
}

impl Reads for ApiVersionsRequest {}
impl Reads for ConsumerGroupDescribeRequest {}
impl Reads for DescribeClientQuotasRequest {}
impl Reads for DescribeConfigsRequest {}
impl Reads for DescribeGroupsRequest {}
impl Reads for DescribeLogDirsRequest {}
impl Reads for DescribeProducersRequest {}
impl Reads for ListGroupsRequest {}
impl Reads for ListOffsetsRequest {}
impl Reads for ShareGroupDescribeRequest {}
/// It names no topic, so it creates none.
impl Reads for MetadataRequest {}
impl Reads for FetchRequest {
    const NEWEST: i16 = 12;
}
impl Reads for OffsetFetchRequest {
    const NEWEST: i16 = 7;
}

pub struct Addressed<R> {
    pub broker: i32,
    pub request: R,
}

pub struct Reply<R> {
    pub broker: i32,
    pub at: Duration,
    pub response: Result<R, Unread>,
}

pub struct Brokers<'a> {
    env: &'a Env,
    origin: Monotonic,
    connections: SortedMap<i32, Connection>,
    /// The brokers that could not be reached, which are left alone from then on.
    pub unreachable: SortedMap<i32, Address>,
    /// The latest one, of all topics.
    pub metadata: MetadataResponse,
}

impl<'a> Brokers<'a> {
    /// Connects to all brokers.
    pub async fn open(env: &'a Env, survey: &Survey) -> Result<Self, Unread> {
        let first = connect(env, survey.first_broker()).await.map_err(|_| Unread::NoResponse)?;
        let mut brokers = Self {
            env,
            origin: env.mono(),
            connections: SortedMap::from([(survey.nodes[0].id.0, first)]),
            unreachable: SortedMap::new(),
            metadata: MetadataResponse::default(),
        };
        brokers.refresh().await?;
        Ok(brokers)
    }

    pub fn now(&self) -> Duration {
        self.env.mono().since(self.origin)
    }

    pub fn ids(&self) -> Vec<i32> {
        self.connections.keys().copied().collect()
    }

    /// Reads the metadata again, and connects to the brokers that have no connection.
    pub async fn refresh(&mut self) -> Result<(), Unread> {
        self.reconnect().await;
        let all = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
        let mut result = Err(Unread::NoResponse);
        for broker in self.ids().into_iter().take(3) {
            result = self.ask(broker, &all).await;
            if result.is_ok() {
                break;
            }
        }
        self.metadata = result?;
        self.reconnect().await;
        Ok(())
    }

    async fn reconnect(&mut self) {
        self.connections.retain(|_, connection| !connection.closed());
        let mut missing = SortedMap::new();
        for broker in &self.metadata.brokers {
            if !self.connections.contains_key(&broker.node_id) && !self.unreachable.contains_key(&broker.node_id) {
                let port = u16::try_from(broker.port).unwrap_or(0);
                missing.insert(broker.node_id, Address::new(broker.host.as_str(), port));
            }
        }
        let results = join_all(missing.values().map(|address| connect(self.env, address))).await;
        for ((id, address), result) in missing.into_iter().zip(results) {
            match result {
                Ok(connection) => drop(self.connections.insert(id, connection)),
                Err(_) => drop(self.unreachable.insert(id, address)),
            }
        }
    }

    pub async fn ask<R: Reads>(&self, broker: i32, request: &R) -> Result<R::Response, Unread> {
        let connection = self.connections.get(&broker).ok_or(Unread::NoResponse)?;
        let version = connection.version(R::KEY).map_err(|_| Unread::Unsupported)?.min(R::NEWEST);
        match connection.send_within(request, version, TIMEOUT).await {
            Ok(response) => Ok(response),
            Err(RpcError::UnsupportedVersion { .. } | RpcError::Encode(_)) => Err(Unread::Unsupported),
            Err(_) => Err(Unread::NoResponse),
        }
    }

    /// The replies are in the order of the requests.
    pub(crate) async fn ask_all<R: Reads>(&self, requests: &[Addressed<R>]) -> Vec<Reply<R::Response>> {
        let replies = requests.iter().map(async |Addressed { broker, request }| {
            let response = self.ask(*broker, request).await;
            Reply { broker: *broker, at: self.now(), response }
        });
        stream::iter(replies).buffered(IN_FLIGHT).collect().await
    }
}
