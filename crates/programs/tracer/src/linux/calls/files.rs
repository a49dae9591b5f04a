//! The calls by which a job on a simulated machine names files, or asks about them; see [`crate::linux::view`].

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use collections::StableSort;
use rustix::fs::{AtFlags, CWD, FileType, Stat, statat};

use crate::linux::calls::call::{Action, Call};
use crate::linux::proc::Mapping;
use crate::linux::scheduler::Blocker;
use crate::linux::sys::page::{PAGE_SIZE, SCRATCH_ADDRESS};
use crate::linux::view::{Location, View};
use crate::sparse::read_used_part;

/// Two real paths of this length fit into the memory for injected calls.
const MAX_PATH_BYTES: usize = 1500;
/// The numbers of total, free and available blocks, and of total and free inodes, in a `statfs`.
const DISK_SPACE: [u64; 5] = [1 << 28, 1 << 27, 1 << 27, 1 << 24, 1 << 23];
const DISK_SPACE_OFFSET: u64 = 16;
/// The offsets of the length and of the name in a `linux_dirent64`.
const ENTRY_LENGTH_OFFSET: usize = 16;
const ENTRY_NAME_OFFSET: usize = 19;

/// A path among the arguments of a call.
#[derive(Clone, Copy)]
pub struct PathArgument {
    index: usize,
    /// Whether the argument before it is the directory at which a relative path begins.
    has_directory: bool,
    /// Whether the call deletes the file that has this path.
    is_deleted: bool,
}

pub const fn plain(index: usize) -> PathArgument {
    PathArgument { index, has_directory: false, is_deleted: false }
}

pub const fn at(index: usize) -> PathArgument {
    PathArgument { index, has_directory: true, is_deleted: false }
}

const fn deleted(argument: PathArgument) -> PathArgument {
    PathArgument { is_deleted: true, ..argument }
}

/// The calls that only need their paths translated.
pub const PATH_CALLS: &[(i64, &[PathArgument])] = &[
    (libc::SYS_openat, &[at(1)]),
    (libc::SYS_access, &[plain(0)]),
    (libc::SYS_open, &[plain(0)]),
    (libc::SYS_openat2, &[at(1)]),
    (libc::SYS_creat, &[plain(0)]),
    (libc::SYS_faccessat, &[at(1)]),
    (libc::SYS_faccessat2, &[at(1)]),
    (libc::SYS_mkdir, &[plain(0)]),
    (libc::SYS_mkdirat, &[at(1)]),
    (libc::SYS_rmdir, &[deleted(plain(0))]),
    (libc::SYS_unlink, &[deleted(plain(0))]),
    (libc::SYS_unlinkat, &[deleted(at(1))]),
    (libc::SYS_rename, &[plain(0), deleted(plain(1))]),
    (libc::SYS_renameat, &[at(1), deleted(at(3))]),
    (libc::SYS_renameat2, &[at(1), deleted(at(3))]),
    (libc::SYS_link, &[plain(0), plain(1)]),
    (libc::SYS_linkat, &[at(1), at(3)]),
    (libc::SYS_symlink, &[plain(0), plain(1)]),
    (libc::SYS_symlinkat, &[plain(0), at(2)]),
    (libc::SYS_chdir, &[plain(0)]),
    (libc::SYS_chmod, &[plain(0)]),
    (libc::SYS_fchmodat, &[at(1)]),
    (libc::SYS_chown, &[plain(0)]),
    (libc::SYS_lchown, &[plain(0)]),
    (libc::SYS_fchownat, &[at(1)]),
    (libc::SYS_truncate, &[plain(0)]),
    (libc::SYS_utime, &[plain(0)]),
    (libc::SYS_utimes, &[plain(0)]),
    (libc::SYS_utimensat, &[at(1)]),
    (libc::SYS_futimesat, &[at(1)]),
    (libc::SYS_getxattr, &[plain(0)]),
    (libc::SYS_lgetxattr, &[plain(0)]),
];

fn view<'a>(call: &'a mut Call<'_>) -> &'a mut View {
    call.view().expect("only jobs on a machine stop at these calls")
}

pub(crate) fn read_path(call: &Call<'_>, mut address: u64) -> io::Result<PathBuf> {
    let mut path = Vec::new();
    let mut piece = [0; 256];
    while address != 0 && path.len() < libc::PATH_MAX as usize {
        // The next page may not be mapped.
        let length = piece.len().min((PAGE_SIZE - address % PAGE_SIZE) as usize);
        call.tracee.read(address, &mut piece[..length])?;
        let end = piece[..length].iter().position(|byte| *byte == 0);
        path.extend(&piece[..end.unwrap_or(length)]);
        address = if end.is_some() { 0 } else { address + length as u64 };
    }
    Ok(OsString::from_vec(path).into())
}

