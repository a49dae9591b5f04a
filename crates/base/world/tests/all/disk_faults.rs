//! The effects of faults on the operations of a disk, and how they are counted.

use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::{chunks, on_a_disk};
use runtime::{Disk, DiskOp, DiskOutput, Observation, OpenFile, OpenMode};
use world::{DiskFault, Drive, FaultId, Glob, HostId, Lose, ProcessFault, Which, World};

fn on(host: HostId) -> Drive {
    Drive::all_of(host)
}

/// Opens a file called `log` whose name is durable.
async fn log(disk: &Disk) -> OpenFile {
    let file = disk.open("log", OpenMode::Create).await.expect("a file");
    disk.sync_dir("").await.expect("a sync");
    file
}

fn hits(world: &World, fault: FaultId) -> u64 {
    world.fault_state(fault).hits
}

fn power_off(world: &World, host: HostId, lose: Lose) -> Disk {
    world.apply(ProcessFault::PowerOff { hosts: vec![host], lose, torn_write: None });
    world.start(host).disk("data")
}

fn eio(error: &io::Error) -> bool {
    error.raw_os_error() == Some(5)
}

async fn content(disk: &Disk, path: &str) -> Vec<u8> {
    disk.read_all(path).await.expect("the file").to_vec()
}

#[test]
fn a_stalled_disk_completes_operations_later_in_order() {
    on_a_disk(1, |world, host, disk| async move {
        let file = log(&disk).await;
        let (sender, done) = std::sync::mpsc::channel();
        let submit = |name: &'static str, op: DiskOp| {
            let sender = sender.clone();
            let world = world.clone();
            disk.submit(op, move |_| sender.send((name, world.now())).expect("the test waits"));
        };
        submit("under way", DiskOp::Append { file: file.clone(), data: chunks(b"abc") });
        submit("sync", DiskOp::Sync { file: file.clone() });
        let stall = world.apply(DiskFault::Stall { disk: on(host) });
        submit("read", DiskOp::ReadAt { file: file.clone(), at: 0, len: 3 });
        world.sleep(Duration::from_secs(20)).await;
        assert_eq!(done.try_iter().count(), 0);
        assert_eq!(
            world.durable_files(host, "data")["log"].len(),
            0,
            "a sync that does not complete makes nothing durable"
        );
        world.heal(stall);
        let healed = world.now();
        world.sleep(Duration::from_millis(1)).await;
        assert_eq!(done.try_iter().collect::<Vec<_>>(), [("under way", healed), ("sync", healed), ("read", healed)]);
        assert_eq!(hits(&world, stall), 3);
        assert_eq!(world.durable_files(host, "data")["log"].to_vec(), b"abc");
    });
}

#[test]
fn a_read_error_hits_the_chosen_reads() {
    on_a_disk(1, |world, host, disk| async move {
        let file = log(&disk).await;
        disk.append(&file, chunks(b"abc")).await.expect("an append");
        let fault = world.apply(DiskFault::ReadError { disk: on(host), which: Which::Nth(2) });
        assert_eq!(disk.read_at(&file, 0, 3).await.expect("the first").to_vec(), b"abc");
        assert!(eio(&disk.read_at(&file, 0, 3).await.expect_err("the second")));
        assert_eq!(disk.read_at(&file, 0, 3).await.expect("the third").to_vec(), b"abc");
        assert_eq!(hits(&world, fault), 1);
        let share = world.apply(DiskFault::ReadError { disk: on(host), which: Which::Share(500_000) });
        let mut failed = 0;
        for _ in 0..200 {
            failed += u64::from(disk.read_at(&file, 0, 3).await.is_err());
        }
        assert_eq!(hits(&world, share), failed);
        assert!((60..140).contains(&failed), "{failed} of 200");
        world.heal(share);
        disk.read_at(&file, 0, 3).await.expect("over");
    });
}

