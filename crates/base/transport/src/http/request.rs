//! Parses an HTTP/1.1 request, whose body may be chunked and compressed.
//!
//! hyper would need a task for each connection, while the gateway serves its connections from one `poll`.

use std::io::Read;

use flate2::read::MultiGzDecoder;
use httparse::Status;

/// The largest size of a request's line and headers. A browser sends the cookies of all servers on its host.
pub(super) const HEAD_MAX: usize = 32 * 1024;
const HEADERS_MAX: usize = 100;
const BODY_MAX: usize = 64 * 1024;
/// The largest size of a body with the framing of its chunks.
const CHUNKED_MAX: usize = 8 * BODY_MAX;

/// The interim response for a client that has sent `Expect: 100-continue`.
pub const CONTINUE: &str = "HTTP/1.1 100 Continue\r\n\r\n";

/// A request.
#[derive(Default, PartialEq, Eq, Debug)]
pub struct Request {
    pub method: String,
    /// As it was sent, with percent signs.
    pub path: String,
    /// What follows the `?`.
    pub query: String,
    /// With names in lower case.
    headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Request {
    /// The values of a header, whose name must be in lower case.
    pub fn header<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.headers.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// The value of a header whose values are case-insensitive.
    fn token(&self, name: &str) -> Option<String> {
        self.header(name).next().map(|value| value.trim().to_ascii_lowercase())
    }
}

/// How much of a request has arrived.
#[derive(PartialEq, Eq, Debug)]
pub enum Parsed {
    Partial,
    /// The client sends the body only after [`CONTINUE`].
    AwaitsContinue,
    Complete(Request),
}

/// Why a request is not taken. It is shown as the status of the response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RequestError {
    #[error("400 Bad Request")]
    Malformed,
    #[error("413 Content Too Large")]
    BodyTooLarge,
    #[error("415 Unsupported Media Type")]
    UnknownContentEncoding,
    #[error("431 Request Header Fields Too Large")]
    HeadTooLarge,
    #[error("501 Not Implemented")]
    UnknownTransferEncoding,
}

/// Parses the request with which these bytes begin.
pub fn parse_request(bytes: &[u8]) -> Result<Parsed, RequestError> {
    let Some((request, head_size)) = parse_head(bytes)? else { return Ok(Parsed::Partial) };

    let rest = &bytes[head_size..];
    let body = match request.token("transfer-encoding").as_deref() {
        None => rest.get(..content_length(&request)?).map(<[u8]>::to_vec),
        Some("chunked") if rest.len() > CHUNKED_MAX => return Err(RequestError::BodyTooLarge),
        Some("chunked") => join_chunks(rest)?,
        Some(_) => return Err(RequestError::UnknownTransferEncoding),
    };
    let Some(body) = body else {
        let awaits_continue = request.token("expect").as_deref() == Some("100-continue");
        return Ok(if awaits_continue { Parsed::AwaitsContinue } else { Parsed::Partial });
    };

    let body = match request.token("content-encoding").as_deref() {
        None | Some("identity") => body,
        Some("gzip" | "x-gzip") => decompress(&body)?,
        Some(_) => return Err(RequestError::UnknownContentEncoding),
    };
    if body.len() > BODY_MAX {
        return Err(RequestError::BodyTooLarge);
    }
    Ok(Parsed::Complete(Request { body, ..request }))
}

/// The request without its body, and the size of its head. `None` if more bytes are needed.
fn parse_head(bytes: &[u8]) -> Result<Option<(Request, usize)>, RequestError> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut headers);
    let Status::Complete(size) =
        head.parse(&bytes[..bytes.len().min(HEAD_MAX)]).map_err(|_| RequestError::Malformed)?
    else {
        return if bytes.len() < HEAD_MAX { Ok(None) } else { Err(RequestError::HeadTooLarge) };
    };

    let target = head.path.unwrap_or_default();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let headers =
        head.headers.iter().map(|it| (it.name.to_lowercase(), String::from_utf8_lossy(it.value).into_owned()));
    let method = head.method.unwrap_or_default().to_owned();
    let path = path.to_owned();
    let query = query.to_owned();
    Ok(Some((Request { method, path, query, headers: headers.collect(), body: Vec::new() }, size)))
}

fn content_length(request: &Request) -> Result<usize, RequestError> {
    let size = request.token("content-length").map_or(Ok(0), |text| text.parse());
    let size = size.map_err(|_| RequestError::Malformed)?;
    if size > BODY_MAX { Err(RequestError::BodyTooLarge) } else { Ok(size) }
}

