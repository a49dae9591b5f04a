//! Writes values into a rope of bytes.
//!
//! Small values are gathered in one buffer. Large byte arrays and records become pieces of their own, which the caller
//! shares.

use bytes::{Bytes, BytesMut};

use super::error::EncodeError;
use super::tagged::RawTaggedField;
use super::varint;
use crate::chunks::Chunks;
use crate::ids::Uuid;
use crate::spare;
use crate::str::Str;

/// Byte arrays of at least this size are shared instead of copied.
const SHARED_FROM: usize = 512;

/// The largest length of a string.
const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// Builds a rope of bytes.
#[derive(Debug, Default)]
pub struct Encoder {
    out: Chunks,
    buffer: BytesMut,
    field: &'static str,
    /// Whether strings that are too long are cut.
    cuts: bool,
    /// The code that replaces every error code. Values that the version cannot express are then left out or emptied.
    refusal: Option<i16>,
    /// Whether `buffer` is the rest of a block that the next frame goes on with.
    shares_block: bool,
}

type Written = Result<(), EncodeError>;

impl Encoder {
    /// An encoder without any bytes yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// An encoder for a frame. Frames are small and short-lived, so many of them share one block of memory.
    #[inline]
    pub fn for_frame() -> Self {
        Self { buffer: spare::buffer(), shares_block: true, ..Self::default() }
    }

    /// An encoder for a response whose message for people may be too long, because it repeats the request: the message
    /// is cut.
    pub fn cutting() -> Self {
        Self { cuts: true, ..Self::default() }
    }

    /// An encoder for a response that its version cannot express. Every error code in it becomes `code`, and values
    /// that cannot be expressed are left out, emptied or cut, so that the client gets an error instead of no response.
    pub fn refusing(code: i16) -> Self {
        Self { refusal: Some(code), ..Self::cutting() }
    }

    /// The number of bytes written so far.
    pub fn len(&self) -> usize {
        self.out.len() + self.buffer.len()
    }

    /// Whether nothing is written yet.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The bytes that were written.
    pub fn finish(mut self) -> Chunks {
        if self.shares_block {
            self.out.push(self.buffer.split().freeze());
            spare::keep_buffer(self.buffer);
        } else {
            self.out.push(self.buffer.freeze());
        }
        self.out
    }

    /// The bytes that `write` puts into the block of memory that frames share.
    #[inline]
    pub fn piece_of_frame(write: impl FnOnce(&mut BytesMut)) -> Bytes {
        let mut buffer = spare::buffer();
        write(&mut buffer);
        let piece = buffer.split().freeze();
        spare::keep_buffer(buffer);
        piece
    }

    /// Adds bytes without copying them.
    pub fn share(&mut self, bytes: Bytes) {
        if bytes.len() < SHARED_FROM {
            self.buffer.extend_from_slice(&bytes);
        } else {
            self.push(bytes);
        }
    }

    /// Adds bytes as a piece of their own.
    fn push(&mut self, bytes: Bytes) {
        if !self.buffer.is_empty() {
            self.out.push(self.buffer.split().freeze());
        }
        self.out.push(bytes);
    }

    /// Adds a rope without copying its large pieces.
    pub fn share_rope(&mut self, rope: Chunks) {
        for piece in rope {
            self.share(piece);
        }
    }

    /// Sets the field that is written next, for errors.
    #[inline]
    pub fn at(&mut self, field: &'static str) {
        self.field = field;
    }

    /// Reports that a field is set that the version does not have.
    #[cold]
    pub fn absent(&self, version: i16) -> Written {
        if self.refusal.is_some() { Ok(()) } else { Err(EncodeError::Absent { field: self.field, version }) }
    }

    /// An error code.
    pub fn error_code(&mut self, value: i16) {
        self.i16(self.refusal.unwrap_or(value));
    }

    /// A byte that is 0 or 1.
    pub fn bool(&mut self, value: bool) {
        self.i8(value.into());
    }