#[test]
fn write_error_leaves_the_file_unchanged_and_is_reported() {
    on_a_disk(1, |world, host, disk| async move {
        let reported = Arc::new(Mutex::new(Vec::new()));
        world.on_event(Box::new({
            let reported = Arc::clone(&reported);
            move |event| {
                if let Observation::DiskFault { fault, path, error } = &event.what {
                    reported.lock().expect("one thread").push((event.host, fault.to_string(), path.clone(), *error));
                }
            }
        }));
        let file = log(&disk).await;
        disk.append(&file, chunks(b"abc")).await.expect("an append");
        let fault = world.apply(DiskFault::WriteError { disk: on(host), which: Which::Share(1_000_000) });
        assert!(eio(&disk.append(&file, chunks(b"def")).await.expect_err("an append")));
        assert!(eio(&disk.write_at(&file, 0, chunks(b"x")).await.expect_err("a write")));
        assert!(eio(&disk.set_len(&file, 1).await.expect_err("a cut")));
        assert_eq!(content(&disk, "log").await, b"abc");
        assert_eq!(hits(&world, fault), 3);
        let one = (Some(host), "write_error".to_owned(), "log".to_owned(), true);
        assert_eq!(*reported.lock().expect("one thread"), [one.clone(), one.clone(), one]);
    });
}

/// The content of a file after a failed fsync: in the page cache, and after a power loss.
fn after_a_failed_sync(seed: u64, then: &'static [u8]) -> (Vec<u8>, Vec<u8>) {
    on_a_disk(seed, move |world, host, disk| async move {
        let file = log(&disk).await;
        disk.append(&file, chunks(b"old ")).await.expect("an append");
        disk.sync(&file).await.expect("a sync");
        disk.append(&file, chunks(b"new ")).await.expect("an append");
        let fault = world.apply(DiskFault::SyncError { disk: on(host), which: Which::Nth(1) });
        assert!(eio(&disk.sync(&file).await.expect_err("EIO")));
        assert_eq!(hits(&world, fault), 1);
        if !then.is_empty() {
            disk.append(&file, chunks(then)).await.expect("an append");
        }
        disk.sync(&file).await.expect("the error was returned once");
        let cached = content(&disk, "log").await;
        let disk = power_off(&world, host, Lose::Unsynced);
        (cached, content(&disk, "log").await)
    })
}

#[test]
fn fsync_after_a_failed_fsync_succeeds_without_writing_the_dropped_data() {
    let mut kept = 0;
    let mut evicted = 0;
    for seed in 1..40 {
        let (cached, after) = after_a_failed_sync(seed, b"");
        assert_eq!(after, b"old ", "the next sync wrote nothing");
        match &cached[..] {
            b"old new " => kept += 1,
            b"old \0\0\0\0" => evicted += 1,
            other => panic!("{other:?}"),
        }
    }
    assert!(kept > 5 && evicted > 5, "{kept} {evicted}");
}

#[test]
fn writing_to_a_page_after_its_fsync_failed_makes_the_whole_page_dirty_again() {
    for seed in 1..20 {
        let (cached, after) = after_a_failed_sync(seed, b"more");
        assert_eq!(after, cached);
        assert!(cached.ends_with(b"more"), "{cached:?}");
    }
}

#[test]
fn data_rewritten_after_a_failed_sync_becomes_durable() {
    for seed in 1..20 {
        on_a_disk(seed, |world, host, disk| async move {
            let file = log(&disk).await;
            disk.append(&file, chunks(&[7; 20_000])).await.expect("an append");
            world.apply(DiskFault::SyncError { disk: on(host), which: Which::Nth(1) });
            disk.sync(&file).await.expect_err("EIO");
            let cached = disk.read_at(&file, 0, 20_000).await.expect("a read");
            disk.write_at(&file, 0, cached.clone()).await.expect("a write");
            disk.sync(&file).await.expect("a sync");
            let disk = power_off(&world, host, Lose::Unsynced);
            assert_eq!(content(&disk, "log").await, cached.to_vec());
        });
    }
}