/// The content of a chunked body. `None` if more bytes are needed.
fn join_chunks(mut rest: &[u8]) -> Result<Option<Vec<u8>>, RequestError> {
    let mut body = Vec::new();
    loop {
        let Status::Complete((start, size)) = httparse::parse_chunk_size(rest).map_err(|_| RequestError::Malformed)?
        else {
            return Ok(None);
        };
        if size > BODY_MAX as u64 {
            return Err(RequestError::BodyTooLarge);
        }
        rest = &rest[start..];

        if size == 0 {
            let mut trailers = [httparse::EMPTY_HEADER; HEADERS_MAX];
            let status = httparse::parse_headers(rest, &mut trailers).map_err(|_| RequestError::Malformed)?;
            return Ok(status.is_complete().then_some(body));
        }

        let Some((chunk, later)) = rest.split_at_checked(size as usize + 2) else { return Ok(None) };
        body.extend_from_slice(chunk.strip_suffix(b"\r\n").ok_or(RequestError::Malformed)?);
        rest = later;
    }
}

/// Stops one byte above the limit.
fn decompress(compressed: &[u8]) -> Result<Vec<u8>, RequestError> {
    let mut body = Vec::new();
    let mut decoder = MultiGzDecoder::new(compressed).take(BODY_MAX as u64 + 1);
    decoder.read_to_end(&mut body).map_err(|_| RequestError::Malformed)?;
    Ok(body)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::write::GzEncoder;
    use proptest::prelude::*;

    use super::*;

    fn post(headers: &str, body: &[u8]) -> Vec<u8> {
        [format!("POST /a?b HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes(), body].concat()
    }

    fn gzip(body: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(body).unwrap();
        encoder.finish().unwrap()
    }

    fn chunked(body: &[u8], size: usize) -> Vec<u8> {
        let chunks = body.chunks(size).map(|it| [format!("{:X};a=b\r\n", it.len()).as_bytes(), it, b"\r\n"].concat());
        [Vec::from_iter(chunks).concat(), b"0\r\nChecksum: 1\r\n\r\n".to_vec()].concat()
    }

    proptest! {
        #[test]
        fn every_framing_gives_the_body_at_its_last_byte(body: Vec<u8>, size in 1usize..40) {
            for request in [
                post(&format!("content-LENGTH: {}", body.len()), &body),
                post("Transfer-Encoding: Chunked", &chunked(&body, size)),
                post("Transfer-Encoding: chunked\r\nContent-Encoding: gzip", &chunked(&gzip(&body), size)),
            ] {
                for end in 0..request.len() {
                    prop_assert_eq!(parse_request(&request[..end]), Ok(Parsed::Partial));
                }
                prop_assert!(matches!(parse_request(&request), Ok(Parsed::Complete(it)) if it.body == body));
            }
        }
    }

    #[test]
    fn a_client_that_expects_it_is_asked_to_continue() {
        let headers = "Expect: 100-Continue\r\nContent-Length: 1";
        assert_eq!(parse_request(&post(headers, b"")), Ok(Parsed::AwaitsContinue));
        assert!(matches!(parse_request(&post(headers, b"7")), Ok(Parsed::Complete(_))));
    }

    #[test]
    fn a_request_is_refused_with_the_status_of_its_mistake() {
        let large = vec![0; BODY_MAX + 1];
        let chunks = "Transfer-Encoding: chunked";
        let compressed = format!("{chunks}\r\nContent-Encoding: gzip");
        for (request, error) in [
            (post("Content-Length: 65537", b""), RequestError::BodyTooLarge),
            (post(chunks, &chunked(&large, 1_000)), RequestError::BodyTooLarge),
            (post(chunks, b"ffffffffffffffff\r\n"), RequestError::BodyTooLarge),
            (post(&compressed, &chunked(&gzip(&large), 9)), RequestError::BodyTooLarge),
            (post(&compressed, &chunked(b"plain", 9)), RequestError::Malformed),
            (post(chunks, b"1\r\nlong"), RequestError::Malformed),
            (post("Content-Length: -2", b""), RequestError::Malformed),
            (post("Content-Encoding: br", b""), RequestError::UnknownContentEncoding),
            (post("Transfer-Encoding: compress", b""), RequestError::UnknownTransferEncoding),
            (b"\0\0\0\x12".to_vec(), RequestError::Malformed),
            (format!("GET /{}", "a".repeat(HEAD_MAX)).into_bytes(), RequestError::HeadTooLarge),
        ] {
            assert_eq!(parse_request(&request), Err(error));
        }
    }
}
