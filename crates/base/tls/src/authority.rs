//! A throw-away certificate authority.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose};
use ring::rand::{SystemRandom, generate};

/// Its key is never stored.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub fn new(name: &str) -> Result<Self, rcgen::Error> {
        let mut own = named(name, Vec::new())?;
        own.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        own.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        CertifiedIssuer::self_signed(own, KeyPair::generate()?).map(Self)
    }

    /// A trust store of the type PEM.
    pub fn certificate(&self) -> String {
        self.0.pem()
    }

    /// A key store of the type PEM.
    pub fn issue(&self, name: &str, hosts: Vec<String>) -> Result<String, rcgen::Error> {
        self.sign(named(name, hosts)?)
    }

    /// The same with a certificate whose time is over.
    pub fn issue_expired(&self, name: &str, hosts: Vec<String>) -> Result<String, rcgen::Error> {
        let mut new = named(name, hosts)?;
        new.not_after = rcgen::date_time_ymd(2000, 1, 1);
        self.sign(new)
    }

    fn sign(&self, mut new: CertificateParams) -> Result<String, rcgen::Error> {
        let key = KeyPair::generate()?;
        new.use_authority_key_identifier_extension = true;
        Ok(key.serialize_pem() + &new.signed_by(&key, &self.0)?.pem())
    }
}

fn named(name: &str, hosts: Vec<String>) -> Result<CertificateParams, rcgen::Error> {
    let mut new = CertificateParams::new(hosts)?;
    new.distinguished_name.push(DnType::CommonName, name);
    Ok(new)
}

pub fn random_password() -> String {
    let bytes = generate(&SystemRandom::new()).expect("the system has entropy");
    format!("{:032x}", u128::from_be_bytes(bytes.expose()))
}
