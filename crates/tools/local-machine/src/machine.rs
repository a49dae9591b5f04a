//! Measures the time and memory that a run takes on this machine.
//!
//! Figures that `sysinfo` and `getrusage` lack, such as scheduler times and the owners of sockets, are read from
//! Linux's `/proc`. `procfs` has them, but it builds only for Linux, and takes 25 times as long to compile as these
//! readers.

use std::path::Path;
use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use report::Cost;
use runtime::os::Usage;

/// Measures wall time and CPU time.
pub struct Meter {
    watch: Stopwatch,
    cpu: fn() -> Duration,
    cpu_before: Duration,
}

impl Meter {
    /// Begins to measure.
    pub fn start() -> Self {
        Self { watch: Stopwatch::start(), cpu: own_cpu, cpu_before: own_cpu() }
    }

    /// The same with the child processes that end meanwhile, such as traced nodes.
    pub fn start_with_children() -> Self {
        let cpu = || own_cpu() + children_cpu();
        Self { watch: Stopwatch::start(), cpu, cpu_before: cpu() }
    }

    /// The same for a process with several threads.
    pub fn start_for_threads() -> Self {
        let cpu = || cpu_time(UsageWho::RUSAGE_SELF);
        Self { watch: Stopwatch::start(), cpu, cpu_before: cpu() }
    }

    /// The time since the start, and the most memory that the process ever used.
    pub fn cost(&self) -> Cost {
        let wall = self.watch.elapsed();
        let cpu = (self.cpu)().saturating_sub(self.cpu_before);
        Cost { wall_s: wall.as_secs_f64(), cpu_s: cpu.as_secs_f64(), peak_bytes: peak_bytes() }
    }
}

/// Measures wall time.
#[derive(Clone)]
pub struct Stopwatch {
    #[expect(clippy::disallowed_types, reason = "wall time is what this measures")]
    started: std::time::Instant,
}

impl Stopwatch {
    /// Begins to measure.
    #[expect(clippy::disallowed_types, reason = "wall time is what this measures")]
    pub fn start() -> Self {
        Self { started: std::time::Instant::now() }
    }

    /// The time since the start.
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }
}

/// Measures wall time coarsely, also inside a world, where the clocks of the C library stand still on Linux.
pub struct Uptime {
    started: Option<Duration>,
    elsewhere: Stopwatch,
}

impl Uptime {
    pub fn start() -> Self {
        Self { started: Self::now(), elsewhere: Stopwatch::start() }
    }

    /// The time since the start; `None` if there is no such clock.
    pub fn elapsed(&self) -> Option<Duration> {
        if cfg!(target_os = "linux") { Self::now()?.checked_sub(self.started?) } else { Some(self.elsewhere.elapsed()) }
    }

    fn now() -> Option<Duration> {
        let seconds = read("/proc/uptime").split_whitespace().next()?.parse().ok()?;
        Duration::try_from_secs_f64(seconds).ok()
    }
}

/// The CPU time of another process; `None` if the kernel does not report it.
pub fn cpu_of(process: u32) -> Option<Duration> {
    Some(Usage::of(process)?.cpu)
}

/// The CPU time of the threads that a process has now, in ns; 0 if the kernel does not report it.
pub fn cpu_ns_of(process: u32) -> u64 {
    let threads = std::fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    threads.filter_map(|thread| metric(&thread.path().join("schedstat").to_string_lossy(), "")).sum()
}

/// How long the threads that a process has now were ready and waited for a core, in ns; 0 if the kernel does not report
/// it.
pub fn wait_ns_of(process: u32) -> u64 {
    let threads = std::fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let wait_ns = |stat: String| stat.split_whitespace().nth(1)?.parse::<u64>().ok();
    threads.filter_map(|thread| wait_ns(read(&thread.path().join("schedstat").to_string_lossy()))).sum()
}

/// The processes of a process group that have not ended.
pub fn members_of_group(group: u32) -> Vec<u32> {
    let mut members = Vec::new();
    for entry in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(id) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        let stat = read(&format!("/proc/{id}/stat"));
        let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().take(3).collect();
        if matches!(fields[..], [state, _, own] if state != "Z" && own.parse() == Ok(group)) {
            members.push(id);
        }
    }
    members
}

