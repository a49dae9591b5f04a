//! Runs the command that prints a token.

use std::io::{self, Read as _};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use runtime::os;
use transport::CommandError;

use crate::store::BYTES_MAX;

/// What the command says about an error goes to our standard error.
#[expect(clippy::disallowed_methods, reason = "TLS and tokens lie below the seam")]
pub fn output_of(command: &str, timeout: Duration) -> Result<Vec<u8>, CommandError> {
    let child = Command::new("sh").args(["-c", command]).stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
    let child = child.map_err(CommandError::Start)?;
    let id = child.id();
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || sender.send(until_end(child)));
    match receiver.recv_timeout(timeout) {
        Ok(Ok((status, output))) if status.success() => Ok(output),
        Ok(Ok((status, _))) => Err(CommandError::Failed { status }),
        Ok(Err(error)) => Err(CommandError::Output(error)),
        Err(_) => {
            // It may have ended just now.
            let _ = os::ask_to_end(id, true);
            Err(CommandError::TimedOut { timeout })
        }
    }
}

fn until_end(mut child: Child) -> io::Result<(ExitStatus, Vec<u8>)> {
    let mut output = Vec::new();
    child.stdout.take().expect("it is a pipe").take(BYTES_MAX).read_to_end(&mut output)?;
    Ok((child.wait()?, output))
}
