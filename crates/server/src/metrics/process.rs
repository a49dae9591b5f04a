//! The metrics of the process, under the names that all of Prometheus' exporters use.

use runtime::os::{Usage, descriptors_max};

use super::lines::Lines;

/// Without Linux's `/proc` the number of open files is unknown.
pub fn process(out: &mut Lines) {
    out.gauge("process_max_fds", "The limit of open files", descriptors_max());
    if let Ok(open) = std::fs::read_dir("/proc/self/fd") {
        // One of them is this listing.
        out.gauge("process_open_fds", "Open files and connections", open.count().saturating_sub(1));
    }
    if let Some(usage) = Usage::of(std::process::id()) {
        out.counter("process_cpu_seconds_total", "User and system time", usage.cpu.as_secs_f64());
        out.gauge("process_resident_memory_bytes", "Resident memory", usage.resident_bytes);
    }
}
