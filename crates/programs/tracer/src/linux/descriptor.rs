//! The tracer's copies of a process's sockets and pipes. Polling a copy tells whether the process's call would block.

use std::cell::OnceCell;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::rc::Rc;
use std::sync::{PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl, makedev};
use rustix::net::{
    AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, SocketAddrUnix, SocketFlags, SocketType, bind, getsockname, recvmsg, sendmsg_addr, socket_with, sockopt,
};

use crate::linux::sys::page::SCRATCH_ADDRESS;
use crate::linux::sys::reports::Reports;
use crate::linux::sys::tracee::{Tracee, checked};
use crate::socket::SharedSocket;

/// Locked for writing while any tracer of this process starts a program. Until its `exec`, the child has the copies of
/// all tracers. A pipe that is closed meanwhile would stay open, and its reader would miss the end.
pub(crate) static SPAWNING: RwLock<()> = RwLock::new(());

#[derive(Clone)]
pub enum Descriptor {
    /// It never blocks. A closed descriptor counts as a file, so that the kernel reports the error.
    File,
    /// `/dev/random` or `/dev/urandom`.
    Random,
    Stream(Rc<Stream>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StreamKind {
    Tcp,
    Udp,
    UnixStream,
    /// For example a pipe, an eventfd or an epoll instance.
    Other,
}

/// A descriptor that can block.
pub struct Stream {
    pub copy: OwnedFd,
    pub kind: StreamKind,
    /// Set for a Unix socket that stands in for a TCP socket.
    pub simulated: OnceCell<SharedSocket>,
    /// Set while the stream is dropped. This field is the last, so the lock is held until the copy is closed.
    closing: Option<RwLockReadGuard<'static, ()>>,
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.closing = Some(SPAWNING.read().unwrap_or_else(PoisonError::into_inner));
    }
}

impl Stream {
    fn new(copy: OwnedFd) -> Self {
        let kind = match (sockopt::socket_domain(&copy), sockopt::socket_type(&copy)) {
            (Ok(AddressFamily::INET | AddressFamily::INET6), Ok(SocketType::STREAM)) => StreamKind::Tcp,
            (Ok(AddressFamily::INET | AddressFamily::INET6), _) => StreamKind::Udp,
            (Ok(AddressFamily::UNIX), Ok(SocketType::STREAM | SocketType::SEQPACKET)) => StreamKind::UnixStream,
            _ => StreamKind::Other,
        };
        let stream = Self { copy, kind, simulated: OnceCell::new(), closing: None };
        stream.avoid_tcp_timers();
        stream
    }

    /// Nagle's algorithm waits for a delayed ACK, and BBR paces its packets. Both use the real clock.
    fn avoid_tcp_timers(&self) {
        if self.kind == StreamKind::Tcp {
            _ = sockopt::set_tcp_nodelay(&self.copy, true);
            _ = sockopt::set_tcp_congestion(&self.copy, "reno");
        }
    }

    pub fn inode(&self) -> io::Result<u64> {
        Ok(rustix::fs::fstat(&self.copy)?.st_ino)
    }

    pub(crate) fn is_blocking(&self) -> io::Result<bool> {
        Ok(!fcntl_getfl(&self.copy)?.contains(OFlags::NONBLOCK))
    }

    /// The copy shares its flags with the original, so this also affects injected calls.
    pub(crate) fn without_blocking<T>(&self, act: impl FnOnce() -> T) -> io::Result<T> {
        let flags = fcntl_getfl(&self.copy)?;
        fcntl_setfl(&self.copy, flags | OFlags::NONBLOCK)?;
        let result = act();
        fcntl_setfl(&self.copy, flags)?;
        Ok(result)
    }

