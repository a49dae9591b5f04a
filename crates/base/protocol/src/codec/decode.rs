//! Reads values from a rope of bytes.
//!
//! Strings, byte arrays and records are slices that share the rope's buffers. A count or a length is compared with the
//! remaining bytes *before* anything is allocated, and the memory of all array elements is added up, so that no input
//! can make the decoder allocate more than a small multiple of the input's size. Nothing here panics, whatever the
//! bytes are.

use std::time::Duration;

use bytes::Bytes;

use super::error::{DecodeError, DecodeProblem};
use super::tagged::RawTaggedField;
use super::varint;
use crate::chunks::Chunks;
use crate::ids::Uuid;
use crate::remarks::Remarks;
use crate::str::Str;

/// A cursor over a rope of bytes.
#[derive(Debug)]
pub struct Decoder {
    /// The current piece, which was read up to `at`. Invariant: `at <= front.len()`.
    front: Bytes,
    at: usize,
    /// The pieces behind it.
    rest: Chunks,
    /// Bytes of the pieces before `front`.
    passed: usize,
    /// How many bytes of memory array elements may still take.
    memory: usize,
    pub(crate) tally: Tally,
    message: &'static str,
    version: i16,
    field: &'static str,
}

/// What was read so far.
#[derive(Debug)]
pub(crate) struct Tally {
    /// The elements of all arrays that were begun.
    pub entries: usize,
    /// More entries are an error.
    pub entries_max: usize,
    pub record_bytes: usize,
    pub remarks: Remarks,
}

type Read<T> = Result<T, DecodeError>;

impl Decoder {
    /// Reads from the start of `input`.
    pub fn new(mut input: Chunks) -> Self {
        let memory = memory_max(input.len());
        Self {
            front: input.pop().unwrap_or_default(),
            at: 0,
            rest: input,
            passed: 0,
            memory,
            tally: Tally { entries: 0, entries_max: usize::MAX, record_bytes: 0, remarks: Remarks::default() },
            message: "bytes",
            version: 0,
            field: "start",
        }
    }

    /// Bytes left.
    pub fn remaining(&self) -> usize {
        self.front.len() - self.at + self.rest.len()
    }

    /// Bytes read so far.
    pub const fn position(&self) -> usize {
        self.passed + self.at
    }

    /// The next `N` bytes, which stay unread; `None` if there are fewer.
    pub fn peek<const N: usize>(&self) -> Option<[u8; N]> {
        if self.remaining() < N {
            return None;
        }
        let mut out = [0; N];
        let pieces = [&self.front[self.at..]].into_iter().chain(self.rest.iter().map(|piece| &piece[..]));
        let mut from = pieces.flatten();
        for (to, byte) in out.iter_mut().zip(&mut from) {
            *to = *byte;
        }
        Some(out)
    }

    /// Takes everything that is left.
    pub fn take_rest(&mut self) -> Chunks {
        let mut all = Chunks::new();
        all.push(self.front.slice(self.at..));
        self.passed += self.front.len() + self.rest.len();
        self.front = Bytes::new();
        self.at = 0;
        all.append(std::mem::take(&mut self.rest));
        all
    }

    /// Sets the message that is read from here on, for errors.
    pub fn begin(&mut self, message: &'static str, version: i16) {
        self.message = message;
        self.version = version;
        self.field = "start";
    }

    /// Sets the field that is read next, for errors.
    #[inline]
    pub fn at(&mut self, field: &'static str) {
        self.field = field;
    }

    /// An error at this place.
    #[cold]
    pub fn error(&self, problem: DecodeProblem) -> DecodeError {
        DecodeError {
            message: self.message,
            version: self.version,
            field: self.field,
            position: self.position(),
            problem,
        }
    }

    /// The error for a record id that no schema has.
    #[cold]
    pub fn unknown_record(&self, id: i16) -> DecodeError {
        self.error(DecodeProblem::Record(id))
    }

    /// Returns an error unless everything was read.
    pub fn finish(&self) -> Read<()> {
        match self.remaining() {
            0 => Ok(()),
            left => Err(self.error(DecodeProblem::LeftOver(left))),
        }
    }

    #[cold]
    fn short(&self, needed: u64) -> DecodeError {
        self.error(DecodeProblem::Short { needed, left: self.remaining() })
    }

    /// Reads `N` bytes, from one piece or from several.
    #[inline]
    fn fixed<const N: usize>(&mut self) -> Read<[u8; N]> {
        if let Some(bytes) = self.front.get(self.at..self.at + N) {
            let mut out = [0; N];
            out.copy_from_slice(bytes);
            self.at += N;
            return Ok(out);
        }
        self.fixed_across()
    }

