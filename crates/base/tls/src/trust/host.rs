//! Whether a server's certificate names the host that was asked for.

use std::net::IpAddr;

use rustls::pki_types::ServerName;
use x509_parser::prelude::X509Certificate;

use crate::certificate::alternative_names;
use crate::names::distinguished::Name;
use crate::names::general::GeneralName;
use crate::names::hosts::to_address;

/// As in Java, the CN counts for a host's name if the certificate has no DNS name, and never for an address.
pub fn is_named(certificate: &X509Certificate<'_>, host: &ServerName<'_>) -> bool {
    let names = alternative_names(certificate);
    let is_common_name = match (Name::of(certificate.subject()).common_names().next().flatten(), host) {
        (Some(pattern), ServerName::DnsName(host)) => matches(pattern, host.as_ref()),
        _ => false,
    };
    // One malformed name makes Java ignore the whole extension.
    if !is_common_name && names.iter().any(GeneralName::is_malformed) {
        return false;
    }

    let is_alternative_name = names.iter().any(|name| match (name, host) {
        (GeneralName::Address(bytes), ServerName::IpAddress(host)) => to_address(bytes) == Some(IpAddr::from(*host)),
        (GeneralName::Dns(pattern), ServerName::DnsName(host)) => matches(pattern, host.as_ref()),
        _ => false,
    });
    is_alternative_name || (is_common_name && !names.iter().any(|name| matches!(name, GeneralName::Dns(_))))
}

/// A `*` stands for letters of the first label, and needs a domain behind that label.
fn matches(pattern: &str, host: &str) -> bool {
    let pattern = pattern.to_ascii_lowercase();
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let (Some((first, domain)), Some((own_first, own_domain))) = (pattern.split_once('.'), host.split_once('.')) else {
        return pattern == host;
    };
    let is_first = match first.split_once('*') {
        Some((start, end)) => own_first.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => first == own_first,
    };
    is_first && domain == own_domain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stands_for_one_label() {
        for pattern in ["b1.Shop.example", "*.shop.example", "b*.shop.example", "*1.shop.example"] {
            assert!(matches(pattern, "B1.shop.example"), "{pattern}");
        }
        for pattern in ["*", "*.example", "b1.*.example", "c*.shop.example", "b1*1.shop.example", "shop.example"] {
            assert!(!matches(pattern, "b1.shop.example"), "{pattern}");
        }
        assert!(!matches("*", "localhost") && !matches("*.", "localhost"));
    }
}
