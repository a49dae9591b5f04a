//! Socket addresses in the memory of a process.

use std::io;
use std::net::{IpAddr, SocketAddr};

use crate::linux::calls::call::Call;

/// Reads the address of `bind` or `connect`.
pub(crate) fn read_address(call: &Call<'_>) -> io::Result<Vec<u8>> {
    let mut address = vec![0; (call.int(2) as usize).min(size_of::<libc::sockaddr_storage>())];
    call.tracee.read(call.arguments[1], &mut address)?;
    Ok(address)
}

/// Writes the address that `accept`, `getsockname` or `getpeername` returns.
pub(crate) fn write_address(call: &Call<'_>, address: SocketAddr) -> io::Result<()> {
    let [_, buffer, length, ..] = call.arguments;
    if buffer == 0 {
        return Ok(());
    }
    let bytes = encode_address(address);
    let room = call.tracee.read_int(length)? as usize;
    call.tracee.write(buffer, &bytes[..room.min(bytes.len())])?;
    call.tracee.write(length, &(bytes.len() as u32).to_ne_bytes())
}

/// Reads a `sockaddr_in` or a `sockaddr_in6`.
pub(crate) fn decode_address(bytes: &[u8]) -> Option<SocketAddr> {
    let (family, rest) = bytes.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let ip = match i32::from(u16::from_ne_bytes(*family)) {
        libc::AF_INET => IpAddr::from(*rest.first_chunk::<4>()?),
        libc::AF_INET6 => IpAddr::from(*rest.get(4..)?.first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip, u16::from_be_bytes(*port)))
}

fn encode_address(address: SocketAddr) -> Vec<u8> {
    let port = address.port().to_be_bytes();
    match address.ip() {
        IpAddr::V4(ip) => [&(libc::AF_INET as u16).to_ne_bytes()[..], &port, &ip.octets(), &[0; 8]].concat(),
        IpAddr::V6(ip) => [&(libc::AF_INET6 as u16).to_ne_bytes()[..], &port, &[0; 4], &ip.octets(), &[0; 4]].concat(),
    }
}
