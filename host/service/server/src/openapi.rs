//! Writes the OpenAPI file, in version 3.1.

use crate::principal::Access;
use manes_api::ApiError;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Map, Value, json};

/// The route of the file.
pub(crate) const PATH: &str = "/v1/openapi.json";

/// The description of all routes so far.
pub(crate) struct Document {
    paths: Map<String, Value>,
    /// A key with a default is optional in a request, and always present in a reply.
    requests: SchemaGenerator,
    replies: SchemaGenerator,
}

/// What a route says about itself.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RouteInfo {
    pub(crate) method: &'static str,
    pub(crate) path: &'static str,
    pub(crate) access: Access,
    pub(crate) about: &'static str,
    /// The headers that it reads, each with its meaning.
    pub(crate) headers: &'static [(&'static str, &'static str)],
    pub(crate) describe: fn(&mut Operation<'_>),
}

/// The description of one route.
pub(crate) struct Operation<'a> {
    document: &'a mut Document,
    parameters: Vec<Value>,
    body: Option<Value>,
    responses: Map<String, Value>,
}

fn settings() -> SchemaSettings {
    SchemaSettings::draft2020_12()
        .with(|settings| settings.definitions_path = "/components/schemas".into())
}

impl Operation<'_> {
    pub(crate) fn query<T: JsonSchema>(&mut self) {
        let schema = settings().into_generator().into_root_schema_for::<T>();
        for (name, field) in schema
            .get("properties")
            .and_then(Value::as_object)
            .into_iter()
            .flatten()
        {
            // A parameter is absent, and never null.
            let kind = field.pointer("/type/0").or_else(|| field.get("type"));
            let mut schema = Map::from_iter([("type".to_owned(), json!(kind))]);
            schema.extend(
                field
                    .get("minimum")
                    .map(|least| ("minimum".to_owned(), least.clone())),
            );
            let about = field
                .get("description")
                .cloned()
                .unwrap_or_else(|| json!(""));
            self.parameters.push(
                json!({ "name": name, "in": "query", "description": about, "schema": schema }),
            );
        }
    }

    pub(crate) fn body<T: JsonSchema>(&mut self) {
        let schema = self.document.requests.subschema_for::<T>();
        self.body = Some(
            json!({ "required": true, "content": { "application/json": { "schema": schema } } }),
        );
    }

    pub(crate) fn reply<T: JsonSchema>(&mut self, status: &str, about: &str, media_type: &str) {
        let schema = self.document.replies.subschema_for::<T>();
        self.responses.insert(
            status.to_owned(),
            json!({ "description": about, "content": { media_type: { "schema": schema } } }),
        );
    }

    /// OpenAPI 3.1 cannot describe single events, so their schema is an extension.
    pub(crate) fn events<T: JsonSchema>(&mut self) {
        let content = json!({ "text/event-stream": { "x-data": self.document.replies.subschema_for::<T>() } });
        self.responses.insert(
            "200".to_owned(),
            json!({ "description": "Server-sent events.", "content": content }),
        );
    }

    pub(crate) fn no_reply(&mut self) {
        self.responses
            .insert("204".to_owned(), json!({ "description": "Done." }));
    }
}

impl Document {
    pub(crate) fn new() -> Self {
        Self {
            paths: Map::new(),
            requests: settings().for_deserialize().into_generator(),
            replies: settings().for_serialize().into_generator(),
        }
    }

    pub(crate) fn add(&mut self, route: &RouteInfo) {
        let RouteInfo {
            method,
            path,
            access,
            about,
            headers,
            describe,
        } = *route;
        let text = json!({ "type": "string" });
        let names = path.split(['{', '}']).skip(1).step_by(2);
        let parameters = names
            .map(|name| json!({ "name": name, "in": "path", "required": true, "schema": text }));
        let headers = headers.iter().map(|(name, about)| json!({ "name": name, "in": "header", "description": about, "schema": text }));
        let mut operation = Operation {
            document: self,
            parameters: parameters.chain(headers).collect(),
            body: None,
            responses: Map::new(),
        };
        describe(&mut operation);
        operation.reply::<ApiError>("default", "An error.", "application/json");
        let Operation {
            parameters,
            body,
            responses,
            ..
        } = operation;
        let method = method.to_lowercase();
        let words = path
            .split(|c: char| !c.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .skip(1);
        let mut described = json!({
            "operationId": words.fold(method.clone(), |id, word| format!("{id}_{word}")),
            "description": about,
            "x-needs": access.needs(),
            "security": if access == Access::Public { json!([]) } else { json!([{ "token": [] }]) },
            "parameters": parameters,
            "responses": responses,
        });
        if let Some(fields) = described.as_object_mut() {
            fields.extend(body.map(|body| ("requestBody".to_owned(), body)));
        }
        if let Some(methods) = self
            .paths
            .entry(path)
            .or_insert_with(|| json!({}))
            .as_object_mut()
        {
            methods.insert(method, described);
        }
    }

    pub(crate) fn finish(mut self) -> Value {
        let mut schemas = self.replies.take_definitions(true);
        schemas.extend(self.requests.take_definitions(true));
        schemas.sort_keys();
        json!({
            "openapi": "3.1.0",
            "info": { "title": "Manes", "version": env!("CARGO_PKG_VERSION") },
            "paths": self.paths,
            "components": { "schemas": schemas, "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } } },
        })
    }
}
