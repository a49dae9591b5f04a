//! What other processes see of one that is killed, stopped or panics, and what it leaves behind.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::time::Duration;

use crate::conformance::arm::{read_exactly, read_to_end, text};
use crate::conformance::peer::{DEAF, ECHO, PANIC, TICK, WRITE, WRITTEN};
use crate::with_a_peer;

const MS: Duration = Duration::from_millis(1);

with_a_peer! {
    async fn a_process_that_is_killed_closes_its_sockets(peer) {
        let mut one = peer.command(ECHO).await;
        one.writer.write_chunks(text("hello")).await.unwrap();
        assert_eq!(read_exactly(&mut one.reader, 5).await, b"hello");
        peer.kill();
        assert_eq!(read_to_end(&mut one.reader).await, b"", "its machine says FIN for it");
        peer.ended().await;
        let error = peer.env.connect(peer.address.clone()).await.expect_err("nobody listens any more");
        assert_eq!(error.kind(), ErrorKind::ConnectionRefused);
    }

    async fn killing_a_process_with_unread_data_resets(peer) {
        let mut deaf = peer.command(DEAF).await;
        deaf.writer.write_chunks(text("nobody reads this")).await.unwrap();
        peer.env.sleep(100 * MS).await;
        peer.kill();
        let error = deaf.reader.read(&mut VecDeque::new(), 1).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }

    async fn killing_a_process_ends_its_tasks(peer) {
        let mut ticking = [peer.command(TICK).await, peer.command(TICK).await, peer.command(TICK).await];
        for one in &mut ticking {
            read_exactly(&mut one.reader, 2).await;
        }
        peer.kill();
        assert!(!peer.ended().await, "that is no crash");
        for one in &mut ticking {
            read_to_end(&mut one.reader).await;
        }
    }

    async fn a_paused_process_accepts_and_answers_later(peer) {
        let mut before = peer.command(ECHO).await;
        before.writer.write_chunks(text("x")).await.unwrap();
        assert_eq!(read_exactly(&mut before.reader, 1).await, b"x");
        peer.stop();
        peer.env.sleep(20 * MS).await;
        before.writer.write_chunks(text("old")).await.unwrap();
        // The kernel accepts connections and data without the process.
        let mut during = peer.command(ECHO).await;
        during.writer.write_chunks(text("new")).await.unwrap();
        for connection in [&mut before, &mut during] {
            let response = peer.env.timeout(300 * MS, connection.reader.read(&mut VecDeque::new(), 1)).await;
            assert!(response.is_err(), "{response:?}");
        }
        peer.go_on();
        assert_eq!(read_exactly(&mut before.reader, 3).await, b"old");
        assert_eq!(read_exactly(&mut during.reader, 3).await, b"new");
    }

    async fn timers_of_a_paused_process_ring_afterwards(peer) {
        let mut ticking = peer.command(TICK).await;
        read_exactly(&mut ticking.reader, 2).await;
        peer.stop();
        peer.env.sleep(100 * MS).await;
        // These data were on their way.
        let mut list = VecDeque::new();
        drop(peer.env.timeout(MS, ticking.reader.read(&mut list, 1_000)).await);
        let tick = peer.env.timeout(300 * MS, ticking.reader.read(&mut list, 1)).await;
        assert!(tick.is_err(), "{tick:?}");
        peer.go_on();
        let resumed = peer.env.now().mono;
        read_exactly(&mut ticking.reader, 1).await;
        let took = peer.env.now().mono.since(resumed);
        assert!(peer.world().is_none() || took < MS, "it was due long ago: {took:?}");
        read_exactly(&mut ticking.reader, 3).await;
    }

    async fn a_stopped_process_can_be_killed(peer) {
        let mut one = peer.command(TICK).await;
        read_exactly(&mut one.reader, 1).await;
        peer.stop();
        peer.kill();
        read_to_end(&mut one.reader).await;
        assert!(!peer.ended().await);
    }

    async fn unsynced_data_survives_a_kill(peer) {
        let mut one = peer.command(WRITE).await;
        assert_eq!(read_exactly(&mut one.reader, 1).await, b"w");
        peer.kill();
        peer.ended().await;
        let disk = peer.disk_of_the_next().await;
        assert_eq!(disk.read_all("unsynced").await.unwrap().to_vec(), WRITTEN.as_bytes());
    }

    async fn a_panic_in_a_task_ends_its_process(peer) {
        let mut other = peer.command(ECHO).await;
        other.writer.write_chunks(text("x")).await.unwrap();
        assert_eq!(read_exactly(&mut other.reader, 1).await, b"x");
        let _connection = peer.command(PANIC).await;
        assert_eq!(read_to_end(&mut other.reader).await, b"");
        assert!(peer.ended().await, "it is reported as a crash");
    }
}