#[test]
fn a_lying_sync_makes_nothing_durable() {
    on_a_disk(1, |world, host, disk| async move {
        let file = log(&disk).await;
        let fault = world.apply(DiskFault::SyncLie { disk: on(host) });
        disk.append(&file, chunks(b"abc")).await.expect("an append");
        disk.sync(&file).await.expect("so it says");
        disk.open("other", OpenMode::Create).await.expect("a file");
        disk.sync_dir("").await.expect("so it says");
        assert_eq!(hits(&world, fault), 2);
        assert_eq!(world.durable_files(host, "data").into_keys().collect::<Vec<_>>(), ["log"]);
        let disk = power_off(&world, host, Lose::Unsynced);
        assert_eq!(content(&disk, "log").await, b"");
        let lost: Vec<_> = world.damage(host, "data").into_iter().map(|damage| (damage.path, damage.from)).collect();
        assert_eq!(lost, [("log".to_owned(), 0), ("other".to_owned(), 0)], "what was called durable, and was not");
        let file = disk.open("log", OpenMode::Existing).await.expect("the file");
        disk.append(&file, chunks(b"abc")).await.expect("an append");
        disk.sync(&file).await.expect("so it says");
        world.heal(fault);
        disk.sync(&file).await.expect("a sync");
        let disk = power_off(&world, host, Lose::Unsynced);
        assert_eq!(content(&disk, "log").await, b"abc");
        assert_eq!(world.damage(host, "data").len(), 1, "what was written again is sound");
    });
}

#[test]
fn full_disk_rejects_growth_until_a_truncation_frees_space() {
    on_a_disk(1, |world, host, disk| async move {
        let file = log(&disk).await;
        disk.append(&file, chunks(b"12345")).await.expect("an append");
        let full = world.apply(DiskFault::Full { disk: on(host), after: 4 });
        disk.append(&file, chunks(b"678")).await.expect("it fits");
        for _ in 0..2 {
            let error = disk.append(&file, chunks(b"ab")).await.expect_err("it does not fit");
            assert_eq!((error.kind(), error.raw_os_error()), (ErrorKind::StorageFull, Some(28)));
        }
        assert_eq!(content(&disk, "log").await, b"12345678");
        disk.write_at(&file, 0, chunks(b"x")).await.expect("no more bytes than before");
        disk.append(&file, chunks(b"9")).await.expect("the last one");
        assert_eq!(disk.open("other", OpenMode::Create).await.expect_err("no room").kind(), ErrorKind::StorageFull);
        assert_eq!(hits(&world, full), 3);
        disk.set_len(&file, 2).await.expect("a cut makes room");
        disk.append(&file, chunks(b"ab")).await.expect("it fits");
        world.heal(full);
        disk.append(&file, chunks(&[7; 100])).await.expect("it fits");
    });
}

#[test]
fn short_write_returns_the_bytes_that_were_not_written() {
    on_a_disk(3, |world, host, disk| async move {
        let file = log(&disk).await;
        let fault = world.apply(DiskFault::ShortWrite { disk: on(host), which: Which::Nth(1) });
        let output =
            disk.run(DiskOp::Append { file: file.clone(), data: chunks(b"0123456789") }).await.expect("a write");
        let DiskOutput::Short { at: 0, len, rest } = output else { panic!("{output:?}") };
        assert!((1..10).contains(&len), "{len}");
        assert_eq!(rest.to_vec(), b"0123456789"[len as usize..]);
        assert_eq!(content(&disk, "log").await, b"0123456789"[..len as usize]);
        assert_eq!(hits(&world, fault), 1);
        world.apply(DiskFault::ShortWrite { disk: on(host), which: Which::Share(1_000_000) });
        disk.write_at(&file, len, rest).await.expect("goes on until all is written");
        assert_eq!(content(&disk, "log").await, b"0123456789");
        assert_eq!(disk.append(&file, chunks(b"ab")).await.expect("so does this"), 10);
        assert_eq!(content(&disk, "log").await, b"0123456789ab");
    });
}

