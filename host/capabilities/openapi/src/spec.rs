//! A description in OpenAPI 3 or Swagger 2. Published files have mistakes, so it is read field by field, and a mistake costs only its operation.

use manes_manifest::{ApiFiles, Manifest, OpenApiSection};
use manes_policy::budget::Budget;
use manes_policy::grants::Rule;
use manes_policy::wildcard::matches_text;
use percent_encoding::percent_decode_str;
use serde_json::Value as Json;
use std::collections::BTreeMap;

const METHODS: [&str; 7] = ["get", "head", "options", "post", "put", "patch", "delete"];
/// Other fields of a path that have operations.
const UNSUPPORTED: [&str; 5] = [
    "trace",
    "connect",
    "query",
    "additionalOperations",
    "x-amazon-apigateway-any-method",
];
/// The longest chain of references.
const REFERENCES_MAX: usize = 32;

/// The description of an API.
#[derive(Debug)]
pub struct Spec {
    pub(crate) files: ApiFiles,
    pub(crate) section: OpenApiSection,
    pub(crate) is_swagger: bool,
    /// The names and patterns with which the manifest refers to operations.
    patterns: Vec<String>,
}

/// An operation as the file has it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    /// What all operations of the path have in common.
    pub(crate) shared: &'a Json,
    pub(crate) own: &'a Json,
}

/// The text in a field. Empty if there is none.
pub(crate) fn text<'a>(object: &'a Json, field: &str) -> &'a str {
    object.get(field).and_then(Json::as_str).unwrap_or_default()
}

/// The fields of the object at a JSON pointer.
pub(crate) fn fields<'a>(
    json: &'a Json,
    path: &str,
) -> impl Iterator<Item = (&'a String, &'a Json)> + use<'a> {
    json.pointer(path)
        .and_then(Json::as_object)
        .into_iter()
        .flatten()
}

/// A name with only the characters that rules and all models accept.
pub(crate) fn plain(name: &str) -> String {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_');
    words
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join("_")
}

pub(crate) fn is_required(object: &Json) -> bool {
    object
        .get("required")
        .is_some_and(|flag| flag == true || flag == "true")
}

/// The value to which a `$ref` points. Its way can lead through further references.
pub(crate) fn lookup<'a>(root: &'a Json, reference: &str) -> Option<&'a Json> {
    let (mut at, mut last, mut steps) = (root, reference, Vec::new());
    for _ in 0..REFERENCES_MAX {
        let pointer = percent_decode_str(last.strip_prefix('#')?).decode_utf8_lossy();
        let more = pointer.rsplit('/').filter(|step| !step.is_empty());
        steps.extend(more.map(|step| format!("/{step}")));
        while let Some(inner) = steps.last().and_then(|step| at.pointer(step)) {
            at = inner;
            steps.pop();
        }
        match text(at, "$ref") {
            _ if steps.is_empty() => return Some(at),
            "" => break,
            next => (at, last) = (root, next),
        }
    }
    None
}

pub(crate) fn rules(manifest: &Manifest) -> impl Iterator<Item = &Rule> {
    manifest.agent.values().flat_map(|agent| &agent.tools)
}

pub(crate) fn budget_targets(manifest: &Manifest) -> impl Iterator<Item = &str> {
    let of_agents = manifest.agent.values().flat_map(|agent| &agent.budget);
    of_agents.chain(&manifest.budget).filter_map(Budget::target)
}

fn mentions(value: &Json, name: &str) -> bool {
    match value {
        Json::Array(items) => items.iter().any(|item| mentions(item, name)),
        Json::Object(all) => {
            text(value, "name").eq_ignore_ascii_case(name)
                || fields(value, "/properties").any(|(field, _)| field.eq_ignore_ascii_case(name))
                || all.iter().any(|(key, field)| {
                    key.split(['{', '}']).skip(1).any(|part| part == name) || mentions(field, name)
                })
        }
        _ => false,
    }
}

impl Entry<'_> {
    fn name_by_path(&self) -> String {
        plain(&format!("{} {}", self.method, self.path))
    }
}

impl Spec {
    /// Reads the files of a section.
    ///
    /// # Errors
    /// The main file is missing, has another format, or lacks the section's `key_parameter`.
    pub async fn read(
        manifest: &Manifest,
        server: &str,
        section: &OpenApiSection,
    ) -> Result<Self, String> {
        let patterns = rules(manifest)
            .map(Rule::name)
            .chain(budget_targets(manifest))
            .filter_map(|tool| Some(tool.strip_prefix(server)?.strip_prefix('/')?.to_owned()))
            .chain(section.reads.iter().chain(&section.repeats).cloned())
            .collect();
        let (manifest, section) = (manifest.clone(), section.clone());
        let read = move || {
            let file = manifest.resolve(&section.spec);
            let unread =
                |why: &dyn std::fmt::Display| format!("cannot read {}: {why}", file.display());
            let files = manifest.api_files(&section).map_err(|why| unread(&why))?;
            // YAML reads 3.1 as a number.
            let has = |field, major| {
                files
                    .root
                    .get(field)
                    .is_some_and(|version| version.to_string().trim_matches('"').starts_with(major))
            };
            let is_swagger = !has("openapi", "3.");
            if is_swagger && !has("swagger", "2") {
                return Err(unread(&"it is not OpenAPI 3.0, 3.1 or Swagger 2"));
            }
            if let Some(name) = &section.key_parameter
                && !mentions(&files.root, name)
            {
                return Err(format!(
                    "{name:?} in `key_parameter` matches no parameter or field"
                ));
            }
            Ok(Self {
                files,
                section,
                is_swagger,
                patterns,
            })
        };
        tokio::task::spawn_blocking(read)
            .await
            .map_err(|error| error.to_string())?
    }

