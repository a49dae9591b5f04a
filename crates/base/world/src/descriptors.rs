//! Enforces the limit on the open file descriptors of a process.

use std::io;

use crate::ids::HostId;
use crate::inner::Inner;

const EMFILE: i32 = 24;

impl Inner {
    /// Fails with EMFILE if the process on `host` cannot open another file or socket.
    pub fn check_descriptors(&self, host: HostId) -> io::Result<()> {
        match self.kernel.open_files {
            Some(limit) if self.descriptors(host) >= limit => Err(io::Error::from_raw_os_error(EMFILE)),
            _ => Ok(()),
        }
    }

    fn descriptors(&self, host: HostId) -> usize {
        let state = self.host(host);
        let files = state.devices.values().flat_map(|device| device.files.values()).map(|file| file.handles as usize);
        let connecting = self.net.attempts.values().filter(|attempt| attempt.from == host && attempt.result.is_none());

        // A connection that is not accepted yet has no descriptor.
        let waiting: usize = state.net.listeners.values().map(|it| it.half_open + it.queue.len()).sum();
        let sockets = self.net.sockets(host).saturating_sub(waiting);
        files.sum::<usize>() + connecting.count() + sockets + state.net.listeners.len()
    }
}
