//! A writer and a reader for deterministic CBOR (RFC 8949 §4.2.1).
//!
//! Everything that is hashed in Manes is CBOR, so one value must have one encoding: shortest
//! integers, definite lengths, map keys sorted by their encoded bytes, no duplicate keys, nothing
//! after the end. The reader refuses bytes that break a rule. It never repairs them, because a
//! repaired record would have another hash.
//!
//! One rule is specific to Manes, as RFC 8949 §4.2.2 allows: a float keeps the width of its type
//! and all its bits. So `f32`, `f64` and every NaN survive a round trip.

mod item;

pub use item::Item;

use thiserror::Error;

/// Maximum nesting that the reader accepts. WIT types cannot recurse, so real values stay far
/// below.
pub const DEPTH_MAX: usize = 64;

/// Why bytes are not the canonical encoding of a value. After an error, the position of the reader
/// is undefined.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CborError {
    /// The input ends inside an item.
    #[error("CBOR ends early at byte {at}")]
    Short {
        /// Offset of the item that could not be completed.
        at: usize,
    },
    /// The item is well-formed, but not in its shortest or sorted form.
    #[error("CBOR is not canonical at byte {at}: {why}")]
    NotCanonical {
        /// Offset of the offending item.
        at: usize,
        /// The broken rule.
        why: &'static str,
    },
    /// A kind of item that this format does not use (tags, indefinite lengths, other simple
    /// values).
    #[error("CBOR item 0x{initial:02x} at byte {at} is not used by this format")]
    Unsupported {
        /// Offset of the item.
        at: usize,
        /// Its initial byte.
        initial: u8,
    },
    /// Text that is not UTF-8.
    #[error("CBOR text at byte {at} is not UTF-8")]
    Utf8 {
        /// Offset of the text.
        at: usize,
    },
    /// The item has another type than the reader expected.
    #[error("expected {expected} at byte {at}")]
    Type {
        /// Offset of the item.
        at: usize,
        /// The expected type.
        expected: &'static str,
    },
    /// The nesting is deeper than [`DEPTH_MAX`].
    #[error("CBOR nests deeper than {DEPTH_MAX} at byte {at}")]
    Deep {
        /// Offset of the item.
        at: usize,
    },
    /// Bytes follow the item.
    #[error("{left} bytes follow the CBOR item")]
    Trailing {
        /// Number of these bytes.
        left: usize,
    },
}

/// Appends canonical items to a buffer. The caller provides correct lengths and sorts map keys.
#[derive(Debug, Default, Clone)]
pub struct CborWriter {
    out: Vec<u8>,
}

impl CborWriter {
    /// An empty writer.
    #[must_use]
    pub fn new() -> Self {
        // Growing from nothing would take five allocations for these bytes.
        Self::with_capacity(128)
    }

    /// An empty writer with room for `bytes`.
    #[must_use]
    pub fn with_capacity(bytes: usize) -> Self {
        Self {
            out: Vec::with_capacity(bytes),
        }
    }

    /// The bytes written so far.
    #[must_use]
    pub fn finish(self) -> Vec<u8> {
        self.out
    }

    /// How many bytes have been written.
    #[must_use]
    pub fn written(&self) -> usize {
        self.out.len()
    }

    #[inline]
    fn head(&mut self, major: u8, value: u64) {
        let major = major << 5;
        let be = value.to_be_bytes();
        match value {
            0..=23 => self.out.push(major | value.to_le_bytes()[0]),
            24..=0xff => self.out.extend([major | 24, be[7]]),
            0x100..=0xffff => self.out.extend([major | 25, be[6], be[7]]),
            0x1_0000..=0xffff_ffff => self.out.extend([major | 26, be[4], be[5], be[6], be[7]]),
            _ => {
                self.out.push(major | 27);
                self.out.extend(be);
            }
        }
    }

    /// Writes an unsigned integer.
    pub fn uint(&mut self, value: u64) {
        self.head(0, value);
    }

    /// Writes a signed integer.
    pub fn int(&mut self, value: i64) {
        if value < 0 {
            self.head(1, !value.cast_unsigned())
        } else {
            self.head(0, value.cast_unsigned())
        }
    }

    /// Writes a byte string.
    pub fn bytes(&mut self, value: &[u8]) {
        self.head(2, value.len() as u64);
        self.out.extend_from_slice(value);
    }

    /// Writes a text string.
    pub fn text(&mut self, value: &str) {
        self.head(3, value.len() as u64);
        self.out.extend_from_slice(value.as_bytes());
    }

    /// Writes the head of an array. The caller writes its `len` items next.
    pub fn array(&mut self, len: usize) {
        self.head(4, len as u64);
    }

