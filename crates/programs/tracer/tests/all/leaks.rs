//! What the tracer cannot control is counted, and the program still works.

use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use tracer::Leak;

use crate::support::Lab;

#[test]
fn the_clock_does_not_outrun_a_server_outside() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = std::thread::spawn(move || {
        let (mut connection, _) = listener.accept().unwrap();
        for part in [b"a", b"b"] {
            std::thread::sleep(Duration::from_millis(100));
            connection.write_all(part).unwrap();
        }
    });

    let script = format!(
        r#"
    with socket.create_connection(("127.0.0.1", {}), timeout=600) as connection:
        print(connection.recv(1) + connection.recv(1))
    time.sleep(100_000)
"#,
        address.port()
    );
    let mut lab = Lab::python(&script);
    assert_eq!(lab.finish(), "b'ab'\n");
    assert_eq!(lab.leaks(), [Leak::Peer(address.to_string())]);
    assert!(lab.tracer.time_at_real_pace() < Duration::from_secs(600), "time is skipped again after the close");
    server.join().unwrap();
}

#[test]
fn a_connection_from_outside_is_a_leak() {
    let mut lab = Lab::python(
        r#"
    server = socket.create_server(("127.0.0.1", 0))
    print(server.getsockname()[1])
    server.accept()
"#,
    );
    lab.run_until(1);
    let _client = TcpStream::connect(format!("127.0.0.1:{}", lab.output.trim())).unwrap();
    lab.finish();
    assert_eq!(lab.leaks(), [Leak::IncomingConnection]);
}

#[test]
fn a_call_that_blocks_in_the_kernel_lets_other_threads_run() {
    let mut lab = Lab::python(
        r#"
    import fcntl, tempfile
    first = tempfile.NamedTemporaryFile()
    fcntl.flock(first, fcntl.LOCK_EX)
    threading.Timer(0.3, fcntl.flock, [first, fcntl.LOCK_UN]).start()
    fcntl.flock(open(first.name), fcntl.LOCK_EX)
    log("locked")
"#,
    );
    assert_eq!(lab.finish(), "0 locked\n");
    assert_eq!(lab.leaks(), [Leak::BlockedInKernel(libc::SYS_flock)]);
}

#[test]
fn a_loop_without_calls_is_preempted() {
    let mut lab = Lab::shell("trap exit USR1; (sleep 1; kill -USR1 $$) & while :; do :; done");
    lab.run_until(100);
    assert!(lab.status.is_some());
    assert_eq!(lab.leaks(), [Leak::Preempted]);
}

#[test]
fn a_loop_of_calls_is_busy_unless_it_writes() {
    for (work, is_busy) in [("pass", true), ("os.write(null, b'x')", false)] {
        let script =
            format!("\n    null = os.open('/dev/null', os.O_WRONLY)\n    while True: os.sched_yield(); {work}");
        let mut lab = Lab::python(&script);
        lab.run_until(15);
        assert_eq!(lab.tracer.take_busy_jobs() == [lab.job], is_busy);
        assert_eq!(lab.leaks(), []);
    }
}

#[test]
fn a_kill_from_outside_ends_the_job() {
    let mut lab = Lab::shell("read real_id rest </proc/self/stat; echo $real_id; exec sleep 5");
    lab.run_until(1);
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(lab.output.trim().parse().unwrap()), nix::sys::signal::SIGKILL)
        .unwrap();
    lab.run_until(10);
    assert!(lab.status.is_some_and(|status| !status.success()));
    assert_eq!(lab.leaks(), [Leak::KilledFromOutside]);
}
