//! The part of `/etc` that the machine's programs need in a workspace. It is a list, because even files that all users may read can contain credentials.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// A `*` at the end of a name stands for any rest.
const SETTINGS: &str = "ImageMagick-* R/Makeconf R/Renviron R/javaconf R/ldpaths R/repositories chromium.d debian_version ghostscript gnucobol groff \
    inputrc java java-* ld.so.conf ld.so.conf.d libreoffice locale.alias lsb-release magic magic.mime maven/logging maven/m2.conf mono \
    papersize perl/XML php/*/cli php/*/mods-available python3* sgml shells ssl/certs/java texmf vim xml";

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
}

fn matching(top: &Path, pattern: &str) -> Vec<PathBuf> {
    pattern
        .split('/')
        .fold(vec![top.to_owned()], |folders, name| {
            let Some(start) = name.strip_suffix('*') else {
                return folders.iter().map(|folder| folder.join(name)).collect();
            };
            let fits = |path: &PathBuf| {
                path.file_name()
                    .is_some_and(|own| own.as_encoded_bytes().starts_with(start.as_bytes()))
            };
            folders
                .iter()
                .flat_map(|folder| entries(folder))
                .filter(fits)
                .collect()
        })
}

/// A link counts as open, because it leads only to what the sandbox shows anyway.
fn is_open(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|own| {
        let needed = if own.is_dir() { 0o005 } else { 0o004 };
        own.mode() & needed == needed
    })
}

fn is_all_open(path: &Path) -> bool {
    is_open(path) && (path.is_symlink() || entries(path).all(|inner| is_all_open(&inner)))
}

/// The path, or those parts of it that every user of the machine may read.
fn open_parts(top: &Path, path: PathBuf) -> Vec<PathBuf> {
    let is_reached = |real: &PathBuf| {
        real.ancestors()
            .take_while(|step| *step != top)
            .all(is_open)
    };
    match path.canonicalize().ok().filter(is_reached) {
        Some(real) if is_all_open(&real) => vec![path],
        Some(_) if !path.is_symlink() => entries(&path)
            .flat_map(|inner| open_parts(top, inner))
            .collect(),
        _ => Vec::new(),
    }
}

fn below(top: &Path, paths: Vec<PathBuf>) -> Vec<PathBuf> {
    let (own, others): (Vec<_>, Vec<_>) = paths.into_iter().partition(|path| path.starts_with(top));
    let settings = SETTINGS
        .split(' ')
        .flat_map(|pattern| matching(top, pattern));
    own.into_iter()
        .chain(settings)
        .flat_map(|path| open_parts(top, path))
        .chain(others)
        .collect()
}

/// These paths together with the settings of programs, but without anything in `/etc` that only some users may read.
#[must_use]
pub fn with_settings(paths: Vec<PathBuf>) -> Vec<PathBuf> {
    below(Path::new("/etc"), paths)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    #[test]
    fn only_listed_settings_that_everyone_may_read_are_shown() {
        let temporary = tempfile::tempdir().unwrap();
        let top = temporary.path().canonicalize().unwrap();
        for (file, mode) in [
            ("java-17/security/policy", 0o644),
            ("java-17/management/access", 0o644),
            ("java-17/management/password", 0o640),
            ("maven/m2.conf", 0o644),
            ("maven/settings.xml", 0o644),
            ("fonts/private", 0o600),
            ("shadow", 0o600),
        ] {
            let file = top.join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, "").unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(mode)).unwrap();
        }
        symlink(top.join("shadow"), top.join("java-17/link")).unwrap();
        let mut shown = below(&top, vec![top.join("fonts")]);
        shown.sort();
        let expected = [
            "java-17/management/access",
            "java-17/security",
            "maven/m2.conf",
        ];
        assert_eq!(shown, expected.map(|path| top.join(path)));
    }
}
