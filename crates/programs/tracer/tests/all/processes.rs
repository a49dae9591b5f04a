//! Jobs, their processes, signals and pipes.

use std::io::ErrorKind;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;

use tracer::{Signal, Tracer};

use crate::support::{DATE, Lab};

#[test]
fn a_missing_command_is_an_error() {
    let mut tracer = Tracer::new(1, DATE).unwrap();
    assert_eq!(tracer.spawn(&mut Command::new("/no/such/command")).unwrap_err().kind(), ErrorKind::NotFound);
    assert!(tracer.take_exits().is_empty());
}

#[test]
fn a_shell_waits_for_its_children() {
    let script = "(sleep 7200; echo late) & (sleep 60; echo early) & wait; date -u +%H; exit 3";
    let mut lab = Lab::shell(script);
    lab.run_until(10_000);
    assert_eq!((lab.output.as_str(), lab.status.unwrap().code()), ("early\nlate\n02\n", Some(3)));
    assert_eq!(lab.leaks(), []);
}

#[test]
fn a_write_beyond_the_pipe_is_complete() {
    let script = r#"
    reader, writer = os.pipe()
    if os.fork() == 0:
        os.close(writer); time.sleep(10)
        log(len(open(reader, "rb").read()))
    else:
        written = os.write(writer, bytes(1_000_000)); os.close(writer); os.wait()
        log(written)
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "10 1000000\n10 1000000\n");
}

#[test]
fn a_program_signals_its_children() {
    let script = r#"
    import subprocess
    for end in subprocess.Popen.terminate, subprocess.Popen.kill:
        child = subprocess.Popen(["sleep", "1000"])
        time.sleep(10); end(child)
        log(child.wait())
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "10 -15\n20 -9\n");
}

#[test]
fn a_process_outlives_its_first_thread_and_any_thread_can_exec() {
    let script = r#"
    import ctypes
    threading.Timer(10, os.execvp, ["date", ["date", "-u", "+%S"]]).start()
    ctypes.CDLL(None).pthread_exit(0)
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "10\n");
}

#[test]
fn a_paused_job_gets_its_signal_after_the_pause() {
    let mut lab = Lab::python(
        r#"
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(log("term")))
    while True: time.sleep(8); log("tick")
"#,
    );
    for (second, signal) in [(10, Signal::Pause), (20, Signal::Terminate), (31, Signal::Resume)] {
        lab.run_until(second);
        lab.tracer.signal(lab.job, signal).unwrap();
    }
    assert_eq!(lab.finish_cleanly(), "8 tick\n30 term\n");
}

#[test]
fn the_children_of_a_terminated_shell_may_finish() {
    let mut lab = Lab::shell("sh -c 'trap \"sleep 60; echo saved; exit\" TERM; sleep 1000 & wait'; echo unreached");
    lab.run_until(10);
    lab.tracer.signal(lab.job, Signal::Terminate).unwrap();
    lab.run_until(100);
    assert_eq!((lab.output.as_str(), lab.status.unwrap().signal()), ("saved\n", Some(15)));
}

#[test]
fn no_process_outlives_its_job_or_the_tracer() {
    let sleeper = "sh -c 'read real_id rest </proc/self/stat; echo $real_id; exec sleep 1000'";
    let is_alive = |pid: &str| Path::new("/proc").join(pid.trim()).join("cwd").exists();
    assert!(!is_alive(&Lab::shell(&format!("setsid {sleeper} & sleep 1")).finish_cleanly()));

    let mut lab = Lab::shell(&format!("{sleeper} & wait"));
    lab.run_until(1);
    let pid = lab.output.clone();
    assert!(is_alive(&pid));
    drop(lab);
    assert!(!is_alive(&pid));
}

#[test]
fn the_ids_of_processes_follow_from_the_seed_and_work_everywhere() {
    let script = r#"
    import ctypes, fcntl, resource, subprocess
    assert os.getpid() == threading.get_native_id() == os.getpgrp()
    assert os.readlink(f"/proc/{os.getpid()}/task/{os.getpid()}/cwd") == os.getcwd()
    resource.prlimit(os.getpid(), resource.RLIMIT_CORE)
    fcntl.fcntl(os.pipe()[0], fcntl.F_SETOWN, os.getpid())

    child = subprocess.Popen(["sh", "-c", "echo $$ $PPID"], stdout=subprocess.PIPE, text=True)
    assert child.stdout.read() == f"{child.pid} {os.getpid()}\n"
    assert os.waitid(os.P_PID, child.pid, os.WEXITED).si_pid == child.pid

    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    if (forked := os.fork()) == 0:
        os.kill(os.getppid(), signal.SIGUSR1); os._exit(0)
    assert signal.sigwaitinfo([signal.SIGUSR1]).si_pid == forked == os.wait()[0]

    # glibc tells the other threads by a signal, and checks its sender.
    threading.Thread(target=time.sleep, args=[1]).start()
    os.setgid(os.getgid())
    print(os.getpid(), os.getppid(), forked)
"#;
    let [first, again, other] = [1, 1, 2].map(|seed| Lab::seeded_python(seed, script).finish_cleanly());
    assert_eq!(first, again);
    assert_ne!(first, other);
}

#[test]
fn a_signalfd_is_readable_while_its_signal_is_pending() {
    let script = r#"
    import ctypes, struct
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGURG])
    fd = ctypes.CDLL(None).signalfd(-1, struct.pack("Q", 1 << signal.SIGURG - 1), 0)
    if (child := os.fork()) == 0:
        for _ in range(2): time.sleep(10); os.kill(os.getppid(), signal.SIGURG)
        os._exit(0)
    events = select.epoll(); events.register(fd, select.EPOLLIN)
    log(len(events.poll()))
    for _ in range(2):
        number, _, _, sender = struct.unpack_from("4i", os.read(fd, 1024))
        log(number, sender == child, events.poll(1))
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "10 1\n11 23 True []\n21 23 True []\n");
}

#[test]
fn a_pipe_ends_on_time_while_another_tracer_starts_programs() {
    std::thread::scope(|scope| {
        let reader =
            scope.spawn(|| Lab::shell("for i in $(seq 300); do line=$(echo $i); done; echo $line").finish_cleanly());
        while !reader.is_finished() {
            Lab::start(1, &["true"]).finish();
        }
        assert_eq!(reader.join().unwrap(), "300\n");
    });
}

#[test]
fn a_child_may_change_its_user() {
    let script = r#"
    import subprocess
    # Only root can become another user, and only with CAP_SYS_PTRACE can the tracer follow it.
    capabilities = int(open("/proc/self/status").read().split("CapEff:")[1].split()[0], 16)
    user = 65534 if os.getuid() == 0 and capabilities & 1 << 19 else os.getuid()
    code = subprocess.call(["/bin/sleep", "100"], user=user)
    log(code)
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "100 0\n");
}

#[test]
fn with_slow_files_other_threads_overtake_a_write() {
    let script = r#"
    work = threading.Semaphore(0)
    threading.Thread(target=lambda: (work.acquire(), time.sleep(0.05), os._exit(0))).start()
    time.sleep(1); work.release(); os.write(1, b"written"); time.sleep(1)
"#;
    for (are_slow, output) in [(false, "written"), (true, "")] {
        let mut lab = Lab::python(script);
        lab.tracer.set_slow_files(lab.job, are_slow);
        assert_eq!(lab.finish_cleanly(), output);
    }
}
