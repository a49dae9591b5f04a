//! Behaviour of the operating system's side of the runtime interface alone. The conformance suite of `world` tests what
//! both sides have in common.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::ErrorKind;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use rand::Rng;
use runtime::{Address, Chunks, DirEntry, Disk, DiskOp, Env, OpenMode, os};

fn run<T>(main: impl AsyncFnOnce(Env) -> T) -> T {
    let root = tempfile::tempdir().expect("a temporary directory");
    os::run(root.path(), Some(1), |env| async move { main(env).await })
}

/// Makes `name` on `disk` a symbolic link to `target` on `target_disk`.
fn link(disk: &Disk, name: &str, target_disk: &Disk, target: &str) {
    let path = |disk: &Disk, name: &str| format!("{}/{name}", disk.0.root().expect("a real disk"));
    std::os::unix::fs::symlink(path(target_disk, target), path(disk, name)).expect("a new link");
}

fn chunks(parts: &[&'static str]) -> Chunks {
    parts.iter().map(|part| Bytes::from_static(part.as_bytes())).collect()
}

#[test]
fn random_streams_depend_on_seed_and_purpose() {
    let draw = |seed, purpose: &str| {
        let purpose = purpose.to_owned();
        os::run(std::env::temp_dir(), seed, |env| async move { env.rng(&purpose).next_u64() })
    };
    assert_eq!(draw(Some(7), "election"), draw(Some(7), "election"));
    assert_ne!(draw(Some(7), "election"), draw(Some(7), "fetch"));
    assert_ne!(draw(Some(7), "election"), draw(Some(8), "election"));
    assert_ne!(draw(None, "election"), draw(None, "election"));
}

#[test]
fn a_panic_ends_only_its_task_and_is_reported() {
    run(async |env: Env| {
        let Env::Os(process) = &env else { unreachable!("this arm") };
        let reported = Arc::new(Mutex::new(Vec::new()));
        process.on_panic({
            let reported = Arc::clone(&reported);
            move |panic| reported.lock().unwrap().push(panic.message.clone())
        });
        assert_eq!(env.spawn("doomed", async { panic!("disk on fire") }).join().await, None::<()>);
        while reported.lock().unwrap().is_empty() {
            tokio::task::yield_now().await;
        }
        assert_eq!(*reported.lock().unwrap(), ["disk on fire"]);
        assert_eq!(process.panics()[0].task, "doomed");
        assert_eq!(env.spawn("other", async { 1 }).join().await, Some(1));
    });
}

#[test]
fn operations_on_one_file_complete_in_order() {
    run(async |env: Env| {
        let disk = env.disk("data");
        let file = disk.open("log", OpenMode::Create).await.unwrap();
        let (post, mut inbox) = runtime::inbox(1);
        for index in 0..200 {
            let op = match index % 4 {
                0 | 2 => DiskOp::Append { file: file.clone(), data: chunks(&["ab", "cd"]) },
                1 => DiskOp::Sync { file: file.clone() },
                _ => DiskOp::ReadAt { file: file.clone(), at: 0, len: 1 << 20 },
            };
            let post = post.clone();
            disk.submit(op, move |result| post.post((index, format!("{:?}", result.unwrap()))));
        }
        for index in 0..200_usize {
            let (done, output) = inbox.recv().await.unwrap();
            assert_eq!(done, index);
            if index % 4 == 3 {
                assert!(output.contains(&format!("{} bytes", (index / 4 + 1) * 8)), "{output} at {index}");
            }
        }
    });
}

#[test]
fn operations_on_names_complete_in_order() {
    run(async |env: Env| {
        let disk = env.disk("data");
        for round in 0..20 {
            let (post, mut inbox) = runtime::inbox(1);
            let path = || "topic-0".to_owned();
            let ops = [
                DiskOp::CreateDir { path: path() },
                DiskOp::SyncDir { path: String::new() },
                DiskOp::Open { path: format!("topic-0/{round}"), mode: OpenMode::CreateNew },
                DiskOp::RemoveDir { path: path() },
                DiskOp::CreateDir { path: path() },
                DiskOp::List { path: path() },
            ];
            let count = ops.len();
            for (index, op) in ops.into_iter().enumerate() {
                let post = post.clone();
                disk.submit(op, move |result| post.post((index, format!("{:?}", result.unwrap()))));
            }
            for index in 0..count {
                let (done, output) = inbox.recv().await.unwrap();
                assert_eq!(done, index);
                assert!(index + 1 < count || output == "Entries([])", "{output}");
            }
        }
    });
}

#[test]
fn appends_from_many_threads_never_overlap() {
    run(async |env: Env| {
        let disk = env.disk("data");
        let file = disk.open("log", OpenMode::Create).await.unwrap();
        let tasks: Vec<_> = (0..8_u8)
            .map(|writer| {
                let disk = disk.clone();
                let file = file.clone();
                env.spawn("writer", async move {
                    let mut places = Vec::new();
                    for _ in 0..200 {
                        places.push(disk.append(&file, vec![writer; 8].into()).await.unwrap());
                    }
                    places
                })
            })
            .collect();
        let bytes = |chunks: Chunks| chunks.to_vec();
        let mut all = Vec::new();
        for (writer, task) in (0_u8..).zip(tasks) {
            for at in task.join().await.unwrap() {
                assert_eq!(bytes(disk.read_at(&file, at, 8).await.unwrap()), [writer; 8]);
                all.push(at);
            }
        }
        all.sort_unstable();
        assert_eq!(all, (0..1_600).map(|index| index * 8).collect::<Vec<u64>>());
    });
}

#[test]
fn long_lists_of_pieces_are_written_completely() {
    run(async |env: Env| {
        let pieces: Chunks = (0..1_000_u32).map(|index| Bytes::from(index.to_be_bytes().to_vec())).collect();
        let disk = env.disk("");
        let file = disk.open("pieces", OpenMode::CreateNew).await.unwrap();
        disk.append(&file, pieces.clone()).await.unwrap();
        assert_eq!(disk.read_all("pieces").await.unwrap().to_vec(), pieces.to_vec());

        let mut listener = env.listen(Address::new("127.0.0.1", 0)).await.unwrap();
        let mut client = env.connect(listener.local()).await.unwrap();
        let mut server = listener.accept().await.unwrap();
        client.writer.write_chunks(pieces.clone()).await.unwrap();
        client.writer.shutdown();
        let mut read = VecDeque::new();
        while server.reader.read(&mut read, 1_000).await.unwrap() > 0 {}
        assert_eq!(read.into_iter().collect::<Chunks>().to_vec(), pieces.to_vec());
    });
}

#[test]
#[expect(clippy::disallowed_types, reason = "asks whether the machine has IPv6")]
fn a_listener_without_host_accepts_ipv4_and_ipv6() {
    let has_ipv6 = std::net::TcpListener::bind("[::1]:0").is_ok();
    run(async |env: Env| {
        for host in ["", "0.0.0.0", "::", "localhost"] {
            let mut listener = env.listen(Address::new(host, 0)).await.unwrap();
            let port = listener.local().port;
            for from in ["127.0.0.1", "::1"].into_iter().take(if has_ipv6 { 2 } else { 1 }) {
                // `localhost` has no IPv6 address on every machine.
                let Ok(client) = env.connect(Address::new(from, port)).await else {
                    assert_eq!((host, from), ("localhost", "::1"));
                    continue;
                };
                let accepted = listener.accept().await.unwrap();
                assert_eq!((&*accepted.peer.host, accepted.peer.port), (from, client.local.port), "by {host:?}");
            }
        }
    });
}

#[cfg(target_os = "linux")]
#[test]
fn a_file_part_is_sent_only_before_a_cut() {
    run(async |env: Env| {
        let bytes: Vec<u8> = (0..8_000_000_u32).map(|at| (at % 251) as u8).collect();
        let disk = env.disk("");
        let file = disk.open("log", OpenMode::CreateNew).await.unwrap();
        disk.append(&file, bytes.clone().into()).await.unwrap();
        let mut listener = env.listen(Address::new("127.0.0.1", 0)).await.unwrap();
        let mut client = env.connect(listener.local()).await.unwrap();
        let mut server = listener.accept().await.unwrap();

        let mut part = disk.0.part(&file, 7, 7_000_000).expect("just written, so in the page cache");
        let mut cut = disk.0.part(&file, 0, 5).expect("as above");
        let sending = env.spawn("send", async move {
            poll_fn(|cx| client.writer.0.poll_send(cx, &mut part)).await.unwrap();
            disk.set_len(&file, 10).await.unwrap();
            let error = poll_fn(|cx| client.writer.0.poll_send(cx, &mut cut)).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidData);
        });
        let mut read = VecDeque::new();
        while server.reader.read(&mut read, 1 << 20).await.unwrap() > 0 {}
        assert_eq!(sending.join().await, Some(()));
        assert!(read.into_iter().collect::<Chunks>().to_vec() == bytes[7..7_000_007]);
    });
}

