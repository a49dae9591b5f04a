//! Gives a process the seccomp filter that selects some of its system calls.

use std::collections::BTreeMap;
use std::io;

use seccompiler::{BpfProgram, SeccompAction, SeccompFilter, SeccompRule, TargetArch};

use crate::linux::sys::tracee::Tracee;

/// By the number of a call. One without rules always matches.
pub(crate) type Rules = BTreeMap<i64, Vec<SeccompRule>>;

/// Writes a `sock_fprog` and its code to the free memory at `header`, and returns that address.
pub(crate) fn write_filter(tracee: &Tracee, header: u64, rules: Rules, action: SeccompAction) -> io::Result<u64> {
    let filter = SeccompFilter::new(rules, SeccompAction::Allow, action, TargetArch::x86_64);
    let program = filter.and_then(BpfProgram::try_from).map_err(io::Error::other)?;

    let mut bytes = Vec::new();
    for instruction in &program {
        bytes.extend(instruction.code.to_ne_bytes());
        bytes.extend([instruction.jt, instruction.jf]);
        bytes.extend(instruction.k.to_ne_bytes());
    }
    let code = header + size_of::<libc::sock_fprog>() as u64;
    tracee.write_words(header, [program.len() as u64, code])?;
    tracee.write(code, &bytes)?;
    Ok(header)
}
