//! A file in OpenAPI 3.0 or 3.1. Published files have mistakes, so it is read field by field, and a mistake costs only its operation.

use manes_format::ids::Digest;
use manes_manifest::text_file;
use manes_manifest::{Manifest, OpenApiSection};
use percent_encoding::percent_decode_str;
use serde_json::Value as Json;
use std::collections::BTreeMap;

const METHODS: [&str; 7] = ["get", "head", "options", "post", "put", "patch", "delete"];
/// The longest chain of references.
const REFERENCES_MAX: usize = 32;

/// The description of an API.
#[derive(Debug)]
pub struct Spec {
    pub(crate) root: Json,
    pub(crate) digest: Digest,
    pub(crate) section: OpenApiSection,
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

fn parse(bytes: &[u8]) -> Result<Json, Box<dyn std::error::Error>> {
    let text = &text_file::decode(bytes)?;
    let root: Json = if text.trim_start().starts_with('{') {
        serde_json::from_str(text)?
    } else {
        crate::yaml::parse(text)?
    };
    match root.get("openapi") {
        // YAML reads 3.1 as a number.
        Some(version) if version.to_string().trim_matches('"').starts_with("3.") => Ok(root),
        _ if root.get("swagger").is_some() => {
            Err("it is Swagger 2; convert it to OpenAPI 3, for example with swagger2openapi".into())
        }
        _ => Err("it is not OpenAPI 3.0 or 3.1".into()),
    }
}

impl Spec {
    /// Reads the file of a section.
    ///
    /// # Errors
    /// The file is missing, or is not OpenAPI 3.
    pub async fn read(manifest: &Manifest, section: &OpenApiSection) -> Result<Self, String> {
        let (file, section) = (manifest.resolve(&section.spec), section.clone());
        let stored = manifest.stored_file(&section.spec).map(Vec::from);
        let read = move || {
            let unread =
                |why: &dyn std::fmt::Display| format!("cannot read {}: {why}", file.display());
            let from_disk =
                || text_file::read_bytes(std::fs::File::open(&file)?, text_file::BYTES_MAX);
            let bytes = stored
                .map_or_else(from_disk, Ok)
                .map_err(|error| unread(&error))?;
            Ok(Self {
                root: parse(&bytes).map_err(|error| unread(&error))?,
                digest: Digest::of(&bytes),
                section,
            })
        };
        tokio::task::spawn_blocking(read)
            .await
            .map_err(|error| error.to_string())?
    }

    /// The value to which a `$ref` points.
    pub(crate) fn target(&self, reference: &str) -> Result<&Json, String> {
        let pointer = reference.strip_prefix('#').ok_or_else(|| {
            format!("it refers to {reference}; bundle the description into one file")
        })?;
        let found = self
            .root
            .pointer(&percent_decode_str(pointer).decode_utf8_lossy());
        found.ok_or_else(|| format!("it refers to {reference}, which does not exist"))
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
        for (path, shared) in
            fields(&self.root, "/paths").filter(|(path, _)| !path.starts_with("x-"))
        {
            let shared = self.resolved(shared).unwrap_or_else(|why| {
                named.insert(plain(path), Err(why));
                &Json::Null
            });
            for (method, own) in METHODS
                .into_iter()
                .filter_map(|method| Some((method, shared.get(method)?)))
            {
                by_id
                    .entry(plain(text(own, "operationId")))
                    .or_default()
                    .push(Entry {
                        method,
                        path,
                        shared,
                        own,
                    });
            }
        }
        for (id, entries) in &by_id {
            for entry in entries {
                let name = if id.is_empty() || entries.len() > 1 {
                    plain(&format!("{} {}", entry.method, entry.path))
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
        named
    }
}
