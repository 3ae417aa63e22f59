//! The fields in the body of a request. A restriction may rely on them only if the server cannot read other values.

use super::json::UniqueJson;
use manes_format::value::Value;
use serde_json::{Map, Value as Json};

/// The deepest field of a form that a condition can name.
const DEPTH_MAX: usize = 16;

/// Reads the JSON or the form in a request of `http-calls`. An empty body is null. `None` for every other body.
#[must_use]
pub fn body_fields(request: &Value) -> Option<Json> {
    let (Value::List(headers), Value::Bytes(body)) =
        (request.field("headers")?, request.field("body")?)
    else {
        return None;
    };
    if body.is_empty() {
        return Some(Json::Null);
    }
    let [kind] = values_of(headers, "content-type").try_into().ok()?;
    let kind = kind.to_ascii_lowercase().replace([' ', '"'], "");
    match kind.trim_end_matches(";charset=utf-8") {
        kind if kind.contains([';', ',']) || !values_of(headers, "content-encoding").is_empty() => {
            None
        }
        // Many servers read JSON whatever the content type says.
        "application/x-www-form-urlencoded" if !body.contains(&b'{') => {
            Some(nested_fields(body).into())
        }
        kind if kind == "application/json" || kind.ends_with("+json") => {
            Some(serde_json::from_slice::<UniqueJson>(body).ok()?.0)
        }
        _ => None,
    }
}

/// The names and values in the `headers` of such a request.
pub(super) fn header_pairs<'a>(headers: &'a [Value]) -> Vec<(&'a str, &'a str)> {
    let pair = |header: &'a Value| match header {
        Value::Tuple(pair) => Some((pair.first()?.as_str()?, pair.last()?.as_str()?)),
        _ => None,
    };
    headers.iter().filter_map(pair).collect()
}

fn values_of<'a>(headers: &'a [Value], wanted: &str) -> Vec<&'a str> {
    let pairs = header_pairs(headers).into_iter();
    let named = pairs.filter(|(name, _)| name.eq_ignore_ascii_case(wanted));
    named.map(|(_, value)| value).collect()
}

/// The fields of a query or a form. Each is a list, because it can occur several times.
pub(crate) fn form_fields(form: &[u8]) -> Map<String, Json> {
    let mut fields = Map::new();
    for (name, value) in form_urlencoded::parse(form) {
        if let Json::Array(values) = fields
            .entry(name)
            .or_insert_with(|| Json::Array(Vec::new()))
        {
            // A number without needless characters has only one meaning.
            let number = value.parse::<u64>().ok();
            let number = number.filter(|number| number.to_string() == value);
            values.push(number.map_or_else(|| Json::from(value), Json::from));
        }
    }
    fields
}

/// Like [`form_fields`], as web frameworks read them: `a[b]` is the field `b` of `a`, and `a[]` and `a[0]` are items of `a`.
pub(crate) fn nested_fields(form: &[u8]) -> Map<String, Json> {
    fn add(fields: &mut Map<String, Json>, path: &[&str], mut values: Json) -> Option<()> {
        let (name, below) = path.split_first()?;
        let items = fields
            .entry(*name)
            .or_insert_with(|| Json::Array(Vec::new()))
            .as_array_mut()?;
        if below.is_empty() {
            items.append(values.as_array_mut()?);
            return Some(());
        }
        if !items.last().is_some_and(Json::is_object) {
            items.push(Map::new().into());
        }
        add(items.last_mut()?.as_object_mut()?, below, values)
    }
    let mut fields = Map::new();
    for (name, values) in form_fields(form) {
        let steps = name
            .split(['[', ']'])
            .map(str::trim)
            .filter(|step| !step.bytes().all(|b| b.is_ascii_digit()));
        add(&mut fields, &Vec::from_iter(steps.take(DEPTH_MAX)), values);
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(headers: &[(&str, &str)], body: &str) -> Option<Json> {
        let header = |(name, value): &(&str, &str)| {
            Value::Tuple(
                [name, value]
                    .map(|text| Value::String(text.to_string()))
                    .into(),
            )
        };
        body_fields(&Value::Record(vec![
            (
                "headers".into(),
                Value::List(headers.iter().map(header).collect()),
            ),
            ("body".into(), Value::Bytes(body.into())),
        ]))
    }

    #[test]
    fn only_a_body_with_one_reading_has_fields() {
        let json = ("Content-Type", "application/json; charset=UTF-8");
        let form = ("content-type", "application/x-www-form-urlencoded");
        let both = r#"{"n":5,"x":"&n=900&"}"#;
        assert_eq!(read(&[json], both).unwrap()["n"], 5);
        assert_eq!(read(&[form], both), None);
        assert_eq!(
            read(&[form], "n=5&[n]=900&a[0][b]=1&a[1][b]=2"),
            Some(json!({ "n": [5, 900], "a": [{ "b": [1, 2] }] }))
        );
        assert_eq!(read(&[], ""), Some(Json::Null));
        assert_eq!(read(&[], both), None);
        assert_eq!(read(&[json, form], both), None);
        assert_eq!(read(&[json, ("content-encoding", "br")], both), None);

        assert_eq!(read(&[json], r#"{"n":900,"n":5}"#), None);
    }
}
