//! A small file system of the operating system, if one can be mounted here.

use std::path::PathBuf;
use std::process::Command;

/// A mounted file system of a given size. It is unmounted when this is dropped.
pub struct Mounted(PathBuf);

impl Mounted {
    pub fn new(at: PathBuf, bytes: usize) -> Result<Self, String> {
        std::fs::create_dir_all(&at).expect("a directory");
        let size = format!("size={bytes}");
        let output = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "wavetank"]).arg(&at).output();
        match output {
            Ok(output) if output.status.success() => Ok(Self(at)),
            Ok(output) => Err(format!("mount: {}", String::from_utf8_lossy(&output.stderr).trim())),
            Err(error) => Err(format!("mount: {error}")),
        }
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        // The unmounting is lazy, so that open files do not prevent it.
        drop(Command::new("umount").arg("-l").arg(&self.0).status());
    }
}
