//! What a member says about its records, and which forms of that are valid.

use std::ops::Range;

use protocol::ErrorCode;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acknowledgement {
    /// The member found no record at this offset.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// The acknowledgements of one request for one partition.
#[derive(Clone, Default, Debug)]
pub struct Acknowledgements {
    /// Invariant: they ascend and do not overlap.
    pub(super) ranges: Vec<(Range<i64>, Acknowledgement)>,
}

impl Acknowledgements {
    /// Adds an `AcknowledgementBatch`, which has one type, or one for each offset. `is_renewal` is `IsRenewAck`.
    pub fn add(&mut self, first: i64, last: i64, types: &[i8], is_renewal: bool) -> Result<(), ErrorCode> {
        let least = self.ranges.last().map_or(0, |(offsets, _)| offsets.end);
        if first < least || last < first || last == i64::MAX {
            return Err(ErrorCode::InvalidRequest);
        }
        let count = last + 1 - first;
        if types.len() != 1 && types.len() as i64 != count {
            return Err(ErrorCode::InvalidRequest);
        }
        let mut start = first;
        for equal in types.chunk_by(i8::eq) {
            let kind = match equal[0] {
                0 => Acknowledgement::Gap,
                1 => Acknowledgement::Accept,
                2 => Acknowledgement::Release,
                3 => Acknowledgement::Reject,
                4 if is_renewal => Acknowledgement::Renew,
                _ => return Err(ErrorCode::InvalidRequest),
            };
            let end = start + if types.len() == 1 { count } else { equal.len() as i64 };
            self.ranges.push((start..end, kind));
            start = end;
        }
        Ok(())
    }

    pub const fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }
}
