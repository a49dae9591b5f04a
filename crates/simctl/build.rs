//! Puts the commit and the project's scenarios into the program.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    (output.status.success() && !text.trim().is_empty()).then(|| text.trim().to_owned())
}

/// Finds every scenario below `folder`. Its name is its path without the extension.
fn scenarios(folder: &Path, before: &str, found: &mut Vec<(String, PathBuf)>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let Some(name) = path.file_stem().and_then(|stem| stem.to_str()).map(|stem| format!("{before}{stem}")) else {
            continue;
        };
        // Known alarms and their plans are no scenarios to ship.
        if name.ends_with(".known") || path.extension().is_some_and(|extension| extension == "known") {
            continue;
        }
        if path.is_dir() {
            scenarios(&path, &format!("{name}/"), found)?;
        } else if path.extension().is_some_and(|extension| extension == "toml") {
            found.push((name, path));
        }
    }
    Ok(())
}

#[expect(clippy::disallowed_macros, reason = "a build script prints its instructions for cargo")]
#[expect(clippy::disallowed_methods, reason = "cargo gives folders and the profile to build scripts as variables")]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Without git, as in a source archive, the commit stays unknown.
    let commit = git(&["rev-parse", "--short=7", "HEAD"]).unwrap_or_default();
    println!("cargo:rustc-env=WAVETANK_COMMIT={commit}");
    // PROFILE knows `release` and `debug` only; the folder has the name of every profile:
    // target/PROFILE/build/PACKAGE/out.
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    let profile = out.ancestors().nth(3).and_then(Path::file_name).unwrap_or_default();
    println!("cargo:rustc-env=WAVETANK_PROFILE={}", profile.display());
    println!("cargo:rerun-if-changed=build.rs");
    if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"]) {
        println!("cargo:rerun-if-changed={log}");
    }

    let folder = Path::new(&std::env::var("CARGO_MANIFEST_DIR")?).join("../../scenarios").canonicalize()?;
    println!("cargo:rerun-if-changed={}", folder.display());
    let mut found = Vec::new();
    scenarios(&folder, "", &mut found)?;
    found.sort();
    let mut table = "&[\n".to_owned();
    for (name, path) in found {
        writeln!(table, "({name:?}, include_str!({:?})),", path.display().to_string())?;
    }
    table.push(']');
    std::fs::write(out.join("shipped.rs"), table)?;
    Ok(())
}
