//! Committed offsets: where the consumers of a group continue to read.
//!
//! | file | has |
//! |---|---|
//! | `commit` | OffsetCommit |
//! | `fetch` | OffsetFetch |
//! | `delete` | OffsetDelete, and the offsets of deleted topics |
//! | `expire` | offsets that were not renewed for `offsets.retention.minutes` |

pub mod commit;
pub mod delete;
pub mod expire;
pub mod fetch;
