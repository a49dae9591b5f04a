//! Puts the commit and the project's scenarios into the program, and has the linker put its hot functions together.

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
        // Known failures and their plans are no scenarios to ship.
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

/// A script for the linker that puts the functions of `hot-functions.txt` side by side, group by group. A request runs
/// through a thousand functions, which else lie scattered among 40 MB of code.
fn linker_script(list: &str) -> String {
    let mut script = "SECTIONS {\n  .text.frequent : {\n".to_owned();
    for group in list.split("\n\n") {
        let names = group.lines().filter(|line| !line.starts_with('#'));
        // Each function has a section of its own, whose name may have a suffix.
        let sections: Vec<String> = names.map(|name| format!(".text.{name}*")).collect();
        if !sections.is_empty() {
            script += &format!("    *({})\n", sections.join("\n      "));
        }
    }
    script + "  }\n} INSERT BEFORE .text;\n"
}

/// Whether the linker of this build takes the script. GNU ld and lld do; gold and mold do not.
#[expect(clippy::disallowed_methods, reason = "cargo gives the compiler and its flags to build scripts as variables")]
fn is_taken_by_linker(script: &Path, out: &Path) -> Result<bool, Box<dyn std::error::Error>> {
    let source = out.join("probe.rs");
    std::fs::write(&source, "fn main() {}")?;
    let mut rustc = Command::new(std::env::var("RUSTC")?);
    rustc.arg(source).arg("--out-dir").arg(out).args(["--target", &std::env::var("TARGET")?]);
    rustc.args(std::env::var("CARGO_ENCODED_RUSTFLAGS")?.split('\x1f').filter(|flag| !flag.is_empty()));
    if let Ok(linker) = std::env::var("RUSTC_LINKER") {
        rustc.arg(format!("-Clinker={linker}"));
    }
    rustc.arg(format!("-Clink-arg=-T{}", script.display()));
    Ok(rustc.output()?.status.success())
}

#[expect(clippy::disallowed_macros, reason = "a build script prints its instructions for cargo")]
#[expect(clippy::disallowed_methods, reason = "cargo gives folders and the profile to build scripts as variables")]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Without git, as in a source archive, the commit stays unknown.
    let commit = git(&["rev-parse", "--short=7", "HEAD"]).unwrap_or_default();
    println!("cargo:rustc-env=WAVETANK_COMMIT={commit}");
    // PROFILE knows `release` and `debug` only; the folder has the name of every profile:
    // target/PROFILE/build/…/out.
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    let profile = out.iter().rev().skip_while(|folder| *folder != "build").nth(1).unwrap_or_default();
    println!("cargo:rustc-env=WAVETANK_PROFILE={}", profile.display());
    println!("cargo:rerun-if-changed=build.rs");
    if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"]) {
        println!("cargo:rerun-if-changed={log}");
    }

    // Other optimization levels have other functions, and the guided build orders its code by its own training.
    if std::env::var("OPT_LEVEL")? == "2" && profile != "guided" && std::env::var("CARGO_CFG_TARGET_OS")? == "linux" {
        let script = out.join("hot-functions.ld");
        std::fs::write(&script, linker_script(include_str!("hot-functions.txt")))?;
        if is_taken_by_linker(&script, &out)? {
            println!("cargo:rustc-link-arg-bins=-T{}", script.display());
        }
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
