//! The tracer's interface on platforms that have no tracer.

use std::io;
use std::net::SocketAddr;
use std::process::{Child, Command};
use std::time::Duration;

use collections::SortedMap;

use crate::disk::{DiskAnswer, DiskRequest, DiskTicket};
use crate::interface::{ClockError, Job, JobExit, Leak, Machine, Signal};
use crate::socket::SocketRequest;

/// It has no values, so only its constructors can be called.
pub enum Tracer {}

impl Tracer {
    pub fn probe() -> io::Result<()> {
        Self::new(0, Duration::ZERO).map(drop)
    }

    pub fn new(_seed: u64, _date: Duration) -> io::Result<Self> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "it needs Linux on x86-64"))
    }

    pub fn now(&self) -> Duration {
        match *self {}
    }

    pub fn spawn(&mut self, _command: &mut Command) -> io::Result<(Job, Child)> {
        match *self {}
    }

    pub fn spawn_on(&mut self, _machine: Machine, _command: &mut Command) -> io::Result<(Job, Child)> {
        match *self {}
    }

    pub fn simulate_address(&mut self, _job: Job, _address: SocketAddr) {
        match *self {}
    }

    pub fn take_socket_requests(&mut self) -> Vec<SocketRequest> {
        match *self {}
    }

    pub fn take_disk_requests(&mut self) -> Vec<DiskRequest> {
        match *self {}
    }

    pub fn answer_disk_request(&mut self, _ticket: DiskTicket, _answer: DiskAnswer) {
        match *self {}
    }

    pub fn set_clock_error(&mut self, _job: Job, _error: ClockError) {
        match *self {}
    }

    pub fn signal(&mut self, _job: Job, _signal: Signal) -> io::Result<()> {
        match *self {}
    }

    pub fn kill_all(&mut self) {
        match *self {}
    }

    pub fn note_input(&mut self) {
        match *self {}
    }

    pub fn run_until(&mut self, _limit: Duration) -> io::Result<bool> {
        match *self {}
    }

    pub fn set_slow_files(&mut self, _job: Job, _are_slow: bool) {
        match *self {}
    }

    pub fn take_busy_jobs(&mut self) -> Vec<Job> {
        match *self {}
    }

    pub fn take_exits(&mut self) -> Vec<JobExit> {
        match *self {}
    }

    pub fn leaks(&self) -> &SortedMap<Leak, u64> {
        match *self {}
    }

    pub fn time_at_real_pace(&self) -> Duration {
        match *self {}
    }
}
