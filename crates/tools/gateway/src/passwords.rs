//! Keeps a program's real password out of the world and its journal, if the program sends one by mistake.

use protocol::messages::SaslAuthenticateRequest;
use protocol::{ApiKey, Bytes, Chunks, Decoder, Message};
use scenario::Security;
use transport::{FRAME_BYTES_MAX, FrameDecoder, RequestHeader};

/// Passes whole frames on.
pub struct Filter(FrameDecoder);

impl Filter {
    pub fn new() -> Self {
        Self(FrameDecoder::new(FRAME_BYTES_MAX))
    }

    pub fn pass(&mut self, piece: Bytes) -> Bytes {
        self.0.push(piece.clone());
        let mut passed = Vec::new();
        loop {
            match self.0.next_frame() {
                Ok(Some(frame)) => {
                    passed.extend((frame.len() as u32).to_be_bytes());
                    passed.extend(without_password(frame));
                }
                Ok(None) => return passed.into(),
                // The relay says what these bytes are, and ends the connection.
                Err(_) => return [&passed, &piece[..piece.len().min(16)]].concat().into(),
            }
        }
    }
}

/// Overwrites the password of PLAIN unless it is that of the world. The login fails either way.
fn without_password(frame: Chunks) -> Vec<u8> {
    let mut bytes = Vec::from(frame.clone().into_contiguous());
    let message = match RequestHeader::parse(&frame) {
        Ok((header, at)) if header.api_key == ApiKey::SaslAuthenticate => {
            let mut body = Decoder::new(frame.slice(at, frame.len()));
            SaslAuthenticateRequest::decode(&mut body, header.api_version).unwrap_or_default().auth_bytes
        }
        Ok(_) => return bytes,
        // After version 0 of SaslHandshake a message has no header.
        Err(_) => frame.into_contiguous(),
    };
    if let [_, [_, ..], password] = Vec::from_iter(message.split(|byte| *byte == 0))[..]
        && password != Security::PASSWORD.as_bytes()
        && let Some(at) = bytes.windows(message.len()).rposition(|it| it == message)
    {
        bytes[at + message.len() - password.len()..][..password.len()].fill(b'*');
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_password_of_the_world_passes_however_the_bytes_arrive() {
        let frame = |header: &[u8], password: &str| {
            let message = format!("\0app\0{password}");
            let length = (message.len() as u32).to_be_bytes();
            let body = [header, &length[..header.len().min(4)], message.as_bytes()].concat();
            [&(body.len() as u32).to_be_bytes(), &body[..]].concat()
        };
        for header in [&[0, 36, 0, 1, 0, 0, 0, 7, 0, 0][..], &[]] {
            for (sent, passed) in [(Security::PASSWORD, Security::PASSWORD), ("hunter2", "*******")] {
                for size in [1, 5, 100] {
                    let mut filter = Filter::new();
                    let bytes = frame(header, sent);
                    let pieces = bytes.chunks(size).flat_map(|it| filter.pass(Bytes::copy_from_slice(it)));
                    assert_eq!(Vec::from_iter(pieces), frame(header, passed));
                }
            }
        }
    }
}
