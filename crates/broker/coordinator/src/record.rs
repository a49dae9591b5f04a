//! The records of `__consumer_offsets`, and their bytes.
//!
//! A key is the number of its type and then the fields that name the object. A value begins with its version. A record
//! without a value removes the object.

use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataValue,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataValue, GroupMetadataValue, OffsetCommitValue,
};
use protocol::{Bytes, DecodeError, Decoder, EncodeError, Encoder, Message, Str, versioned};

/// The key of a committed offset.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct OffsetKey {
    pub group: Str,
    pub topic: Str,
    pub partition: i32,
}

/// The key of a member's records.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct MemberKey {
    pub group: Str,
    pub member: Str,
}

impl MemberKey {
    /// The key before those of all members of a group.
    pub const fn first(group: Str) -> Self {
        Self { group, member: Str::EMPTY }
    }
}

/// The key of a resolved regular expression.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RegexKey {
    pub group: Str,
    pub regex: Str,
}

/// A record: a key, and its new value or `None` for its removal. The comments name the number of the type.
#[derive(Clone, PartialEq, Debug)]
pub enum Record {
    /// 1: a committed offset. Type 0 is the same in the log of an old Kafka.
    Offset(OffsetKey, Option<OffsetCommitValue>),
    /// 2: a classic group with all its members.
    Classic(Str, Option<GroupMetadataValue>),
    /// 3: the epoch of a consumer group.
    Epoch(Str, Option<ConsumerGroupMetadataValue>),
    /// 4: the topics of a consumer group, which only Kafka 4.0 wrote. It is removed with the group.
    TopicsRemoved(Str),
    /// 5: a member of a consumer group.
    Member(MemberKey, Option<ConsumerGroupMemberMetadataValue>),
    /// 6: the epoch of a consumer group's target assignment.
    TargetEpoch(Str, Option<ConsumerGroupTargetAssignmentMetadataValue>),
    /// 7: the target assignment of a member.
    Target(MemberKey, Option<ConsumerGroupTargetAssignmentMemberValue>),
    /// 8: what a member owns now.
    Assignment(MemberKey, Option<ConsumerGroupCurrentMemberAssignmentValue>),
    /// 16: the topics that a regular expression matches.
    Regex(RegexKey, Option<ConsumerGroupRegularExpressionValue>),
}

/// The version in which the values of consumer groups are written.
const CONSUMER: i16 = 0;
/// The version in which classic groups are written.
const CLASSIC: i16 = 3;
/// The version in which offsets are written.
const OFFSET: i16 = 4;
/// The only version that has a time of expiry.
const OFFSET_WITH_EXPIRY: i16 = 1;

impl Record {
    /// Reads a record; `None` if its type is unknown, which readers skip.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self>, DecodeError> {
        let mut input = Decoder::from(key);
        input.begin("the key of a record of __consumer_offsets", 0);
        let kind = input.i16()?;
        let group = |input: &mut Decoder| input.string(false);
        let member = |input: &mut Decoder| Ok(MemberKey { group: input.string(false)?, member: input.string(false)? });
        Ok(Some(match kind {
            0 | 1 => {
                let key =
                    OffsetKey { group: input.string(false)?, topic: input.string(false)?, partition: input.i32()? };
                Self::Offset(key, read(value)?)
            }
            2 => Self::Classic(group(&mut input)?, read(value)?),
            3 => Self::Epoch(group(&mut input)?, read(value)?),
            5 => Self::Member(member(&mut input)?, read(value)?),
            6 => Self::TargetEpoch(group(&mut input)?, read(value)?),
            7 => Self::Target(member(&mut input)?, read(value)?),
            8 => Self::Assignment(member(&mut input)?, read(value)?),
            16 => {
                let key = RegexKey { group: input.string(false)?, regex: input.string(false)? };
                Self::Regex(key, read(value)?)
            }
            _ => return Ok(None),
        }))
    }

    /// The bytes of the key and of the value.
    pub fn encode(&self) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let of_group = |kind: i16, group: &Str| key(kind, &[group], None);
        let of_member = |kind: i16, id: &MemberKey| key(kind, &[&id.group, &id.member], None);
        Ok(match self {
            Self::Offset(id, value) => {
                let version = match value {
                    Some(value) if value.expire_timestamp != -1 => OFFSET_WITH_EXPIRY,
                    _ => OFFSET,
                };
                (key(1, &[&id.group, &id.topic], Some(id.partition))?, written(value, version)?)
            }
            Self::Classic(group, value) => (of_group(2, group)?, written(value, CLASSIC)?),
            Self::Epoch(group, value) => (of_group(3, group)?, written(value, CONSUMER)?),
            Self::TopicsRemoved(group) => (of_group(4, group)?, None),
            Self::Member(id, value) => (of_member(5, id)?, written(value, CONSUMER)?),
            Self::TargetEpoch(group, value) => (of_group(6, group)?, written(value, CONSUMER)?),
            Self::Target(id, value) => (of_member(7, id)?, written(value, CONSUMER)?),
            Self::Assignment(id, value) => (of_member(8, id)?, written(value, CONSUMER)?),
            Self::Regex(id, value) => (key(16, &[&id.group, &id.regex], None)?, written(value, CONSUMER)?),
        })
    }
}

pub fn key(kind: i16, names: &[&Str], partition: Option<i32>) -> Result<Bytes, EncodeError> {
    let mut out = Encoder::new();
    out.i16(kind);
    for name in names {
        out.at("the key of a record of __consumer_offsets");
        out.string(false, name)?;
    }
    if let Some(partition) = partition {
        out.i32(partition);
    }
    Ok(out.finish().into_contiguous())
}

pub fn read<M: Message>(value: Option<Bytes>) -> Result<Option<M>, DecodeError> {
    value.as_ref().map(versioned::read).transpose()
}

pub fn written<M: Message>(value: &Option<M>, version: i16) -> Result<Option<Bytes>, EncodeError> {
    value.as_ref().map(|value| versioned::write(value, version)).transpose()
}
