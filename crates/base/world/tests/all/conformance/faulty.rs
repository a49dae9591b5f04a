//! A full disk. A real disk shows no other faults on demand, so these are tested in `disk_faults.rs`.

use std::io::{ErrorKind, Write};
use std::time::Duration;

use runtime::{Disk, OpenMode};

use crate::both;
use crate::conformance::arm::{Arm, pattern};
use crate::conformance::mounted::Mounted;

/// The size of the small disk in bytes.
const SMALL: usize = 1 << 20;

/// Why no file system can be mounted here; `None` if it is possible.
pub fn missing() -> Option<String> {
    let root = tempfile::tempdir().expect("a temporary directory");
    Mounted::new(root.path().join("probe"), SMALL).err().map(|error| error.to_string())
}

/// A disk of [`SMALL`] bytes; `None` if there cannot be one here.
fn small_disk(arm: &Arm, test: &str) -> Option<(Disk, Option<Mounted>)> {
    if let Some(world) = &arm.world {
        world.set_capacity(world.host("a").expect("it was added"), "small", Some(SMALL as u64));
        return Some((arm.a.disk("small"), None));
    }
    match Mounted::new(arm.root.join("small"), SMALL) {
        Ok(mounted) => Some((arm.a.disk("small"), Some(mounted))),
        Err(why) => {
            drop(writeln!(std::io::stderr(), "\nSKIPPED {test} on the operating system: {why}"));
            None
        }
    }
}

both! {
    async fn a_full_disk_refuses_further_writes(arm) {
        let Some((disk, _mounted)) = small_disk(&arm, "a_full_disk_refuses_further_writes") else {
            return;
        };
        let file = disk.open("a", OpenMode::Create).await.unwrap();
        disk.append(&file, pattern(0, 600_000).into()).await.unwrap();
        for _ in 0..2 {
            let error = disk.append(&file, pattern(600_000, 600_000).into()).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::StorageFull, "{error}");
            assert_eq!(disk.len(&file).await.unwrap(), 600_000, "the file is as it was");
        }
        assert!(disk.read_all("a").await.unwrap().to_vec() == pattern(0, 600_000));
        disk.append(&file, pattern(600_000, 100_000).into()).await.expect("this fits");
        disk.sync(&file).await.unwrap();
        drop(file);
        disk.remove("a").await.unwrap();
        let file = disk.open("b", OpenMode::Create).await.unwrap();
        // An operating system frees the space when it has closed the file, which may be a moment later.
        let mut tries = 0;
        while let Err(error) = disk.append(&file, pattern(0, 900_000).into()).await {
            tries += 1;
            assert!(error.kind() == ErrorKind::StorageFull && tries < 1_000, "there is no room again: {error}");
            arm.a.sleep(Duration::from_millis(10)).await;
        }
    }
}
