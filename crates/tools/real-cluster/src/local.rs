//! What commands need that run real brokers on this machine.

use std::io;
use std::path::{Path, PathBuf};

use local_machine::folder;

/// What the name of a [`Scratch`] begins with.
pub(crate) const SCRATCH: &str = "simctl-scratch-";

/// The `--set` with which a simulated cluster shares one machine with its clients, as this one does.
pub const ONE_MACHINE: &str = r#"hardware.hosts={ local = ["all"] }"#;

/// A warning if the brokers of this build are slower than those that users run.
pub fn slow_build() -> Option<String> {
    let profile = local_machine::program::build().profile;
    is_slow(&profile).then(|| format!("this is a `{profile}` build; the brokers of a release build are much faster"))
}

fn is_slow(profile: &str) -> bool {
    !["release", "dist", "guided"].contains(&profile)
}

/// A new folder, which is removed with everything in it.
pub struct Scratch(pub PathBuf);

impl Scratch {
    pub fn within(parent: &Path) -> io::Result<Self> {
        let path = parent.join(format!("{SCRATCH}{}", std::process::id()));
        std::fs::create_dir(&path).map_err(|error| folder::at(&path, &error))?;
        Ok(Self(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

#[test]
fn the_build_of_the_packages_is_not_called_slow() {
    assert!(!is_slow("guided"));
    assert!(is_slow("quick"));
}
