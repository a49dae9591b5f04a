//! The cores, drives and network cards of machines behave as queueing theory predicts.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::support::{MS, S, US, read, zeros};
use runtime::{Address, Env, OpenMode};
use world::{
    Account, CpuProfile, DiskFault, Drive, DriveProfile, Lose, MachineProfile, ProcessFault, Quantiles, Stop, World,
    below,
};

const MIB: u64 = 1 << 20;

fn start(world: &World, host: &str, machine: &str, profile: MachineProfile) -> Env {
    let host = world.add_host(host);
    world.place(host, machine, profile);
    world.start(host)
}

fn cores(cores: u32) -> MachineProfile {
    let cpu = CpuProfile { cores, prices: Default::default(), wake_up: Quantiles::fixed(0), timer: 0 };
    MachineProfile { cpu: Some(cpu), ..MachineProfile::default() }
}

fn account(world: &World, machine: &str, resource: &str) -> Account {
    world.accounts().into_iter().find(|it| it.0 == machine && it.1 == resource).expect("the machine has it").2
}

#[track_caller]
fn assert_near(value: f64, law: f64, tolerance: f64) {
    assert!((value / law - 1.0).abs() <= tolerance, "{value} for {law}");
}

#[test]
fn waiting_time_for_cores_matches_queueing_theory() {
    const JOBS: u64 = 200_000;
    const SERVICE: f64 = 100_000.0;
    // The mean waits of M/M/1, M/D/1 and M/M/2 at half load, in service times.
    for (servers, is_random, wait) in [(1, true, 1.0), (1, false, 0.5), (2, true, 1.0 / 3.0)] {
        World::run(1, async |world| {
            let env = start(&world, "a", "a", cores(servers));
            let mut rng = world.rng("jobs");
            let mut exponential = |mean: f64| (-mean * ((below(&mut rng, S) + 1) as f64 / S as f64).ln()) as u64;
            let waiting = Arc::new(AtomicU64::new(0));
            let mut seen = 0;
            for _ in 0..JOBS {
                world.sleep(Duration::from_nanos(exponential(2.0 * SERVICE / f64::from(servers)))).await;
                // Poisson arrivals see the mean length of the queue.
                seen += waiting.fetch_add(1, Relaxed);
                let own = env.clone();
                let waiting = Arc::clone(&waiting);
                let time = if is_random { exponential(SERVICE) } else { SERVICE as u64 };
                env.spawn_detached("job", async move {
                    waiting.fetch_sub(1, Relaxed);
                    own.charge(time);
                });
            }
            let cpu = account(&world, "a", "cpu");
            let time = world.now().0 as f64;
            let waited = cpu.waited_ns as f64 / JOBS as f64;
            assert_near(cpu.busy_ns as f64 / time / f64::from(servers), 0.5, 0.01);
            assert_near(waited, wait * SERVICE, 0.04);
            // Little's law.
            assert_near(seen as f64 / JOBS as f64, JOBS as f64 / time * waited, 0.02);
        });
    }
}

/// Works for 1 ms at a time without a pause.
async fn spin(env: Env) {
    std::future::poll_fn(|cx| {
        env.charge(MS);
        cx.waker().wake_by_ref();
        std::task::Poll::Pending
    })
    .await
}

#[test]
fn busy_tasks_share_the_cores_equally_and_take_over_those_of_a_paused_or_killed_process() {
    World::run(1, async |world| {
        let [a, b, c] = ["a", "b", "c"].map(|name| {
            let env = start(&world, name, "shared", cores(2));
            env.spawn_detached("spin", spin(env.clone()));
            world.host(name).unwrap()
        });
        let busy = || world.task_accounts().into_iter().find(|it| it.1 == a).map_or(0, |it| it.3.busy_ns);
        let assert_share = async |share: f64| {
            let before = busy();
            // Two slices end in one instant, and the seed decides which thread waits. That evens out slowly.
            world.sleep(Duration::from_secs(50)).await;
            assert_near((busy() - before) as f64 / (50 * S) as f64, share, 0.01);
        };
        assert_share(2.0 / 3.0).await;
        world.pause(b);
        assert_share(1.0).await;
        world.resume(b);
        assert_share(2.0 / 3.0).await;
        for host in [b, c] {
            world.stop(host, Stop::Kill);
        }
        assert_share(1.0).await;
    });
}

