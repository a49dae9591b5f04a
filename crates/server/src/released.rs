//! What earlier releases have offered, on top of what has replaced it.

use runtime::Address;

use crate::arguments::Arguments;
use crate::settle::{Read, advertised_address, read_secured};

/// Reads the file and the command line. Fails if the file cannot be read.
pub fn read(arguments: &Arguments) -> Result<Read, String> {
    let (read, _) = read_secured(arguments).map_err(|error| error.to_string())?;
    Ok(read)
}

/// The address that clients are told by `advertised.listeners`. Fails if the file cannot be read.
pub fn advertised(arguments: &Arguments) -> Result<Option<Address>, String> {
    advertised_address(arguments).map_err(|error| error.to_string())
}
