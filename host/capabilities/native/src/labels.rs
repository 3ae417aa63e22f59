//! The parts of a request that only label it. A subprocess has real clocks and random values, so they differ when it catches up.

use crate::news::HTTP;
use crate::transcript::Message;
use manes_engine::content::json_text::protected;
use serde_json::Value as Json;

const HEADERS: [&str; 3] = ["traceparent", "user-agent", "x-request-id"];
/// No model reads these fields.
const FIELDS: [&str; 5] = [
    "client_metadata",
    "metadata",
    "prompt_cache_key",
    "safety_identifier",
    "user",
];

/// The arguments of a request to a server or a model, without its labels.
pub(crate) fn without_labels(message: &Message) -> Option<Json> {
    let args = [HTTP, "relay.send"].contains(&&*message.kind);
    let mut request = args.then(|| message.json.parse::<Json>())?.ok()?;
    if let Some(Json::Array(headers)) = request.pointer_mut("/0/headers") {
        headers.retain(|pair| {
            !HEADERS
                .iter()
                .any(|name| pair.get(0).is_some_and(|own| own == name))
        });
    } else {
        let body = request.pointer_mut("/0/body")?;
        *body = protected(body.as_str()?).parse().ok()?;
        let fields = body.as_object_mut()?;
        fields.retain(|name, _| !FIELDS.contains(&name.as_str()));
        let items = fields.get_mut("input").and_then(Json::as_array_mut);
        for item in items.into_iter().flatten().filter_map(Json::as_object_mut) {
            // An item without content refers to a stored one by its id.
            if item.contains_key("content") || item.contains_key("output") {
                item.remove("id");
            }
        }
    }
    Some(request)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_labels_may_differ() {
        let model = |body: Json| Message::new("relay.send", &json!([{ "body": body.to_string() }]));
        let server = |name, value| Message::new(HTTP, &json!([{ "headers": [[name, value]] }]));
        let all = |it| {
            [
                model(json!({ "user": it, "input": [{ "id": it, "content": "Hello" }] })),
                server("user-agent", it),
                model(json!({ "input": [{ "id": it }] })),
                model(json!({ "input": [{ "content": it }] })),
                server("range", it),
            ]
            .map(|request| without_labels(&request).unwrap())
        };
        let equal = Vec::from_iter(all("a").iter().zip(&all("b")).map(|(a, b)| a == b));
        assert_eq!(equal, [true, true, false, false, false]);
    }
}
