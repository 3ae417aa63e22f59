//! Joins the files that describe one API. Models read them and the ledger stores them, and strangers write their references. So a
//! reference leads only to ordinary files of the project.

use super::{OpenApiSection, yaml};
use crate::{Manifest, text_file};
use manes_engine::provider::FolderLocation;
use manes_format::ids::Digest;
use manes_policy::grants::DirectoryAccess;
use manes_system::named_file;
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value as Json};
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::{Component, Path, PathBuf};

/// The field of the main file that gets the other files, by their paths.
const FILES: &str = "x-manes-files";
const EXTENSIONS: [&str; 4] = ["json", "yaml", "yml", "md"];
/// Fields that refer to programs for the readers of a manual.
const SAMPLES: [&str; 2] = ["x-codeSamples", "x-code-samples"];

/// The description of an API as one value.
#[derive(Debug)]
pub struct ApiFiles {
    /// The main file with all others inside it. References to files point there.
    pub root: Json,
    pub digest: Digest,
    /// The texts of the other files, or the reasons why they were not read.
    parts: BTreeMap<PathBuf, Result<String, String>>,
}

impl ApiFiles {
    /// Says why a reference leads nowhere.
    #[must_use]
    pub fn explain(&self, reference: &str) -> String {
        let Some(rest) = reference.strip_prefix(&format!("#/{FILES}/")) else {
            return match is_address(reference) {
                true => format!(
                    "it refers to {reference}, and the host fetches no files; copy it into the project"
                ),
                false => format!("it refers to {reference}, which does not exist"),
            };
        };
        let (file, pointer) = rest.split_once('/').unwrap_or((rest, ""));
        let file = file
            .replace("%25", "%")
            .replace("~1", "/")
            .replace("~0", "~");
        match self.parts.get(Path::new(&file)) {
            Some(Err(why)) => format!("it refers to {file}, which cannot be read: {why}"),
            _ => format!("it refers to {file}#/{pointer}, which does not exist"),
        }
    }
}

fn is_address(reference: &str) -> bool {
    let start = reference.split(['/', '#']).next().unwrap_or_default();
    start.contains(':') || reference.starts_with("//")
}

fn parse(text: &str) -> Result<Json, Box<dyn Error>> {
    if text.trim_start().starts_with(['{', '[']) {
        serde_json::from_str(text).or_else(|error| yaml::parse(text).map_err(|_| error.into()))
    } else {
        yaml::parse(text)
    }
}

/// The path without needless dots. As in an address, symbolic links do not count.
fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for step in path.components() {
        match step {
            Component::CurDir => {}
            Component::ParentDir if normal.file_name().is_some() => drop(normal.pop()),
            step => normal.push(step),
        }
    }
    normal
}

/// Points the references in a value of `file` into the joined description, and collects their files.
fn link(value: &mut Json, file: &Path, main: &Path, wanted: &mut BTreeSet<PathBuf>) {
    for item in value.as_array_mut().into_iter().flatten() {
        link(item, file, main, wanted);
    }
    for (name, field) in value.as_object_mut().into_iter().flatten() {
        match field {
            Json::String(reference) if name == "$ref" && !is_address(reference) => {
                let (path, pointer) = reference.split_once('#').unwrap_or((reference, ""));
                let target = match &*percent_decode_str(path).decode_utf8_lossy() {
                    "" => file.to_owned(),
                    path => normal(&file.with_file_name(path)),
                };
                if target != main {
                    let key = target.to_string_lossy();
                    let key = key
                        .replace('~', "~0")
                        .replace('/', "~1")
                        .replace('%', "%25");
                    *reference = match pointer.trim_start_matches('/') {
                        "" => format!("#/{FILES}/{key}"),
                        pointer => format!("#/{FILES}/{key}/{pointer}"),
                    };
                    wanted.insert(target);
                } else if !path.is_empty() {
                    *reference = format!("#{pointer}");
                }
            }
            _ if SAMPLES.contains(&name.as_str()) => {}
            _ => link(field, file, main, wanted),
        }
    }
}

/// Reads the files to which references may lead. Its paths are canonical.
struct PartReader<'a> {
    manifest: &'a Manifest,
    project: PathBuf,
    main: PathBuf,
    secrets: Vec<PathBuf>,
    writable: Vec<FolderLocation>,
    bytes: u64,
}

