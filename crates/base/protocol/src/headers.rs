//! The headers of requests and responses.

use crate::api::ApiKey;
use crate::codec::{DecodeError, Decoder, EncodeError, Encoder};
use crate::message::Message;
use crate::messages::{RequestHeader, ResponseHeader};
use crate::str::Str;

impl RequestHeader {
    /// The header of a request of `key` in `version`.
    pub fn new(key: ApiKey, version: i16, correlation_id: i32, client_id: Option<Str>) -> Self {
        Self {
            request_api_key: key.code(),
            request_api_version: version,
            correlation_id,
            client_id,
            unknown_tagged_fields: Vec::new(),
        }
    }

    /// The requested API; `None` if the key is unknown.
    pub fn api_key(&self) -> Option<ApiKey> {
        ApiKey::from_code(self.request_api_key)
    }

    /// Reads the header at the start of a frame. The first four bytes tell the version of the header.
    ///
    /// If the API does not have the requested version, the header is read as that of the nearest version, so that the
    /// caller can respond with an error of this API. Kafka does the same for ApiVersions, whose clients begin with
    /// their newest version.
    pub fn decode_frame(input: &mut Decoder) -> Result<Self, DecodeError> {
        let [key0, key1, version0, version1] = input.peek().unwrap_or_default();
        let key = i16::from_be_bytes([key0, key1]);
        let version = i16::from_be_bytes([version0, version1]);
        Self::decode(input, ApiKey::from_code(key).map_or(1, |key| key.request_header_version(version)))
    }

    /// Writes the header in the version that its request needs.
    pub fn encode_for(&self, out: &mut Encoder) -> Result<(), EncodeError> {
        let version = self.request_api_version;
        self.encode(out, self.api_key().map_or(1, |key| key.request_header_version(version)))
    }
}

impl ResponseHeader {
    /// The header of the response to the request with this correlation id.
    pub fn new(correlation_id: i32) -> Self {
        Self { correlation_id, unknown_tagged_fields: Vec::new() }
    }

    /// Reads the header of a response to `key` in `version`.
    pub fn decode_for(input: &mut Decoder, key: ApiKey, version: i16) -> Result<Self, DecodeError> {
        Self::decode(input, key.response_header_version(version))
    }

    /// Writes the header of a response to `key` in `version`.
    pub fn encode_for(&self, out: &mut Encoder, key: ApiKey, version: i16) -> Result<(), EncodeError> {
        self.encode(out, key.response_header_version(version))
    }
}
