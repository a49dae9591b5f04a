//! The metrics of the process, under the names that all of Prometheus' exporters use.

use super::lines::Lines;

/// The unit of the times in `/proc`, which is the same on all of Linux's architectures.
const TICKS_PER_SECOND: f64 = 100.0;

/// Without Linux's `/proc` only the limit of open files is known.
#[expect(clippy::disallowed_methods, reason = "describes the real process")]
pub fn process(out: &mut Lines) {
    out.gauge("process_max_fds", "The limit of open files", runtime::os::descriptors_max());
    if let Ok(open) = std::fs::read_dir("/proc/self/fd") {
        // One of them is this listing.
        out.gauge("process_open_fds", "Open files and connections", open.count().saturating_sub(1));
    }
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // The second field is the program's name in parentheses, and may contain anything. See proc_pid_stat(5).
    let field = |number: usize| stat.rsplit_once(')')?.1.split_whitespace().nth(number - 3)?.parse::<f64>().ok();
    if let (Some(user), Some(system)) = (field(14), field(15)) {
        out.counter("process_cpu_seconds_total", "User and system time", (user + system) / TICKS_PER_SECOND);
    }
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.strip_suffix("kB"));
    if let Some(kib) = resident.and_then(|kib| kib.trim().parse::<u64>().ok()) {
        out.gauge("process_resident_memory_bytes", "Resident memory", kib << 10);
    }
}
