//! The record `request` of `manes:calls/http-calls`, whose body can be as large as a call.

use super::{HandleNamer, HandleResolver, TypedValue, misfit};
use manes_format::value::{Shape, Value};
use wasmtime::Result;
use wasmtime::component::{ComponentType, Lift, Lower};

const FIELDS: [&str; 4] = ["method", "url", "headers", "body"];

#[derive(Debug, ComponentType, Lift, Lower)]
#[component(record)]
pub(super) struct Request {
    method: String,
    url: String,
    headers: Vec<(String, String)>,
    body: Vec<u8>,
}

fn named<T>(values: [T; 4]) -> Vec<(String, T)> {
    FIELDS.map(str::to_owned).into_iter().zip(values).collect()
}

impl Request {
    fn shape() -> Shape {
        let headers = Shape::List(Box::new(Shape::Tuple(vec![Shape::String, Shape::String])));
        Shape::Record(named([Shape::String, Shape::String, headers, Shape::Bytes]))
    }

    fn read(value: &Value) -> Option<Self> {
        let text = |value: Option<&Value>| value?.as_str().map(str::to_owned);
        let pair = |header: &Value| match header {
            Value::Tuple(pair) => text(pair.first()).zip(text(pair.get(1))),
            _ => None,
        };
        let (Value::List(headers), Value::Bytes(body)) =
            (value.field("headers")?, value.field("body")?)
        else {
            return None;
        };
        Some(Self {
            method: text(value.field("method"))?,
            url: text(value.field("url"))?,
            headers: headers.iter().map(pair).collect::<Option<_>>()?,
            body: body.clone(),
        })
    }
}

impl TypedValue for Request {
    fn fits(shape: Option<&Shape>) -> bool {
        shape == Some(&Self::shape())
    }
    #[cfg(test)]
    fn sample() -> Option<Shape> {
        Some(Self::shape())
    }
    fn into_value(self, _: Option<&Shape>, _: &mut HandleNamer<'_>) -> Result<Option<Value>> {
        let pair = |(name, value)| Value::Tuple(vec![Value::String(name), Value::String(value)]);
        Ok(Some(Value::Record(named([
            Value::String(self.method),
            Value::String(self.url),
            Value::List(self.headers.into_iter().map(pair).collect()),
            Value::Bytes(self.body),
        ]))))
    }
    fn from_value(
        value: Option<Value>,
        shape: Option<&Shape>,
        _: &mut HandleResolver<'_>,
    ) -> Result<Self> {
        value
            .as_ref()
            .and_then(Self::read)
            .ok_or_else(|| misfit(shape))
    }
}
