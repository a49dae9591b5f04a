//! The project's own files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// The folder of the repository.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("dev/tidy lies two below").to_owned()
}

/// The text of a file.
#[expect(clippy::disallowed_methods, reason = "the test reads the project's own files; nothing is simulated")]
pub fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Every file below `dir` that `wanted` accepts, with its text.
pub fn files(dir: &Path, wanted: &dyn Fn(&Path) -> bool) -> BTreeMap<PathBuf, String> {
    let mut found = BTreeMap::new();
    let Ok(entries) = std::fs::read_dir(dir) else { return found };
    for entry in entries.map(|entry| entry.expect("a directory entry").path()) {
        if entry.is_dir() {
            found.extend(files(&entry, wanted));
        } else if wanted(&entry) {
            let text = read(&entry);
            found.insert(entry, text);
        }
    }
    found
}

/// Every Rust file below `dir`, with its text.
pub fn rust(dir: &Path) -> BTreeMap<PathBuf, String> {
    files(dir, &|path| path.extension().is_some_and(|extension| extension == "rs"))
}

/// The Rust files of all crates.
pub fn all_rust() -> BTreeMap<PathBuf, String> {
    let mut found = rust(&root().join("crates"));
    found.extend(rust(&root().join("dev")));
    found
}

/// The folders of all crates, by the names of their libraries.
pub fn crates() -> &'static BTreeMap<String, PathBuf> {
    static CRATES: LazyLock<BTreeMap<String, PathBuf>> = LazyLock::new(find_crates);
    &CRATES
}

fn find_crates() -> BTreeMap<String, PathBuf> {
    let mut found = BTreeMap::new();
    for top in ["crates", "dev"] {
        for manifest in files(&root().join(top), &|path| path.ends_with("Cargo.toml")).into_keys() {
            let folder = manifest.parent().expect("a manifest lies in a folder");
            let name = folder.file_name().expect("a name").to_string_lossy().replace('-', "_");
            found.insert(name, folder.to_owned());
        }
    }
    found
}

/// Whether a file belongs to these tests, which name what they forbid.
pub fn is_of_these_tests(path: &Path) -> bool {
    path.ancestors().any(|folder| folder.ends_with("dev/tidy"))
}

/// Whether a file of the repository has only tests.
pub fn is_test(path: &Path) -> bool {
    path.iter().any(|part| part.to_string_lossy().trim_end_matches(".rs").ends_with("tests"))
}
