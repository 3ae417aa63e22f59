//! A CBOR item as an owned tree, for readers that do not know its type.

use super::{CborError, CborReader, CborWriter, DEPTH_MAX};

/// Maximum number of bytes that are shown of a byte string that contains text.
const TEXT_BYTES_SHOWN: usize = 1024;

/// A decoded item. It is used for display, unknown record kinds, structured bodies and tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    /// Major type 0.
    Uint(u64),
    /// Major type 1; the value is `-1 - n`.
    Negative(u64),
    /// Major type 2.
    Bytes(Vec<u8>),
    /// Major type 3.
    Text(String),
    /// Major type 4.
    Array(Vec<Item>),
    /// Major type 5, in canonical key order.
    Map(Vec<(Item, Item)>),
    /// `true` or `false`.
    Bool(bool),
    /// `null`.
    Null,
    /// A 32-bit float's bits.
    F32(u32),
    /// A 64-bit float's bits.
    F64(u64),
}

impl Item {
    /// Decodes exactly one canonical item.
    ///
    /// # Errors
    /// The bytes are not exactly one canonical item.
    pub fn decode(bytes: &[u8]) -> Result<Self, CborError> {
        let mut reader = CborReader::new(bytes);
        let item = reader.item()?;
        reader.expect_end()?;
        Ok(item)
    }

    /// Appends the canonical encoding. Maps are sorted.
    pub fn encode(&self, w: &mut CborWriter) {
        match self {
            Self::Uint(n) => w.uint(*n),
            Self::Negative(n) => match i64::try_from(*n) {
                Ok(n) => w.int(!n),
                // Below the range of i64: encoded here, because the writer takes an i64. Only bytes
                // from other programs contain such a value.
                Err(_) => w.raw(&[&[0x3b], n.to_be_bytes().as_slice()].concat()),
            },
            Self::Bytes(b) => w.bytes(b),
            Self::Text(t) => w.text(t),
            Self::Array(items) => {
                w.array(items.len());
                items.iter().for_each(|item| item.encode(w));
            }
            Self::Map(pairs) => {
                let mut encoded: Vec<_> = pairs.iter().map(|(k, v)| (k.to_bytes(), v)).collect();
                encoded.sort_by(|a, b| a.0.cmp(&b.0));
                w.map(encoded.len());
                for (key, value) in encoded {
                    w.raw(&key);
                    value.encode(w);
                }
            }
            Self::Bool(b) => w.bool(*b),
            Self::Null => w.null(),
            Self::F32(bits) => w.f32_bits(*bits),
            Self::F64(bits) => w.f64_bits(*bits),
        }
    }

    /// Returns the canonical encoding.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut w = CborWriter::new();
        self.encode(&mut w);
        w.finish()
    }

    /// Returns the value under a text key, if this item is a map that contains the key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Item> {
        match self {
            Self::Map(pairs) => pairs
                .iter()
                .find(|(k, _)| matches!(k, Self::Text(t) if t == key))
                .map(|(_, v)| v),
            _ => None,
        }
    }

    /// Returns the text, if this item is a text.
    #[must_use]
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Converts a JSON value to an item. Structured bodies (deployments, ends) are written this
    /// way. Numbers that are not 64-bit integers become text, because bodies contain no floats.
    #[must_use]
    pub fn from_json(json: &serde_json::Value) -> Self {
        use serde_json::Value as J;
        match json {
            J::Null => Self::Null,
            J::Bool(b) => Self::Bool(*b),
            J::Number(n) => match (n.as_u64(), n.as_i64()) {
                (Some(n), _) => Self::Uint(n),
                (None, Some(n)) => Self::Negative(!n.cast_unsigned()),
                (None, None) => Self::Text(n.to_string()),
            },
            J::String(s) => Self::Text(s.clone()),
            J::Array(items) => Self::Array(items.iter().map(Self::from_json).collect()),
            J::Object(map) => Self::Map(
                map.iter()
                    .map(|(k, v)| (Self::Text(k.clone()), Self::from_json(v)))
                    .collect(),
            ),
        }
    }

    /// Converts the item to JSON for display. Bytes become `{"bytes": n, "text": the first KiB}` if
    /// they are plain text, else `{"bytes": n, "hex": the first 64}`. Floats become numbers, or
    /// their bits in hex.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        use serde_json::{Value as J, json};
        match self {
            Self::Uint(n) => json!(n),
            Self::Negative(n) => {
                i64::try_from(*n).map_or_else(|_| json!(format!("-1-{n}")), |n| json!(-1 - n))
            }
            Self::Bytes(b) => match plain_text(b) {
                Some(text) => json!({ "bytes": b.len(), "text": text }),
                None => {
                    json!({ "bytes": b.len(), "hex": crate::ids::hex(b.get(..64).unwrap_or(b)) })
                }
            },
            Self::Text(t) => json!(t),
            Self::Array(items) => J::Array(items.iter().map(Self::to_json).collect()),
            Self::Map(pairs) => J::Object(
                pairs
                    .iter()
                    .map(|(k, v)| (k.to_json_key(), v.to_json()))
                    .collect(),
            ),
            Self::Bool(b) => json!(b),
            Self::Null => J::Null,
            Self::F32(bits) => float_json(
                f64::from(f32::from_bits(*bits)),
                format!("f32:0x{bits:08x}"),
            ),
            Self::F64(bits) => float_json(f64::from_bits(*bits), format!("f64:0x{bits:016x}")),
        }
    }

    /// Converts the item to the name of a JSON field. A list or a map becomes the text of its JSON.
    /// If that JSON would itself contain such names, the result is the encoding in hex, because
    /// escaped text within escaped text doubles in size with each level.
    #[must_use]
    pub fn to_json_key(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            _ if self.has_compound_keys() => format!("cbor:{}", crate::ids::hex(&self.to_bytes())),
            _ => self.to_json().to_string(),
        }
    }

    /// True if the item contains a map that has a list or a map as a key.
    fn has_compound_keys(&self) -> bool {
        match self {
            Self::Array(items) => items.iter().any(Self::has_compound_keys),
            Self::Map(pairs) => {
                let is_odd = |key: &Self| matches!(key, Self::Array(_) | Self::Map(_));
                pairs
                    .iter()
                    .any(|(key, value)| is_odd(key) || value.has_compound_keys())
            }
            _ => false,
        }
    }
}

