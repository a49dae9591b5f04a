//! The features and limits of the kernel, which are the same on every host.

/// The settings of the kernels. The default sends nothing from files and limits nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Kernel {
    /// Enables sendfile(2) for ranges of at least this many bytes, below which it is not worth its cost.
    pub sendfile: Option<u64>,
    /// How many files, connections and listeners a process may have open.
    pub open_files: Option<usize>,
}
