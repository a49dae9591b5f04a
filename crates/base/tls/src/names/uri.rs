//! The syntax of a URI in a certificate. Java follows RFC 2396, which is stricter than the parsers of web clients.

use std::net::Ipv6Addr;

use super::hosts::{is_host_name, parse_ipv4};

#[derive(PartialEq, Debug)]
pub enum Uri<'a> {
    WithHost(&'a str),
    /// Such as `urn:a`. The authority of `a://b_c` is no host either.
    WithoutHost,
    Malformed,
}

pub fn parse(text: &str) -> Uri<'_> {
    let Some((scheme, after_scheme)) = text.split_once(':') else { return Uri::Malformed };
    let (rest, fragment) = after_scheme.split_once('#').unwrap_or((after_scheme, ""));
    let is_scheme = starts_with_letter(scheme) && consists_of(scheme, "+-.");
    if !is_scheme || rest.is_empty() || after_scheme == "//" || !is_escaped(rest) || !is_escaped(fragment) {
        return Uri::Malformed;
    }
    if !rest.starts_with('/') {
        return Uri::WithoutHost;
    }

    let (location, _query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, path) = match location.strip_prefix("//") {
        Some(location) => location.split_once('/').unwrap_or((location, "")),
        None => ("", location),
    };
    match find_host(authority) {
        _ if has_brackets(path) => Uri::Malformed,
        Some(host) if host.ends_with('.') => Uri::Malformed,
        Some(host) => Uri::WithHost(host),
        None if has_brackets(authority) => Uri::Malformed,
        None => Uri::WithoutHost,
    }
}

/// The host in `user@host:port`, if all three are valid.
fn find_host(authority: &str) -> Option<&str> {
    let (user, server) = authority.split_once('@').unwrap_or(("", authority));
    let (host, port) = match server.rsplit_once(':') {
        Some(parts) if !server.ends_with(']') => parts,
        _ => (server, ""),
    };
    let is_port = format!("0{port}").parse::<i32>().is_ok();
    if is_host(host) && is_port && !has_brackets(user) { Some(host) } else { None }
}

fn is_host(host: &str) -> bool {
    if let Some(address) = host.strip_circumfix('[', ']') {
        return address.parse::<Ipv6Addr>().is_ok();
    }
    if host.split('.').count() == 4 && parse_ipv4(host).is_some() {
        return true;
    }

    let name = host.strip_suffix('.').unwrap_or(host);
    is_host_name(name)
        && !name.split('.').any(|label| label.ends_with('-'))
        && name.rsplit_once('.').is_none_or(|(_, last)| starts_with_letter(last))
}

fn is_escaped(text: &str) -> bool {
    let starts_with_byte = |rest: &str| rest.bytes().take_while(u8::is_ascii_hexdigit).count() >= 2;
    consists_of(text, ";/?:@&=+$,[]_-!.~'()*%\u{FFFD}") && text.split('%').skip(1).all(starts_with_byte)
}

/// Whether the text has only letters, digits and these signs.
fn consists_of(text: &str, signs: &str) -> bool {
    text.chars().all(|it| it.is_ascii_alphanumeric() || signs.contains(it))
}

fn starts_with_letter(text: &str) -> bool {
    text.starts_with(|it: char| it.is_ascii_alphabetic())
}

fn has_brackets(text: &str) -> bool {
    text.contains(['[', ']'])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `scripts/check/logins` has no such row, because Java would look the host up in the DNS.
    #[test]
    fn a_host_with_a_trailing_dot_is_malformed() {
        assert_eq!(parse("spiffe://shop.example/a"), Uri::WithHost("shop.example"));
        assert_eq!(parse("spiffe://shop.example./a"), Uri::Malformed);
    }
}
