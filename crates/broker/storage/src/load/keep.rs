//! Keeps what is cut from a log in files beside it, until the log's start has passed that place.

use std::io;

use protocol::{Chunks, Offset};
use runtime::{OpenFile, OpenMode};

use super::{Loader, failed, failed_at};
use crate::error::OpenError;
use crate::names::{BESIDE, CutName, FileName, Kind};

const PIECE: u64 = 1 << 20;

impl Loader<'_> {
    /// Copies the bytes of a segment from `position` on, which are not a batch that follows `end`. Zeros are not
    /// copied.
    pub(super) async fn keep_tail(
        &mut self,
        file: &OpenFile,
        path: &str,
        end: Offset,
        position: u64,
        len: u64,
    ) -> Result<(), OpenError> {
        let mut to = position;
        let mut at = position;
        while at < len {
            let bytes = self.disk.read_at(file, at, PIECE.min(len - at)).await.map_err(failed_at("read", path, at))?;
            if bytes.is_empty() {
                break;
            }
            for chunk in bytes.iter() {
                at += chunk.len() as u64;
                if let Some(last) = chunk.iter().rposition(|byte| *byte != 0) {
                    to = at - (chunk.len() - 1 - last) as u64;
                }
            }
        }
        if to == position {
            return Ok(());
        }
        let name = self.cut_name(end);
        match self.copy(file, position, to, &name.path(self.dir)).await {
            Ok(()) => self.kept(name),
            // A log on a full disk must still open.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                self.remove(&name.path(self.dir)).await?;
                self.recovery.not_kept = Some(format!("{} bytes: {error}", to - position));
            }
            Err(error) => return Err(failed("write", &name.path(self.dir))(error).into()),
        }
        Ok(())
    }

    async fn copy(&self, from: &OpenFile, mut at: u64, to: u64, path: &str) -> io::Result<()> {
        let copy = self.disk.open(path, OpenMode::CreateNew).await?;
        let begin = at;
        while at < to {
            let bytes: Chunks = self.disk.read_at(from, at, PIECE.min(to - at)).await?;
            if bytes.is_empty() {
                break;
            }
            let len = bytes.len() as u64;
            self.disk.write_at(&copy, at - begin, bytes).await?;
            at += len;
        }
        self.disk.sync(&copy).await?;
        self.disk.sync_dir(self.dir).await
    }

    /// Removes segments from the log, the last one first and each durably before the next, so that a crash leaves no
    /// gap.
    pub(super) async fn set_aside(&mut self, bases: &[Offset]) -> Result<(), OpenError> {
        for base in bases.iter().rev() {
            let log = FileName::new(*base, Kind::Log).path(self.dir);
            let file = self.disk.open(&log, OpenMode::ReadOnly).await.map_err(failed("open", &log))?;
            let is_empty = self.disk.len(&file).await.map_err(failed("measure", &log))? == 0;
            drop(file);
            if is_empty {
                self.remove(&log).await?;
            } else {
                let name = self.cut_name(*base);
                self.disk.rename(&log, &name.path(self.dir)).await.map_err(failed("rename", &log))?;
                self.kept(name);
            }
            self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
            for kind in BESIDE {
                self.remove(&FileName::new(*base, kind).path(self.dir)).await?;
            }
        }
        Ok(())
    }

    /// Sets a damaged swap aside, which cannot replace the segments that it was made of.
    pub(super) async fn set_swap_aside(&mut self, swap: FileName) -> Result<(), OpenError> {
        let path = swap.path(self.dir);
        let name = self.cut_name(swap.base);
        self.disk.rename(&path, &name.path(self.dir)).await.map_err(failed("rename", &path))?;
        self.kept(name);
        for kind in BESIDE {
            self.remove(&FileName::new(swap.base, kind).marked(swap.mark).path(self.dir)).await?;
        }
        self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir)).map_err(Into::into)
    }

    /// A file name that is not in use.
    fn cut_name(&self, from: Offset) -> CutName {
        let taken = self.cuts.range(CutName { from, copy: 0 }..=CutName { from, copy: u32::MAX });
        CutName { from, copy: taken.last().map_or(0, |last| last.copy + 1) }
    }

    fn kept(&mut self, name: CutName) {
        instrument::sometimes!("log_cut_kept");
        self.recovery.kept.push(name.to_string());
        self.cuts.insert(name);
    }
}
