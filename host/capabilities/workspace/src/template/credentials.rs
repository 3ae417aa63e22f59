//! Recognises the files that usually contain credentials. The ledger would keep them for good.

use crate::git_index::{self, Index};
use sha1::{Digest as _, Sha1};
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

const BYTES_MAX: u64 = 1 << 20;
const NAMES: &str = ".env .envrc .git-credentials .netrc .pgpass .pypirc credentials credentials.json id_dsa id_ecdsa id_ed25519 id_rsa secrets.toml terraform.tfstate";
/// A file such as `.env.example` only lists the variables.
const SAMPLES: [&str; 5] = ["defaults", "dist", "example", "sample", "template"];
/// The endings of files that contain a credential only together with this text.
const MARKED: [(&str, &str); 3] = [
    (".key", "PRIVATE KEY-----"),
    (".npmrc", "_auth"),
    (".pem", "PRIVATE KEY-----"),
];

pub(super) fn read(file: &Path, max: u64) -> Vec<u8> {
    let mut content = Vec::new();
    if file.symlink_metadata().is_ok_and(|kind| kind.is_file()) {
        let _may_be_unreadable =
            File::open(file).and_then(|file| file.take(max).read_to_end(&mut content));
    }
    content
}

pub(super) enum Verdict {
    Source,
    /// Git tracks it, but its changes may be somebody's own keys.
    Changed,
    Credential,
}

pub(super) fn judge(file: &Path) -> Verdict {
    match has_usual_name(file).then(|| is_unchanged(file)) {
        None | Some(Some(true)) => Verdict::Source,
        Some(Some(false)) if !file.ends_with(".env") && !file.ends_with(".env.local") => {
            Verdict::Changed
        }
        Some(_) => Verdict::Credential,
    }
}

fn has_usual_name(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let is_variables = (name.starts_with(".env.") || name.ends_with(".env"))
        && !name.split('.').any(|part| SAMPLES.contains(&part));
    let is_marked = |(ending, mark): &(&str, &str)| {
        name.ends_with(ending)
            && memchr::memmem::find(&read(file, BYTES_MAX), mark.as_bytes()).is_some()
    };
    (is_variables || NAMES.split(' ').any(|known| known == name) || MARKED.iter().any(is_marked))
        && file.iter().all(|name| name != ".git")
        && !file.is_symlink()
}

/// Whether the index of the nearest repository has this very content. `None` if git does not track the file.
fn is_unchanged(file: &Path) -> Option<bool> {
    let content = read(file, BYTES_MAX);
    let without_returns = Vec::from_iter(content.iter().copied().filter(|byte| *byte != b'\r'));
    let objects = [content, without_returns]
        .map(|content| [format!("blob {}\0", content.len()).into_bytes(), content].concat());
    let ids = objects.iter().flat_map(|object| {
        [
            Sha1::digest(object).to_vec(),
            manes_format::ids::Digest::of(object).0.to_vec(),
        ]
    });
    let ids = Vec::from_iter(ids);
    let repository = file
        .ancestors()
        .find(|folder| folder.join(".git").is_dir())?;
    let content = |name: &str| read(&repository.join(".git").join(name), git_index::BYTES_MAX);
    let index = content("index");
    let index = Index::parse(&index)?;
    let shared = index
        .shared_file()
        .as_deref()
        .map(content)
        .unwrap_or_default();
    let entries = index.entries(&shared)?;
    let own = entries
        .iter()
        .filter(|entry| repository.join(&entry.path) == file);
    own.map(|entry| ids.iter().any(|id| id == entry.id)).max()
}