    /// True if some parameter or field has this name.
    pub(crate) fn mentions(&self, name: &str) -> bool {
        mentions(&self.files.root, name)
    }

    /// True if the section says that a parameter or field with this name is the credential.
    pub(crate) fn is_key(&self, name: &str) -> bool {
        self.section
            .key_parameter
            .as_ref()
            .is_some_and(|key| key.eq_ignore_ascii_case(name))
    }

    /// The value to which a `$ref` points.
    pub(crate) fn target(&self, reference: &str) -> Result<&Json, String> {
        lookup(&self.files.root, reference).ok_or_else(|| self.files.explain(reference))
    }

    /// A field beside a `$ref`, or else in its target.
    fn written<'a>(&'a self, object: &'a Json, name: &str) -> Option<&'a Json> {
        object
            .get(name)
            .or_else(|| self.resolved(object).ok()?.get(name))
    }

    /// The value of a field, or null. Descriptions in several files have references in any place.
    pub(crate) fn field<'a>(&'a self, object: &'a Json, name: &str) -> Result<&'a Json, String> {
        self.resolved(self.written(object, name).unwrap_or(&Json::Null))
    }

    /// The text of a field. Empty if there is none.
    pub(crate) fn words<'a>(&'a self, object: &'a Json, name: &str) -> &'a str {
        self.field(object, name)
            .ok()
            .and_then(Json::as_str)
            .unwrap_or_default()
    }

    /// An object, or the object for which it stands.
    pub(crate) fn resolved<'a>(&'a self, mut object: &'a Json) -> Result<&'a Json, String> {
        for _ in 0..REFERENCES_MAX {
            match text(object, "$ref") {
                "" => return Ok(object),
                reference => object = self.target(reference)?,
            }
        }
        Err("its references form a circle".to_owned())
    }

    /// All operations by name. A name never depends on the order in the file, because rules refer to it.
    pub(crate) fn entries(&self) -> BTreeMap<String, Result<Entry<'_>, String>> {
        let (mut by_id, mut named) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::new());
        let root = &self.files.root;
        let mut paths = BTreeMap::new();
        match self.field(root, "paths") {
            Ok(listed) => paths.extend(fields(listed, "")),
            Err(why) => drop(named.insert("paths".to_owned(), Err(why))),
        }
        paths.extend(fields(root, "/paths"));
        paths.retain(|path, _| !path.starts_with("x-") && *path != "$ref");
        let mut unsupported: Vec<_> = fields(root, "/x-ms-paths")
            .map(|(path, _)| ("x-ms-paths", path))
            .collect();
        for (path, shared) in paths {
            if let Err(why) = self.resolved(shared) {
                named.insert(plain(path), Err(why));
                continue;
            }
            let others = UNSUPPORTED
                .into_iter()
                .filter(|field| self.written(shared, field).is_some());
            unsupported.extend(others.map(|field| (field, path)));
            for method in METHODS {
                if let Some(own) = self.written(shared, method) {
                    let id = plain(self.words(own, "operationId"));
                    by_id.entry(id).or_default().push(Entry {
                        method,
                        path,
                        shared,
                        own,
                    });
                }
            }
        }
        // A manifest may know an operation behind a reference only by its path, and its rules have to keep their meaning.
        let by_path: Vec<_> = self
            .patterns
            .iter()
            .filter(|pattern| !by_id.keys().any(|id| matches_text(pattern, id)))
            .collect();
        let is_known_by_path = |id, entry: &Entry<'_>| {
            entry.own.get("operationId").is_none()
                && !self.patterns.contains(id)
                && by_path
                    .iter()
                    .any(|pattern| matches_text(pattern, &entry.name_by_path()))
        };
        for (id, entries) in &by_id {
            for entry in entries {
                let name = if id.is_empty() || entries.len() > 1 || is_known_by_path(id, entry) {
                    entry.name_by_path()
                } else {
                    id.clone()
                };
                let twice = "several operations have this name; give each one its own operationId";
                named
                    .entry(name)
                    .and_modify(|known| *known = Err(twice.to_owned()))
                    .or_insert(Ok(*entry));
            }
        }
        for (field, path) in unsupported {
            named
                .entry(plain(&format!("{field} {path}")))
                .or_insert_with(|| Err(format!("`{field}` is not supported")));
        }
        named
    }
}