fn with_page_cache() -> MachineProfile {
    let drive = DriveProfile {
        read_bytes_per_second: 50 * MIB,
        write_bytes_per_second: 100 * MIB,
        iops: 1_000,
        queue: 1,
        sync: Quantiles::fixed(2 * MS),
        dirty: 20 * MIB,
        write_back: 30 * S,
        cache: 50 * MIB,
    };
    MachineProfile { drive: Some(drive), ..MachineProfile::default() }
}

#[test]
fn a_power_failure_spares_what_the_drive_has_written_back() {
    World::run(1, async |world| {
        let host = world.add_host("a");
        world.place(host, "a", with_page_cache());
        let env = world.start(host);
        let disk = env.disk("data");
        let file = disk.open("log", OpenMode::Create).await.unwrap();
        for _ in 0..100 {
            disk.append(&file, zeros(4096)).await.unwrap();
            env.sleep(Duration::from_secs(1)).await;
        }

        world.apply(ProcessFault::PowerOff { hosts: vec![host], lose: Lose::Unsynced, torn_write: None });
        let kept_seconds = world.start(host).disk("data").read_all("log").await.unwrap().len() / 4096;
        assert!((65..=70).contains(&kept_seconds), "{kept_seconds}");
    });
}

#[test]
fn page_cache_absorbs_writes_up_to_its_dirty_limit_and_the_drive_writes_each_byte_once() {
    World::run(1, async |world| {
        let disk = start(&world, "a", "a", with_page_cache()).disk("data");
        let file = disk.open("log", OpenMode::Create).await.unwrap();
        let block = zeros(MIB as usize);
        let mut last = 0;
        let mut took_ms = || (world.now().0 - std::mem::replace(&mut last, world.now().0) + 500 * US) / MS;
        for (blocks, ms) in [(20, 0), (100, 1_000)] {
            for _ in 0..blocks {
                disk.append(&file, block.clone()).await.unwrap();
            }
            assert!(took_ms().abs_diff(ms) <= ms / 100, "writers wait only beyond the dirty limit");
        }
        disk.sync(&file).await.unwrap();
        assert!(took_ms() >= 190, "a sync waits for the dirty pages");
        assert_eq!((world.now().0 / MS, account(&world, "a", "disk").bytes), (1_202, 120 * MIB));

        for (at, ms) in [(100 * MIB, 0), (0, 20)] {
            disk.read_at(&file, at, MIB).await.unwrap();
            assert_eq!(took_ms(), ms, "old bytes have left the cache");
        }
        let (one, other) = futures_util::future::join(disk.sync(&file), disk.sync_dir("")).await;
        assert_eq!((one.and(other).is_ok(), took_ms()), (true, 4), "syncs share the queue");
        for (fsync, x, ms) in [(None, 10, 40), (Some(world::DiskProfile::default().sync * 10), 1, 22)] {
            let slow =
                DiskFault::Slow { disk: Drive::all_of(world.host("a").unwrap()), read: None, write: None, fsync, x };
            let fault = world.apply(slow);
            let (one, other) = futures_util::future::join(disk.sync(&file), disk.sync_dir("")).await;
            assert_eq!((one.and(other).is_ok(), took_ms()), (true, ms), "only a slower drive has a longer queue");
            world.heal(fault);
        }

        disk.append(&file, block).await.unwrap();
        for (seconds, mib) in [(20, 121), (11, 122)] {
            world.sleep(Duration::from_secs(seconds)).await;
            assert_eq!(account(&world, "a", "disk").bytes, mib * MIB, "old dirty pages are written back");
        }
    });
}

