//! Values as JSON, in the form that Rust programs and JSON schemas use.
//!
//! Records are objects, enums are text, and an option is its value or null. A case without payload is text,
//! and a case with payload is an object with one field. So a type with `#[derive(Serialize)]` has the same
//! JSON as the WIT type with the same names.

use super::{Shape, Value, ValueError};
use serde_json::{Map, Number, Value as Json, json};

impl Value {
    /// This value as JSON. Handles become text, and so do floats without a JSON form, as in `"inf"`.
    #[must_use]
    pub fn to_json(&self) -> Json {
        let list = |items: &[Self]| items.iter().map(Self::to_json).collect();
        let float =
            |value| Number::from_f64(value).map_or_else(|| json!(value.to_string()), Json::Number);
        match self {
            Self::Bool(v) => json!(v),
            Self::S8(v) => json!(v),
            Self::U8(v) => json!(v),
            Self::S16(v) => json!(v),
            Self::U16(v) => json!(v),
            Self::S32(v) => json!(v),
            Self::U32(v) => json!(v),
            Self::S64(v) => json!(v),
            Self::U64(v) => json!(v),
            Self::F32(bits) => float(f64::from(f32::from_bits(*bits))),
            Self::F64(bits) => float(f64::from_bits(*bits)),
            Self::Char(c) => json!(c),
            Self::String(text) | Self::Enum(text) => json!(text),
            Self::Bytes(bytes) => json!(bytes),
            Self::List(items) | Self::Tuple(items) => Json::Array(list(items)),
            Self::Record(fields) => fields
                .iter()
                .map(|(name, value)| (name.clone(), value.to_json()))
                .collect(),
            Self::Variant(case, payload) => case_json(case, payload.as_deref()),
            Self::Flags(names) => json!(names),
            Self::Option(value) => value.as_ref().map_or(Json::Null, |value| value.to_json()),
            Self::Result(Ok(value)) => case_json("ok", value.as_deref()),
            Self::Result(Err(value)) => case_json("err", value.as_deref()),
            Self::Handle(handle) => json!(handle.to_string()),
        }
    }

    /// Reads a value of the type `shape` from JSON. Fields that the type does not have are ignored, and
    /// missing options are none.
    ///
    /// # Errors
    /// The JSON does not have that type, or the type contains a handle.
    pub fn from_json(shape: &Shape, json: &Json) -> Result<Self, ValueError> {
        let wrong = || ValueError::Shape {
            expected: shape.to_string(),
        };
        let text = || json.as_str().map(str::to_owned).ok_or_else(wrong);
        let items = || json.as_array().ok_or_else(wrong);
        let inner = |shape: &Option<Box<Shape>>, json: Option<&Json>| match (shape, json) {
            (Some(shape), Some(json)) => Self::from_json(shape, json).map(|v| Some(Box::new(v))),
            (None, _) => Ok(None),
            (Some(_), None) => Err(wrong()),
        };
        macro_rules! integer {
            ($case:ident, $as:ident) => {
                Self::$case(
                    json.$as()
                        .and_then(|v| v.try_into().ok())
                        .ok_or_else(wrong)?,
                )
            };
        }
        Ok(match shape {
            Shape::Bool => Self::Bool(json.as_bool().ok_or_else(wrong)?),
            Shape::S8 => integer!(S8, as_i64),
            Shape::U8 => integer!(U8, as_u64),
            Shape::S16 => integer!(S16, as_i64),
            Shape::U16 => integer!(U16, as_u64),
            Shape::S32 => integer!(S32, as_i64),
            Shape::U32 => integer!(U32, as_u64),
            Shape::S64 => integer!(S64, as_i64),
            Shape::U64 => integer!(U64, as_u64),
            Shape::F32 => {
                #[expect(clippy::cast_possible_truncation, reason = "the type is f32")]
                let value = json.as_f64().ok_or_else(wrong)? as f32;
                Self::F32(value.to_bits())
            }
            Shape::F64 => Self::F64(json.as_f64().ok_or_else(wrong)?.to_bits()),
            Shape::Char => {
                let text = text()?;
                let mut chars = text.chars();
                let first = chars.next().filter(|_| chars.next().is_none());
                Self::Char(first.ok_or_else(wrong)?)
            }
            Shape::String => Self::String(text()?),
            Shape::Enum(names) => Self::Enum(text()?).known(names).ok_or_else(wrong)?,
            Shape::Bytes => {
                let byte = |json: &Json| json.as_u64().and_then(|byte| byte.try_into().ok());
                let bytes: Option<Vec<u8>> = items()?.iter().map(byte).collect();
                Self::Bytes(bytes.ok_or_else(wrong)?)
            }
            Shape::List(item) => {
                let items = items()?.iter().map(|json| Self::from_json(item, json));
                Self::List(items.collect::<Result<_, _>>()?)
            }
            Shape::Tuple(shapes) => {
                let items = items()?;
                if items.len() != shapes.len() {
                    return Err(wrong());
                }
                let items = shapes.iter().zip(items);
                let items = items.map(|(shape, json)| Self::from_json(shape, json));
                Self::Tuple(items.collect::<Result<_, _>>()?)
            }
            Shape::Record(fields) => {
                let object = json.as_object().ok_or_else(wrong)?;
                let field = |(name, shape): &(String, Shape)| {
                    let json = object.get(name).unwrap_or(&Json::Null);
                    Ok((name.clone(), Self::from_json(shape, json)?))
                };
                let fields = fields.iter().map(field);
                Self::Record(fields.collect::<Result<_, ValueError>>()?)
            }
            Shape::Variant(cases) => {
                let (case, payload) = json_case(json).ok_or_else(wrong)?;
                let known = cases.iter().find(|(name, _)| name == case);
                let (_, shape) = known.ok_or_else(wrong)?;
                Self::Variant(
                    case.to_owned(),
                    inner(&shape.clone().map(Box::new), payload)?,
                )
            }
            Shape::Flags(names) => {
                let set = items()?;
                let is_set = |name: &&String| set.iter().any(|flag| flag == name.as_str());
                Self::Flags(names.iter().filter(is_set).cloned().collect())
            }
            Shape::Option(_) if json.is_null() => Self::Option(None),
            Shape::Option(shape) => Self::Option(Some(Box::new(Self::from_json(shape, json)?))),
            Shape::Result(ok, err) => match json_case(json).ok_or_else(wrong)? {
                ("ok", payload) => Self::Result(Ok(inner(ok, payload)?)),
                ("err", payload) => Self::Result(Err(inner(err, payload)?)),
                _ => return Err(wrong()),
            },
            Shape::Own(_) | Shape::Borrow(_) => return Err(wrong()),
        })
    }

