//! What a job sees of its simulated machine.

use tracer::{ClockError, Mount};

use crate::support::Lab;

#[test]
fn files_look_the_same_in_every_folder() {
    let script = r#"
    os.chdir("/node")
    os.mkdir("/node/logs")
    for name in "cab":
        with open(f"logs/{name}", "w") as file: file.write(name); os.fsync(file.fileno())
    os.rename("/node/logs/c", "/node/logs/d")
    os.utime("/node/logs/b", (5, 5))
    dates = [int(os.stat(f"/node/logs/{name}").st_mtime) % 100 for name in "ab"]
    log(os.path.realpath("logs/../logs"), os.listdir("logs"), dates, socket.gethostname(), os.path.exists("/proc/stat"))
    print(os.stat("logs/a").st_ino, os.statvfs("/node").f_bavail)
"#;
    let run = || {
        let folder = tempfile::tempdir().unwrap();
        let output = Lab::python_on_machine(&[Mount::new("/node", folder.path())], script).finish_cleanly();
        assert_eq!(std::fs::read_dir(folder.path().join("logs")).unwrap().count(), 3);
        output
    };
    let first = run();
    assert!(first.starts_with("6 /node/logs ['a', 'b', 'd'] [6, 5] b1 False\n"), "{first}");
    assert_eq!(first, run());
}

#[test]
fn only_a_changed_mapping_takes_time_to_synchronize() {
    let script = r#"
    import mmap
    file = os.open("/node/index", os.O_RDWR | os.O_CREAT)
    os.ftruncate(file, 1 << 20)
    index = mmap.mmap(file, 1 << 20)
    for value in [1, 1, 2]:
        index[7] = value
        index.flush()
        log(value)
"#;
    let folder = tempfile::tempdir().unwrap();
    let output = Lab::python_on_machine(&[Mount::new("/node", folder.path())], script).finish_cleanly();
    assert_eq!(output, "2 1\n2 1\n4 2\n");
}

#[test]
fn the_clocks_of_a_job_can_be_wrong() {
    let script = r#"
    for _ in range(3):
        time.sleep(10)
        log(int(time.time()) % 1000 - 600)
"#;
    let mut lab = Lab::python(script);
    let mut error = ClockError { date_ahead_ns: 100_000_000_000, drift_ppm: 1_000_000, ..ClockError::default() };
    lab.tracer.set_clock_error(lab.job, error);
    lab.run_until(11);
    assert_eq!(lab.output, "10 110\n20 120\n");

    error.is_date_frozen = true;
    lab.tracer.set_clock_error(lab.job, error);
    assert_eq!(lab.finish_cleanly(), "10 110\n20 120\n30 111\n");
}
