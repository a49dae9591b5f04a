//! Names of files and directories, in Kafka's form.

use std::fmt::Write;

use collections::SortedSet;
use protocol::{Offset, TopicPartition, Uuid};

/// The name of the leader epoch checkpoint in a partition directory.
pub(crate) const EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";

/// The kinds of files that belong to a segment, by extension.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum FileKind {
    Log,
    Index,
    TimeIndex,
    TxnIndex,
    /// A producer snapshot.
    Snapshot,
}

/// A temporary suffix after a file's extension, as in `00000000000000000000.log.swap`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Suffix {
    None,
    /// The file is no longer part of the log, and waits to be deleted.
    Deleted,
    /// The file belongs to a new segment that compaction is writing.
    Cleaned,
    /// The file belongs to a complete new segment that is being swapped in.
    Swap,
    /// The file belongs to a new segment that a repair is writing. Kafka does not know this suffix.
    Repaired,
}

/// The name of a segment's file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FileName {
    pub base: Offset,
    pub kind: FileKind,
    pub suffix: Suffix,
}

const EXTENSIONS: [(FileKind, &str); 5] = [
    (FileKind::Log, ".log"),
    (FileKind::Index, ".index"),
    (FileKind::TimeIndex, ".timeindex"),
    (FileKind::TxnIndex, ".txnindex"),
    (FileKind::Snapshot, ".snapshot"),
];
/// The files that accompany a segment's `.log` file. They are deleted after the `.log` file.
pub(crate) const COMPANION_KINDS: [FileKind; 4] =
    [FileKind::Index, FileKind::TimeIndex, FileKind::TxnIndex, FileKind::Snapshot];
const SUFFIXES: [(Suffix, &str); 4] = [
    (Suffix::Deleted, ".deleted"),
    (Suffix::Cleaned, ".cleaned"),
    (Suffix::Swap, ".swap"),
    (Suffix::Repaired, ".repaired"),
];

/// The number of digits to which an offset in a file name is padded with zeros.
pub(crate) const OFFSET_DIGITS: usize = 20;
/// The longest file name that common file systems allow.
const MAX_NAME_BYTES: usize = 255;
/// The length of the random id in the name of a `-delete`, `-future` or `-stray` directory.
const UUID_HEX_DIGITS: usize = 32;

impl FileName {
    pub(crate) const fn new(base: Offset, kind: FileKind) -> Self {
        Self { base, kind, suffix: Suffix::None }
    }

    pub(crate) const fn with_suffix(self, suffix: Suffix) -> Self {
        Self { suffix, ..self }
    }

    /// Parses a file name; `None` if the file does not belong to a segment.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let (name, suffix) = SUFFIXES
            .iter()
            .find_map(|(suffix, text)| Some((name.strip_suffix(text)?, *suffix)))
            .unwrap_or((name, Suffix::None));
        let (digits, kind) = EXTENSIONS.iter().find_map(|(kind, text)| Some((name.strip_suffix(text)?, *kind)))?;
        let is_offset = digits.len() == OFFSET_DIGITS && digits.bytes().all(|byte| byte.is_ascii_digit());
        if !is_offset {
            return None;
        }
        let base = digits.parse().ok()?;
        Some(Self { base: Offset(base), kind, suffix })
    }

    /// The path in the directory `dir`.
    pub(crate) fn path(self, dir: &str) -> String {
        let mut path = String::with_capacity(dir.len() + 48);
        path.extend([dir, if dir.is_empty() { "" } else { "/" }]);
        write!(path, "{self}").expect("a string takes everything");
        path
    }
}

impl std::fmt::Display for FileName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kind = EXTENSIONS.iter().find(|(kind, _)| *kind == self.kind).expect("all kinds are listed").1;
        let suffix = SUFFIXES.iter().find(|(suffix, _)| *suffix == self.suffix).map_or("", |(_, text)| text);
        // `{:020}` would be slower, because the formatter writes each padding zero separately.
        let zeros = OFFSET_DIGITS - 1 - self.base.0.checked_ilog10().unwrap_or(0) as usize;
        write!(f, "{}{}{kind}{suffix}", &"0000000000000000000"[..zeros], self.base.0)
    }
}

/// The name of a backup of bytes that were truncated from a log: `cut-OFFSET`. Kafka ignores such files.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct BackupName {
    /// The offset at which the truncated bytes began.
    pub from: Offset,
    /// Distinguishes several backups at the same offset. The first one has 0.
    pub copy: u32,
}

impl BackupName {
    /// The next free name for a backup of the bytes from the offset `from` on.
    pub(crate) fn unused(from: Offset, existing: &SortedSet<Self>) -> Self {
        let last = existing.range(Self { from, copy: 0 }..=Self { from, copy: u32::MAX }).last();
        Self { from, copy: last.map_or(0, |last| last.copy + 1) }
    }