    /// This value, if it is one of these names.
    fn known(self, names: &[String]) -> Option<Self> {
        let is_known = self
            .as_str()
            .is_some_and(|name| names.iter().any(|known| known == name));
        is_known.then_some(self)
    }
}

fn case_json(case: &str, payload: Option<&Value>) -> Json {
    match payload {
        None => json!(case),
        Some(payload) => Json::Object(Map::from_iter([(case.to_owned(), payload.to_json())])),
    }
}

/// The name and the payload of a case.
fn json_case(json: &Json) -> Option<(&str, Option<&Json>)> {
    match json {
        Json::String(case) => Some((case, None)),
        Json::Object(fields) if fields.len() == 1 => {
            let (case, payload) = fields.iter().next()?;
            Some((case, Some(payload)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_the_json_of_rust_types() {
        let variant = Shape::Variant(vec![
            ("plain".into(), None),
            ("text".into(), Some(Shape::String)),
        ]);
        let shape = Shape::Record(vec![
            ("name".into(), Shape::String),
            ("kind".into(), Shape::Enum(vec!["a".into(), "b".into()])),
            ("more".into(), Shape::Option(Box::new(Shape::U32))),
            ("cases".into(), Shape::List(Box::new(variant))),
            ("share".into(), Shape::F64),
            ("data".into(), Shape::Bytes),
            (
                "result".into(),
                Shape::Result(None, Some(Box::new(Shape::Bool))),
            ),
        ]);
        let json = json!({
            "name": "é", "kind": "b", "more": null, "cases": ["plain", { "text": "x" }],
            "share": 0.5, "data": [0, 255], "result": { "err": true }
        });
        let value = Value::from_json(&shape, &json).unwrap();
        assert_eq!(value.to_json(), json);
        for (field, wrong) in [
            ("kind", json!("c")),
            ("more", json!(-1)),
            ("cases", json!(["text"])),
            ("data", json!([256])),
            ("name", Json::Null),
        ] {
            let mut changed = json.clone();
            changed[field] = wrong;
            assert!(Value::from_json(&shape, &changed).is_err(), "{field}");
        }
    }
}