    /// Those of the events that have occurred, and any errors.
    pub fn events(&self, events: PollFlags) -> io::Result<PollFlags> {
        let mut polled = [PollFd::new(&self.copy, events)];
        poll_for(&mut polled, Duration::ZERO)?;
        Ok(polled[0].revents())
    }
}

/// Returns whether any of the descriptors has an event within the timeout.
pub(crate) fn poll_for(descriptors: &mut [PollFd<'_>], timeout: Duration) -> io::Result<bool> {
    let timeout = Timespec::try_from(timeout).ok();
    Ok(rustix::io::retry_on_intr(|| poll(descriptors, timeout.as_ref()))? > 0)
}

/// Receives the copies. `pidfd_getfd` would be simpler, but containers refuse it.
pub struct Mailbox {
    socket: OwnedFd,
    /// A `sockaddr_un`.
    address: Vec<u8>,
}

impl Mailbox {
    pub fn new() -> io::Result<Self> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = socket_with(AddressFamily::UNIX, SocketType::DGRAM, flags, None)?;
        sockopt::set_socket_passcred(&socket, true)?;
        bind(&socket, &SocketAddrUnix::new_unnamed())?;

        let bound = SocketAddrUnix::try_from(getsockname(&socket)?)?;
        let family = AddressFamily::UNIX.as_raw().to_ne_bytes();
        let address = [&family[..], &[0], bound.abstract_name().unwrap_or_default()].concat();
        Ok(Self { socket, address })
    }

    /// Finds out what a descriptor of the process `pid` is. `None` if it is closed.
    pub fn inspect(&self, tracee: &Tracee, pid: Pid, reports: &mut Reports, fd: i32) -> io::Result<Option<Descriptor>> {
        let metadata = match std::fs::metadata(format!("/proc/{}/fd/{fd}", tracee.tid)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            metadata => metadata?,
        };

        let kind = metadata.file_type();
        if kind.is_char_device() && [makedev(1, 8), makedev(1, 9)].contains(&metadata.rdev()) {
            return Ok(Some(Descriptor::Random));
        }
        // An eventfd or an epoll instance has no file type, or on some kernels that of a regular file.
        let is_anonymous = || {
            let target = std::fs::read_link(format!("/proc/{}/fd/{fd}", tracee.tid));
            target.is_ok_and(|target| !target.is_absolute())
        };
        if !kind.is_socket() && !kind.is_fifo() && !is_anonymous() {
            return Ok(Some(Descriptor::File));
        }

        Ok(Some(Descriptor::Stream(Rc::new(Stream::new(self.copy(tracee, pid, reports, fd)?)))))
    }

    /// Copies a descriptor of the process `pid`.
    pub fn copy(&self, tracee: &Tracee, pid: Pid, reports: &mut Reports, fd: i32) -> io::Result<OwnedFd> {
        self.make_process_send(tracee, reports, fd)?;
        self.receive_from(pid)
    }

    /// Gives a process a copy of one of the tracer's descriptors, and returns its number there. A path in `/proc` would
    /// be simpler, but a process that has changed its user cannot open that. `scratch` is free memory of the process.
    pub fn deliver(
        &self,
        tracee: &Tracee,
        reports: &mut Reports,
        file: BorrowedFd<'_>,
        scratch: u64,
    ) -> io::Result<u64> {
        let mut inject = |number, arguments: &[u64]| checked(tracee.inject(reports, number, arguments)?);

        // A connected socket receives from nobody else. Binding it to only a family gives it an unused name.
        let receiver = inject(libc::SYS_socket, &[libc::AF_UNIX as u64, libc::SOCK_DGRAM as u64])?;
        tracee.write(scratch, &self.address)?;
        inject(libc::SYS_connect, &[receiver, scratch, self.address.len() as u64])?;
        inject(libc::SYS_bind, &[receiver, scratch, size_of::<libc::sa_family_t>() as u64])?;

        // All such names have the same length. The family and a zero byte come before the name.
        let mut address = self.address.clone();
        tracee.write_words(scratch, [address.len() as u64])?;
        inject(libc::SYS_getsockname, &[receiver, scratch + 8, scratch])?;
        tracee.read(scratch + 8, &mut address)?;
        let name = SocketAddrUnix::new_abstract_name(&address[size_of::<libc::sa_family_t>() + 1..])?;

        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut message = SendAncillaryBuffer::new(&mut space);
        let files = [file];
        message.push(SendAncillaryMessage::ScmRights(&files));
        sendmsg_addr(&self.socket, &name, &[IoSlice::new(&[])], &mut message, SendFlags::empty())?;

        let control = scratch + size_of::<libc::msghdr>() as u64;
        let descriptor = control + size_of::<libc::cmsghdr>() as u64;
        tracee.write_words(scratch, [0, 0, 0, 0, control, descriptor + 8 - control, 0])?;
        tracee.write_words(descriptor, [u64::MAX])?;
        inject(libc::SYS_recvmsg, &[receiver, scratch, libc::MSG_DONTWAIT as u64])?;
        inject(libc::SYS_close, &[receiver])?;
        checked(tracee.read_int(descriptor)?.into())
    }

    fn make_process_send(&self, tracee: &Tracee, reports: &mut Reports, fd: i32) -> io::Result<()> {
        let control = SCRATCH_ADDRESS + size_of::<libc::msghdr>() as u64;
        let control_length = (size_of::<libc::cmsghdr>() + size_of::<i32>()) as u64;
        let address = control + control_length.next_multiple_of(8);
        let level_and_type = libc::SOL_SOCKET as u64 | (libc::SCM_RIGHTS as u64) << 32;
        tracee.write_words(SCRATCH_ADDRESS, [address, self.address.len() as u64, 0, 0, control, control_length, 0])?;
        tracee.write_words(control, [control_length, level_and_type, fd as u64])?;
        tracee.write(address, &self.address)?;

        let sender = tracee.inject(reports, libc::SYS_socket, &[libc::AF_UNIX as u64, libc::SOCK_DGRAM as u64])?;
        let sender = checked(sender)?;
        let sent = tracee.inject(reports, libc::SYS_sendmsg, &[sender, SCRATCH_ADDRESS, libc::MSG_DONTWAIT as u64])?;
        tracee.inject(reports, libc::SYS_close, &[sender])?;
        checked(sent).map(drop)
    }

    /// Any process can send to the mailbox, so messages from others are dropped.
    fn receive_from(&self, pid: Pid) -> io::Result<OwnedFd> {
        loop {
            let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1), ScmCredentials(1))];
            let mut control = RecvAncillaryBuffer::new(&mut space);
            recvmsg(&self.socket, &mut [IoSliceMut::new(&mut [])], &mut control, RecvFlags::CMSG_CLOEXEC)?;

            let mut copy = None;
            let mut is_expected = false;
            for message in control.drain() {
                match message {
                    RecvAncillaryMessage::ScmRights(mut descriptors) => copy = descriptors.next(),
                    RecvAncillaryMessage::ScmCredentials(of) => is_expected = of.pid.as_raw_pid() == pid.as_raw(),
                    _ => {}
                }
            }
            if is_expected {
                return copy.ok_or_else(|| rustix::io::Errno::MFILE.into());
            }
        }
    }
}
