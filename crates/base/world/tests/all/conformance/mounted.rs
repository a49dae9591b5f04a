//! A small file system of the operating system, if one can be mounted here.

use std::path::PathBuf;
use std::process::Command;

use super::command::{CommandError, execute};

/// A mounted file system of a given size. It is unmounted when this is dropped.
pub struct Mounted(PathBuf);

impl Mounted {
    pub fn new(at: PathBuf, bytes: usize) -> Result<Self, CommandError> {
        std::fs::create_dir_all(&at).expect("a directory");
        let size = format!("size={bytes}");
        execute("mount", Command::new("mount").args(["-t", "tmpfs", "-o", &size, "wavetank"]).arg(&at))?;
        Ok(Self(at))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        // The unmounting is lazy, so that open files do not prevent it.
        drop(Command::new("umount").arg("-l").arg(&self.0).status());
    }
}