/// A path argument as the program gave it, and where it leads.
struct NamedFile {
    given: PathBuf,
    location: Location,
    /// The descriptor at which a relative path begins.
    directory: i32,
}

impl NamedFile {
    fn read(call: &mut Call<'_>, argument: PathArgument) -> io::Result<Self> {
        let given = read_path(call, call.arguments[argument.index])?;
        let directory = if argument.has_directory { call.int(argument.index - 1) } else { libc::AT_FDCWD };
        let pid = call.own_process().pid;
        Ok(Self { location: view(call).locate(&given, pid), given, directory })
    }

    /// Where a relative path begins.
    fn start(&self, call: &Call<'_>) -> PathBuf {
        let tid = call.tracee.tid;
        match self.directory {
            libc::AT_FDCWD => PathBuf::from(format!("/proc/{tid}/cwd")),
            fd => PathBuf::from(format!("/proc/{tid}/fd/{fd}")),
        }
    }

    fn stat(&self, call: &Call<'_>, mut flags: AtFlags) -> rustix::io::Result<Stat> {
        let mut path = match &self.location {
            Location::Hidden => return Err(rustix::io::Errno::NOENT),
            Location::Mounted(real) => return statat(CWD, real, flags),
            Location::Unchanged => self.start(call),
        };
        if self.given.as_os_str().is_empty() {
            flags.remove(AtFlags::SYMLINK_NOFOLLOW);
        } else {
            path.push(&self.given);
        }
        statat(CWD, &path, flags)
    }
}

/// The real path that an argument names, with a canonical directory. `None` if that directory does not exist.
pub fn resolve(call: &mut Call<'_>, argument: PathArgument) -> io::Result<Option<PathBuf>> {
    let file = NamedFile::read(call, argument)?;
    let path = match file.location {
        Location::Hidden => return Ok(None),
        Location::Mounted(real) => real,
        Location::Unchanged => file.start(call).join(&file.given),
    };
    let Some((directory, name)) = path.parent().zip(path.file_name()) else { return Ok(None) };
    Ok(directory.canonicalize().ok().map(|directory| directory.join(name)))
}

/// Makes the call with the real paths.
pub fn translate(call: &mut Call<'_>, paths: &[PathArgument]) -> io::Result<Action> {
    let mut arguments = call.arguments;
    for (number, argument) in paths.iter().enumerate() {
        let file = NamedFile::read(call, *argument)?;
        if argument.is_deleted
            && let Ok(stat) = file.stat(call, AtFlags::SYMLINK_NOFOLLOW)
        {
            view(call).forget_file(&stat);
        }

        match file.location {
            Location::Unchanged => {}
            Location::Hidden => return Ok(Action::error(libc::ENOENT)),
            Location::Mounted(real) if real.as_os_str().len() >= MAX_PATH_BYTES => {
                return Ok(Action::error(libc::ENAMETOOLONG));
            }
            Location::Mounted(real) => {
                arguments[argument.index] = SCRATCH_ADDRESS + (number * MAX_PATH_BYTES) as u64;
                call.tracee.write(arguments[argument.index], &with_terminator(&real))?;
            }
        }
    }
    if arguments == call.arguments {
        Ok(Action::Pass)
    } else {
        call.inject(call.number, &arguments).map(Action::Return)
    }
}

pub(crate) fn with_terminator(path: &Path) -> Vec<u8> {
    [path.as_os_str().as_bytes(), &[0]].concat()
}

/// `stat`, `lstat`, `fstat` and `newfstatat`. Brokers ask for the size of a log in every fetch, so the tracer looks at
/// the file itself instead of injecting the call.
pub fn stat(call: &mut Call<'_>) -> io::Result<Action> {
    let (file, buffer) = match call.number {
        libc::SYS_newfstatat => (NamedFile::read(call, at(1))?, call.arguments[2]),
        libc::SYS_fstat => {
            let file = NamedFile { given: PathBuf::new(), location: Location::Unchanged, directory: call.int(0) };
            (file, call.arguments[1])
        }
        _ => (NamedFile::read(call, plain(0))?, call.arguments[1]),
    };
    let flags = match call.number {
        libc::SYS_newfstatat => AtFlags::from_bits_retain(call.int(3) as u32),
        libc::SYS_fstat => AtFlags::EMPTY_PATH,
        libc::SYS_lstat => AtFlags::SYMLINK_NOFOLLOW,
        _ => AtFlags::empty(),
    };
    let is_of_descriptor = file.given.as_os_str().is_empty();
    if is_of_descriptor && !flags.contains(AtFlags::EMPTY_PATH) {
        return Ok(Action::Pass);
    }
    let real = match file.stat(call, flags) {
        Ok(real) => real,
        Err(_) if is_of_descriptor => return Ok(Action::Pass),
        Err(error) => return Ok(Action::error(error.raw_os_error())),
    };

    let date = call.system.page.date();
    let shown = view(call).show_file(&real, matches!(file.location, Location::Mounted(_)), date);
    let is_directory = FileType::from_raw_mode(real.st_mode) == FileType::Directory;
    let size = if is_directory { PAGE_SIZE } else { real.st_size as u64 };
    let mode_and_owner = u64::from(real.st_mode) | u64::from(real.st_uid) << 32;
    let identity = [1, shown.inode, real.st_nlink, mode_and_owner, real.st_gid.into(), real.st_rdev];
    call.tracee.write_words(buffer, identity)?;

    let seconds = shown.modified.as_secs();
    let nanos = shown.modified.subsec_nanos().into();
    let sizes_and_dates = [size, PAGE_SIZE, size.div_ceil(512), seconds, nanos, seconds, nanos, seconds, nanos];
    call.tracee.write_words(buffer + size_of_val(&identity) as u64, sizes_and_dates)?;
    Ok(Action::Return(0))
}