#[test]
fn two_senders_share_the_bandwidth_of_the_receivers_network_card() {
    World::run(1, async |world| {
        let card = MachineProfile { card: Some(10 * MIB), ..MachineProfile::default() };
        let [a, b, c] = ["a", "b", "c"].map(|name| start(&world, name, name, card.clone()));
        let mut listener = c.listen(Address::new("", 1)).await.unwrap();
        let mut readers = Vec::new();
        for env in [a, b] {
            let mut near = env.connect(Address::new("c", 1)).await.unwrap();
            let mut far = listener.accept().await.unwrap();
            env.spawn_detached(
                "writer",
                async move { near.writer.write_chunks(zeros(5 * MIB as usize)).await.unwrap() },
            );
            readers.push(c.spawn("reader", async move { read(&mut far, usize::MAX).await.unwrap().len() as u64 }));
        }
        for reader in readers {
            assert_eq!(reader.join().await, Some(5 * MIB));
            assert_near(world.now().0 as f64, S as f64, 0.02);
        }
        let bytes = [("a", "nic-out"), ("b", "nic-out"), ("c", "nic-in")]
            .map(|(machine, way)| account(&world, machine, way).bytes);
        assert_eq!(bytes, [5 * MIB, 5 * MIB, 10 * MIB]);
    });
}

#[test]
fn process_pauses_in_proportion_to_its_cpu_time_without_delaying_other_processes() {
    World::run(1, async |world| {
        let paused = world.add_host("a");
        world.place(paused, "m", cores(1));
        world.set_pauses(paused, Quantiles::fixed(30 * MS), 100 * MS);
        let envs = [world.start(paused), start(&world, "b", "m", cores(1))];
        let late = [0, 0].map(|none| Arc::new(AtomicU64::new(none)));
        // Each uses 10 s of CPU time, in turns.
        for _ in 0..10_000 {
            for (env, late) in envs.iter().zip(&late) {
                let own = env.clone();
                let late = Arc::clone(late);
                let due = env.mono();
                env.spawn_detached("job", async move {
                    late.fetch_add(u64::from(own.mono().0 - due.0 > 20 * MS), Relaxed);
                    own.charge(MS);
                });
            }
            world.sleep(Duration::from_millis(10)).await;
        }
        // A pause of 30 ms holds up one job for more than 20 ms.
        assert_near(late[0].load(Relaxed) as f64, 100.0, 0.1);
        assert_eq!(late[1].load(Relaxed), 0);
    });
}

#[test]
fn a_process_uses_no_more_cores_than_it_has_threads() {
    for (threads, busy) in [(1, 1.0), (2, 2.0), (9, 3.0)] {
        World::run(1, async |world| {
            let env = start(&world, "a", "a", cores(3));
            world.set_threads(world.host("a").unwrap(), threads);
            for _ in 0..4 {
                env.spawn_detached("spinning", spin(env.clone()));
            }
            world.sleep(Duration::from_secs(1)).await;
            assert_near(account(&world, "a", "cpu").busy_ns as f64 / S as f64, busy, 0.01);
        });
    }
}

#[test]
fn drive_stalls_in_proportion_to_the_time_spent_on_fsyncs() {
    World::run(1, async |world| {
        let drive = DriveProfile {
            read_bytes_per_second: u64::MAX,
            write_bytes_per_second: u64::MAX,
            iops: u64::MAX,
            queue: 4,
            sync: Quantiles::fixed(MS),
            dirty: MIB,
            write_back: S,
            cache: MIB,
        };
        let host = world.add_host("a");
        world.place(host, "a", MachineProfile { drive: Some(drive), ..MachineProfile::default() });
        world.set_stalls(host, Quantiles::fixed(200 * MS), 50 * MS);
        let disk = world.start(host).disk("data");
        let file = disk.open("log", OpenMode::Create).await.unwrap();
        for _ in 0..10_000 {
            disk.sync(&file).await.unwrap();
        }
        assert_near(world.now().0 as f64, (10 * S + 200 * 200 * MS) as f64, 0.05);
    });
}
