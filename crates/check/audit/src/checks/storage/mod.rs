//! The checks of logs and other files on a broker's disks.
//!
//! They read a disk before each start of a process and at the end of the run, and list its files in each state
//! snapshot. For example, `recovery` finds the longest valid prefix of a log before a start, and then requires that the
//! broker opens the log with exactly that end offset.
//!
//! | file | checks |
//! |---|---|
//! | `recovery`, `epochs` | C-DISK, C-EPOCH |
//! | `compaction`, `cleaner`, `cleaner_work` | what compaction keeps, why it may give up, and that it happens |
//! | `checkpoints`, `checkpoint_work` | checkpoints are correct, and are written in time |
//! | `writing`, `removal`, `limits` | flushing, rolling and retention follow the topic's settings |
//! | `directories` | a failed log directory affects only its own replicas |

pub(crate) mod checkpoint_work;
pub(crate) mod checkpoints;
pub(crate) mod cleaner;
pub(crate) mod cleaner_work;
pub(crate) mod compaction;
pub(crate) mod directories;
pub(crate) mod epochs;
pub(crate) mod limits;
pub(crate) mod recovery;
pub(crate) mod removal;
pub(crate) mod writing;