#[cfg(target_os = "linux")]
#[test]
fn a_full_disk_is_told_as_such() {
    let root = tempfile::tempdir().expect("a temporary directory");
    std::os::unix::fs::symlink("/dev/full", root.path().join("full")).unwrap();
    os::run(root.path(), None, |env| async move {
        let disk = env.disk("");
        let file = disk.open("full", OpenMode::Existing).await.unwrap();
        assert_eq!(disk.append(&file, chunks(&["x"])).await.unwrap_err().kind(), ErrorKind::StorageFull);
    });
}

#[test]
fn no_path_leaves_its_disk() {
    run(async |env: Env| {
        let disk = env.disk("data");
        for path in ["../out", "/etc/passwd", "a/../../b"] {
            assert_eq!(disk.open(path, OpenMode::Create).await.unwrap_err().kind(), ErrorKind::InvalidInput);
        }
    });
}

#[test]
fn links_to_files_and_folders_are_followed() {
    run(async |env: Env| {
        let disk = env.disk("data");
        let other = env.disk("other");
        other.create_dir("folder").await.unwrap();
        other.replace("folder/segment", chunks(&["records"])).await.unwrap();
        link(&disk, "folder", &other, "folder");
        link(&disk, "segment", &other, "folder/segment");

        let folder = DirEntry { name: "folder".to_owned(), is_dir: true, len: 0 };
        let segment = DirEntry { name: "segment".to_owned(), is_dir: false, len: 7 };
        assert_eq!(disk.list("").await.unwrap(), [folder, segment.clone()]);
        assert_eq!(disk.list("folder").await.unwrap(), std::slice::from_ref(&segment));

        disk.remove_dir("folder").await.unwrap();
        disk.remove("segment").await.unwrap();
        assert_eq!(other.list("folder").await.unwrap(), [segment]);
    });
}