#[test]
fn power_loss_under_lost_rename_removes_both_names_of_a_renamed_file() {
    on_a_disk(1, |world, host, disk| async move {
        for name in ["moved", "target", "source", "gone"] {
            let file = disk.open(name, OpenMode::Create).await.expect("a file");
            disk.append(&file, chunks(name.as_bytes())).await.expect("an append");
            disk.sync(&file).await.expect("a sync");
        }
        disk.sync_dir("").await.expect("a sync");
        let fault = world.apply(DiskFault::LostRename { disk: on(host) });
        disk.rename("moved", "elsewhere").await.expect("a rename");
        disk.rename("source", "target").await.expect("a rename");
        disk.remove("gone").await.expect("a removal");
        disk.create_dir("t").await.expect("a directory");
        disk.open("t/new", OpenMode::Create).await.expect("a file");
        disk.sync_dir("t").await.expect("the directory itself has no durable name");
        let disk = power_off(&world, host, Lose::Nothing);
        let left: Vec<_> = disk.list("").await.expect("names").into_iter().map(|entry| entry.name).collect();
        assert_eq!(left, ["target"]);
        assert_eq!(content(&disk, "target").await, b"target", "a name that was replaced means the old file");
        assert!(hits(&world, fault) >= 3);
        world.heal(fault);
    });
}

#[test]
fn lost_rename_counts_as_hits_only_the_names_that_would_otherwise_have_survived() {
    for (lose, lost) in [(Lose::Nothing, 2), (Lose::Unsynced, 1)] {
        on_a_disk(1, |world, host, disk| async move {
            log(&disk).await;
            let fault = world.apply(DiskFault::LostRename { disk: on(host) });
            disk.open("new", OpenMode::Create).await.expect("a file");
            disk.rename("log", "moved").await.expect("a rename");
            disk.remove("new").await.expect("a removal");
            disk.open("newer", OpenMode::Create).await.expect("a file");
            let disk = power_off(&world, host, lose);
            assert!(disk.list("").await.expect("names").is_empty());
            assert_eq!(hits(&world, fault), lost, "{lose:?}");
        });
    }
}

#[test]
fn bit_rot_changes_one_bit_of_a_sector() {
    on_a_disk(1, |world, host, disk| async move {
        let file = log(&disk).await;
        disk.append(&file, chunks(&[0; 51_200])).await.expect("an append");
        disk.sync(&file).await.expect("a sync");
        disk.append(&file, chunks(&[0; 51_200])).await.expect("not at rest");
        let other = disk.open("other", OpenMode::Create).await.expect("a file");
        disk.append(&other, chunks(&[0; 5_120])).await.expect("an append");
        disk.sync(&other).await.expect("a sync");
        let fault = world.apply(DiskFault::BitRot { disk: on(host), files: Glob::new("lo?"), share: 200_000 });
        let rotten = content(&disk, "log").await;
        let changed: Vec<usize> = (0..rotten.len()).filter(|at| rotten[*at] != 0).collect();
        assert_eq!(changed.len() as u64, hits(&world, fault));
        assert!((8..40).contains(&changed.len()), "{} of 100 sectors", changed.len());
        assert!(changed.iter().all(|at| *at < 51_200 && rotten[*at].count_ones() == 1), "{changed:?}");
        assert!(content(&disk, "other").await.iter().all(|byte| *byte == 0));
        let reported: Vec<_> = world.damage(host, "data").into_iter().map(|damage| damage.from as usize).collect();
        assert_eq!(reported, changed);
        let twin = world.add_host("a-twin");
        world.apply(ProcessFault::Twin { of: host, on: twin });
        assert_eq!(world.damage(twin, "data"), world.damage(host, "data"), "a copy is as rotten");
        disk.write_at(&file, 0, rotten[..51_200].to_vec().into()).await.expect("a write");
        assert_eq!(world.damage(host, "data").len(), reported.len(), "what is read and written again is as it was");
        disk.write_at(&file, 0, chunks(&[0; 51_200])).await.expect("a write");
        assert_eq!(world.damage(host, "data"), [], "what is written again is sound");
    });
}

