//! The requests of a job whose machine has a simulated disk.

use std::time::Duration;

use tracer::{DiskAnswer, DiskOperation as Operation, Machine, Mount};

use crate::support::{Lab, with_prelude};

const LIMIT: Duration = Duration::from_secs(60);

/// Runs a script in the disk's folder. Returns its requests and its output.
fn run(script: &str, answer: impl Fn(&Operation) -> DiskAnswer) -> (Vec<Operation>, String) {
    let folder = tempfile::tempdir().unwrap();
    let mut machine = Machine::new("b1".to_owned(), [10, 0, 0, 1].into());
    machine.disk = Some(folder.path().canonicalize().unwrap());
    machine.mounts.push(Mount::new("/disk", folder.path()));
    let script = with_prelude(&format!("\n    os.chdir('/disk'){script}    log('end')"));
    let mut lab = Lab::start_on(Some(machine), 1, &["python3", "-c", &script]);

    let mut operations = Vec::new();
    while lab.status.is_none() && lab.tracer.now() < LIMIT {
        lab.step(LIMIT);
        for request in lab.tracer.take_disk_requests() {
            lab.tracer.answer_disk_request(request.ticket, answer(&request.operation));
            operations.push(request.operation);
        }
    }
    (operations, lab.finish_cleanly())
}

fn write(path: &str, at: u64, bytes: &[u8]) -> Operation {
    Operation::Write { path: path.to_owned(), at, bytes: bytes.to_vec(), is_synchronous: false }
}

#[test]
fn every_change_is_shown_with_the_present_name_of_its_file() {
    let script = r#"
    import mmap
    os.mkdir("/disk/a")
    fd = os.open("a/log", os.O_CREAT | os.O_RDWR)
    os.writev(fd, [b"on", b"e"])
    os.rename("a", "/disk/b")
    os.write(fd, b"two")
    os.pwrite(fd, b"O", 0)
    mapped = mmap.mmap(fd, 6)
    mapped.flush()
    os.ftruncate(fd, 2)
    os.fsync(os.open(".", os.O_RDONLY))
    os.unlink("b/log")
    os.write(fd, b"deleted")
    os.rmdir("b")
"#;
    let (operations, output) = run(script, |_| DiskAnswer::Done);
    let expected = [
        Operation::CreateDirectory("a".into()),
        Operation::CreateFile("a/log".into()),
        write("a/log", 0, b"one"),
        Operation::Rename { from: "a".into(), to: "b".into() },
        write("b/log", 3, b"two"),
        write("b/log", 0, b"O"),
        Operation::Map("b/log".into()),
        Operation::SyncFile("b/log".into()),
        Operation::SetLength { path: "b/log".into(), length: 2 },
        Operation::SyncDirectory(String::new()),
        Operation::RemoveFile("b/log".into()),
        Operation::RemoveDirectory("b".into()),
    ];
    assert_eq!(operations, expected);
    assert!(output.ends_with("end\n"), "{output}");
}

#[test]
fn a_refused_write_changes_nothing_and_a_short_one_goes_on() {
    let script = r#"
    fd = os.open("log", os.O_CREAT | os.O_RDWR)
    print(os.write(fd, b"short"), os.write(fd, b"!"))
    try: os.write(fd, b"refused")
    except OSError as error: print(error.errno, open("log").read())
"#;
    let (_, output) = run(script, |operation| match operation {
        Operation::Write { bytes, .. } if bytes == b"short" => DiskAnswer::Short(2),
        Operation::Write { bytes, .. } if bytes == b"refused" => DiskAnswer::Failed(28),
        _ => DiskAnswer::Done,
    });
    assert!(output.starts_with("2 1\n28 sh!\n"), "{output}");
}
