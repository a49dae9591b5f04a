//! Handshakes with the stores that `stores/make` has written.

use std::collections::VecDeque;

use futures_util::future::join;
use rand::{RngExt as _, SeedableRng as _};
use runtime::{Address, Connection, Env, os};
use security::Properties;

use super::*;

const KEY_STORES: [&str; 5] = ["aes.pem", "des.pem", "aes.p12", "legacy.p12", "node.jks"];
const OLD_KEYS: [&str; 5] = ["md5-des.pem", "rc2-40.pem", "rc2-128.pem", "rc4-40.pem", "rc4-128.pem"];

fn end(keys: &str, trusted: &str, password: &str, side: Side) -> Result<Arc<dyn Tls>, Mistake> {
    let mut properties = Properties::default();
    for (store, file) in [("keystore", keys), ("truststore", trusted)].into_iter().filter(|it| !it.1.is_empty()) {
        properties.set(&format!("ssl.{store}.location"), &format!("stores/{file}"));
        properties.set(&format!("ssl.{store}.password"), password);
    }
    Os.tls(&properties.common(), side)
}

async fn connected(env: &Env) -> (Connection, Connection) {
    let mut listener = env.listen(Address::new("127.0.0.1", 0)).await.expect("a port");
    let near = env.connect(listener.local()).await.expect("a connection");
    (near, listener.accept().await.expect("its other end"))
}

/// Why each end of a handshake has failed, if it has.
#[derive(PartialEq, Debug)]
struct Refusal {
    server: Option<String>,
    client: Option<String>,
}

impl Refusal {
    fn mentions(&self, words: &str) -> bool {
        self.server.iter().chain(&self.client).any(|why| why.contains(words))
    }
}

/// The subject that a server sees of a client with these `keys`, or why either end has refused.
fn handshake(keys: &str, trusted: &str, host: &str) -> Result<String, Refusal> {
    let server = end("aes.pem", trusted, "changeit", Side::Mutual { is_required: true }).expect("a server");
    let client = end(keys, "authority.pem", "changeit", Side::Client).expect("a client");
    os::run(".", None, async |env| {
        let (near, far) = connected(&env).await;
        match join(server.accept(far), client.connect(near, host)).await {
            (Ok((_, subject)), Ok(_)) => Ok(subject.expect("it is required")),
            (far, near) => Err(Refusal {
                server: far.err().map(|error| format!("{error:?}")),
                client: near.err().map(|error| format!("{error:?}")),
            }),
        }
    })
}

#[test]
fn more_bytes_than_a_socket_takes_arrive_whole_and_in_order() {
    let server = end("aes.pem", "", "changeit", Side::Server).expect("a server");
    let client = end("", "authority.pem", "changeit", Side::Client).expect("a client");
    let sent = Vec::from_iter(0..251_u8).repeat(80_000);
    os::run(".", None, async |env| {
        let (near, far) = connected(&env).await;
        let (far, near) = join(server.accept(far), client.connect(near, "localhost")).await;
        let (mut far, _) = far.unwrap();
        let mut near = near.unwrap();
        let mut read = VecDeque::new();
        let write = async {
            far.writer.write_chunks(sent.clone().into()).await.unwrap();
            far.writer.shutdown();
        };
        join(write, async { while near.reader.read(&mut read, 99_999).await.unwrap() > 0 {} }).await;
        assert!(read.iter().flatten().eq(&sent));
    });
}

#[test]
fn each_format_gives_the_same_subject() {
    for (keys, trusted) in
        KEY_STORES.into_iter().chain(OLD_KEYS).zip(["authority.pem", "trust.jks", "trust.p12"].into_iter().cycle())
    {
        assert_eq!(handshake(keys, trusted, "localhost").as_deref(), Ok(r"CN=localhost,O=Waves\, Inc."), "{keys}");
    }
    assert_eq!(handshake("namesake.pem", "namesake.pem", "localhost").as_deref(), Ok("CN=authority"));
}

#[test]
fn a_client_shows_the_key_whose_authority_is_asked_for() {
    assert_eq!(handshake("two.jks", "authority.pem", "localhost").as_deref(), Ok(r"CN=localhost,O=Waves\, Inc."));
    assert_eq!(handshake("two.jks", "other.pem", "localhost").as_deref(), Ok("CN=other"));
}

#[test]
fn a_server_shows_the_key_for_the_host_that_is_asked_for() {
    let server = end("two.jks", "", "changeit", Side::Server).expect("a server");
    for (host, trusted) in [("localhost", "authority.pem"), ("other", "other.pem")] {
        let client = end("", trusted, "changeit", Side::Client).expect("a client");
        os::run(".", None, async |env| {
            let (near, far) = connected(&env).await;
            let (_, near) = join(server.accept(far), client.connect(near, host)).await;
            assert!(near.is_ok(), "{host}: {:?}", near.err());
        });
    }
}

#[test]
fn a_refusal_names_its_fix() {
    for (keys, trusted, host, fix) in [
        ("", "authority.pem", "localhost", "needs a certificate"),
        ("expired.pem", "authority.pem", "localhost", "renew it"),
        ("namesake.pem", "authority.pem", "localhost", "TLS: invalid peer certificate"),
        ("aes.pem", "namesake.pem", "localhost", "CA"),
        ("aes.pem", "other.pem", "localhost", "needs a certificate from a trusted CA"),
        ("aes.pem", "authority.pem", "another", "subjectAltName"),
    ] {
        let outcome = handshake(keys, trusted, host);
        assert!(outcome.as_ref().is_err_and(|refusal| refusal.mentions(fix)), "{keys} {trusted}: {outcome:?}");
    }
}

#[test]
fn an_end_tells_beforehand_whether_it_trusts_a_chain() {
    for side in [Side::Client, Side::Mutual { is_required: false }] {
        for (keys, is_trusted) in [("node.jks", true), ("expired.pem", false), ("namesake.pem", false)] {
            let own = end(keys, "authority.pem", "changeit", side).expect("it is read");
            assert_eq!(own.trusts(&own.chains()[0]).is_ok(), is_trusted, "{keys}");
        }
    }
}

#[test]
fn a_wrong_password_is_named_and_not_shown() {
    for keys in KEY_STORES.into_iter().chain(OLD_KEYS) {
        let mistake = end(keys, "", "tulip", Side::Server).err().expect("it is refused");
        assert!(mistake.property.ends_with(".password") && !mistake.to_string().contains("tulip"), "{keys}: {mistake}");
    }
}

#[test]
fn damaged_stores_are_read_or_refused() {
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(1);
    for name in KEY_STORES {
        let whole = store::read(&format!("stores/{name}")).expect("a file");
        let refused = (0..1_000).filter(|round| {
            let mut bytes = whole.clone();
            let at = rng.random_range(0..bytes.len());
            match round % 4 {
                0 => bytes.truncate(at),
                _ => bytes[at] ^= 1 << rng.random_range(0..8),
            }
            // Without its password nothing of a JKS is verified.
            let password = if name == "node.jks" { None } else { Some("changeit") };
            let Ok(content) = store::content(&bytes, password, Some("changeit")) else { return true };
            for parsed in content.certificates.iter().filter_map(|der| certificate::parse(der).ok()) {
                drop((certificate::subject(&parsed), certificate::hosts(&parsed)));
            }
            false
        });
        assert!(refused.count() > 200, "{name}");
    }
}
