//! Locations: the ledger, and the home folder for data that must not be in the ledger.

use crate::args::Global;
use crate::exit::usage;
use anyhow::Context as _;
use manes_cluster::{AddressError, SharedAddress};
use manes_ledger::LedgerOptions;
use manes_runtime::manifest::{Partition, text_file};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub(crate) use manes_runtime::opening::paths::home;

/// The ledger's folder: `--ledger`, else `ledger` in the manifest, else `.manes/ledger` beside the
/// manifest. For a shared ledger, it is the folder of this host's copy.
pub(crate) fn ledger(global: &Global) -> PathBuf {
    if let Ok(Some(address)) = shared_ledger(global) {
        return copies().unwrap_or_default().join(address.name());
    }
    global.ledger.clone().unwrap_or_else(|| {
        let manifest_folder = global.manifest.parent().unwrap_or_else(|| Path::new(""));
        let ledger = ledger_in_manifest(&global.manifest);
        manifest_folder.join(ledger.unwrap_or_else(|| manes_runtime::opening::paths::LEDGER.into()))
    })
}

/// The address of the ledger, if several hosts share it. In a divided service, it is that of the chosen partition.
pub(crate) fn shared_ledger(global: &Global) -> anyhow::Result<Option<SharedAddress>> {
    Ok(service(global)?.map(|address| address.of_partition(global.partition.unwrap_or(0))))
}

/// The address as the user has written it.
pub(crate) fn service(global: &Global) -> anyhow::Result<Option<SharedAddress>> {
    let ledger = global
        .ledger
        .clone()
        .or_else(|| ledger_in_manifest(&global.manifest));
    let Some(address) = ledger.filter(|ledger| SharedAddress::is_meant_by(ledger)) else {
        return Ok(None);
    };
    let parsed = address.to_string_lossy().parse();
    parsed.map(Some).map_err(|error: AddressError| {
        // The address may contain a password, so it is not repeated here.
        usage(format!("cannot use the address of the ledger: {error}"))
    })
}

/// A key of a manifest. The rest of the manifest is not checked, so that a ledger can be read beside an invalid manifest.
fn in_manifest(manifest: &Path, key: &str) -> Option<toml::Value> {
    let text = text_file::read(manifest).ok()?;
    toml::from_str::<toml::Table>(&text).ok()?.remove(key)
}

/// Refuses a manifest that may name a ledger, but cannot say which. The command would use the default folder, which may hold another one.
pub(crate) fn check_ledger_is_known(global: &Global) -> anyhow::Result<()> {
    if global.ledger.is_some() {
        return Ok(());
    }
    let read = manes_system::named_file::read(&global.manifest);
    let why = match read {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => error.to_string(),
        Ok(bytes) => {
            match text_file::decode(&bytes).map(|text| (text.parse::<toml::Table>(), text)) {
                Ok((Ok(keys), _)) if keys.get("ledger").is_none_or(toml::Value::is_str) => {
                    return Ok(());
                }
                Ok((Ok(_), _)) => "`ledger` is not a text".to_owned(),
                Ok((Err(error), text)) if has_ledger_line(&text) => {
                    // The line itself may contain a password.
                    let before = error.span().and_then(|span| text.get(..span.start));
                    let line = before.unwrap_or_default().matches('\n').count() + 1;
                    format!("line {line}: {}", error.message())
                }
                Err(error) if has_ledger_line(&String::from_utf8_lossy(&bytes)) => {
                    error.to_string()
                }
                Ok((Err(_), _)) | Err(_) => return Ok(()),
            }
        }
    };
    Err(usage(format!(
        "cannot tell which ledger {} names: {why}; correct the file, or name the ledger with --ledger",
        global.manifest.display()
    )))
}

/// True if a line of an invalid manifest seems to have the key `ledger`.
fn has_ledger_line(text: &str) -> bool {
    let is_key = |c: char| c.is_ascii_alphanumeric() || c == '_';
    // UTF-16 that cannot be decoded has a zero beside each letter.
    let text = text.replace('\0', "");
    text.lines().any(|line| {
        let mut words = line
            .split('#')
            .next()
            .unwrap_or_default()
            .split(|c| !is_key(c));
        words.find(|word| !word.is_empty()) == Some("ledger")
    })
}

/// How the manifest wants the ledger to be written.
pub(crate) fn ledger_options(global: &Global) -> LedgerOptions {
    LedgerOptions {
        packs: in_manifest(&global.manifest, "packed").and_then(|value| value.as_bool()),
        label: service(global)
            .ok()
            .flatten()
            .and_then(|_| manes_partitions::label(partition(global))),
        ..LedgerOptions::default()
    }
}

/// The partition that a new ledger becomes. That of an existing ledger is in its genesis record.
pub(crate) fn partition(global: &Global) -> Partition {
    let count = in_manifest(&global.manifest, "partitions").and_then(|value| value.try_into().ok());
    Partition {
        number: global.partition.unwrap_or(0),
        count: count.unwrap_or(1),
    }
}

fn ledger_in_manifest(manifest: &Path) -> Option<PathBuf> {
    in_manifest(manifest, "ledger")?
        .as_str()
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
}

/// The folder for this machine's copies of shared ledgers.
pub(crate) fn copies() -> anyhow::Result<PathBuf> {
    Ok(home()?.join(manes_runtime::opening::paths::COPIES))
}

/// The control socket of the host that runs on a ledger; `None` if the ledger does not exist.
pub(crate) fn control_socket(ledger: &Path) -> anyhow::Result<Option<PathBuf>> {
    Ok(manes_runtime::opening::paths::control_socket(
        &home()?,
        ledger,
    ))
}

/// The running program.
pub(crate) fn own_executable() -> anyhow::Result<PathBuf> {
    manes_system::os::own_executable().context("cannot find the file of this program")
}

/// The options with which another command uses the same ledger.
pub(crate) fn options(global: &Global) -> String {
    match &global.ledger {
        // The address may contain a password, which must not appear here.
        Some(_) if let Ok(Some(address)) = service(global) => {
            format!(" --ledger {address}")
        }
        Some(ledger) => format!(" --ledger {}", ledger.display()),
        None if global.manifest == Path::new("manes.toml") => String::new(),
        None => format!(" --manifest {}", global.manifest.display()),
    }
}

/// A word of a command that the user can paste into a shell.
pub(crate) fn shell_word(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./".contains(c);
    match word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}
