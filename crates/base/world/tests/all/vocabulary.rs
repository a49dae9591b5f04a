//! Compares the table of faults in `docs/internals/simulator.md` with the code.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::ErrorCode;
use runtime::{Side, effect};
use world::{
    AnyFault, By, ClockFault, DiskFault, Drive, Fault, ForceError, Glob, HostId, Link, Lose, Messages, NetworkFault,
    ProcessFault, ResetOf, VOCABULARY, Which,
};

const DOC: &str = include_str!("../../../../../docs/internals/simulator.md");

/// The words of the table's first column.
fn table() -> BTreeSet<&'static str> {
    let rows = DOC.lines().skip_while(|line| !line.starts_with("| fault |")).skip(2);
    let rows = rows.take_while(|line| line.starts_with('|'));
    rows.flat_map(|row| row.split('|').nth(1).expect("a cell").split('`').skip(1).step_by(2)).collect()
}

/// The words of faults that one of these carries out.
fn words(by: &[By]) -> BTreeSet<&'static str> {
    VOCABULARY.iter().filter(|word| by.contains(&word.by)).map(|word| word.word).collect()
}

#[test]
fn documented_fault_table_lists_exactly_the_implemented_faults() {
    assert_eq!(table(), words(&[By::World, By::Administrator]));
}

#[test]
fn every_fault_name_that_the_world_implements_has_a_fault_variant() {
    let mut faults: BTreeSet<&str> =
        network().chain(process()).chain(disk()).chain(clock()).map(|fault| fault.word()).collect();
    let forced =
        ForceError::new(Link::between(HostId(0), HostId(1)), Vec::new(), ErrorCode::NotController, |_, _| None);
    faults.insert(AnyFault::ForceError(forced).word());
    assert_eq!(faults, words(&[By::World]));
}

fn network() -> impl Iterator<Item = Fault> {
    let host = HostId(0);
    let link = Link::between(host, HostId(1));
    let of = || Messages { link: link.clone(), answers: false, kinds: Vec::new(), nth: None };
    let faults = vec![
        NetworkFault::Cut(link.clone()),
        NetworkFault::Isolate(host),
        NetworkFault::SlowLink { link: link.clone(), latency: None, jitter: None, mbit_s: None },
        NetworkFault::Loss { link: link.clone(), share: 1 },
        NetworkFault::Flap { link: link.clone(), every: Duration::from_secs(1) },
        NetworkFault::DelayMessages { link: link.clone(), share: 1, by: Duration::from_secs(1) },
        NetworkFault::ResetConnections(ResetOf::Link(link.clone())),
        NetworkFault::RefuseConnections(host),
        NetworkFault::Swizzle { hosts: vec![host], lasts: Duration::from_secs(1) },
        NetworkFault::Hang(host),
        NetworkFault::LateMessage { of: of(), by: Duration::from_secs(1) },
        NetworkFault::LostMessage(of()),
    ];
    faults.into_iter().map(Into::into)
}

fn clock() -> impl Iterator<Item = Fault> {
    let host = HostId(0);
    let faults = vec![
        ClockFault::Offset { host, by: 1 },
        ClockFault::Drift { host, ppm: 1 },
        ClockFault::Jump { host, by: 1 },
        ClockFault::Freeze(host),
    ];
    faults.into_iter().map(Into::into)
}

fn process() -> impl Iterator<Item = Fault> {
    let host = HostId(0);
    let faults = vec![
        ProcessFault::Kill(host),
        ProcessFault::Stop(host),
        ProcessFault::Pause(host),
        ProcessFault::PowerOff { hosts: vec![host], lose: Lose::Unsynced, torn_write: None },
        ProcessFault::Roll(vec![host]),
        ProcessFault::CrashAt { host, effect: effect!("quorum.persist"), side: Side::Before, nth: 1 },
        ProcessFault::Wipe(host),
        ProcessFault::Twin { of: host, on: HostId(1) },
    ];
    faults.into_iter().map(Into::into)
}

fn disk() -> impl Iterator<Item = Fault> {
    let disk = Drive::all_of(HostId(0));
    let on = || disk.clone();
    let which = Which::Nth(1);
    let faults = vec![
        DiskFault::Slow { disk: on(), read: None, write: None, fsync: None, x: 2 },
        DiskFault::Stall { disk: on() },
        DiskFault::ReadError { disk: on(), which },
        DiskFault::WriteError { disk: on(), which },
        DiskFault::SyncError { disk: on(), which },
        DiskFault::SyncLie { disk: on() },
        DiskFault::Full { disk: on(), after: 0 },
        DiskFault::ShortWrite { disk: on(), which },
        DiskFault::LostRename { disk: on() },
        DiskFault::BitRot { disk: on(), files: Glob::new("*"), share: 1 },
        DiskFault::MisdirectedWrite { disk: on(), which },
        DiskFault::ZeroTail { disk: on() },
    ];
    faults.into_iter().map(Into::into)
}
