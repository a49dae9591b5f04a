//! Measures the time and memory that a run takes on this machine.

use std::path::Path;
use std::time::Duration;

use report::Cost;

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

    /// The same for a process with several threads, to 10 ms.
    pub fn start_for_threads() -> Self {
        let cpu = || cpu_of(std::process::id()).unwrap_or_default();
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
    ticks(&read(&format!("/proc/{process}/stat")), 11)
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
    ticks(&read("/proc/self/stat"), 13).unwrap_or_default()
}

/// The sum of two fields of `/proc/PID/stat`. The fields are counted from behind the process's name, which
/// may contain blanks.
fn ticks(stat: &str, first: usize) -> Option<Duration> {
    let fields: Vec<&str> = stat.rsplit(')').next()?.split_whitespace().collect();
    let field = |index: usize| fields.get(index)?.parse::<u64>().ok();
    // The kernel reports these fields in units of 10 ms on every machine with Linux.
    Some(Duration::from_millis(10 * (field(first)? + field(first + 1)?)))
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
    // The fields 14 and 15 are user and system time.
    ticks(&read("/proc/self/stat"), 11).unwrap_or_default()
}

/// The memory that this process holds in bytes; 0 if the kernel does not report it.
pub fn resident_bytes() -> u64 {
    metric("/proc/self/status", "VmRSS:").unwrap_or(0) * 1_024
}

/// The most memory that this process used in bytes; 0 if the kernel does not report it.
fn peak_bytes() -> u64 {
    metric("/proc/self/status", "VmHWM:").unwrap_or(0) * 1_024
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
    fn the_kernels_account_is_read_behind_the_name() {
        let stat = "7 (a ) b) S 1 7 7 0 -1 4194560 100 0 0 0 150 50 1200 34 20 0 1";
        assert_eq!(ticks(stat, 11), Some(Duration::from_secs(2)));
        assert_eq!(ticks(stat, 13), Some(Duration::from_millis(12_340)));
        assert_eq!(ticks("", 11), None);
    }
}