#[test]
fn bit_rot_limited_to_byte_ranges_hits_a_share_of_the_durable_ones_and_at_least_one() {
    for (share, expected_hits) in [(1, 1), (250_000, 3), (1_000_000, 10)] {
        on_a_disk(1, |world, host, disk| async move {
            let file = log(&disk).await;
            disk.append(&file, chunks(&[0; 1_000])).await.expect("an append");
            disk.sync(&file).await.expect("a sync");
            disk.append(&file, chunks(&[0; 1_000])).await.expect("not at rest");

            let refinement = world::Refinement {
                places: Some(Box::new(|file| (0..file.size()).step_by(100).map(|at| at..at + 4).collect())),
                ..world::Refinement::default()
            };
            let rot = DiskFault::BitRot { disk: on(host), files: Glob::new("log"), share };
            let fault = world.begin_fault("aimed".to_owned(), rot.into(), refinement);

            let rotten = content(&disk, "log").await;
            let changed: Vec<usize> = (0..rotten.len()).filter(|at| rotten[*at] != 0).collect();
            assert_eq!((changed.len() as u64, hits(&world, fault)), (expected_hits, expected_hits));
            assert!(changed.iter().all(|at| *at < 1_000 && at % 100 < 4), "{changed:?}");
        });
    }
}

#[test]
fn misdirected_write_leaves_old_bytes_in_place_and_overwrites_another_sector() {
    on_a_disk(1, |world, host, disk| async move {
        let victim = disk.open("victim", OpenMode::Create).await.expect("a file");
        disk.append(&victim, chunks(&[1; 20_480])).await.expect("an append");
        disk.sync(&victim).await.expect("a sync");
        let file = log(&disk).await;
        let fault = world.apply(DiskFault::MisdirectedWrite { disk: on(host), which: Which::Nth(1) });
        disk.append(&file, chunks(&[2; 2_048])).await.expect("nobody notices");
        let log = content(&disk, "log").await;
        let victim = content(&disk, "victim").await;
        assert_eq!(hits(&world, fault), 1);
        assert_eq!((log.len(), victim.len()), (2_048, 20_480));
        assert_eq!(log.iter().filter(|byte| **byte == 0).count(), 512, "where it should be is what was");
        let astray = victim.iter().filter(|byte| **byte == 2).count();
        assert!(astray == 512 || log.iter().filter(|byte| **byte == 2).count() == 1_536, "{astray}");
        assert_eq!(world.damage(host, "data").len(), 2);
    });
}

#[test]
fn power_loss_under_zero_tail_keeps_the_length_and_zeroes_the_unsynced_end() {
    on_a_disk(1, |world, host, disk| async move {
        let file = log(&disk).await;
        disk.append(&file, chunks(b"synced ")).await.expect("an append");
        disk.sync(&file).await.expect("a sync");
        disk.append(&file, chunks(b"not")).await.expect("an append");
        disk.write_at(&file, 0, chunks(b"S")).await.expect("a write");
        let fault = world.apply(DiskFault::ZeroTail { disk: on(host) });
        let disk = power_off(&world, host, Lose::Unsynced);
        assert_eq!(content(&disk, "log").await, b"synced \0\0\0");
        assert_eq!(hits(&world, fault), 1);
    });
}

#[test]
fn adding_a_fault_does_not_change_which_operations_another_fault_hits() {
    let run = |another: bool| {
        on_a_disk(9, move |world, host, disk| async move {
            let file = log(&disk).await;
            disk.append(&file, chunks(b"abc")).await.expect("an append");
            let share = Which::Share(300_000);
            if another {
                world.apply(DiskFault::ShortWrite { disk: on(host), which: share });
            }
            world.apply_as("reads".to_owned(), DiskFault::ReadError { disk: on(host), which: share }.into());
            let mut failed = Vec::new();
            for _ in 0..30 {
                failed.push(disk.read_at(&file, 0, 3).await.is_err());
                disk.append(&file, chunks(b"defgh")).await.expect("an append");
            }
            failed
        })
    };
    assert!(run(false).contains(&true));
    assert_eq!(run(false), run(true));
}