    /// A signed byte.
    pub fn i8(&mut self, value: i8) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Two bytes, signed.
    pub fn i16(&mut self, value: i16) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Two bytes, unsigned.
    pub fn u16(&mut self, value: u16) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Four bytes, signed.
    pub fn i32(&mut self, value: i32) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Four bytes, unsigned.
    pub fn u32(&mut self, value: u32) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Eight bytes, signed.
    pub fn i64(&mut self, value: i64) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Eight bytes, IEEE 754.
    pub fn f64(&mut self, value: f64) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Sixteen bytes.
    pub fn uuid(&mut self, value: Uuid) {
        self.buffer.extend_from_slice(&value.0);
    }

    /// An unsigned variable-length integer.
    #[inline]
    pub fn uvarint(&mut self, value: u32) {
        match i8::try_from(value) {
            Ok(small) => self.i8(small),
            Err(_) => varint::put_u32(&mut self.buffer, value),
        }
    }

    /// A zigzag variable-length integer of 32 bits.
    pub fn varint(&mut self, value: i32) {
        varint::put_i32(&mut self.buffer, value);
    }

    /// A zigzag variable-length integer of 64 bits.
    pub fn varlong(&mut self, value: i64) {
        varint::put_i64(&mut self.buffer, value);
    }

    /// A length, a count, or null.
    #[inline(never)]
    fn length(&mut self, flexible: bool, short_form: bool, length: Option<usize>) -> Written {
        let limit = if short_form { STRING_BYTES_MAX } else { i32::MAX as usize - 1 };
        if let Some(length) = length.filter(|length| *length > limit) {
            return Err(EncodeError::TooLong { field: self.field, length });
        }
        match (flexible, short_form) {
            (true, _) => self.uvarint(length.map_or(0, |length| length as u32 + 1)),
            (false, true) => self.i16(length.map_or(-1, |length| length as i16)),
            (false, false) => self.i32(length.map_or(-1, |length| length as i32)),
        }
        Ok(())
    }

    fn null(&mut self, flexible: bool, short_form: bool, nullable: bool) -> Written {
        match (nullable, self.refusal) {
            (true, _) => self.length(flexible, short_form, None),
            (false, Some(_)) => self.length(flexible, short_form, Some(0)),
            (false, None) => Err(EncodeError::Null { field: self.field }),
        }
    }

    /// A string.
    pub fn string(&mut self, flexible: bool, value: &Str) -> Written {
        let mut text = value.as_str();
        if self.cuts {
            text = &text[..text.floor_char_boundary(STRING_BYTES_MAX)];
        }
        self.length(flexible, true, Some(text.len()))?;
        self.buffer.extend_from_slice(text.as_bytes());
        Ok(())
    }

    /// A string or null.
    pub fn nullable_string(&mut self, flexible: bool, nullable: bool, value: Option<&Str>) -> Written {
        match value {
            Some(value) => self.string(flexible, value),
            None => self.null(flexible, true, nullable),
        }
    }

    /// A byte array.
    pub fn bytes(&mut self, flexible: bool, value: &Bytes) -> Written {
        self.length(flexible, false, Some(value.len()))?;
        self.share(value.clone());
        Ok(())
    }

    /// A byte array or null.
    pub fn nullable_bytes(&mut self, flexible: bool, nullable: bool, value: Option<&Bytes>) -> Written {
        match value {
            Some(value) => self.bytes(flexible, value),
            None => self.null(flexible, false, nullable),
        }
    }

    /// Record batches, or null.
    pub fn nullable_records(&mut self, flexible: bool, nullable: bool, value: Option<&Chunks>) -> Written {
        match value {
            Some(value) => {
                self.length(flexible, false, Some(value.len()))?;
                if value.has_files() {
                    self.out.push(self.buffer.split().freeze());
                    self.out.append(value.clone());
                    return Ok(());
                }
                // Small pieces are shared too: a copy of a batch's own prefix would pin this buffer in the log of the
                // receiver.
                for piece in value.iter() {
                    self.push(piece.clone());
                }
                Ok(())
            }
            None => self.null(flexible, false, nullable),
        }
    }

    /// An array.
    pub fn array<T>(
        &mut self,
        flexible: bool,
        value: &[T],
        mut element: impl FnMut(&mut Self, &T) -> Written,
    ) -> Written {
        self.length(flexible, false, Some(value.len()))?;
        value.iter().try_for_each(|x| element(self, x))
    }

