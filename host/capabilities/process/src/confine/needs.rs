//! The files that a confined program may read in order to start: the system's libraries, its interpreter and its own code.

use crate::own_folders::OwnFolders;
use crate::path::executable;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

/// Not all of `/usr` and `/etc`, because projects and credentials can be there.
const SYSTEM: &str = "/bin /lib /lib64 /sbin /usr/bin /usr/lib /usr/lib64 /usr/libexec /usr/sbin /usr/share /usr/local/bin /usr/local/lib \
    /dev/random /dev/urandom /dev/zero /proc/cpuinfo /proc/meminfo /proc/stat /sys/devices/system/cpu \
    /etc/crypto-policies /etc/gai.conf /etc/group /etc/host.conf /etc/hosts /etc/ld.so.cache /etc/localtime /etc/mime.types /etc/nsswitch.conf \
    /etc/os-release /etc/passwd /etc/pki/ca-trust /etc/pki/tls/certs /etc/pki/tls/openssl.cnf /etc/resolv.conf /etc/services /etc/ssl/certs \
    /etc/ssl/openssl.cnf /etc/timezone";
/// What shells and compilers need besides.
const TOOLS: &str = "/etc/alternatives /etc/fonts /etc/protocols /etc/terminfo /usr/include /usr/local/include /usr/local/libexec /usr/local/share";
/// The endings of the arguments that are code.
const SCRIPTS: [&str; 8] = ["cjs", "js", "mjs", "php", "py", "rb", "sh", "ts"];

/// The existing paths that `command` needs if it runs in `folder`, without links. Nothing follows from a file in one of the
/// `writable` folders, because a program could turn it into a link to anything.
pub(super) fn to_start(command: &[String], folder: &Path, writable: &[PathBuf]) -> Vec<PathBuf> {
    let paths = with_links(command, folder, writable).into_iter();
    paths.filter_map(|path| path.canonicalize().ok()).collect()
}

/// The existing paths that a whole program needs with this interpreter. They include the other commands of its installation.
#[must_use]
pub fn environment(interpreter: &Path, own: &OwnFolders) -> Vec<PathBuf> {
    let mut paths = with_links(
        &[interpreter.display().to_string()],
        &own.project,
        &own.writable,
    );
    let is_installation = |top: &&Path| {
        ["conda-meta", "include/node", "pyvenv.cfg"]
            .iter()
            .any(|mark| top.join(mark).exists())
    };
    let top = interpreter.ancestors().nth(2).filter(is_installation);
    let further = top
        .into_iter()
        .flat_map(|top| ["bin", "libexec", "share"].map(|name| top.join(name)));
    if paths.iter().any(|path| path == interpreter) {
        paths.extend(further);
    }
    paths.extend(TOOLS.split(' ').map(PathBuf::from));
    paths.retain(|path| path.exists());
    paths
}

pub(super) fn system() -> impl Iterator<Item = PathBuf> {
    SYSTEM.split(' ').map(PathBuf::from)
}

fn with_links(command: &[String], folder: &Path, writable: &[PathBuf]) -> Vec<PathBuf> {
    let writable: Vec<PathBuf> = writable
        .iter()
        .filter_map(|path| path.canonicalize().ok())
        .collect();
    let is_trusted = |path: &PathBuf| {
        let mut steps = path.ancestors().filter_map(|step| step.canonicalize().ok());
        !steps.any(|step| writable.iter().any(|folder| step.starts_with(folder)))
    };
    let program = command
        .first()
        .and_then(|name| executable(name, folder))
        .filter(is_trusted);
    let interpreter = program
        .as_deref()
        .and_then(interpreter)
        .and_then(|name| executable(&name, folder));
    let is_script = |path: &PathBuf| {
        path.is_file()
            && path
                .extension()
                .is_some_and(|ending| SCRIPTS.iter().any(|known| ending == *known))
    };
    let script = command
        .iter()
        .skip(1)
        .map(|argument| folder.join(argument))
        .find(is_script);
    // Package managers also write launchers in shell, which do not name the real interpreter.
    let is_package = |file: &&PathBuf| file.iter().any(|step| step == "node_modules");
    let node = program
        .as_ref()
        .filter(is_package)
        .and_then(|_| executable("node", folder));
    let python = program.as_deref().and_then(base_python);
    let files = [program, interpreter, script, node, python]
        .into_iter()
        .flatten()
        .filter(is_trusted);
    let files = files.flat_map(|file| file.canonicalize().into_iter().chain([file]));
    let paths = files.flat_map(|file| with_libraries(&file)).chain(system());
    paths.filter(is_trusted).collect()
}

/// The program after `#!` in the first line of a script.
fn interpreter(script: &Path) -> Option<String> {
    let line = BufReader::new(File::open(script).ok()?.take(256))
        .lines()
        .next()?
        .ok()?;
    let mut words = line.strip_prefix("#!")?.split_whitespace();
    words
        .find(|word| !word.ends_with("/env") && !word.starts_with('-'))
        .map(str::to_owned)
}

/// The interpreter of the virtual environment that has this program.
fn base_python(program: &Path) -> Option<PathBuf> {
    let settings =
        manes_system::named_file::read_text(program.parent()?.with_file_name("pyvenv.cfg")).ok()?;
    let home = settings
        .lines()
        .find_map(|line| line.strip_prefix("home = "))?;
    Some(Path::new(home).join("python3"))
}

/// A file with the libraries of its installation or its virtual environment, and with the packages that Node.js would find.
fn with_libraries(file: &Path) -> Vec<PathBuf> {
    let mut paths = vec![file.to_owned()];
    paths.extend(
        file.ancestors()
            .filter(|folder| folder.ends_with("node_modules"))
            .map(Path::to_owned),
    );
    if let Some(bin) = file.parent().filter(|folder| folder.ends_with("bin")) {
        paths.extend(
            ["lib", "lib64", "pyvenv.cfg", "share/zoneinfo"].map(|name| bin.with_file_name(name)),
        );
    }
    if file.extension().is_some_and(|ending| {
        ["cjs", "js", "mjs", "ts"]
            .iter()
            .any(|known| ending == *known)
    }) {
        paths.extend(
            file.ancestors()
                .flat_map(|folder| ["node_modules", "package.json"].map(|name| folder.join(name))),
        );
    }
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_in_a_writable_folder_opens_nothing() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path().canonicalize().unwrap();
        let (data, secret) = (folder.join("data"), folder.join("secret"));
        std::fs::create_dir(&data).unwrap();
        std::fs::write(&secret, "").unwrap();
        std::os::unix::fs::symlink(&secret, data.join("server.py")).unwrap();
        let command = ["python3", "data/server.py"].map(str::to_owned);
        assert!(to_start(&command, &folder, &[]).contains(&secret));
        assert!(!to_start(&command, &folder, &[data]).contains(&secret));
    }
}
