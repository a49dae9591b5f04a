//! Names of files and directories, in Kafka's form.

use std::fmt::Write;

use protocol::{Offset, TopicPartition, Uuid};

/// The file of leader epochs.
pub(crate) const EPOCH_FILE: &str = "leader-epoch-checkpoint";

/// The kind of a segment's file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Kind {
    Log,
    Index,
    TimeIndex,
    TxnIndex,
    Snapshot,
}

/// The meaning of a suffix after the kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Mark {
    None,
    Deleted,
    Cleaned,
    Swap,
    /// A new segment that a repair has written. Kafka does not know this suffix.
    Repaired,
}

/// The name of a segment's file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FileName {
    pub base: Offset,
    pub kind: Kind,
    pub mark: Mark,
}

const KINDS: [(Kind, &str); 5] = [
    (Kind::Log, ".log"),
    (Kind::Index, ".index"),
    (Kind::TimeIndex, ".timeindex"),
    (Kind::TxnIndex, ".txnindex"),
    (Kind::Snapshot, ".snapshot"),
];
/// The files beside a segment's log, which are removed after it.
pub(crate) const BESIDE: [Kind; 4] = [Kind::Index, Kind::TimeIndex, Kind::TxnIndex, Kind::Snapshot];
const MARKS: [(Mark, &str); 4] =
    [(Mark::Deleted, ".deleted"), (Mark::Cleaned, ".cleaned"), (Mark::Swap, ".swap"), (Mark::Repaired, ".repaired")];

impl FileName {
    pub(crate) const fn new(base: Offset, kind: Kind) -> Self {
        Self { base, kind, mark: Mark::None }
    }

    pub(crate) const fn marked(self, mark: Mark) -> Self {
        Self { mark, ..self }
    }

    /// Parses a file name; `None` if it is not that of a segment.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let (name, mark) = MARKS
            .iter()
            .find_map(|(mark, suffix)| Some((name.strip_suffix(suffix)?, *mark)))
            .unwrap_or((name, Mark::None));
        let (digits, kind) = KINDS.iter().find_map(|(kind, suffix)| Some((name.strip_suffix(suffix)?, *kind)))?;
        let plain = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
        if !plain {
            return None;
        }
        let base = digits.parse().ok()?;
        Some(Self { base: Offset(base), kind, mark })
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
        let kind = KINDS.iter().find(|(kind, _)| *kind == self.kind).expect("all kinds are listed").1;
        let mark = MARKS.iter().find(|(mark, _)| *mark == self.mark).map_or("", |(_, suffix)| suffix);
        // A formatter would write each zero by itself.
        let zeros = 19 - self.base.0.checked_ilog10().unwrap_or(0) as usize;
        write!(f, "{}{}{kind}{mark}", &"0000000000000000000"[..zeros], self.base.0)
    }
}

/// The name of a file with what was cut from a log: `cut-` and the offset that was expected there. Kafka ignores such
/// files.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct CutName {
    pub from: Offset,
    /// Above 0 if there was an earlier cut at the same offset.
    pub copy: u32,
}

impl CutName {
    /// Parses a file name; `None` if it is another one.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let rest = name.strip_prefix("cut-")?;
        let (digits, copy) = rest.split_once('.').unwrap_or((rest, "0"));
        let name = Self { from: Offset(digits.parse().ok()?), copy: copy.parse().ok()? };
        (name.to_string().len() == 4 + rest.len()).then_some(name)
    }

    /// The path in the directory `dir`.
    pub(crate) fn path(self, dir: &str) -> String {
        join(dir, &self.to_string())
    }
}

impl std::fmt::Display for CutName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "cut-{:020}", self.from.0)?;
        if self.copy > 0 { write!(f, ".{}", self.copy) } else { Ok(()) }
    }
}

/// `dir/name`. The root is the empty path.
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
            if rest.is_some_and(|(_, hex)| hex.len() == 32 && hex.bytes().all(|byte| byte.is_ascii_hexdigit())) {
                return Some(kind);
            }
        }
        let (topic, partition) = name.rsplit_once('-')?;
        let digits = !partition.is_empty() && partition.bytes().all(|byte| byte.is_ascii_digit());
        if !digits || topic.is_empty() {
            return None;
        }
        let partition = partition.parse().ok()?;
        Some(Self::Partition(TopicPartition::new(topic, partition)))
    }
}

/// The partition whose directory [`renamed_dir`] has given this name.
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

/// The new name of the directory `dir`, with `suffix` (`delete`, `stray`) and a random id. It has at most 255 bytes.
pub fn renamed_dir(dir: &str, id: Uuid, suffix: &str) -> String {
    let hex: String = id.0.iter().map(|byte| format!("{byte:02x}")).collect();
    let (topic, partition) = dir.rsplit_once('-').unwrap_or((dir, "0"));
    let tail = format!("-{partition}.{hex}-{suffix}");
    let mut cut = topic.len().min(255 - tail.len());
    while !topic.is_char_boundary(cut) {
        cut -= 1;
    }
    format!("{}{tail}", &topic[..cut])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_print_and_parse() {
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
    fn files_of_cuts_are_not_taken_for_segments() {
        for name in ["cut-00000000000000000319", "cut-00000000000000000319.2"] {
            assert_eq!(CutName::parse(name).unwrap().to_string(), name);
            assert_eq!(FileName::parse(name), None);
        }
        for name in ["cut-319", "cut-00000000000000000319.log", "00000000000000000319.log"] {
            assert_eq!(CutName::parse(name), None, "{name}");
        }
    }

    #[test]
    fn directories_are_split_at_the_last_dash() {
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