/// `statfs` and `fstatfs`. Brokers report their free space.
pub(crate) fn statfs(call: &mut Call<'_>) -> io::Result<Action> {
    let arguments = call.arguments;
    let translated = if call.number == libc::SYS_statfs { translate(call, &[plain(0)])? } else { Action::Pass };
    let result = match translated {
        Action::Return(result) => result,
        _ => call.inject(call.number, &arguments)?,
    };
    if result == 0 {
        call.tracee.write_words(arguments[1] + DISK_SPACE_OFFSET, DISK_SPACE)?;
    }
    Ok(Action::Return(result))
}

/// Sorts the entries that one call returns, because their order depends on the file system.
pub(crate) fn list_directory(call: &mut Call<'_>) -> io::Result<Action> {
    let arguments = call.arguments;
    let result = call.inject(call.number, &arguments)?;
    let mut bytes = vec![0; result.max(0) as usize];
    call.tracee.read(arguments[1], &mut bytes)?;

    let mut entries = Vec::new();
    let mut rest = &bytes[..];
    while let Some(length) = rest.get(ENTRY_LENGTH_OFFSET..).and_then(<[u8]>::first_chunk) {
        let (entry, later) = rest.split_at(u16::from_ne_bytes(*length).into());
        entries.push(entry);
        rest = later;
    }
    entries.stable_sort_by_key(|entry| &entry[ENTRY_NAME_OFFSET..]);
    call.tracee.write(arguments[1], &entries.concat())?;
    Ok(Action::Return(result))
}

pub(crate) fn getcwd(call: &mut Call<'_>) -> io::Result<Action> {
    let Ok(real) = std::fs::read_link(format!("/proc/{}/cwd", call.tracee.tid)) else { return Ok(Action::Pass) };
    let shown = with_terminator(&view(call).show_path(&real));
    if shown.len() as u64 > call.arguments[1] {
        return Ok(Action::error(libc::ERANGE));
    }
    call.tracee.write(call.arguments[0], &shown)?;
    Ok(Action::Return(shown.len() as i64))
}

/// `readlink` and `readlinkat`. Programs find their installation through the link to their executable.
pub(crate) fn read_link(call: &mut Call<'_>) -> io::Result<Action> {
    let argument = if call.number == libc::SYS_readlink { plain(0) } else { at(1) };
    let file = NamedFile::read(call, argument)?;
    let (Location::Mounted(link), true) = (file.location, file.given == Path::new("/proc/self/exe")) else {
        return translate(call, &[argument]);
    };

    let shown = view(call).show_path(&link.read_link()?);
    let bytes = shown.as_os_str().as_bytes();
    let length = bytes.len().min(call.arguments[argument.index + 2] as usize);
    call.tracee.write(call.arguments[argument.index + 1], &bytes[..length])?;
    Ok(Action::Return(length as i64))
}

/// `fsync`, `fdatasync` and `msync`.
pub fn sync(call: &mut Call<'_>) -> io::Result<Action> {
    let time = view(call).machine.sync_time;
    let deadline = call.deadline_after(Some(time));
    Ok(if deadline > call.now() { Action::block(Blocker::Time, deadline) } else { Action::Return(0) })
}

/// Whether the call is the `msync` of a file that has not changed since the last one. That has nothing to write, and
/// Kafka makes two of them for each `fsync` of a log.
pub(crate) fn is_needless_sync(call: &mut Call<'_>) -> io::Result<bool> {
    if call.number != libc::SYS_msync || call.int(2) & libc::MS_SYNC == 0 || call.wake().is_some() {
        return Ok(false);
    }
    let Some(path) = Mapping::file_at(call.tracee.tid, call.arguments[0])? else { return Ok(false) };
    let Some(view) = call.view() else { return Ok(false) };
    Ok(!view.note_synchronized(&rustix::fs::stat(&path)?, read_used_part(&path)?))
}
