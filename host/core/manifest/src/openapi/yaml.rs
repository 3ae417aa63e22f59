//! Reads YAML as JSON.

use serde::de::value::EnumAccessDeserializer;
use serde::de::{Deserialize, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, Visitor};
use serde_json::Value as Json;
use serde_norway::Value;
use std::fmt;

pub(crate) fn parse(text: &str) -> Result<Json, Box<dyn std::error::Error>> {
    let Lenient(mut yaml) = serde_norway::from_str(text)?;
    yaml.apply_merge()?;
    Ok(serde_json::to_value(yaml)?)
}

/// A value in which an integer beyond 64 bits becomes a float, as in JSON. The library's own type refuses the whole file for it, and
/// generators in JavaScript write the bounds of `int64` in this way.
struct Lenient(Value);

impl<'de> Deserialize<'de> for Lenient {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LenientVisitor).map(Self)
    }
}

struct LenientVisitor;

macro_rules! scalars {
    ($($visit:ident($value:ident: $type:ty) => $converted:expr),*) => {$(
        fn $visit<E: Error>(self, $value: $type) -> Result<Value, E> {
            Ok(Value::from($converted))
        }
    )*};
}

#[expect(clippy::cast_precision_loss, reason = "no JSON number has more digits")]
impl<'de> Visitor<'de> for LenientVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any YAML value")
    }

    scalars! {
        visit_bool(value: bool) => value,
        visit_i64(value: i64) => value,
        visit_u64(value: u64) => value,
        visit_f64(value: f64) => value,
        visit_str(value: &str) => value,
        visit_i128(value: i128) => value as f64,
        visit_u128(value: u128) => value as f64
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let next = || items.next_element().transpose();
        std::iter::from_fn(next)
            .map(|item| item.map(|Lenient(item)| item))
            .collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Value, A::Error> {
        let mut mapping = serde_norway::Mapping::new();
        while let Some((Lenient(key), Lenient(value))) = fields.next_entry()? {
            if mapping.contains_key(&key) {
                let key = serde_json::to_string(&key).map_err(Error::custom)?;
                return Err(Error::custom(format!("the key {key} occurs twice")));
            }
            mapping.insert(key, value);
        }
        Ok(Value::Mapping(mapping))
    }

    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Value, A::Error> {
        Value::deserialize(EnumAccessDeserializer::new(tagged))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn numbers_of_any_size_and_merges_are_read() {
        let text = "a: &a { min: -9223372036854776000, max: 18446744073709552000 }\n200: { <<: *a, max: [1, ~, x, true] }";
        let (min, max) = (-(2f64.powi(63)), 2f64.powi(64));
        let expected = json!({ "a": { "min": min, "max": max }, "200": { "min": min, "max": [1, null, "x", true] } });
        assert_eq!(super::parse(text).unwrap(), expected);
        assert!(super::parse("a: 1\na: 2").is_err());
    }
}
