//! A response on its way to a real program, with real addresses in place of the world's.

use protocol::messages::{
    DescribeClusterResponse, FetchResponse, FindCoordinatorResponse, MetadataResponse, ProduceResponse,
    ShareAcknowledgeResponse, ShareFetchResponse,
};
use protocol::{ApiKey, Chunks, Message, Str};
use runtime::Address;

/// A response as a broker has sent it.
#[derive(Debug)]
pub struct Response {
    pub(crate) api: ApiKey,
    pub(crate) version: i16,
    /// With its header, without its size.
    pub(crate) frame: Chunks,
}

/// Puts the real address in place of a host and a port.
type Replace<'a> = &'a mut dyn FnMut(&mut Str, &mut i32);

impl Response {
    /// The bytes for the socket. `address_of` gives the real address for the name of a broker's host.
    pub fn into_frame(mut self, address_of: &mut dyn FnMut(&str) -> Option<Address>) -> Chunks {
        let mut replace = |host: &mut Str, port: &mut i32| {
            // A response with an error has no host.
            if let Some(address) = Some(&**host).filter(|host| !host.is_empty()).and_then(&mut *address_of) {
                *host = Str::from(address.host.to_string());
                *port = address.port.into();
            }
        };
        self.readdress(&mut replace);
        let size = u32::try_from(self.frame.len()).expect("a frame below 2 GiB");
        let mut bytes = Chunks::from(size.to_be_bytes().to_vec());
        bytes.append(self.frame);
        bytes
    }

    fn readdress(&mut self, replace: Replace<'_>) {
        /// Replaces the address of each item of a list, and is whether there is any.
        macro_rules! each {
            ($list:expr) => {{
                for it in $list.iter_mut() {
                    replace(&mut it.host, &mut it.port);
                }
                !$list.is_empty()
            }};
        }
        match self.api {
            // The versions that Kafka 4 has dropped have no addresses.
            _ if self.version < self.api.min_version() => {}
            ApiKey::Metadata => self.rewrite(|it: &mut MetadataResponse| each!(it.brokers)),
            ApiKey::DescribeCluster => self.rewrite(|it: &mut DescribeClusterResponse| each!(it.brokers)),
            ApiKey::Produce => self.rewrite(|it: &mut ProduceResponse| each!(it.node_endpoints)),
            ApiKey::Fetch => self.rewrite(|it: &mut FetchResponse| each!(it.node_endpoints)),
            ApiKey::ShareFetch => self.rewrite(|it: &mut ShareFetchResponse| each!(it.node_endpoints)),
            ApiKey::ShareAcknowledge => self.rewrite(|it: &mut ShareAcknowledgeResponse| each!(it.node_endpoints)),
            ApiKey::FindCoordinator => self.rewrite(|it: &mut FindCoordinatorResponse| {
                replace(&mut it.host, &mut it.port);
                each!(it.coordinators) || !it.host.is_empty()
            }),
            _ => {}
        }
    }

    /// Encodes the body again if `change` says that it has changed it.
    fn rewrite<M: Message>(&mut self, change: impl FnOnce(&mut M) -> bool) {
        // The correlation id, and the count of tagged fields, of which our brokers send none.
        let header = 4 + usize::from(self.api.response_header_version(self.version) >= 1);
        let body = self.frame.slice(header, self.frame.len());
        let mut message = M::decode_exact(body, self.version).expect("a broker's response can be decoded");
        if change(&mut message) {
            self.frame = self.frame.slice(0, header);
            self.frame.append(message.to_chunks(self.version).expect("what was decoded can be encoded"));
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::{fetch_response, find_coordinator_response};

    use super::*;

    fn sent<M: Message>(api: ApiKey, version: i16, message: &M) -> M {
        let header = if api.is_flexible(version) { vec![0, 0, 0, 7, 0] } else { vec![0, 0, 0, 7] };
        let mut frame = Chunks::from(header.clone());
        frame.append(message.to_chunks(version).expect("a valid message"));
        let bytes = Response { api, version, frame }
            .into_frame(&mut |host| Some(Address::new("127.0.0.1", 40_000 + host.len() as u16)))
            .to_vec();
        assert_eq!(bytes[..4], (bytes.len() as u32 - 4).to_be_bytes());
        assert!(bytes[4..].starts_with(&header));
        M::decode_exact(Chunks::from(bytes[4 + header.len()..].to_vec()), version).expect("a whole message")
    }

    #[test]
    fn a_coordinator_gets_its_real_address_in_both_forms_and_an_error_gets_none() {
        let old = FindCoordinatorResponse { host: "b1".into(), port: 9092, ..Default::default() };
        let old = sent(ApiKey::FindCoordinator, 2, &old);
        assert_eq!((&*old.host, old.port), ("127.0.0.1", 40_002));

        let at = |host: &'static str, port| find_coordinator_response::Coordinator {
            host: host.into(),
            port,
            ..Default::default()
        };
        let new = FindCoordinatorResponse { coordinators: vec![at("b12", 9092), at("", -1)], ..Default::default() };
        assert_eq!(sent(ApiKey::FindCoordinator, 4, &new).coordinators, [at("127.0.0.1", 40_003), at("", -1)]);
    }

    #[test]
    fn the_hint_of_a_new_leader_gets_its_real_address() {
        let at =
            |host: &'static str, port| fetch_response::NodeEndpoint { host: host.into(), port, ..Default::default() };
        let fetched = FetchResponse { node_endpoints: vec![at("b2", 9092)], ..Default::default() };
        assert_eq!(sent(ApiKey::Fetch, 16, &fetched).node_endpoints, [at("127.0.0.1", 40_002)]);

        let mut fetched = ShareFetchResponse { node_endpoints: vec![Default::default()], ..Default::default() };
        fetched.node_endpoints[0].host = "b2".into();
        assert_eq!(sent(ApiKey::ShareFetch, 1, &fetched).node_endpoints[0].port, 40_002);
        let mut refused = ShareAcknowledgeResponse { node_endpoints: vec![Default::default()], ..Default::default() };
        refused.node_endpoints[0].host = "b2".into();
        assert_eq!(sent(ApiKey::ShareAcknowledge, 1, &refused).node_endpoints[0].port, 40_002);
    }
}