impl<'a> PartReader<'a> {
    fn new(manifest: &'a Manifest, main: &Path) -> Self {
        let real = |path: &Path| {
            let path = manifest.resolve(path);
            path.canonicalize().unwrap_or(path)
        };
        let secrets = manifest
            .secret
            .values()
            .filter_map(|secret| secret.file.as_deref());
        let guests = manifest.agent.keys().chain(manifest.capability.keys());
        let writable = guests
            .chain(&manifest.programs())
            .flat_map(|name| manifest.directories_of(name))
            .filter(|grant| grant.access() == DirectoryAccess::ReadWrite)
            .map(|grant| FolderLocation::of(Path::new(grant.host())))
            .collect();
        Self {
            manifest,
            project: real(Path::new(".")),
            main: real(main),
            secrets: secrets.map(real).collect(),
            writable,
            bytes: 0,
        }
    }

    fn read(&mut self, path: &Path) -> Result<(String, Json), Box<dyn Error>> {
        let text = match self.manifest.stored_file(path) {
            Some(text) => text.to_owned(),
            None => text_file::read(&self.admitted(&self.manifest.resolve(path))?)?,
        };
        self.bytes += text.len() as u64;
        let value = match path.extension() {
            Some(extension) if extension == "md" => text.as_str().into(),
            _ => parse(&text)?,
        };
        Ok((text, value))
    }

    fn admitted(&self, path: &Path) -> Result<PathBuf, Box<dyn Error>> {
        let real = path.canonicalize()?;
        let about = real.metadata()?;
        let extension = real.extension().unwrap_or_default();
        let mut own_steps = real
            .ancestors()
            .take_while(|above| !self.main.starts_with(above) && *above != self.project)
            .filter_map(Path::file_name);
        let is_below = |folder| {
            [path, &real]
                .iter()
                .any(|path| FolderLocation::of(path).is_below(folder))
        };
        let why = if !real.starts_with(&self.project) {
            "it is outside the folder of the manifest"
        } else if self.secrets.contains(&real) {
            "it is the file of a secret"
        } else if own_steps.any(|name| name.as_encoded_bytes().starts_with(b".")) {
            "it is hidden"
        } else if !about.is_file()
            || !EXTENSIONS
                .iter()
                .any(|known| extension.eq_ignore_ascii_case(known))
        {
            "it is not a file that ends with .json, .yaml, .yml or .md"
        } else if self.writable.iter().any(is_below) {
            "it is in a folder that is granted for writing"
        } else if self.bytes + about.len() > named_file::BYTES_MAX {
            return Err(format!(
                "the files would have more than {} MiB together",
                named_file::BYTES_MAX >> 20
            )
            .into());
        } else {
            return Ok(real);
        };
        Err(why.into())
    }
}

impl Manifest {
    /// Reads the description of an API, from the stored project or else from the folder.
    ///
    /// # Errors
    /// Its main file cannot be read. Any other file costs only the references to it.
    pub fn api_files(&self, section: &OpenApiSection) -> Result<ApiFiles, Box<dyn Error>> {
        let mut bytes = match self.stored_file(&section.spec) {
            Some(text) => text.into(),
            None => named_file::read(self.resolve(&section.spec))?,
        };
        let mut root = parse(&text_file::decode(&bytes)?)?;
        let main = normal(&section.spec);
        let mut reader = PartReader::new(self, &main);
        let (mut wanted, mut parts, mut values) = (BTreeSet::new(), BTreeMap::new(), Map::new());
        link(&mut root, &main, &main, &mut wanted);
        while let Some(path) = wanted.pop_first() {
            parts.entry(path).or_insert_with_key(|path| {
                let (text, mut value) = reader.read(path).map_err(|error| error.to_string())?;
                link(&mut value, path, &main, &mut wanted);
                values.insert(path.to_string_lossy().into_owned(), value);
                bytes.extend(
                    format!("\n{} {}", path.display(), Digest::of(text.as_bytes())).bytes(),
                );
                Ok(text)
            });
        }
        if let Some(root) = root.as_object_mut() {
            root.insert(FILES.to_owned(), values.into());
        }
        Ok(ApiFiles {
            root,
            digest: Digest::of(&bytes),
            parts,
        })
    }

    /// The texts of the files to which the descriptions of APIs refer.
    pub(crate) fn api_parts(&self) -> impl Iterator<Item = (PathBuf, String)> {
        // Most descriptions are one large file, which need not be parsed to see that.
        let may_have_parts = |text: String| {
            let mut references = text.split("$ref").skip(1);
            references.any(|rest| {
                !rest
                    .trim_start_matches(['"', '\'', ':', ' '])
                    .starts_with("#/")
            })
        };
        self.openapi
            .values()
            .filter(move |api| self.read_file(&api.spec).is_ok_and(may_have_parts))
            .filter_map(|api| self.api_files(api).ok())
            .flat_map(|files| files.parts)
            .filter_map(|(path, text)| Some((path, text.ok()?)))
    }
}
