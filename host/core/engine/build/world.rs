//! Reads the WIT and selects the interfaces of the WASI bridge.
//!
//! The parser drops items behind an `@unstable` gate unless a feature is enabled. This build
//! enables no feature, as in the default configuration of `wasmtime-wasi`.

use crate::Result;
use std::collections::BTreeSet;
use std::path::Path;
use wit_parser::{
    InterfaceId, PackageId, Resolve, Type, TypeDefKind, TypeId, TypeOwner, WorldId, WorldItem,
};

/// An interface that the bridge imports and exports.
pub(crate) struct WitInterface<'a> {
    /// The name of the import and of the export, such as `wasi:io/streams@0.2.12`.
    pub(crate) id: String,
    /// Its types and functions.
    pub(crate) definition: &'a wit_parser::Interface,
    key: InterfaceId,
    /// The interfaces that define types which it uses.
    uses: BTreeSet<InterfaceId>,
}

/// Parses the package in `directory` and its `deps`, and finds `world` in it.
pub(crate) fn load(directory: &Path, world: &str) -> Result<(Resolve, WorldId)> {
    let mut resolve = Resolve::default();
    let (package, _) = resolve
        .push_dir(directory)
        .map_err(|error| resolve.render_error(&error))?;
    let world = resolve.select_world(&[package], Some(world))?;
    Ok((resolve, world))
}

/// Parses the package in `file`, which uses no other package.
pub(crate) fn package(file: &Path) -> Result<(Resolve, PackageId)> {
    let mut resolve = Resolve::default();
    let package = resolve
        .push_file(file)
        .map_err(|error| resolve.render_error(&error))?;
    Ok((resolve, package))
}

/// Returns interfaces of a package by name. They must not use types of other interfaces.
pub(crate) fn named<'a>(
    resolve: &'a Resolve,
    package: PackageId,
    names: &[&str],
) -> Result<Vec<WitInterface<'a>>> {
    let package = resolve
        .packages
        .get(package)
        .ok_or("the package is not in the parsed WIT")?;
    let find = |name: &&str| {
        let id = *package
            .interfaces
            .get(*name)
            .ok_or_else(|| format!("interface `{name}` does not exist"))?;
        interface(
            resolve,
            id,
            resolve.id_of(id).ok_or("an interface without a name")?,
        )
    };
    names.iter().map(find).collect()
}

/// The interfaces that `world` imports. Each one comes after the interfaces whose types it uses.
pub(crate) fn interfaces(resolve: &Resolve, world: WorldId) -> Result<Vec<WitInterface<'_>>> {
    let world = resolve
        .worlds
        .get(world)
        .ok_or("the world is not in the parsed WIT")?;
    if !world.exports.is_empty() {
        return Err(format!("world `{}` must not export anything", world.name).into());
    }
    let mut interfaces: Vec<WitInterface<'_>> = Vec::new();
    for (key, item) in &world.imports {
        let name = resolve.name_world_key(key);
        let WorldItem::Interface { id, .. } = item else {
            return Err(format!("`{name}`: the bridge supports only interfaces").into());
        };
        let interface = interface(resolve, *id, name)?;
        // The text of the component refers to the types of earlier imports. The parser orders the
        // interfaces in this way, and this check notices if it ever does not.
        let known = |key| interfaces.iter().any(|earlier| earlier.key == key);
        if !interface.uses.iter().copied().all(known) {
            return Err(
                format!("`{}` comes before an interface that it uses", interface.id).into(),
            );
        }
        interfaces.push(interface);
    }
    Ok(interfaces)
}

/// The last of `interfaces`, and all earlier interfaces whose types it needs, in the same order.
pub(crate) fn closure<'a, 'b>(interfaces: &'b [WitInterface<'a>]) -> Vec<&'b WitInterface<'a>> {
    let mut wanted: BTreeSet<_> = interfaces.last().map(|last| last.key).into_iter().collect();
    let mut found = Vec::new();
    for interface in interfaces.iter().rev() {
        if wanted.contains(&interface.key) {
            wanted.extend(&interface.uses);
            found.push(interface);
        }
    }
    found.reverse();
    found
}

/// The resources that `interface` itself defines, without aliases.
pub(crate) fn resources(resolve: &Resolve, interface: &WitInterface<'_>) -> Vec<String> {
    let defines = |id: &TypeId| {
        resolve
            .types
            .get(*id)
            .is_some_and(|ty| matches!(ty.kind, TypeDefKind::Resource))
    };
    let types = interface.definition.types.iter();
    types
        .filter(|(_, id)| defines(id))
        .map(|(name, _)| name.clone())
        .collect()
}

/// The direct target of a `use` or of `type x = y`. `None` for all other types.
pub(crate) fn aliased(resolve: &Resolve, id: TypeId) -> Option<TypeId> {
    match resolve.types.get(id)?.kind {
        TypeDefKind::Type(Type::Id(target)) => Some(target),
        _ => None,
    }
}

fn interface(resolve: &Resolve, id: InterfaceId, name: String) -> Result<WitInterface<'_>> {
    let definition = resolve
        .interfaces
        .get(id)
        .ok_or_else(|| format!("`{name}` is not in the parsed WIT"))?;
    for function in definition.functions.values() {
        if function.kind.is_async() {
            let refused = format!(
                "`{name}.{}`: the bridge does not support async functions",
                function.name
            );
            return Err(refused.into());
        }
    }
    let mut uses = BTreeSet::new();
    for ty in definition.types.values() {
        let target = aliased(resolve, *ty).and_then(|target| resolve.types.get(target));
        match target.map(|target| target.owner) {
            Some(TypeOwner::Interface(owner)) if owner != id => {
                uses.insert(owner);
            }
            _ => {}
        }
    }
    Ok(WitInterface {
        id: name,
        definition,
        key: id,
        uses,
    })
}
