//! The calls that change a simulated disk. Each waits for the caller's answer before the kernel carries it out.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use crate::disk::{DiskAnswer, DiskOperation, DiskRequest, DiskTicket};
use crate::linux::calls::call::{Action, Call};
use crate::linux::calls::files::{PathArgument, at, plain, resolve};
use crate::linux::proc::{DescriptorInfo, Mapping};
use crate::linux::scheduler::{Blocker, NEVER};
use crate::linux::system::{Interruption, Wait};

/// The calls that stop only for the sake of the disk. So does `mmap` with `MAP_SHARED`.
pub(crate) const FURTHER_CALLS: [i64; 8] = [
    libc::SYS_pwrite64,
    libc::SYS_pwritev,
    libc::SYS_pwritev2,
    libc::SYS_ftruncate,
    libc::SYS_fallocate,
    libc::SYS_copy_file_range,
    libc::SYS_sync,
    libc::SYS_syncfs,
];

/// The real disk is never synchronized.
const SYNC_CALLS: [i64; 5] = [libc::SYS_fsync, libc::SYS_fdatasync, libc::SYS_msync, libc::SYS_sync, libc::SYS_syncfs];

/// A longer write ends the run, instead of filling the memory.
const MAX_WRITE_BYTES: usize = 256 << 20;

/// What a call means for the disk.
enum Meaning {
    Operation(DiskOperation),
    /// The disk lacks this feature, as some real file systems do. The call fails with this `errno`.
    Refused(i32),
}

/// `None` if the call's usual handler is to go on with it.
pub(crate) fn intercept(call: &mut Call<'_>) -> io::Result<Option<Action>> {
    let Some(root) = call.view().and_then(|view| view.machine.disk.clone()) else { return Ok(None) };
    if call.system.disks.answers.contains_key(&call.thread) {
        return finish(call, &root);
    }

    let operation = match (Reader { call, root: &root }).read()? {
        None => return Ok(None),
        Some(Meaning::Refused(errno)) => return Ok(Some(Action::error(errno))),
        Some(Meaning::Operation(operation)) => operation,
    };
    let disks = &mut call.system.disks;
    // Until that change is over, the real paths differ from the caller's.
    if disks.changing_names.values().any(|job| *job == call.job) {
        return Ok(Some(wait_for(Blocker::DiskNames)));
    }

    if operation.changes_names() {
        disks.changing_names.insert(call.thread, call.job);
    }
    disks.requests.push(DiskRequest { job: call.job, ticket: DiskTicket(call.thread.0), operation });
    call.system.has_output = true;
    Ok(Some(wait_for(Blocker::DiskAnswer)))
}

const fn wait_for(blocker: Blocker) -> Action {
    Action::Block(Wait { blocker, deadline: NEVER, interests: Vec::new(), interruption: Interruption::Never })
}

fn finish(call: &mut Call<'_>, root: &Path) -> io::Result<Option<Action>> {
    match call.system.end_disk_request(call.thread) {
        Some(DiskAnswer::Failed(errno)) => Ok(Some(Action::error(errno))),
        Some(DiskAnswer::Short(count)) => write_part(call, root, count),
        _ if SYNC_CALLS.contains(&call.number) => Ok(Some(Action::Return(0))),
        _ => Ok(None),
    }
}

fn write_part(call: &mut Call<'_>, root: &Path, count: usize) -> io::Result<Option<Action>> {
    let Some(Meaning::Operation(DiskOperation::Write { path, at, bytes, .. })) = (Reader { call, root }).read()? else {
        return Ok(None);
    };
    OpenOptions::new().write(true).open(root.join(path))?.write_all_at(&bytes[..count], at)?;
    if position_argument(call).is_none() {
        call.inject(libc::SYS_lseek, &[call.arguments[0], at + count as u64, libc::SEEK_SET as u64])?;
    }
    Ok(Some(Action::Return(count as i64)))
}

/// Where a write begins, unless it uses the position of its descriptor.
fn position_argument(call: &Call<'_>) -> Option<u64> {
    let is_positioned = matches!(call.number, libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2);
    (is_positioned && call.arguments[3] != u64::MAX).then_some(call.arguments[3])
}

/// Finds the meaning of a call. One that the kernel will reject has none.
struct Reader<'a, 'b> {
    call: &'a mut Call<'b>,
    root: &'a Path,
}