    /// Writes the head of a map. The caller writes its `len` pairs next, in canonical key order.
    pub fn map(&mut self, len: usize) {
        self.head(5, len as u64);
    }

    /// Writes a boolean.
    pub fn bool(&mut self, value: bool) {
        self.out.push(if value { 0xf5 } else { 0xf4 });
    }

    /// Writes a null.
    pub fn null(&mut self) {
        self.out.push(0xf6);
    }

    /// Writes a 32-bit float from its bits. It is never shortened.
    pub fn f32_bits(&mut self, bits: u32) {
        self.out.push(0xfa);
        self.out.extend(bits.to_be_bytes());
    }

    /// Writes a 64-bit float from its bits. It is never shortened.
    pub fn f64_bits(&mut self, bits: u64) {
        self.out.push(0xfb);
        self.out.extend(bits.to_be_bytes());
    }

    /// Appends an item that is already encoded.
    pub fn raw(&mut self, encoded: &[u8]) {
        self.out.extend_from_slice(encoded);
    }
}

/// Reads canonical items one by one.
#[derive(Debug, Clone)]
pub struct CborReader<'a> {
    bytes: &'a [u8],
    at: usize,
    depth: usize,
}

impl<'a> CborReader<'a> {
    /// A reader at the start of `bytes`.
    #[must_use]
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self {
            bytes,
            at: 0,
            depth: 0,
        }
    }

    /// Offset of the next item.
    #[must_use]
    pub const fn position(&self) -> usize {
        self.at
    }

    /// Checks that the reader is at the end of its input.
    ///
    /// # Errors
    /// [`CborError::Trailing`] if bytes remain.
    pub const fn expect_end(&self) -> Result<(), CborError> {
        match self.bytes.len() - self.at {
            0 => Ok(()),
            left => Err(CborError::Trailing { left }),
        }
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], CborError> {
        let end = self
            .at
            .checked_add(len)
            .ok_or(CborError::Short { at: self.at })?;
        let slice = self
            .bytes
            .get(self.at..end)
            .ok_or(CborError::Short { at: self.at })?;
        self.at = end;
        Ok(slice)
    }

    fn big_endian(&mut self, width: usize) -> Result<u64, CborError> {
        Ok(self
            .take(width)?
            .iter()
            .fold(0, |acc, byte| acc << 8 | u64::from(*byte)))
    }

    /// Returns the initial byte of the next item without consuming it.
    ///
    /// # Errors
    /// [`CborError::Short`] at the end.
    pub fn peek(&self) -> Result<u8, CborError> {
        self.bytes
            .get(self.at)
            .copied()
            .ok_or(CborError::Short { at: self.at })
    }

    fn head(&mut self) -> Result<(u8, u64, usize), CborError> {
        let at = self.at;
        let initial = self.take(1)?.first().copied().unwrap_or_default();
        let major = initial >> 5;
        let info = initial & 0x1f;
        let (value, least) = match info {
            0..=23 => (u64::from(info), 0),
            24 => (self.big_endian(1)?, 24),
            25 => (self.big_endian(2)?, 0x100),
            26 => (self.big_endian(4)?, 0x1_0000),
            27 => (self.big_endian(8)?, 0x1_0000_0000),
            _ => return Err(CborError::Unsupported { at, initial }),
        };
        if value < least {
            return Err(CborError::NotCanonical {
                at,
                why: "an integer or length is not in its shortest form",
            });
        }
        Ok((major, value, at))
    }

    fn expect(&mut self, major: u8, expected: &'static str) -> Result<u64, CborError> {
        let (found, value, at) = self.head()?;
        if found == major {
            Ok(value)
        } else {
            Err(CborError::Type { at, expected })
        }
    }

    /// Reads an unsigned integer.
    ///
    /// # Errors
    /// The next item has another type or is not canonical.
    pub fn uint(&mut self) -> Result<u64, CborError> {
        self.expect(0, "an unsigned integer")
    }

    /// Reads a signed integer.
    ///
    /// # Errors
    /// The next item has another type, is out of range or is not canonical.
    pub fn int(&mut self) -> Result<i64, CborError> {
        let (major, value, at) = self.head()?;
        let wrong = CborError::Type {
            at,
            expected: "a signed 64-bit integer",
        };
        let value = i64::try_from(value).map_err(|_| wrong.clone())?;
        match major {
            0 => Ok(value),
            1 => Ok(!value),
            _ => Err(wrong),
        }
    }

    fn length(&mut self, major: u8, expected: &'static str) -> Result<usize, CborError> {
        let at = self.at;
        let len = self.expect(major, expected)?;
        // Each item takes at least one byte. So a length beyond the end of the input is refused
        // before anything is allocated.
        usize::try_from(len)
            .ok()
            .filter(|len| *len <= self.bytes.len() - self.at)
            .ok_or(CborError::Short { at })
    }

    /// Reads a byte string.
    ///
    /// # Errors
    /// The next item has another type or is not canonical.
    pub fn bytes(&mut self) -> Result<&'a [u8], CborError> {
        let len = self.length(2, "a byte string")?;
        self.take(len)
    }

    /// Reads a byte string of exactly `N` bytes.
    ///
    /// # Errors
    /// The next item has another type or length, or is not canonical.
    pub fn fixed<const N: usize>(&mut self) -> Result<[u8; N], CborError> {
        let at = self.at;
        self.bytes()?.try_into().map_err(|_| CborError::Type {
            at,
            expected: "a byte string of another length",
        })
    }

    /// Reads a text string.
    ///
    /// # Errors
    /// The next item has another type, is not UTF-8 or is not canonical.
    pub fn text(&mut self) -> Result<&'a str, CborError> {
        let at = self.at;
        let len = self.length(3, "text")?;
        std::str::from_utf8(self.take(len)?).map_err(|_| CborError::Utf8 { at })
    }

    /// Reads the head of an array, and returns the number of its items.
    ///
    /// # Errors
    /// The next item has another type or is not canonical.
    pub fn array(&mut self) -> Result<usize, CborError> {
        self.length(4, "an array")
    }

    /// Reads the head of a map, and returns the number of its pairs. Call [`CborReader::check_key_order`]
    /// after each key.
    ///
    /// # Errors
    /// The next item has another type or is not canonical.
    pub fn map(&mut self) -> Result<usize, CborError> {
        self.length(5, "a map")
    }

    /// The encoded bytes between `start` and the reader's position.
    #[must_use]
    pub fn bytes_since(&self, start: usize) -> &'a [u8] {
        self.bytes.get(start..self.at).unwrap_or_default()
    }

    /// Checks that the key that was just read sorts strictly after `previous`. `start` is the
    /// offset of the key. Returns the encoded key.
    ///
    /// # Errors
    /// [`CborError::NotCanonical`] if the keys are out of order or equal.
    pub fn check_key_order(
        &self,
        previous: Option<&[u8]>,
        start: usize,
    ) -> Result<&'a [u8], CborError> {
        let key = self.bytes_since(start);
        match previous {
            Some(previous) if previous >= key => Err(CborError::NotCanonical {
                at: start,
                why: "map keys are not sorted or not unique",
            }),
            Some(_) | None => Ok(key),
        }
    }

    /// Reads a boolean.
    ///
    /// # Errors
    /// The next item has another type.
    pub fn bool(&mut self) -> Result<bool, CborError> {
        let at = self.at;
        match self.take(1)? {
            [0xf5] => Ok(true),
            [0xf4] => Ok(false),
            _ => Err(CborError::Type {
                at,
                expected: "a boolean",
            }),
        }
    }

    /// Reads a null if it is the next item. Returns whether it was.
    ///
    /// # Errors
    /// [`CborError::Short`] at the end.
    pub fn null(&mut self) -> Result<bool, CborError> {
        let is_null = self.peek()? == 0xf6;
        self.at += usize::from(is_null);
        Ok(is_null)
    }

    fn float(
        &mut self,
        initial: u8,
        width: usize,
        expected: &'static str,
    ) -> Result<u64, CborError> {
        let at = self.at;
        if self.take(1)? != [initial] {
            return Err(CborError::Type { at, expected });
        }
        self.big_endian(width)
    }

    /// Reads a 32-bit float, and returns its bits.
    ///
    /// # Errors
    /// The next item has another type.
    pub fn f32_bits(&mut self) -> Result<u32, CborError> {
        let at = self.at;
        let bits = self.float(0xfa, 4, "a 32-bit float")?;
        u32::try_from(bits).map_err(|_| CborError::Type {
            at,
            expected: "a 32-bit float",
        })
    }

    /// Reads a 64-bit float, and returns its bits.
    ///
    /// # Errors
    /// The next item has another type.
    pub fn f64_bits(&mut self) -> Result<u64, CborError> {
        self.float(0xfb, 8, "a 64-bit float")
    }
}

/// Compares two text keys by their encoded bytes. The encoding begins with the length, so the
/// shorter key comes first.
#[must_use]
pub fn compare_keys(a: &str, b: &str) -> std::cmp::Ordering {
    a.len()
        .cmp(&b.len())
        .then_with(|| a.as_bytes().cmp(b.as_bytes()))
}
