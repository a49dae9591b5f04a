//! The numeric codes in the records of `__consumer_offsets` and `__transaction_state`.

/// The record types of `__consumer_offsets`. The type is the first field of a record's key.
pub mod key_type {
    pub(crate) const LEGACY_OFFSET_COMMIT: i16 = 0;
    pub(crate) const OFFSET_COMMIT: i16 = 1;
    pub(crate) const GROUP_METADATA: i16 = 2;
    pub(crate) const CONSUMER_GROUP_METADATA: i16 = 3;
    pub(crate) const MEMBER_METADATA: i16 = 5;
    pub(crate) const TARGET_ASSIGNMENT_METADATA: i16 = 6;
    pub(crate) const TARGET_ASSIGNMENT_MEMBER: i16 = 7;
    pub(crate) const CURRENT_MEMBER_ASSIGNMENT: i16 = 8;
    pub(crate) const SHARE_GROUP_METADATA: i16 = 11;
    pub(crate) const REGULAR_EXPRESSION: i16 = 16;
}

/// The values of the field `transaction_status` in `__transaction_state`.
pub mod transaction_status {
    pub const EMPTY: i8 = 0;
    pub(crate) const ONGOING: i8 = 1;
    pub(crate) const PREPARE_COMMIT: i8 = 2;
    pub(crate) const PREPARE_ABORT: i8 = 3;
    pub(crate) const COMPLETE_COMMIT: i8 = 4;
    pub(crate) const COMPLETE_ABORT: i8 = 5;
}
