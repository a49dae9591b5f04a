//! Who may vouch for whom. `scripts/check/logins` has many more cases, with Kafka's answers.

use std::sync::Arc;

use rand::{RngExt as _, SeedableRng as _};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection};

use super::*;
use crate::causes::explained;
use crate::signatures::cryptography;

type Holder = CertifiedIssuer<'static, KeyPair>;

const AUTHORITY: IsCa = IsCa::Ca(BasicConstraints::Unconstrained);

fn issue(name: &str, by: Option<&Holder>, is_ca: IsCa, usages: &[KeyUsagePurpose]) -> Holder {
    let mut new = CertificateParams::new(["localhost".to_owned()]).unwrap();
    new.distinguished_name.push(DnType::CommonName, name);
    new.is_ca = is_ca;
    new.key_usages = usages.to_vec();
    let key = KeyPair::generate().unwrap();
    match by {
        Some(issuer) => Holder::signed_by(new, key, issuer).unwrap(),
        None => Holder::self_signed(new, key).unwrap(),
    }
}

fn trusting(holder: &Holder) -> Trust {
    Trust::new(vec![holder.der().clone()], true).unwrap()
}

fn judge(trust: &Trust, leaf: &Der<'_>, chain: &[Der<'_>]) -> std::io::Result<()> {
    for purpose in [Purpose::Client, Purpose::Server] {
        trust.judge(leaf, chain, purpose, UnixTime::now()).map_err(|error| explained(&error))?;
    }
    Ok(())
}

#[test]
fn an_entry_that_is_no_authority_vouches_only_for_itself() {
    for (is_ca, usages, cause) in [
        (IsCa::ExplicitNoCa, &[][..], "CA:TRUE"),
        (IsCa::NoCa, &[], "CA:TRUE"),
        (AUTHORITY, &[KeyUsagePurpose::DigitalSignature], "keyCertSign"),
    ] {
        let pinned = issue("ann", None, is_ca, usages);
        let boss = issue("boss", Some(&pinned), IsCa::NoCa, &[]);
        let trust = trusting(&pinned);
        judge(&trust, pinned.der(), &[]).expect("the entry itself is trusted");
        assert!(judge(&trust, boss.der(), &[]).unwrap_err().to_string().contains(cause));
        assert!(judge(&trust, boss.der(), &[pinned.der().clone()]).unwrap_err().to_string().contains(cause));
    }
}

#[test]
fn sha1_is_refused_only_below_a_public_root() {
    let read = |text| crate::pem::read(text, None).unwrap().certificates;
    let roots = read(include_str!("../../stores/authority.pem"));
    let leaf = &read(include_str!("../../stores/sha1.pem"))[0];

    judge(&Trust::new(roots.clone(), true).unwrap(), leaf, &[]).expect("a private CA may use SHA-1");
    let refusal = judge(&Trust::of_public_roots(roots, true).unwrap(), leaf, &[]).unwrap_err();
    assert!(refusal.to_string().contains("SHA-1"), "{refusal}");
}

#[test]
fn no_changed_chain_is_trusted() {
    let root = issue("root", None, AUTHORITY, &[]);
    let middle = issue("middle", Some(&root), AUTHORITY, &[]);
    let chain = [issue("ann", Some(&middle), IsCa::NoCa, &[]).der().to_vec(), middle.der().to_vec()];
    let trust = trusting(&root);
    let judged = |[leaf, middle]: [Vec<u8>; 2]| judge(&trust, &leaf.into(), &[middle.into()]);
    judged(chain.clone()).expect("the unchanged chain is trusted");
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(1);
    for round in 0..2_000 {
        let mut changed = chain.clone();
        let bytes = &mut changed[round % 2];
        let at = rng.random_range(0..bytes.len());
        bytes[at] ^= 1 << rng.random_range(0..8);
        assert!(judged(changed).is_err(), "round {round}, byte {at}");
    }
}

/// Whether the server completes a handshake with a client that shows the certificate of one holder, and signs with the
/// key of another.
fn is_admitted(shown: &Holder, signer: &Holder, version: &'static rustls::SupportedProtocolVersion) -> bool {
    let identity = |shown: &Holder, signer: &Holder| {
        let key = cryptography().key_provider.load_private_key(signer.key().serialize_der().try_into().unwrap());
        Arc::new(SingleCertAndKey::from(CertifiedKey::new(vec![shown.der().clone()], key.unwrap())))
    };
    let provider = Arc::new(cryptography());
    let client = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_protocol_versions(&[version]).unwrap();
    let client = client.dangerous().with_custom_certificate_verifier(Arc::new(trusting(shown)));
    let client = Arc::new(client.with_client_cert_resolver(identity(shown, signer)));
    let server = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[version]).unwrap();
    let server = server.with_client_cert_verifier(Arc::new(trusting(shown))).with_cert_resolver(identity(shown, shown));
    let mut from = Connection::from(ClientConnection::new(client, "localhost".try_into().unwrap()).unwrap());
    let mut to = Connection::from(ServerConnection::new(Arc::new(server)).unwrap());
    while from.is_handshaking() || to.is_handshaking() {
        let mut bytes = Vec::new();
        from.write_tls(&mut bytes).unwrap();
        to.read_tls(&mut &bytes[..]).unwrap();
        if to.process_new_packets().is_err() {
            return false;
        }
        std::mem::swap(&mut from, &mut to);
    }
    true
}

#[test]
fn a_certificate_without_its_key_admits_nobody() {
    let [ann, eve] = ["ann", "eve"].map(|name| issue(name, None, IsCa::NoCa, &[]));
    for version in [&TLS12, &TLS13] {
        assert!(is_admitted(&ann, &ann, version));
        assert!(!is_admitted(&ann, &eve, version));
    }
}
