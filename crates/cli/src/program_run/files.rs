//! The folders in which the programs of one run keep their files.

#![expect(clippy::disallowed_types, reason = "these are real folders, and the id must differ between runs")]

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use local_machine::folder;
use user_files::temporary::{LockedFolder, remove_abandoned};

/// The environment variable that gives a program the path of [`RunFiles::empty`].
pub const VARIABLE: &str = "WAVETANK_RUN_DIR";
/// At most this many entries of each parent of the working folder are linked.
const LINKS_MAX: usize = 2_000;

/// The temporary folders of one run. They are deleted on drop, so [`Self::keep`] must copy what the report needs.
pub struct RunFiles {
    root: LockedFolder,
    /// Unique to the run, and valid as the name of a database, schema or table.
    pub id: String,
    /// A folder that is empty at first.
    pub empty: PathBuf,
    /// A private copy of the working folder, made of a link to each of its entries. Its parent folders are copied
    /// likewise.
    pub working: Option<PathBuf>,
}

impl RunFiles {
    /// Creates the folders outside the report, because a tool that collects reports may follow links. A path can change
    /// how a program behaves, so runs with the same `key` get the same paths unless those are in use.
    pub fn new(working: Option<&Path>, key: u64) -> io::Result<Self> {
        let name = format!("wavetank-{key:016x}");
        remove_abandoned(&name);
        // If another run has that name, choose one of the same length. Even the length of a path can move a
        // garbage collection.
        let root = LockedFolder::create(&name, 0).or_else(|_| LockedFolder::create("wavetank-", 16))?;

        let empty = root.path().join("files");
        std::fs::create_dir(&empty)?;
        let working = working.map(|working| link_all(working, root.path().join("root"))).transpose()?;
        // The id has a constant length, because its length shifts the memory addresses in the program's process.
        let date = std::time::SystemTime::UNIX_EPOCH.elapsed().map_err(io::Error::other)?;
        let id = format!("wavetank_{:016x}_{:07}", date.as_nanos() as u64, std::process::id());
        Ok(Self { root, id, empty, working })
    }

    /// Creates an empty folder for a supporting program. Databases are large, so [`Self::keep`] leaves it out.
    pub(crate) fn create_data_folder(&self, program: &str) -> io::Result<PathBuf> {
        let folder = self.root.path().join("data").join(program);
        std::fs::create_dir_all(&folder).map(|()| folder)
    }

    /// Gives a program the run's own folder for temporary files, unless its `env` names another. A seed repeats the
    /// random names of such files, so those of an earlier run would change this one.
    pub(crate) fn export_temporary_folder(&self, env: &mut BTreeMap<String, String>) -> io::Result<()> {
        const JAVA_OPTIONS: &str = "JAVA_TOOL_OPTIONS";
        let folder = self.root.path().join("tmp");
        std::fs::create_dir_all(&folder)?;
        // As with /tmp, a program may use it after it has changed its user.
        std::fs::set_permissions(&folder, PermissionsExt::from_mode(0o1777))?;
        let folder = env.entry("TMPDIR".to_owned()).or_insert_with(|| folder.display().to_string()).clone();

        // Java ignores TMPDIR. The user's options come later, and so take precedence.
        #[expect(clippy::disallowed_methods, reason = "programs inherit the environment of simctl")]
        let given = env.remove(JAVA_OPTIONS).or_else(|| std::env::var(JAVA_OPTIONS).ok()).unwrap_or_default();
        env.insert(JAVA_OPTIONS.to_owned(), format!("-Djava.io.tmpdir=\"{folder}\" {given}"));
        Ok(())
    }

    /// Copies what the programs have created to `files` and `work` in the folder of a run.
    pub fn keep(&self, run: &Path) -> io::Result<()> {
        for (name, own) in [("files", Some(&self.empty)), ("work", self.working.as_ref())] {
            if let Some(own) = own {
                folder::copy(own, &run.join(name))?;
                // This removes the copy only if it is empty.
                drop(std::fs::remove_dir(run.join(name)));
            }
        }
        Ok(())
    }
}

/// Sets an environment variable of a program, and also replaces `placeholder` with the value in its other variables.
pub fn export(env: &mut BTreeMap<String, String>, variable: &str, placeholder: &str, value: &str) {
    for own in env.values_mut() {
        *own = own.replace(placeholder, value);
    }
    env.insert(variable.to_owned(), value.to_owned());
}