/// Returns the beginning of a text. Returns `None` if the bytes are not text, or if the text
/// contains control characters other than line ends and tabs.
fn plain_text(bytes: &[u8]) -> Option<&str> {
    let text = core::str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.is_empty())?;
    if text
        .chars()
        .any(|c| c.is_control() && !matches!(c, '\n' | '\r' | '\t'))
    {
        return None;
    }
    text.get(..text.floor_char_boundary(TEXT_BYTES_SHOWN))
}

fn float_json(value: f64, bits: String) -> serde_json::Value {
    serde_json::Number::from_f64(value)
        .map_or(serde_json::Value::String(bits), serde_json::Value::Number)
}

impl CborReader<'_> {
    /// Reads an item of any type.
    ///
    /// # Errors
    /// The item is not canonical, has a type that this format does not use, or is nested too
    /// deeply.
    pub fn item(&mut self) -> Result<Item, CborError> {
        if self.depth == DEPTH_MAX {
            return Err(CborError::Deep { at: self.at });
        }
        self.depth += 1;
        let item = self.item_inner();
        self.depth -= 1;
        item
    }

    /// Moves behind the next item. Checks only its structure.
    ///
    /// # Errors
    /// The item ends early, or has a type that this format does not use.
    pub fn skip(&mut self) -> Result<(), CborError> {
        let mut left = 1_usize;
        while left > 0 {
            left -= 1;
            let initial = self.peek()?;
            match initial >> 5 {
                0 | 1 => drop(self.head()?),
                2 => drop(self.bytes()?),
                3 => {
                    let length = self.length(3, "a text")?;
                    self.take(length)?;
                }
                4 => left += self.array()?,
                5 => left += 2 * self.map()?,
                _ => drop(self.item()?),
            }
        }
        Ok(())
    }

    fn item_inner(&mut self) -> Result<Item, CborError> {
        let initial = self.peek()?;
        Ok(match initial >> 5 {
            0 => Item::Uint(self.uint()?),
            1 => Item::Negative(self.expect(1, "a negative integer")?),
            2 => Item::Bytes(self.bytes()?.to_vec()),
            3 => Item::Text(self.text()?.to_owned()),
            4 => {
                let len = self.array()?;
                Item::Array((0..len).map(|_| self.item()).collect::<Result<_, _>>()?)
            }
            5 => self.map_items()?,
            _ => match initial {
                0xf4 | 0xf5 => Item::Bool(self.bool()?),
                0xf6 => {
                    self.null()?;
                    Item::Null
                }
                0xfa => Item::F32(self.f32_bits()?),
                0xfb => Item::F64(self.f64_bits()?),
                _ => {
                    return Err(CborError::Unsupported {
                        at: self.at,
                        initial,
                    });
                }
            },
        })
    }

    fn map_items(&mut self) -> Result<Item, CborError> {
        let len = self.map()?;
        let mut pairs = Vec::new();
        let mut previous: Option<&[u8]> = None;
        for _ in 0..len {
            let start = self.at;
            let key = self.item()?;
            previous = Some(self.check_key_order(previous, start)?);
            pairs.push((key, self.item()?));
        }
        Ok(Item::Map(pairs))
    }
}
