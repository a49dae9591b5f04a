//! What the kernel of every host offers to a process, and what it limits.

/// The settings of the kernels. The default sends nothing from files and limits nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Kernel {
    /// Disks give parts of files that connections send directly. This is the size from which that is worth its cost.
    pub sendfile: Option<u64>,
    /// How many files, connections and listeners a process may have open.
    pub open_files: Option<usize>,
}
