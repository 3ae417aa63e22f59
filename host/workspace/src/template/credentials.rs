//! Recognises the files that usually contain credentials. The ledger would keep them for good.

use crate::git_index;
use sha1::{Digest as _, Sha1};
use std::fs::{self, File};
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

fn read(file: &Path, max: u64) -> Vec<u8> {
    let mut content = Vec::new();
    if file.symlink_metadata().is_ok_and(|kind| kind.is_file()) {
        let _may_be_unreadable =
            File::open(file).and_then(|file| file.take(max).read_to_end(&mut content));
    }
    content
}

/// What git has committed or staged is source, and the template contains it among git's own files anyway.
pub(super) fn is_credential(file: &Path) -> bool {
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
        && !is_in_git(file)
}

/// True if the nearest repository tracks the file. People often put their own keys into a tracked `.env`, so that must be unchanged too.
fn is_in_git(file: &Path) -> bool {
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
    let (ids, may_differ) = (
        Vec::from_iter(ids),
        !file.ends_with(".env") && !file.ends_with(".env.local"),
    );
    let git = file
        .ancestors()
        .find_map(|folder| fs::read_dir(folder.join(".git")).ok());
    git.into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .any(|index| {
            git_index::repository(&index).is_some_and(|repository| {
                let index = read(&index, git_index::BYTES_MAX);
                let mut entries = git_index::entries(&index).into_iter().flatten();
                entries.any(|entry| {
                    (may_differ || ids.iter().any(|id| id == entry.id))
                        && repository.join(entry.path) == file
                })
            })
        })
}
