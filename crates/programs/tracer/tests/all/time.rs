//! Clocks, timeouts, timers and randomness.

use crate::support::Lab;

#[test]
fn a_long_poll_ends_some_milliseconds_late_as_on_linux() {
    let script = "\n    select.epoll().poll(30)\n    print(int((time.monotonic() - START) * 100))";
    assert_eq!(Lab::python(script).finish_cleanly(), "3003\n");
}

#[test]
fn the_probe_succeeds() {
    tracer::Tracer::probe().unwrap();
}

#[test]
fn a_day_of_sleep_changes_the_date() {
    let output = Lab::shell("date -u +%FT%H; sleep 86400; date -u +%FT%H").finish_cleanly();
    assert_eq!(output, "2026-01-01T00\n2026-01-02T00\n");
}

#[test]
fn every_kind_of_timeout_takes_its_simulated_time() {
    let script = r#"
    left, right = socket.socketpair()
    log(threading.Event().wait(100))
    log(select.select([left], [], [], 100))
    poll = select.poll(); poll.register(left, select.POLLIN)
    log(poll.poll(100_000))
    epoll = select.epoll(); epoll.register(left, select.EPOLLIN)
    log(epoll.poll(100))
    log(signal.sigtimedwait([signal.SIGUSR1], 100))
    left.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, (100).to_bytes(16, "little"))
    try: left.recv(1)
    except BlockingIOError: log("again")
    threading.Timer(50, right.send, [b"x"]).start()
    log(left.recv(1))
"#;
    let expected = "100 False\n200 ([], [], [])\n300 []\n400 []\n500 None\n600 again\n650 b'x'\n";
    assert_eq!(Lab::python(script).finish_cleanly(), expected);
}

#[test]
fn alarms_and_interval_timers_interrupt_a_sleep() {
    let script = r#"
    signal.signal(signal.SIGALRM, lambda *_: log("alarm"))
    signal.alarm(100); time.sleep(30)
    log(signal.alarm(20))
    signal.pause()
    signal.setitimer(signal.ITIMER_REAL, 10, 20)
    time.sleep(45)
    log(round(signal.getitimer(signal.ITIMER_REAL)[0]))
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "30 70\n50 alarm\n60 alarm\n80 alarm\n95 5\n");
}

#[test]
fn a_posix_timer_ends_a_command() {
    let output = Lab::shell("timeout 7200 sleep 100000; echo $?; date -u +%H").finish_cleanly();
    assert_eq!(output, "124\n02\n");
}

#[test]
fn a_timerfd_counts_its_expirations() {
    let script = r#"
    import ctypes, struct
    libc = ctypes.CDLL(None)
    timer = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    libc.timerfd_settime(timer, 0, struct.pack("4q", 10, 0, 100, 0), None)
    log(*struct.unpack("q", os.read(timer, 8)))
    time.sleep(35)
    log(*struct.unpack("q", os.read(timer, 8)))
    libc.timerfd_settime(timer, 0, bytes(32), None)
    log(select.select([timer], [], [], 100)[0])
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "100 1\n135 3\n235 []\n");
}

#[test]
fn time_passes_for_a_busy_loop_and_other_threads_run() {
    let script = r#"
    timer = threading.Timer(2, log, ["timer"]); timer.start()
    while time.monotonic() < START + 3.5: pass
    log("done")
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "2 timer\n3 done\n");
}

#[test]
fn a_loop_of_tiny_timeouts_is_slowed_down() {
    let script = r#"
    rounds = 0
    while time.monotonic() < START + 10:
        time.sleep(1e-6); rounds += 1
    print(rounds)
"#;
    let rounds: u32 = Lab::python(script).finish_cleanly().trim().parse().unwrap();
    assert!((1_000..2_000).contains(&rounds), "{rounds}");
}

#[test]
fn the_seed_decides_randomness_and_the_order_of_threads() {
    let script = r#"
    print(os.urandom(8).hex(), hash("text"))
    print(open("/dev/urandom", "rb").read(8).hex())
    barrier, order = threading.Barrier(5), []
    def race(name):
        for _ in range(5):
            barrier.wait()
            order.append(name)
    threads = [threading.Thread(target=race, args=[name]) for name in "abcde"]
    for thread in threads: thread.start()
    for thread in threads: thread.join()
    print("".join(order), time.monotonic_ns())
"#;
    let [first, again, other] = [1, 1, 2].map(|seed| Lab::seeded_python(seed, script).finish_cleanly());
    assert_eq!(first, again);
    assert!(first.lines().zip(other.lines()).all(|(one, another)| one != another), "{first}{other}");
}

#[test]
fn cpu_clocks_stand_still_during_a_sleep() {
    let script = r#"
    own = time.pthread_getcpuclockid(threading.get_ident())
    clocks = lambda: [time.process_time(), time.thread_time(), time.clock_gettime(own)]
    before = clocks(); time.sleep(100)
    print([0 < after - before < 1 for before, after in zip(before, clocks())])
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "[True, True, True]\n");
}

#[test]
fn select_returns_what_is_left_of_its_timeout() {
    let script = r#"
    import ctypes
    reader, writer = os.pipe()
    threading.Timer(10.5, os.write, [writer, b"x"]).start()
    readable, timeout = (ctypes.c_long * 16)(1 << reader), (ctypes.c_long * 2)(60, 0)
    print(ctypes.CDLL(None).select(reader + 1, readable, None, None, timeout), timeout[0])
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "1 49\n");
}

#[test]
fn a_duplicate_of_a_timerfd_has_the_same_timer() {
    let script = r#"
    import ctypes, struct
    libc = ctypes.CDLL(None)
    original = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    duplicate = os.dup(original)
    print(libc.timerfd_settime(duplicate, 0, struct.pack("4q", 0, 0, 7, 0), None))
    os.close(original); os.read(duplicate, 8)
    log("expired")
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "0\n7 expired\n");
}
