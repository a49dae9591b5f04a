//! The syntax of host names and IP addresses.

use std::net::{IpAddr, Ipv6Addr};

pub(crate) fn is_host_name(name: &str) -> bool {
    name.split('.').all(|label| {
        !label.is_empty() && !label.starts_with('-') && label.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-')
    })
}

pub(crate) fn to_address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes).map(IpAddr::from).or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// As in Java, leading zeros are allowed, and the last number fills the remaining bytes: `10.1` is 10.0.0.1.
pub(crate) fn parse_ipv4(text: &str) -> Option<Vec<u8>> {
    if text.len() > "255.255.255.255".len() || text.contains('+') {
        return None;
    }

    let mut numbers = text.splitn(4, '.').collect::<Vec<_>>();
    let last = numbers.pop()?.parse::<u32>().ok()?.to_be_bytes();
    let mut bytes = numbers.iter().map(|number| number.parse().ok()).collect::<Option<Vec<u8>>>()?;
    let (overflow, rest) = last.split_at(bytes.len());
    bytes.extend(rest);
    if overflow.iter().all(|byte| *byte == 0) { Some(bytes) } else { None }
}

/// As in Java, leading zeros and a zone are allowed, and a mapped IPv4 address has four bytes.
pub(crate) fn parse_ipv6(text: &str) -> Option<Vec<u8>> {
    let mut plain = String::new();
    for mut number in text.split('%').next()?.split_inclusive([':', '.']) {
        while let [b'0', next, ..] = number.as_bytes()
            && next.is_ascii_hexdigit()
        {
            number = &number[1..];
        }
        plain += number;
    }

    let address: Ipv6Addr = plain.parse().ok()?;
    Some(address.to_ipv4_mapped().map_or(address.octets().to_vec(), |mapped| mapped.octets().to_vec()))
}
