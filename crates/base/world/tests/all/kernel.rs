//! Tests of sendfile, the limit on open files, and disk faults that are limited to some files.

use std::future::poll_fn;
use std::time::Duration;

use runtime::{Address, Chunks, Frame, OpenMode, Outgoing};
use world::{DiskFault, Drive, Glob, Kernel, Refinement, Which, World};

use crate::support::{Pair, read};

fn of_files(world: &World, fault: DiskFault, pattern: &str) {
    let refinement = Refinement { files: Some(Glob::new(pattern)), ..Refinement::default() };
    world.apply_refined("some".to_owned(), fault.into(), refinement);
}

#[test]
fn sendfile_sends_a_file_range_and_fails_once_the_file_is_truncated() {
    World::run(1, |world| async move {
        let kernel = Kernel { sendfile: Some(1), ..Kernel::default() };
        world.set_kernel(kernel);
        let (sender, bodies) = std::sync::mpsc::channel();
        world.on_fact(Box::new(move |fact| drop(sender.send(fact.what.message().map(|it| it.body.to_vec())))));
        let mut pair = Pair::new(&world).await;
        let disk = pair.server.disk("data");
        let file = disk.open("log", OpenMode::Create).await.expect("a new file");
        disk.append(&file, b"abcdef".to_vec().into()).await.expect("room");
        assert!(disk.0.part(&file, 4, 3).is_none(), "beyond the end");
        let mut part = disk.0.part(&file, 1, 3).expect("a part");
        let mut cut = part.clone();

        let mut body = Chunks::new();
        body.push_file(part.clone());
        let frame = Frame { api: protocol::ApiKey::Fetch, is_answer: true, bytes: 3 };
        pair.far.writer.0.announce_message(&Outgoing::new(frame, 0, 0, &body));
        assert_eq!(bodies.try_recv(), Ok(Some(b"bcd".to_vec())));
        poll_fn(|cx| pair.far.writer.0.poll_send(cx, &mut part)).await.expect("the connection lives");
        assert_eq!((read(&mut pair.near, 3).await.expect("it arrives"), part.len), (b"bcd".to_vec(), 0));

        disk.set_len(&file, 5).await.expect("a cut");
        assert!(poll_fn(|cx| pair.far.writer.0.poll_send(cx, &mut cut)).await.is_err());
    });
}

#[test]
fn files_and_sockets_share_the_limit_on_open_descriptors() {
    World::run(1, |world| async move {
        let kernel = Kernel { open_files: Some(3), ..Kernel::default() };
        world.set_kernel(kernel);
        let [server, client] = ["a", "b"].map(|name| world.start(world.add_host(name)));
        let disk = server.disk("data");
        let mut listener = server.listen(Address::new("", 1)).await.expect("the first");
        let _one = disk.open("one", OpenMode::Create).await.expect("the second");
        let _near = client.connect(Address::new("a", 1)).await.expect("it waits in the backlog");
        let two = disk.open("two", OpenMode::Create).await.expect("the third");
        let errors = [
            disk.open("three", OpenMode::Create).await.err(),
            listener.accept().await.err(),
            server.connect(Address::new("b", 1)).await.err(),
        ];
        assert_eq!(errors.map(|error| error?.raw_os_error()), [Some(24); 3]);
        drop(two);
        let _far = listener.accept().await.expect("there is room again");
        assert!(disk.open("two", OpenMode::Create).await.is_err());
    });
}

#[test]
fn disk_fault_limited_to_a_file_pattern_does_not_affect_other_files() {
    World::run(1, |world| async move {
        let host = world.add_host("a");
        let disk = world.start(host).disk("data");
        let second = Duration::from_secs(1);
        let slow = DiskFault::Slow { disk: Drive::all_of(host), read: None, write: None, fsync: Some(second), x: 1 };
        of_files(&world, slow, "*.cleaned");
        of_files(&world, DiskFault::WriteError { disk: Drive::all_of(host), which: Which::Nth(1) }, "*.swap");
        for (path, is_slow) in [("0.log", false), ("0.log.cleaned", true)] {
            let file = disk.open(path, OpenMode::Create).await.expect("another file");
            disk.append(&file, vec![1].into()).await.expect("another file");
            let began = world.now();
            disk.sync(&file).await.expect("an fsync");
            assert_eq!(world.now().since(began) >= second, is_slow, "{path}");
        }
        assert!(disk.rename("0.log.cleaned", "0.log.swap").await.is_err());
        disk.rename("0.log.cleaned", "0.log.swap").await.expect("only the first fails, and it changes nothing");
    });
}
