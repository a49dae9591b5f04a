//! Brings the effects of faults from the disk of a simulated host to the node's real files.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use runtime::lock;
use world::{HostId, World};

use crate::broker_file::DATA_FOLDER;
use crate::disk::DiskFolder;

/// Makes the real files equal to the disk, before a process starts. Mapped files stay, because the disk does not have
/// their latest content.
pub(crate) fn restore_files(world: &World, host: HostId, folder: &DiskFolder) -> io::Result<()> {
    let files = world.files(host, DATA_FOLDER);
    let mut mapped = lock(&folder.mapped);
    mapped.retain(|path, _| files.contains_key(path));
    let is_kept = |real: &Path| {
        let path = real.strip_prefix(&folder.path).ok().and_then(Path::to_str);
        path.is_some_and(|path| mapped.contains_key(path))
    };
    remove_files(&folder.path, &is_kept)?;

    for directory in world.directories(host, DATA_FOLDER) {
        fs::create_dir_all(folder.path.join(directory))?;
    }
    for (path, content) in files {
        let real = folder.path.join(path);
        let length = content.len() as u64;
        if !real.exists() {
            let file = File::create(&real)?;
            let mut at = 0;
            for piece in content {
                if piece.iter().any(|byte| *byte != 0) {
                    file.write_all_at(&piece, at)?;
                }
                at += piece.len() as u64;
            }
        }
        OpenOptions::new().write(true).open(real)?.set_len(length)?;
    }
    Ok(())
}

/// Also removes the directories that become empty.
fn remove_files(directory: &Path, is_kept: &dyn Fn(&Path) -> bool) -> io::Result<()> {
    for entry in directory.read_dir()? {
        let path = entry?.path();
        if path.is_dir() {
            remove_files(&path, is_kept)?;
            if path.read_dir()?.next().is_none() {
                fs::remove_dir(path)?;
            }
        } else if !is_kept(&path) {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// Copies the bytes of a file that faults have corrupted, so that a running process reads them too.
pub(crate) fn copy_corruption(world: &World, host: HostId, folder: &DiskFolder, path: &str) -> io::Result<()> {
    let Some(content) = world.files_where(host, DATA_FOLDER, |other| other == path).remove(path) else { return Ok(()) };
    // A change of its name may be under way. The next start then finds the corruption.
    let Ok(file) = OpenOptions::new().write(true).open(folder.path.join(path)) else { return Ok(()) };

    let length = file.metadata()?.len().min(content.len() as u64);
    for damage in world.damage(host, DATA_FOLDER) {
        if damage.path == path && damage.from < length {
            let bytes = content.slice(damage.from as usize, damage.to.min(length) as usize);
            file.write_all_at(&bytes.to_vec(), damage.from)?;
        }
    }
    Ok(())
}