/// Recreates the absolute path `working` below `copy` with links, so that a path like `../lib` finds the same files
/// from both. Returns the copy of `working`.
fn link_all(working: &Path, mut copy: PathBuf) -> io::Result<PathBuf> {
    let mut original = PathBuf::from("/");
    for component in working.components() {
        let Component::Normal(next) = component else { continue };
        std::fs::create_dir_all(copy.join(next))?;
        // The user may lack the permission to list a parent folder.
        for entry in std::fs::read_dir(&original).into_iter().flatten().flatten().take(LINKS_MAX) {
            if entry.file_name() != next {
                symlink(entry.path(), copy.join(entry.file_name()))?;
            }
        }
        original.push(next);
        copy.push(next);
    }
    std::fs::create_dir_all(&copy)?;
    for entry in std::fs::read_dir(working)? {
        let entry = entry?;
        symlink(entry.path(), copy.join(entry.file_name()))?;
    }
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use local_machine::folder::{read, save};
    use tempfile::TempDir;

    use super::*;

    #[test]
    fn a_key_reuses_its_path_or_gets_one_of_equal_length_while_it_is_in_use() {
        let key = std::process::id().into();
        let first = RunFiles::new(None, key).unwrap();
        let path = first.empty.clone();
        let second = RunFiles::new(None, key).unwrap();
        assert!(second.empty != path && second.empty.as_os_str().len() == path.as_os_str().len());
        assert!(second.id != first.id && second.id.len() == first.id.len());

        drop(first);
        assert_eq!(RunFiles::new(None, key).unwrap().empty, path);
    }

    #[test]
    fn temporary_files_end_with_their_run_unless_the_program_names_a_folder() {
        let files = RunFiles::new(None, u64::from(std::process::id()) << 16).unwrap();
        let mut env = BTreeMap::from([("JAVA_TOOL_OPTIONS".to_owned(), "-Xmx1g".to_owned())]);
        files.export_temporary_folder(&mut env).unwrap();
        assert_eq!(env["JAVA_TOOL_OPTIONS"], format!("-Djava.io.tmpdir=\"{}\" -Xmx1g", env["TMPDIR"]));
        let leftover = Path::new(&env["TMPDIR"]).join("leftover");
        save(&leftover, b"").unwrap();

        let mut env = BTreeMap::from([("TMPDIR".to_owned(), "/var/tmp".to_owned())]);
        files.export_temporary_folder(&mut env).unwrap();
        assert!(env["TMPDIR"] == "/var/tmp" && env["JAVA_TOOL_OPTIONS"].contains("/var/tmp"));

        drop(files);
        assert!(!leftover.exists());
    }

    #[test]
    fn the_folder_of_a_killed_run_is_replaced() {
        let key = u64::from(std::process::id()) << 32;
        // A killed run leaves its files behind, without a lock.
        let path = RunFiles::new(None, key).unwrap().empty.clone();
        std::fs::create_dir_all(&path).unwrap();
        save(&path.join("db"), b"rows").unwrap();

        let next = RunFiles::new(None, key).unwrap();
        assert!(next.empty == path && !path.join("db").exists());
    }

    #[test]
    fn a_program_sees_existing_files_and_its_new_files_are_kept_with_the_run() {
        let home = TempDir::new().unwrap();
        for folder in ["app/run", "lib"] {
            std::fs::create_dir_all(home.path().join(folder)).unwrap();
        }
        save(&home.path().join("app/main.py"), b"main").unwrap();
        save(&home.path().join("lib/util.py"), b"util").unwrap();
        let files = RunFiles::new(Some(&home.path().join("app")), u64::MAX).unwrap();
        let working = files.working.clone().unwrap();
        assert_eq!(read(&working.join("main.py")).unwrap(), "main");
        assert_eq!(read(&working.join("../lib/util.py")).unwrap(), "util");
        save(&working.join("orders.db"), b"rows").unwrap();
        files.keep(&home.path().join("app/run")).unwrap();
        drop(files);
        assert_eq!(read(&home.path().join("app/run/work/orders.db")).unwrap(), "rows");
        assert_eq!(read(&home.path().join("lib/util.py")).unwrap(), "util");
        let count = |folder| std::fs::read_dir(home.path().join(folder)).unwrap().count();
        assert_eq!(["app", "app/run", "app/run/work"].map(count), [2, 1, 1]);
    }
}
