//! The names that a topic may have. They become the names of directories.

/// Whether the name is not empty, `.` or `..`, and has at most 249 characters, each a letter, a digit, `.`, `_` or `-`.
pub fn is_topic_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..")
        && name.len() <= 249
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-'))
}