    #[cold]
    fn fixed_across<const N: usize>(&mut self) -> Read<[u8; N]> {
        if self.remaining() < N {
            return Err(self.short(N as u64));
        }
        let mut out = [0; N];
        for byte in &mut out {
            if self.at == self.front.len() {
                self.next_piece();
            }
            *byte = self.front[self.at];
            self.at += 1;
        }
        Ok(out)
    }

    /// Moves to the next piece. The caller has checked that there is one.
    fn next_piece(&mut self) {
        self.passed += self.front.len();
        self.front = self.rest.pop().unwrap_or_default();
        self.at = 0;
    }

    /// The next `n` bytes as a rope. The caller has checked that they are there.
    fn rope(&mut self, n: usize) -> Chunks {
        let mut out = Chunks::new();
        let mut missing = n;
        while missing > 0 {
            if self.at == self.front.len() {
                self.next_piece();
            }
            let take = missing.min(self.front.len() - self.at);
            if take == self.front.len() {
                self.passed += take;
                out.push(std::mem::take(&mut self.front));
            } else {
                out.push(self.front.slice(self.at..self.at + take));
                self.at += take;
            }
            missing -= take;
        }
        out
    }

    /// The next `n` bytes in one piece, shared if they lie in one.
    fn piece(&mut self, n: usize) -> Read<Bytes> {
        if self.at == self.front.len() && !self.rest.is_empty() {
            self.next_piece();
        }
        if n <= self.front.len() - self.at {
            let out = self.front.slice(self.at..self.at + n);
            self.at += n;
            return Ok(out);
        }
        if n > self.remaining() {
            return Err(self.short(n as u64));
        }
        Ok(self.rope(n).into_contiguous())
    }

    /// A byte that is 0 or not.
    pub fn bool(&mut self) -> Read<bool> {
        self.fixed::<1>().map(|[byte]| byte != 0)
    }

    /// A signed byte.
    pub fn i8(&mut self) -> Read<i8> {
        self.fixed().map(i8::from_be_bytes)
    }

    /// Two bytes, signed.
    pub fn i16(&mut self) -> Read<i16> {
        self.fixed().map(i16::from_be_bytes)
    }

    /// An error code, which is noted among the [`Self::remarks`] unless it is 0.
    pub fn error_code(&mut self) -> Read<i16> {
        let code = self.i16()?;
        if code != 0 {
            self.tally.remarks.errors.push(code);
        }
        Ok(code)
    }

    /// A `throttle_time_ms`, which is noted among the [`Self::remarks`].
    pub fn throttle_time_ms(&mut self) -> Read<i32> {
        let ms = self.i32()?;
        if let Ok(ms @ 1..) = u64::try_from(ms) {
            self.tally.remarks.throttle = Duration::from_millis(ms);
        }
        Ok(ms)
    }

    /// The errors and the throttle time that were read so far.
    pub const fn remarks(&self) -> &Remarks {
        &self.tally.remarks
    }

    /// Two bytes, unsigned.
    pub fn u16(&mut self) -> Read<u16> {
        self.fixed().map(u16::from_be_bytes)
    }

    /// Four bytes, signed.
    pub fn i32(&mut self) -> Read<i32> {
        self.fixed().map(i32::from_be_bytes)
    }

    /// Four bytes, unsigned.
    pub fn u32(&mut self) -> Read<u32> {
        self.fixed().map(u32::from_be_bytes)
    }

    /// Eight bytes, signed.
    pub fn i64(&mut self) -> Read<i64> {
        self.fixed().map(i64::from_be_bytes)
    }

    /// Eight bytes, IEEE 754.
    pub fn f64(&mut self) -> Read<f64> {
        self.fixed().map(f64::from_be_bytes)
    }

    /// Sixteen bytes.
    pub fn uuid(&mut self) -> Read<Uuid> {
        self.fixed().map(Uuid)
    }

    /// An unsigned variable-length integer.
    #[inline]
    pub fn uvarint(&mut self) -> Read<u32> {
        if let Some(byte @ ..0x80) = self.front.get(self.at) {
            self.at += 1;
            return Ok(u32::from(*byte));
        }
        self.long_uvarint()
    }

    #[inline(never)]
    fn long_uvarint(&mut self) -> Read<u32> {
        match varint::read_u32(&self.front[self.at..]) {
            Ok((value, size)) => {
                self.at += size;
                Ok(value)
            }
            Err(varint::VarintError::TooLong) => Err(self.error(DecodeProblem::Varint)),
            Err(varint::VarintError::Short) => self.uvarint_across(),
        }
    }

    /// A zigzag variable-length integer of 32 bits.
    pub fn varint(&mut self) -> Read<i32> {
        self.uvarint().map(varint::unzigzag32)
    }

