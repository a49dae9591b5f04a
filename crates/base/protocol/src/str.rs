//! Immutable text that shares the buffer it was read from.
//!
//! Topic and client names are interned, up to 256 KiB per process. A request clones them about a hundred times, and
//! each clone of a reference-counted string costs two atomic operations.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Deref;
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

/// The most bytes of all interned texts, which are never freed.
const INTERNED_BYTES_MAX: usize = 1 << 18;

struct Interned {
    texts: BTreeSet<&'static str>,
    bytes: usize,
}

impl Interned {
    /// `None` if the text is new, and there is no room for it.
    fn of(&mut self, text: &str) -> Option<&'static str> {
        if let Some(known) = self.texts.get(text) {
            return Some(known);
        }
        self.bytes = Some(self.bytes + text.len()).filter(|bytes| *bytes <= INTERNED_BYTES_MAX)?;
        let text = Box::leak(Box::from(text));
        self.texts.insert(text);
        Some(text)
    }
}

/// Text from the wire. Clones are cheap, and the text shares the frame that it came in. Keep long-lived copies with
/// [`Str::detached`], because one topic name would otherwise keep a whole frame in memory.
#[derive(Clone, Eq, Default)]
pub struct Str {
    /// Invariant: valid UTF-8.
    bytes: Bytes,
}

impl Str {
    /// The empty string.
    pub const EMPTY: Self = Self { bytes: Bytes::new() };

    /// Text that lives as long as the program.
    pub const fn from_static(text: &'static str) -> Self {
        Self { bytes: Bytes::from_static(text.as_bytes()) }
    }

    /// Makes text from bytes, which must be UTF-8.
    pub fn from_utf8(bytes: Bytes) -> Result<Self, std::str::Utf8Error> {
        std::str::from_utf8(&bytes)?;
        Ok(Self { bytes })
    }

    /// A copy with a buffer of its own.
    #[must_use]
    pub fn detached(&self) -> Self {
        Self { bytes: Bytes::copy_from_slice(&self.bytes) }
    }

    /// Like [`Self::detached`], for a name that is cloned with every request. All who intern a name get one copy that
    /// lives as long as the program, so its clones count no references and are equal by their address.
    #[doc(hidden)]
    pub fn interned(text: &str) -> Self {
        static ALL: Mutex<Interned> = Mutex::new(Interned { texts: BTreeSet::new(), bytes: 0 });
        let interned = ALL.lock().unwrap_or_else(PoisonError::into_inner).of(text);
        interned.map_or_else(|| text.into(), Self::from_static)
    }

    /// The text.
    #[inline]
    #[expect(unsafe_code, reason = "a request reads some fifty texts, and each was checked when it was made")]
    pub fn as_str(&self) -> &str {
        // SAFETY: the invariant of `bytes`, which only the functions of this file set.
        unsafe { std::str::from_utf8_unchecked(&self.bytes) }
    }

    /// The bytes of the text, shared.
    pub fn as_bytes(&self) -> &Bytes {
        &self.bytes
    }
}

impl PartialEq for Str {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        let ours: &[u8] = &self.bytes;
        let theirs: &[u8] = &other.bytes;
        ours.len() == theirs.len() && (ours.as_ptr() == theirs.as_ptr() || ours == theirs)
    }
}

impl std::hash::Hash for Str {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.bytes.hash(state);
    }
}

// The order of the bytes. The keys of a map are mostly clones of one name, or differ in their first letter.
impl Ord for Str {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let ours: &[u8] = &self.bytes;
        let theirs: &[u8] = &other.bytes;
        if std::ptr::eq(ours, theirs) {
            return Ordering::Equal;
        }
        ours.first().cmp(&theirs.first()).then_with(|| ours.cmp(theirs))
    }
}

impl PartialOrd for Str {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Deref for Str {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl Borrow<str> for Str {
    #[inline]
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl AsRef<str> for Str {
    #[inline]
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

impl From<&str> for Str {
    fn from(text: &str) -> Self {
        Self { bytes: Bytes::copy_from_slice(text.as_bytes()) }
    }
}

impl From<String> for Str {
    fn from(text: String) -> Self {
        Self { bytes: Bytes::from(text.into_bytes()) }
    }
}

impl PartialEq<str> for Str {
    #[inline]
    fn eq(&self, other: &str) -> bool {
        self.bytes == other.as_bytes()
    }
}

impl PartialEq<&str> for Str {
    #[inline]
    fn eq(&self, other: &&str) -> bool {
        self.bytes == other.as_bytes()
    }
}

impl fmt::Display for Str {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for Str {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interned_texts_are_shared_and_take_limited_memory() {
        let mut interned = Interned { texts: BTreeSet::new(), bytes: INTERNED_BYTES_MAX - 6 };
        let first = interned.of("orders").unwrap();
        assert_eq!(interned.of("a"), None);
        assert!(std::ptr::eq(first, interned.of(&String::from("orders")).unwrap()));
    }
}
