//! Why a message cannot be read or written.

/// Why bytes are not a valid message: which message, which field, and where.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message} version {version}: {problem} at {field}, byte {position}")]
pub struct DecodeError {
    /// The message that was read.
    pub message: &'static str,
    /// Its version.
    pub version: i16,
    /// The field, as `Struct.Field`.
    pub field: &'static str,
    /// Bytes from the start of the decoder's input.
    pub position: usize,
    /// What was wrong.
    pub problem: DecodeProblem,
}

/// What is wrong with the bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DecodeProblem {
    /// The bytes end too early.
    #[error("{needed} bytes needed, {left} left")]
    Short {
        /// Bytes that the value needs at least.
        needed: u64,
        /// Bytes that are left.
        left: usize,
    },
    /// A variable-length integer that does not end.
    #[error("a variable-length integer that is too long")]
    Varint,
    /// A length or count below -1, or a string beyond 32767 bytes.
    #[error("the length {0} is not possible")]
    Length(i64),
    /// A null where the version has none.
    #[error("null is not possible here")]
    Null,
    /// A string that is not UTF-8.
    #[error("not UTF-8")]
    Utf8,
    /// A tagged field whose value takes more or fewer bytes than its size says.
    #[error("the tagged field's size is wrong")]
    TagSize,
    /// A version that the message does not have.
    #[error("no such version")]
    Version,
    /// A frame version of a metadata record other than 1.
    #[error("frame version {0}")]
    Frame(u32),
    /// A metadata record id that the schemas do not know.
    #[error("unknown record id {0}")]
    Record(i16),
    /// Bytes behind the last field, where none may be.
    #[error("{0} bytes left over")]
    LeftOver(usize),
    /// Arrays with so many tiny elements that they would take more than sixteen times the memory of their bytes.
    #[error("too many empty elements")]
    Memory,
}

/// Why a message cannot be written in the version wanted.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EncodeError {
    /// A field is set that the version does not have and that may not be ignored.
    #[error("{field} is set, which version {version} does not have")]
    Absent {
        /// The field, as `Struct.Field`.
        field: &'static str,
        /// The version wanted.
        version: i16,
    },
    /// A null where the version has none.
    #[error("{field} is null, which it may not be")]
    Null {
        /// The field, as `Struct.Field`.
        field: &'static str,
    },
    /// Longer than its length field can say.
    #[error("{field} is too long: {length}")]
    TooLong {
        /// The field, as `Struct.Field`.
        field: &'static str,
        /// Bytes or elements.
        length: usize,
    },
    /// Unknown tagged fields whose tags do not rise, or whose tag belongs to a known field.
    #[error("the unknown tagged fields before or after {field} are out of order")]
    TagOrder {
        /// The field, as `Struct.Field`.
        field: &'static str,
    },
    /// A version that the message does not have.
    #[error("{message} has no version {version}")]
    Version {
        /// The message.
        message: &'static str,
        /// The version wanted.
        version: i16,
    },
}
