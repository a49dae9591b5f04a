//! The calls by which a job asks about its simulated machine.

use std::io;

use crate::linux::calls::call::{Action, Call};

const MEMORY_BYTES: u64 = 16 << 30;
/// The size of each field of a `utsname`.
const NAME_BYTES: usize = 65;

/// The uptime, the load and the free memory are constant.
pub fn sysinfo(call: &mut Call<'_>) -> io::Result<Action> {
    let uptime = 1000;
    let processes = 1;
    let bytes_per_unit = 1;
    let words = [uptime, 0, 0, 0, MEMORY_BYTES, MEMORY_BYTES / 2, 0, 0, 0, 0, processes, 0, 0, bytes_per_unit];
    call.tracee.write_words(call.arguments[0], words)?;
    Ok(Action::Return(0))
}

pub fn uname(call: &mut Call<'_>) -> io::Result<Action> {
    let host = call.view().map(|view| view.machine.name.clone()).unwrap_or_default();
    let mut fields = [[0; NAME_BYTES]; 6];
    for (field, text) in fields.iter_mut().zip(["Linux", &host, "6.1.0", "#1", "x86_64"]) {
        let length = text.len().min(NAME_BYTES - 1);
        field[..length].copy_from_slice(&text.as_bytes()[..length]);
    }
    call.tracee.write(call.arguments[0], fields.as_flattened())?;
    Ok(Action::Return(0))
}
