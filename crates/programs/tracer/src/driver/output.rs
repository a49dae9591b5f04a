//! Captures what a process prints, as whole lines.

use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{AsFd, BorrowedFd};

use super::transfer::{Transfer, receive};

/// No more is read at a time, so that a process that prints without end does not hold up the caller.
const READ_BYTES: usize = 16 << 10;

pub struct OutputPipe {
    pipe: PipeReader,
    max_line_bytes: usize,
    /// The line that has not ended yet.
    pub unfinished: Vec<u8>,
}

impl OutputPipe {
    /// Also returns the end for the process. The rest of a line beyond `max_line_bytes` is dropped.
    pub fn open(max_line_bytes: usize) -> io::Result<(Self, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        rustix::io::ioctl_fionbio(&pipe, true)?;
        Ok((Self { pipe, max_line_bytes, unfinished: Vec::new() }, writer))
    }

    /// Reads once without blocking. Returns the lines that this completes, if any, each with its line feed.
    pub fn read_lines(&mut self) -> Transfer<Vec<u8>> {
        let mut buffer = [0; READ_BYTES];
        let length = match receive(&self.pipe, &mut buffer) {
            Transfer::Done(length) => length,
            Transfer::Blocked => return Transfer::Blocked,
            Transfer::Closed => return Transfer::Closed,
        };

        let mut lines = Vec::new();
        for (index, piece) in buffer[..length].split(|byte| *byte == b'\n').enumerate() {
            // Each piece but the first follows a line feed.
            if index > 0 {
                lines.append(&mut self.unfinished);
                lines.push(b'\n');
            }
            self.unfinished.extend_from_slice(piece);
            self.unfinished.truncate(self.max_line_bytes);
        }
        Transfer::Done(lines)
    }
}

impl AsFd for OutputPipe {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.pipe.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn lines_are_joined_across_reads_and_cut_to_the_limit() {
        let (mut output, mut writer) = OutputPipe::open(5).unwrap();
        assert_eq!(output.read_lines(), Transfer::Blocked);

        writer.write_all(b"abc").unwrap();
        assert_eq!(output.read_lines(), Transfer::Done(Vec::new()));
        writer.write_all(b"defg\n\n1234567\nrest").unwrap();
        assert_eq!(output.read_lines(), Transfer::Done(b"abcde\n\n12345\n".to_vec()));
        assert_eq!(output.unfinished, b"rest");
    }
}