    /// Parses a file name; `None` if it is not the name of a backup.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let rest = name.strip_prefix("cut-")?;
        let (digits, copy) = rest.split_once('.').unwrap_or((rest, "0"));
        let name = Self { from: Offset(digits.parse().ok()?), copy: copy.parse().ok()? };
        (name.to_string().len() == "cut-".len() + rest.len()).then_some(name)
    }

    /// The path in the directory `dir`.
    pub(crate) fn path(self, dir: &str) -> String {
        join(dir, &self.to_string())
    }
}

impl std::fmt::Display for BackupName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "cut-{:020}", self.from.0)?;
        if self.copy > 0 { write!(f, ".{}", self.copy) } else { Ok(()) }
    }
}

/// Returns `dir/name`, or only `name` if `dir` is the disk's root, which is the empty path.
pub(crate) fn join(dir: &str, name: &str) -> String {
    if dir.is_empty() { name.to_owned() } else { format!("{dir}/{name}") }
}

/// The kind of a directory in a log directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DirKind {
    /// A partition's log.
    Partition(TopicPartition),
    /// `….<uuid>-delete`: the log of a deleted topic.
    Delete,
    /// `….<uuid>-future`: a replica that is being moved between log directories.
    Future,
    /// `….<uuid>-stray`: a replica that the metadata does not assign here.
    Stray,
}

impl DirKind {
    /// The kind of the directory `name`; `None` if the name is not one of Kafka's. The last `-` separates topic and
    /// partition.
    pub fn parse(name: &str) -> Option<Self> {
        for (suffix, kind) in [("-delete", Self::Delete), ("-future", Self::Future), ("-stray", Self::Stray)] {
            let rest = name.strip_suffix(suffix).and_then(|rest| rest.rsplit_once('.'));
            if rest.is_some_and(|(_, hex)| {
                hex.len() == UUID_HEX_DIGITS && hex.bytes().all(|byte| byte.is_ascii_hexdigit())
            }) {
                return Some(kind);
            }
        }
        let (topic, partition) = name.rsplit_once('-')?;
        let is_number = !partition.is_empty() && partition.bytes().all(|byte| byte.is_ascii_digit());
        if !is_number || topic.is_empty() {
            return None;
        }
        let partition = partition.parse().ok()?;
        Some(Self::Partition(TopicPartition::new(topic, partition)))
    }
}

/// The partition of a directory whose name was produced by [`renamed_dir`].
pub fn original_partition(renamed: &str) -> Option<TopicPartition> {
    let (original, _) = renamed.rsplit_once('.')?;
    match DirKind::parse(original)? {
        DirKind::Partition(partition) => Some(partition),
        _ => None,
    }
}

/// The name of a partition's directory.
pub fn partition_dir(partition: &TopicPartition) -> String {
    format!("{}-{}", partition.topic, partition.partition)
}

/// Returns `TOPIC-PARTITION.ID-SUFFIX` for the partition directory `dir`, with a suffix such as `delete` or `stray`.
/// The topic name is shortened if the result would exceed 255 bytes.
pub fn renamed_dir(dir: &str, id: Uuid, suffix: &str) -> String {
    let hex: String = id.0.iter().map(|byte| format!("{byte:02x}")).collect();
    let (topic, partition) = dir.rsplit_once('-').unwrap_or((dir, "0"));
    let tail = format!("-{partition}.{hex}-{suffix}");
    let topic_len = topic.floor_char_boundary(MAX_NAME_BYTES - tail.len());
    format!("{}{tail}", &topic[..topic_len])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_file_names_round_trip_and_other_names_are_rejected() {
        for name in
            ["00000000000000000319.log", "00000000000000009999.index.deleted", "00000000000000000001.timeindex.swap"]
        {
            assert_eq!(FileName::parse(name).unwrap().to_string(), name);
        }
        for name in
            ["319.log", "leader-epoch-checkpoint", "0000000000000000031x.log", "00000000000000000319.log.tmp", "x.log"]
        {
            assert_eq!(FileName::parse(name), None, "{name}");
        }
    }

    #[test]
    fn backups_of_truncated_bytes_are_not_parsed_as_segment_files() {
        for name in ["cut-00000000000000000319", "cut-00000000000000000319.2"] {
            assert_eq!(BackupName::parse(name).unwrap().to_string(), name);
            assert_eq!(FileName::parse(name), None);
        }
        for name in ["cut-319", "cut-00000000000000000319.log", "00000000000000000319.log"] {
            assert_eq!(BackupName::parse(name), None, "{name}");
        }
    }

    #[test]
    fn a_directory_name_is_split_into_topic_and_partition_at_the_last_dash() {
        let partition = TopicPartition::new("a-b", 12);
        assert_eq!(DirKind::parse("a-b-12"), Some(DirKind::Partition(partition.clone())));
        assert_eq!(partition_dir(&partition), "a-b-12");
        let renamed = renamed_dir(&format!("{}-3", "t".repeat(249)), Uuid::METADATA_TOPIC, "delete");
        assert_eq!(renamed.len(), 255);
        assert_eq!(DirKind::parse(&renamed), Some(DirKind::Delete));
        assert_eq!(DirKind::parse("lost+found"), None);
        assert_eq!(DirKind::parse("-1"), None);
    }
}
