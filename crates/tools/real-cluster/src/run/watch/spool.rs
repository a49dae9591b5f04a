//! Keeps the series of a watch on the disk until its end, one piece in each line.

#![expect(clippy::disallowed_types, reason = "the command line writes its own files")]

use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom, Write};
use std::path::Path;

use load::generator::Series;

pub(super) struct Spool {
    /// It has no name, so nothing stays behind however the process ends.
    file: File,
    /// The pieces in it.
    pieces: usize,
    /// From the first piece on that could not be written, for example to a full disk: their sum.
    rest: Option<Series>,
}

impl Spool {
    pub fn create(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        std::fs::remove_file(path)?;
        Ok(Self { file, pieces: 0, rest: None })
    }

    pub fn add(&mut self, piece: Series) {
        if self.rest.is_none() && self.write(&piece).is_ok() {
            self.pieces += 1;
        } else {
            self.rest.get_or_insert_default().append(piece);
        }
    }

    fn write(&mut self, piece: &Series) -> io::Result<()> {
        let mut line = serde_json::to_vec(piece)?;
        line.push(b'\n');
        self.file.write_all(&line)
    }

    /// The sum of all pieces.
    pub fn sum(mut self) -> io::Result<Series> {
        self.file.seek(SeekFrom::Start(0))?;
        let mut sum = Series::default();
        for line in BufReader::new(self.file).lines().take(self.pieces) {
            sum.append(serde_json::from_str(&line?)?);
        }
        sum.append(self.rest.unwrap_or_default());
        Ok(sum)
    }
}