impl Reader<'_, '_> {
    fn read(mut self) -> io::Result<Option<Meaning>> {
        let arguments = self.call.arguments;
        let operation = match self.call.number {
            libc::SYS_write | libc::SYS_pwrite64 | libc::SYS_writev | libc::SYS_pwritev | libc::SYS_pwritev2 => {
                self.write()?
            }
            libc::SYS_fsync | libc::SYS_fdatasync => self.path_of_descriptor(0)?.map(|path| self.sync(path)),
            libc::SYS_msync if self.call.int(2) & libc::MS_SYNC != 0 => {
                self.path_of_mapping(arguments[0])?.map(DiskOperation::SyncFile)
            }
            libc::SYS_sync | libc::SYS_syncfs => Some(DiskOperation::SyncAll),
            libc::SYS_mmap => self.path_of_descriptor(4)?.map(DiskOperation::Map),
            libc::SYS_ftruncate => self.path_of_descriptor(0)?.and_then(|path| self.set_length(path, arguments[1])),
            libc::SYS_truncate => self.path(plain(0))?.and_then(|path| self.set_length(path, arguments[1])),

            libc::SYS_open => self.open(plain(0), self.call.int(1))?,
            libc::SYS_openat => self.open(at(1), self.call.int(2))?,
            libc::SYS_creat => self.open(plain(0), libc::O_CREAT | libc::O_TRUNC)?,
            libc::SYS_mkdir => self.create_directory(plain(0))?,
            libc::SYS_mkdirat => self.create_directory(at(1))?,
            libc::SYS_unlink => self.remove(plain(0), false)?,
            libc::SYS_rmdir => self.remove(plain(0), true)?,
            libc::SYS_unlinkat => self.remove(at(1), self.call.int(2) & libc::AT_REMOVEDIR != 0)?,
            libc::SYS_rename => return self.rename(plain(0), plain(1), 0),
            libc::SYS_renameat => return self.rename(at(1), at(3), 0),
            libc::SYS_renameat2 => return self.rename(at(1), at(3), self.call.int(4)),

            libc::SYS_link | libc::SYS_symlink => return Ok(refuse(self.path(plain(1))?, libc::EPERM)),
            libc::SYS_linkat => return Ok(refuse(self.path(at(3))?, libc::EPERM)),
            libc::SYS_symlinkat => return Ok(refuse(self.path(at(2))?, libc::EPERM)),
            libc::SYS_openat2 => return Ok(refuse(self.path(at(1))?, libc::ENOSYS)),
            libc::SYS_fallocate => return Ok(refuse(self.path_of_descriptor(0)?, libc::EOPNOTSUPP)),
            libc::SYS_sendfile => return Ok(refuse(self.path_of_descriptor(0)?, libc::EINVAL)),
            libc::SYS_copy_file_range => return Ok(refuse(self.path_of_descriptor(2)?, libc::EXDEV)),
            _ => None,
        };
        Ok(operation.map(Meaning::Operation))
    }

    /// `None` unless the path is on the disk.
    fn relative(&self, real: &Path) -> Option<String> {
        Some(real.strip_prefix(self.root).ok()?.to_str()?.to_owned())
    }

    fn path(&mut self, argument: PathArgument) -> io::Result<Option<String>> {
        Ok(resolve(self.call, argument)?.and_then(|real| self.relative(&real)))
    }

    /// A deleted file has no path, and nothing of it outlives the process.
    fn path_of_descriptor(&mut self, index: usize) -> io::Result<Option<String>> {
        let fd = self.call.int(index);
        if self.call.stream(fd)?.is_some() {
            return Ok(None);
        }
        let link = PathBuf::from(format!("/proc/{}/fd/{fd}", self.call.tracee.tid));
        match link.read_link().ok().and_then(|real| self.relative(&real)) {
            Some(path) if link.metadata().is_ok_and(|file| file.nlink() > 0) => Ok(Some(path)),
            _ => Ok(None),
        }
    }

    fn path_of_mapping(&self, address: u64) -> io::Result<Option<String>> {
        Ok(Mapping::file_at(self.call.tracee.tid, address)?.and_then(|real| self.relative(&real)))
    }