/// The process that listens at a TCP port of this machine, if this user may see it.
pub fn listener_of(port: u16) -> Option<u32> {
    const LISTENING: &str = "0A";
    let tables = read("/proc/net/tcp") + &read("/proc/net/tcp6");
    let mut rows = tables.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let row = rows.find(|row| row.len() > 9 && row[1].ends_with(&format!(":{port:04X}")) && row[3] == LISTENING)?;
    let socket = format!("socket:[{}]", row[9]);
    std::fs::read_dir("/proc").ok()?.flatten().find_map(|process| {
        let id = process.file_name().to_str()?.parse().ok()?;
        let mut files = std::fs::read_dir(process.path().join("fd")).ok()?.flatten();
        files.any(|file| file.path().read_link().is_ok_and(|to| to.as_os_str() == &*socket)).then_some(id)
    })
}

/// The first number behind `name` at the beginning of a line in a file of the kernel.
pub fn metric(path: &str, name: &str) -> Option<u64> {
    read(path).lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

/// The CPU time of all child processes that have ended; 0 if the kernel does not report it.
pub fn children_cpu() -> Duration {
    cpu_time(UsageWho::RUSAGE_CHILDREN)
}

/// The sum of user and system time.
fn cpu_time(who: UsageWho) -> Duration {
    let micros = getrusage(who).map_or(0, |usage| (usage.user_time() + usage.system_time()).num_microseconds());
    Duration::from_micros(micros.cast_unsigned())
}

#[expect(clippy::disallowed_methods, reason = "reads the kernel's figures of this process")]
pub fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(path)).unwrap_or_default()
}

/// The CPU time of this process; 0 if the kernel does not report it.
fn own_cpu() -> Duration {
    // The CPU time of the process's only thread in ns.
    if let Some(nanos) = metric("/proc/self/schedstat", "") {
        return Duration::from_nanos(nanos);
    }
    cpu_time(UsageWho::RUSAGE_SELF)
}

/// The memory that this process holds in bytes; 0 if the kernel does not report it.
pub fn resident_bytes() -> u64 {
    Usage::of(std::process::id()).map_or(0, |usage| usage.resident_bytes)
}

/// The most memory that this process used in bytes; 0 if the kernel does not report it.
fn peak_bytes() -> u64 {
    // On Linux, `getrusage` would include the memory of the parent that started this process.
    if let Some(kib) = metric("/proc/self/status", "VmHWM:") {
        return kib * 1_024;
    }
    let unit = if cfg!(target_vendor = "apple") { 1 } else { 1_024 };
    getrusage(UsageWho::RUSAGE_SELF).map_or(0, |usage| usage.max_rss() as u64 * unit)
}

/// The date and the time: `2026-03-01 02:15 UTC`.
pub fn now_utc() -> String {
    utc(unix_seconds())
}

/// The date in UTC.
pub fn today() -> chrono::NaiveDate {
    chrono::DateTime::from_timestamp(unix_seconds().cast_signed(), 0).unwrap_or_default().date_naive()
}

#[expect(clippy::disallowed_types, reason = "the time of day is what this returns")]
fn unix_seconds() -> u64 {
    std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

fn utc(seconds: u64) -> String {
    let time = chrono::DateTime::from_timestamp(seconds.cast_signed(), 0).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M UTC").to_string()
}

/// A random seed that is short enough to type.
pub fn random_seed() -> u64 {
    use std::hash::{BuildHasher, Hasher};
    // The standard library's hasher has enough randomness for this.
    let word = std::collections::hash_map::RandomState::new().build_hasher().finish();
    word % 1_000_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_have_leap_days() {
        assert_eq!(utc(1_709_251_199), "2024-02-29 23:59 UTC");
    }

    #[test]
    fn memory_is_reported_in_bytes() {
        let block = std::hint::black_box(vec![1_u8; 32 << 20]);
        for bytes in [resident_bytes(), peak_bytes()] {
            assert!((block.len() as u64..16 << 30).contains(&bytes), "{bytes}");
        }
    }

    #[test]
    fn both_readers_agree_on_the_cpu_time_of_this_process() {
        let own = || cpu_time(UsageWho::RUSAGE_SELF);
        while own() < Duration::from_millis(100) {}

        // Linux rounds user time and system time down to 10 ms each.
        let least = own() - Duration::from_millis(20);
        let reported = cpu_of(std::process::id()).unwrap();
        assert!((least..=own()).contains(&reported), "{reported:?}");
    }
}
