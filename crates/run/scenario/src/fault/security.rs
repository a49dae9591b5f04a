//! Faults of certificates, passwords and rights.
//!
//! [`Action`](super::Action) is released and cannot grow. So such a fault is an [`Upgrade`] to no level, whose feature
//! is the fault's word, and its [`Details`](super::Details) have the rest.

use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::Fields;
use crate::fault::target::hosts;
use crate::fault::upgrade::Upgrade;
use crate::model::security::{Right, Security};
use crate::rights;
use crate::term::NodeTerm;
use crate::toml_text::{list, quoted};

pub(crate) const EXPIRE_CERTIFICATE: &str = "expire_certificate";
pub(crate) const CHANGE_PASSWORD: &str = "change_password";
pub(crate) const WORDS: &[&str] = &[EXPIRE_CERTIFICATE, CHANGE_PASSWORD, "revoke"];

pub(crate) const NO_LEVEL: i16 = i16::MIN;

#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum SecurityFault {
    /// Peers refuse the certificates of these hosts in new handshakes.
    ExpireCertificate(Vec<Spanned<NodeTerm>>),
    /// The cluster has another password for this user than its clients.
    ChangePassword(Spanned<String>),
    /// An ACL denies this.
    Revoke(Spanned<Right>),
}

impl SecurityFault {
    /// The user or the right.
    pub fn subject(&self) -> Option<String> {
        match self {
            Self::ExpireCertificate(_) => None,
            Self::ChangePassword(user) => Some(user.value.clone()),
            Self::Revoke(right) => Some(right.value.to_string()),
        }
    }

    /// The value of its word in a scenario.
    pub(crate) fn value(&self) -> String {
        match self {
            Self::ExpireCertificate(hosts) => list(hosts.iter().map(|host| quoted(&host.value.to_string()))),
            _ => quoted(&self.subject().unwrap_or_default()),
        }
    }
}

/// What a fault needs of `[security]`, also in words.
pub(crate) fn precondition(word: &str) -> (fn(&Security) -> bool, &'static str) {
    match word {
        EXPIRE_CERTIFICATE => (|it| it.protocol.has_tls(), "the protocol SSL or SASL_SSL"),
        CHANGE_PASSWORD => (Security::has_scram, "SASL and the mechanism SCRAM-SHA-256 or SCRAM-SHA-512"),
        _ => (Security::has_authorizer, "`acls`"),
    }
}

pub(crate) const fn carrier(word: &'static str) -> Upgrade {
    Upgrade { feature: word, level: NO_LEVEL }
}

pub(super) fn read(
    word: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<SecurityFault> {
    match word {
        EXPIRE_CERTIFICATE => hosts(word, fields, problems, source).map(SecurityFault::ExpireCertificate),
        CHANGE_PASSWORD => {
            fields.read(word, problems, source, |user| Ok(user.to_owned())).map(SecurityFault::ChangePassword)
        }
        _ => fields.read(word, problems, source, rights::right).map(SecurityFault::Revoke),
    }
}
