//! Processes that continue from a saved one.

use std::sync::Arc;

use tracer::{Checkpoint, Machine, Mount};

use crate::support::{Lab, with_prelude};

const SAVED: &str = r#"
    notes = open("/node/notes", "rb", buffering=0)
    notes.read(2)
    inode = os.fstat(notes.fileno()).st_ino
    ours, theirs = socket.socketpair()
    signal.signal(signal.SIGUSR1, lambda *_: print("signal"))
    go = threading.Event()
    worker = threading.Thread(target=lambda: go.wait() and print("worker"), daemon=True)
    worker.start()
    time.sleep(5)
    before = time.monotonic()
    try:
        arguments = open("/proc/self/checkpoint").read().split("\0")[1:-1]
    except FileNotFoundError:
        sys.exit(0)

    go.set()
    worker.join()
    os.kill(os.getpid(), signal.SIGUSR1)
    growing = [bytes(1000) + bytes([1]) for _ in range(50_000)]
    print(arguments, notes.read(), os.stat("/node/notes").st_ino == inode, ours.recv(1), socket.gethostname())
    print(time.monotonic() > before, os.urandom(8).hex())
"#;

#[test]
fn copies_of_a_process_keep_its_state_and_get_their_own_arguments_and_randomness() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("notes"), "abcd").unwrap();
    let run = |host: &str, checkpoint, seed, words: &[&str]| {
        let mut machine = Machine::new(host.to_owned(), [10, 0, 0, 1].into());
        machine.mounts.push(Mount::new("/node", folder.path()));
        machine.checkpoint = Some(checkpoint);
        Lab::start_on(Some(machine), seed, words).finish_cleanly()
    };
    let file = Arc::new(tempfile::tempfile().unwrap());
    assert_eq!(run("b1", Checkpoint::Save(Arc::clone(&file)), 1, &["python3", "-c", &with_prelude(SAVED)]), "");

    let resume = |seed| run("b2", Checkpoint::Resume(Arc::clone(&file)), seed, &["sh", "-c", "python3 one 'and two'"]);
    let first = resume(2);
    assert!(first.starts_with("worker\nsignal\n['one', 'and two'] b'cd' True b'' b2\nTrue "), "{first}");
    assert_eq!(first, resume(2));
    assert_ne!(first, resume(3));
}