    fn write(&mut self) -> io::Result<Option<DiskOperation>> {
        let Some(path) = self.path_of_descriptor(0)? else { return Ok(None) };
        let DescriptorInfo { flags, position } = DescriptorInfo::of(self.call.tracee.tid, self.call.int(0))?;
        if flags & libc::O_ACCMODE == libc::O_RDONLY {
            return Ok(None);
        }

        let at = match position_argument(self.call) {
            _ if flags & libc::O_APPEND != 0 => self.root.join(&path).metadata()?.len(),
            Some(position) => position,
            None => position,
        };
        let bytes = self.read_buffers()?;
        Ok(Some(DiskOperation::Write { path, at, bytes, is_synchronous: flags & libc::O_DSYNC != 0 }))
    }

    fn read_buffers(&self) -> io::Result<Vec<u8>> {
        let [_, address, count, ..] = self.call.arguments;
        let mut buffers = Vec::new();
        if matches!(self.call.number, libc::SYS_write | libc::SYS_pwrite64) {
            buffers.push([address, count]);
        } else {
            for index in 0..count.min(libc::UIO_MAXIOV as u64) {
                buffers.push(self.call.tracee.read_words(address + index * size_of::<libc::iovec>() as u64)?);
            }
        }

        let mut bytes = Vec::new();
        for [address, length] in buffers {
            let start = bytes.len();
            if length > (MAX_WRITE_BYTES - start) as u64 {
                return Err(io::Error::other("a single write to the simulated disk is too large"));
            }
            bytes.resize(start + length as usize, 0);
            self.call.tracee.read(address, &mut bytes[start..])?;
        }
        Ok(bytes)
    }

    fn sync(&self, path: String) -> DiskOperation {
        if self.root.join(&path).is_dir() { DiskOperation::SyncDirectory(path) } else { DiskOperation::SyncFile(path) }
    }

    fn set_length(&self, path: String, length: u64) -> Option<DiskOperation> {
        self.root.join(&path).is_file().then_some(DiskOperation::SetLength { path, length })
    }

    fn open(&mut self, argument: PathArgument, flags: i32) -> io::Result<Option<DiskOperation>> {
        if flags & (libc::O_CREAT | libc::O_TRUNC) == 0 {
            return Ok(None);
        }
        let Some(path) = self.path(argument)? else { return Ok(None) };
        if !self.root.join(&path).exists() {
            return Ok((flags & libc::O_CREAT != 0).then_some(DiskOperation::CreateFile(path)));
        }
        let truncates = flags & libc::O_TRUNC != 0 && flags & libc::O_EXCL == 0;
        Ok(if truncates { self.set_length(path, 0) } else { None })
    }

    fn create_directory(&mut self, argument: PathArgument) -> io::Result<Option<DiskOperation>> {
        Ok(self.path(argument)?.filter(|path| !self.root.join(path).exists()).map(DiskOperation::CreateDirectory))
    }

    fn remove(&mut self, argument: PathArgument, is_directory: bool) -> io::Result<Option<DiskOperation>> {
        let Some(path) = self.path(argument)? else { return Ok(None) };
        let real = self.root.join(&path);
        if is_directory {
            let is_empty = real.read_dir().is_ok_and(|mut entries| entries.next().is_none());
            Ok(is_empty.then_some(DiskOperation::RemoveDirectory(path)))
        } else {
            Ok(real.is_file().then_some(DiskOperation::RemoveFile(path)))
        }
    }

    fn rename(&mut self, from: PathArgument, to: PathArgument, flags: i32) -> io::Result<Option<Meaning>> {
        let Some(real_to) = resolve(self.call, to)? else { return Ok(None) };
        Ok(match (self.path(from)?, self.relative(&real_to)) {
            (None, None) => None,
            (Some(from), _) if !self.root.join(&from).exists() => None,
            (Some(_), Some(_)) if flags != 0 => Some(Meaning::Refused(libc::EINVAL)),
            (Some(from), Some(to)) => Some(Meaning::Operation(DiskOperation::Rename { from, to })),
            _ => Some(Meaning::Refused(libc::EXDEV)),
        })
    }
}

fn refuse(path_on_disk: Option<String>, errno: i32) -> Option<Meaning> {
    path_on_disk.map(|_| Meaning::Refused(errno))
}