    /// A zigzag variable-length integer of 64 bits.
    pub fn varlong(&mut self) -> Read<i64> {
        if let Ok((value, size)) = varint::read_i64(&self.front[self.at..]) {
            self.at += size;
            return Ok(value);
        }
        let mut value = 0u64;
        for index in 0..10 {
            let [byte] = self.fixed::<1>()?;
            value |= u64::from(byte & 0x7f) << (7 * index);
            if byte & 0x80 == 0 {
                return Ok(varint::unzigzag64(value));
            }
        }
        Err(self.error(DecodeProblem::Varint))
    }

    /// The next `n` bytes in one piece: shared if they lie in one, else a copy.
    pub fn take(&mut self, n: usize) -> Read<Bytes> {
        self.piece(n)
    }

    #[cold]
    fn uvarint_across(&mut self) -> Read<u32> {
        let mut value = 0u32;
        for index in 0..5 {
            let [byte] = self.fixed::<1>()?;
            value |= u32::from(byte & 0x7f) << (7 * index);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(self.error(DecodeProblem::Varint))
    }

    /// A length or count, which is at most the number of remaining bytes; `None` is null.
    #[inline]
    fn length(&mut self, flexible: bool, short_form: bool) -> Read<Option<usize>> {
        let length = if flexible {
            i64::from(self.uvarint()?) - 1
        } else if short_form {
            i64::from(self.i16()?)
        } else {
            i64::from(self.i32()?)
        };
        match length {
            -1 => Ok(None),
            _ if length < 0 => Err(self.error(DecodeProblem::Length(length))),
            _ if length as u64 > self.remaining() as u64 => Err(self.short(length as u64)),
            _ => Ok(Some(length as usize)),
        }
    }

    fn or_null<T>(&self, value: Option<T>, nullable: bool) -> Read<Option<T>> {
        if value.is_none() && !nullable { Err(self.error(DecodeProblem::Null)) } else { Ok(value) }
    }

    fn never_null<T>(&self, value: Option<T>) -> Read<T> {
        value.ok_or_else(|| self.error(DecodeProblem::Null))
    }

    /// A string.
    pub fn string(&mut self, flexible: bool) -> Read<Str> {
        let value = self.nullable_string(flexible, true)?;
        self.never_null(value)
    }

    /// A string or null.
    pub fn nullable_string(&mut self, flexible: bool, nullable: bool) -> Read<Option<Str>> {
        let Some(length) = self.length(flexible, true)? else { return self.or_null(None, nullable) };
        if length > i16::MAX as usize {
            return Err(self.error(DecodeProblem::Length(length as i64)));
        }
        if length == 0 {
            return Ok(Some(Str::EMPTY));
        }
        let bytes = self.piece(length)?;
        Str::from_utf8(bytes).map(Some).map_err(|_| self.error(DecodeProblem::Utf8))
    }

    /// A byte array.
    pub fn bytes(&mut self, flexible: bool) -> Read<Bytes> {
        let value = self.nullable_bytes(flexible, true)?;
        self.never_null(value)
    }

    /// A byte array or null.
    pub fn nullable_bytes(&mut self, flexible: bool, nullable: bool) -> Read<Option<Bytes>> {
        let Some(length) = self.length(flexible, false)? else { return self.or_null(None, nullable) };
        self.piece(length).map(Some)
    }

    /// Record batches, or null.
    pub fn nullable_records(&mut self, flexible: bool, nullable: bool) -> Read<Option<Chunks>> {
        let Some(length) = self.length(flexible, false)? else { return self.or_null(None, nullable) };
        self.tally.record_bytes += length;
        Ok(Some(self.rope(length)))
    }

    /// An array.
    pub fn array<T>(&mut self, flexible: bool, element: impl FnMut(&mut Self) -> Read<T>) -> Read<Vec<T>> {
        let count = self.array_length(flexible, false, size_of::<T>())?;
        self.elements(count.unwrap_or(0), element)
    }

    /// An array or null. An element has at least one byte, so a count above the number of remaining bytes is an error
    /// at once.
    pub(crate) fn nullable_array<T>(
        &mut self,
        flexible: bool,
        nullable: bool,
        element: impl FnMut(&mut Self) -> Read<T>,
    ) -> Read<Option<Vec<T>>> {
        let Some(count) = self.array_length(flexible, nullable, size_of::<T>())? else { return Ok(None) };
        self.elements(count, element).map(Some)
    }

    /// The part of reading an array that need not be compiled for each of the hundreds of element types.
    #[inline(never)]
    fn array_length(&mut self, flexible: bool, nullable: bool, element_size: usize) -> Read<Option<usize>> {
        let Some(count) = self.length(flexible, false)? else { return self.or_null(None, nullable) };
        self.afford(count, element_size)?;
        Ok(Some(count))
    }

    fn elements<T>(&mut self, count: usize, mut element: impl FnMut(&mut Self) -> Read<T>) -> Read<Vec<T>> {
        let mut out = Vec::with_capacity(count.min(affordable(self.remaining(), size_of::<T>())));
        for _ in 0..count {
            out.push(element(self)?);
        }
        Ok(out)
    }

    #[inline]
    fn afford(&mut self, count: usize, element_size: usize) -> Read<()> {
        self.tally.entries += count;
        match self.memory.checked_sub(count.saturating_mul(element_size)) {
            Some(left) if self.tally.entries <= self.tally.entries_max => self.memory = left,
            _ => return Err(self.error(DecodeProblem::Memory)),
        }
        Ok(())
    }

    /// A struct or null, which a byte tells: null is 0 in tagged fields and -1 elsewhere.
    pub fn nullable_struct<T>(
        &mut self,
        tagged: bool,
        nullable: bool,
        read: impl FnOnce(&mut Self) -> Read<T>,
    ) -> Read<Option<T>> {
        let mark = self.i8()?;
        if mark < 0 || (tagged && mark == 0) {
            return self.or_null(None, nullable);
        }
        read(self).map(Some)
    }

    /// How many tagged fields follow.
    #[inline]
    pub fn tag_count(&mut self) -> Read<u32> {
        let count = self.uvarint()?;
        if count > 0 && u64::from(count) * 2 > self.remaining() as u64 {
            return Err(self.short(u64::from(count) * 2));
        }
        Ok(count)
    }

    /// The next tagged field: its tag, and the position of its end.
    pub fn tag(&mut self) -> Read<(u32, usize)> {
        let tag = self.uvarint()?;
        let size = self.uvarint()?;
        if u64::from(size) > self.remaining() as u64 {
            return Err(self.short(u64::from(size)));
        }
        Ok((tag, self.position() + size as usize))
    }

    /// Returns an error unless the tagged field ends here.
    pub(crate) fn tag_end(&self, end: usize) -> Read<()> {
        if self.position() == end { Ok(()) } else { Err(self.error(DecodeProblem::TagSize)) }
    }

    /// Reads the tagged fields of a struct whose schema defines none.
    #[inline(never)]
    pub(crate) fn only_unknown_tags(&mut self, fields: &mut Vec<RawTaggedField>) -> Read<()> {
        for _ in 0..self.tag_count()? {
            let (tag, end) = self.tag()?;
            fields.push(self.unknown_tag(tag, end)?);
        }
        Ok(())
    }

    /// Keeps an unknown tagged field unchanged.
    pub fn unknown_tag(&mut self, tag: u32, end: usize) -> Read<RawTaggedField> {
        self.afford(1, size_of::<RawTaggedField>())?;
        let data = self.piece(end - self.position())?;
        Ok(RawTaggedField { tag, data })
    }
}

/// For how many elements memory is reserved before any is read. A wrong count can cost as much memory as the bytes that
/// came with it, or one page.
#[inline]
fn affordable(remaining: usize, element_size: usize) -> usize {
    remaining.max(4096) / element_size.max(1)
}

/// The most memory that the elements of all arrays in `len` bytes may take. Kafka's own messages take less than eight
/// times their bytes.
const fn memory_max(len: usize) -> usize {
    len.saturating_mul(16).saturating_add(64 << 10)
}

impl From<Chunks> for Decoder {
    fn from(input: Chunks) -> Self {
        Self::new(input)
    }
}

impl From<Bytes> for Decoder {
    fn from(input: Bytes) -> Self {
        Self { memory: memory_max(input.len()), front: input, ..Self::new(Chunks::new()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_allocate_at_most_their_bytes_or_a_page() {
        for remaining in [0, 20, 5000, 100 << 20] {
            assert!(affordable(remaining, 300) * 300 <= remaining.max(4096));
            assert!(affordable(remaining, 0) <= remaining.max(4096));
        }
    }

    #[test]
    fn values_can_lie_across_pieces() {
        let bytes: Vec<u8> = (0..40).collect();
        let mut input = Decoder::new(bytes.chunks(3).map(Bytes::copy_from_slice).collect());
        assert_eq!(input.i32(), Ok(0x0001_0203));
        assert_eq!(input.peek::<3>(), Some([4, 5, 6]));
        assert_eq!(input.take(5).map(|piece| piece.to_vec()), Ok(vec![4, 5, 6, 7, 8]));
        assert_eq!((input.position(), input.remaining()), (9, 31));
        assert_eq!(input.take_rest().to_vec(), bytes[9..]);
        assert_eq!((input.position(), input.remaining(), input.peek::<1>()), (40, 0, None));
        assert!(input.i8().is_err());
    }
}