    /// An array or null.
    pub(crate) fn nullable_array<T>(
        &mut self,
        flexible: bool,
        nullable: bool,
        value: Option<&[T]>,
        element: impl FnMut(&mut Self, &T) -> Written,
    ) -> Written {
        match value {
            Some(value) => self.array(flexible, value, element),
            None => self.null(flexible, false, nullable),
        }
    }

    /// A struct or null, which a byte tells: null is 0 in tagged fields and -1 elsewhere.
    pub fn nullable_struct<T>(
        &mut self,
        tagged: bool,
        nullable: bool,
        value: Option<&T>,
        write: impl FnOnce(&mut Self, &T) -> Written,
    ) -> Written {
        match value {
            Some(value) => {
                self.i8(1);
                write(self, value)
            }
            None if nullable => {
                self.i8(if tagged { 0 } else { -1 });
                Ok(())
            }
            None => Err(EncodeError::Null { field: self.field }),
        }
    }

    /// How many tagged fields follow.
    #[inline(never)]
    pub fn tag_count(&mut self, count: usize) {
        self.uvarint(count as u32);
    }

    /// One tagged field, preceded by the size of what `write` writes.
    pub fn tagged(&mut self, tag: u32, write: impl FnOnce(&mut Self) -> Written) -> Written {
        self.uvarint(tag);
        // Most fields are so small that their size is one byte, which is filled in afterwards.
        self.i8(0);
        let at = self.len();
        let outer = self.field;
        write(self)?;
        self.field = outer;
        self.finish_tagged(at)
    }

    /// Fills in the size of the tagged field that begins at `at`.
    #[inline(never)]
    fn finish_tagged(&mut self, at: usize) -> Written {
        let size = self.len() - at;
        match self.buffer.len().checked_sub(size + 1) {
            Some(place) if size < 0x80 => self.buffer[place] = size as u8,
            _ => {
                self.out.push(self.buffer.split().freeze());
                let mut field = std::mem::take(&mut self.out);
                self.out = field.split_to(at - 1);
                field.advance(1);
                self.sized(field)?;
            }
        }
        Ok(())
    }

    fn raw(&mut self, tag: u32, data: Chunks) -> Written {
        self.uvarint(tag);
        self.sized(data)
    }

    /// The bytes of a tagged field, preceded by their size.
    fn sized(&mut self, data: Chunks) -> Written {
        if data.len() > i32::MAX as usize {
            return Err(EncodeError::TooLong { field: self.field, length: data.len() });
        }
        self.uvarint(data.len() as u32);
        self.share_rope(data);
        Ok(())
    }

    /// Writes the unknown tagged fields below `tag` and returns the others.
    pub(crate) fn unknown_tags_below<'a>(
        &mut self,
        fields: &'a [RawTaggedField],
        tag: u32,
    ) -> Result<&'a [RawTaggedField], EncodeError> {
        let cut = fields.partition_point(|field| field.tag < tag);
        if fields.get(cut).is_some_and(|field| field.tag == tag) {
            return Err(EncodeError::TagOrder { field: self.field });
        }
        self.unknown_tags(&fields[..cut])?;
        Ok(&fields[cut..])
    }

    /// Writes unknown tagged fields.
    #[inline]
    pub fn unknown_tags(&mut self, fields: &[RawTaggedField]) -> Written {
        if fields.is_empty() { Ok(()) } else { self.raw_fields(fields) }
    }

    #[cold]
    fn raw_fields(&mut self, fields: &[RawTaggedField]) -> Written {
        if !fields.is_sorted_by(|a, b| a.tag < b.tag) {
            return Err(EncodeError::TagOrder { field: self.field });
        }
        fields.iter().try_for_each(|field| self.raw(field.tag, field.data.clone().into()))
    }

    /// Returns an error if there are unknown tagged fields, for a version that has no place for them.
    pub(crate) fn no_unknown_tags(&mut self, fields: &[RawTaggedField], version: i16) -> Written {
        if fields.is_empty() { Ok(()) } else { Err(EncodeError::Absent { field: "unknown tagged fields", version }) }
    }
}
