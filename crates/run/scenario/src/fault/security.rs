//! Faults of certificates, passwords and rights.

use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::Fields;
use crate::fault::target::hosts;
use crate::model::security::{Right, Security};
use crate::rights;
use crate::term::NodeTerm;
use crate::toml_text::{list, quoted};

const EXPIRE_CERTIFICATE: &str = "expire_certificate";
pub(super) const CHANGE_PASSWORD: &str = "change_password";
pub(super) const REVOKE: &str = "revoke";
pub(super) const WORDS: &[&str] = &[EXPIRE_CERTIFICATE, CHANGE_PASSWORD, REVOKE];

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SecurityFault {
    /// Peers refuse the certificates of these hosts in new handshakes.
    ExpireCertificate(Vec<Spanned<NodeTerm>>),
    /// The cluster has another password for this user than its clients.
    ChangePassword(Spanned<String>),
    /// An ACL denies this.
    Revoke(Spanned<Right>),
}

impl SecurityFault {
    pub(super) const fn word(&self) -> &'static str {
        match self {
            Self::ExpireCertificate(_) => EXPIRE_CERTIFICATE,
            Self::ChangePassword(_) => CHANGE_PASSWORD,
            Self::Revoke(_) => REVOKE,
        }
    }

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

/// What a fault needs of `[security]`.
pub(crate) struct Precondition {
    pub is_met: fn(&Security) -> bool,
    /// The same in words.
    pub what: &'static str,
}

pub(crate) fn precondition(word: &str) -> Precondition {
    match word {
        EXPIRE_CERTIFICATE => Precondition { is_met: |it| it.protocol.has_tls(), what: "the protocol SSL or SASL_SSL" },
        CHANGE_PASSWORD => {
            Precondition { is_met: Security::has_scram, what: "SASL and the mechanism SCRAM-SHA-256 or SCRAM-SHA-512" }
        }
        _ => Precondition { is_met: Security::has_authorizer, what: "`acls`" },
    }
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
