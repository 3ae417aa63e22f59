//! Reads the interfaces that a component or a WIT file offers.

use crate::args::WitAddArgs;
use crate::exit::usage;
use std::path::Path;
use wit_parser::decoding::{DecodedWasm, decode};
use wit_parser::{InterfaceId, Resolve, WorldItem};

/// The interfaces of a component that other components can be granted.
pub(super) fn exported(args: &WitAddArgs) -> anyhow::Result<(Resolve, Vec<InterfaceId>)> {
    let file = args.file.display();
    let bytes = manes_system::named_file::read(&args.file)
        .map_err(|error| usage(format!("failed to read {file}: {error}")))?;
    if args.file.extension().is_some_and(|ending| ending == "wit") {
        return declared(&args.file, &String::from_utf8_lossy(&bytes));
    }
    if !bytes.starts_with(b"\0asm") {
        return Err(usage(format!(
            "{file} is not a component: it is not WebAssembly"
        )));
    }
    let decoded =
        decode(&bytes).map_err(|error| usage(format!("{file} is not a component: {error}")))?;
    let DecodedWasm::Component(resolve, world) = decoded else {
        return Err(usage(format!(
            "{file} is a WIT package, not a component; copy it into wit/deps yourself"
        )));
    };
    let exports = resolve
        .worlds
        .get(world)
        .into_iter()
        .flat_map(|world| world.exports.values());
    let interfaces = exports.filter_map(|item| match item {
        WorldItem::Interface { id, .. } => Some(*id),
        WorldItem::Function(_) | WorldItem::Type { .. } => None,
    });
    let offered = |id: &InterfaceId| {
        resolve
            .id_of(*id)
            .is_some_and(|name| manes_engine::deploy::is_offered(&name))
    };
    let interfaces: Vec<InterfaceId> = interfaces.filter(offered).collect();
    if interfaces.is_empty() {
        return Err(usage(format!(
            "{file} exports no interface for other components; `manes inspect {file}` shows its \
             exports"
        )));
    }
    Ok((resolve, interfaces))
}

/// All interfaces in the text of a WIT package. A capability of an embedding application comes without a component.
fn declared(file: &Path, text: &str) -> anyhow::Result<(Resolve, Vec<InterfaceId>)> {
    let mut resolve = Resolve::default();
    let package = resolve.push_str(file, text.trim_start_matches('\u{feff}'));
    let package = package.map_err(|error| {
        usage(format!(
            "{} is not valid WIT: {}",
            file.display(),
            resolve.render_error(&error)
        ))
    })?;
    let interfaces = Vec::from_iter(
        resolve
            .packages
            .get(package)
            .into_iter()
            .flat_map(|package| package.interfaces.values().copied()),
    );
    match interfaces.is_empty() {
        true => Err(usage(format!("{} declares no interface", file.display()))),
        false => Ok((resolve, interfaces)),
    }
}