#[test]
fn a_broken_link_is_neither_absent_nor_empty() {
    run(async |env: Env| {
        let disk = env.disk("data");
        let other = env.disk("other");
        link(&disk, "broken", &other, "unmounted");

        let errors = [
            disk.list("").await.unwrap_err(),
            disk.list("broken").await.unwrap_err(),
            disk.create_dir("broken").await.unwrap_err(),
            disk.read_all("broken").await.unwrap_err(),
            disk.read_all("broken/partition.metadata").await.unwrap_err(),
            disk.open("broken", OpenMode::Create).await.unwrap_err(),
            disk.open("broken", OpenMode::Truncate).await.unwrap_err(),
        ];
        for error in errors {
            assert_eq!(error.kind(), ErrorKind::InvalidData, "{error}");
            assert!(error.to_string().contains("other/unmounted"), "{error}");
        }
        assert_eq!(other.list("").await.unwrap(), []);
        assert_eq!(disk.read_all("absent").await.unwrap_err().kind(), ErrorKind::NotFound);

        disk.remove("broken").await.unwrap();
        link(&disk, "loop", &disk, "loop");
        assert_eq!(disk.list("").await.unwrap_err().kind(), ErrorKind::InvalidData);
    });
}

#[test]
fn sleeping_until_never_is_possible() {
    run(async |env: Env| {
        let never = env.sleep_until(protocol::Monotonic::NEVER);
        assert!(env.timeout(Duration::from_millis(1), never).await.is_err());
    });
}
