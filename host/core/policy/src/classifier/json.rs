//! Reads JSON that has only one meaning.

use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value as Json};
use std::fmt;

/// Programs on serde_json, Manes among them, read an object with such a key as the JSON in its text.
const UNWRAPPED_KEYS: &str = "$serde_json::private::";

/// JSON without duplicate keys. Of two equal keys, some programs read the first one, and others the last one.
pub(super) struct UniqueJson(pub(super) Json);

/// True for JSON that all programs read alike.
#[must_use]
pub fn is_unambiguous(json: &str) -> bool {
    serde_json::from_str::<UniqueJson>(json).is_ok()
}

/// Data that is not clear JSON counts as a text, which has no fields.
pub(crate) fn json_or_text(data: &[u8]) -> Json {
    let json = serde_json::from_slice::<UniqueJson>(data);
    json.map_or_else(|_| String::from_utf8_lossy(data).into(), |json| json.0)
}

impl<'de> Deserialize<'de> for UniqueJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(UniqueJsonVisitor)
    }
}

struct UniqueJsonVisitor;

impl<'de> Visitor<'de> for UniqueJsonVisitor {
    type Value = UniqueJson;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON without duplicate keys")
    }

    fn visit_unit<E>(self) -> Result<UniqueJson, E> {
        Ok(UniqueJson(Json::Null))
    }

    fn visit_bool<E>(self, value: bool) -> Result<UniqueJson, E> {
        Ok(UniqueJson(value.into()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<UniqueJson, E> {
        Ok(UniqueJson(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<UniqueJson, E> {
        Ok(UniqueJson(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<UniqueJson, E> {
        Ok(UniqueJson(value.into()))
    }

    fn visit_str<E>(self, value: &str) -> Result<UniqueJson, E> {
        Ok(UniqueJson(value.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<UniqueJson, A::Error> {
        let mut list = Vec::new();
        while let Some(UniqueJson(item)) = items.next_element()? {
            list.push(item);
        }
        Ok(UniqueJson(Json::Array(list)))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<UniqueJson, A::Error> {
        let mut object = Map::new();
        while let Some((name, UniqueJson(value))) = fields.next_entry::<String, _>()? {
            if name.starts_with(UNWRAPPED_KEYS) {
                return Err(A::Error::custom("reserved key"));
            }
            if object.insert(name, value).is_some() {
                return Err(A::Error::custom("duplicate key"));
            }
        }
        Ok(UniqueJson(Json::Object(object)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_that_serde_json_would_unwrap_is_ambiguous() {
        assert!(is_unambiguous(
            r#"{"$ref":"$serde_json::private::RawValue"}"#
        ));
        for json in [
            r#"{"$serde_json::private::RawValue":"{\"force\":true}"}"#,
            r#"{"items":[{"\u0024serde_json::private::Number":"500"}]}"#,
        ] {
            assert!(!is_unambiguous(json), "{json}");
            assert_eq!(json_or_text(json.as_bytes()), json);
        }
    }
}
