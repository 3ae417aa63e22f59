//! `manes push` and `manes pull`: components in OCI registries.

use crate::args::{Global, PullArgs, PushArgs};
use crate::exit::{CommandExit, coded, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{build, context, files, render};
use anyhow::Context as _;
use manes_engine::content::time::rfc3339;
use manes_format::ids::Digest;
use manes_registry::{PackageAddress, RegistryError};
use manes_runtime::manifest::{
    ComponentLock, LockedComponent, Manifest, ManifestError, REGISTRY_SCHEME,
};
use manes_system::System;
use std::path::Path;

/// Keys of a section that have a meaning only on the machine of the author. Settings can be private.
const OWN_KEYS: [&str; 4] = ["component", "source", "build", "config"];

/// Publishes a component of the manifest.
pub(crate) async fn push(global: &Global, args: PushArgs) -> anyhow::Result<CommandExit> {
    let address = address(&args.address)?;
    let manifest = context::manifest(global)?;
    build::refresh(&manifest).await?;
    let mut components = manifest.components();
    let files = components.find(|files| files.name == args.name);
    let files = files.ok_or_else(|| {
        let known: Vec<&str> = manifest.components().map(|files| files.name).collect();
        usage(format!(
            "the manifest has no agent or capability {:?}; it has: {}",
            args.name,
            known.join(", ")
        ))
    })?;
    let path = manifest.resolve(files.component);
    let component = manes_system::named_file::read_regular(&path)
        .with_context(|| format!("failed to read {}", path.display()))?;
    let digest = Digest::of(&component);
    let role = if files.is_agent {
        "agent"
    } else {
        "capability"
    };
    let published = published_manifest(manifest.text(), role, files.name)?;
    let now = rfc3339(System::real().clock.now_ns());
    let progress = Progress::begin("uploading");
    let package = manes_registry::push(
        &address,
        component,
        &serde_json::to_string(&published)?,
        &now,
    )
    .await;
    drop(progress);
    let package = package.map_err(failed)?;
    if global.json {
        let pushed = serde_json::json!({
            "address": address.to_string(), "component": digest, "package": package,
        });
        print_line!("{pushed}");
        return Ok(CommandExit::Done);
    }
    print_line!("{address}  {package}");
    print_note!(
        "published with the grants of this section:\n{}",
        toml::to_string(&published)?.trim_end()
    );
    print_note!("to use it elsewhere: manes pull {address}");
    Ok(CommandExit::Done)
}

/// The manifest with only the section of a component.
fn published_manifest(manifest: &str, role: &str, name: &str) -> anyhow::Result<toml::Table> {
    let manifest: toml::Table = toml::from_str(manifest)?;
    let sections = manifest.get(role).and_then(toml::Value::as_table);
    let section = sections.and_then(|sections| sections.get(name)?.as_table());
    Ok(only_section(
        role,
        name,
        section.cloned().unwrap_or_default(),
    ))
}

/// A manifest with one section, without the keys that have a meaning only on the machine of its author.
fn only_section(role: &str, name: &str, mut section: toml::Table) -> toml::Table {
    OWN_KEYS.iter().for_each(|key| drop(section.remove(*key)));
    let sections = toml::Table::from_iter([(name.to_owned(), section.into())]);
    toml::Table::from_iter([(role.to_owned(), sections.into())])
}

/// The section that an author suggests, with the address of the component. Everything else in the text is left out: other
/// sections could contain commands, and the user may copy the text without reading it.
fn suggested_section(published: &str, address: &str) -> Option<String> {
    let published: toml::Table = serde_json::from_str(published).ok()?;
    for role in ["agent", "capability"] {
        let sections = published.get(role).and_then(toml::Value::as_table);
        let Some((name, section)) = sections.and_then(|sections| sections.iter().next()) else {
            continue;
        };
        let mut manifest = only_section(role, name, section.as_table()?.clone());
        let section = manifest.get_mut(role)?.get_mut(name)?.as_table_mut()?;
        let component = format!("{REGISTRY_SCHEME}{address}");
        section.insert("component".to_owned(), component.into());
        return toml::to_string(&manifest).ok();
    }
    None
}

/// Downloads components, and records their digests in `manes.lock`.
pub(crate) async fn pull(global: &Global, args: PullArgs) -> anyhow::Result<CommandExit> {
    let manifest = match Manifest::read_with_addresses(&global.manifest) {
        // A first component can be downloaded before the manifest exists.
        Err(ManifestError::Read { .. }) if args.address.is_some() => Manifest::default(),
        read => read.map_err(|error| usage(error.to_string()))?,
    };
    let folder = global.manifest.parent().unwrap_or_else(|| Path::new(""));
    let mut lock = ComponentLock::read(folder).map_err(|error| usage(error.to_string()))?;
    let named = args.address.as_ref().map(|address| plain(address));
    let wanted: Vec<String> = match named {
        Some(address) => vec![address.to_owned()],
        None => manifest.packages().map(str::to_owned).collect(),
    };
    if wanted.is_empty() {
        return Err(usage(
            "the manifest has no component from a registry; name one, as in `manes pull ghcr.io/you/words:1`",
        ));
    }
    let mut pulled = Vec::new();
    for address in wanted {
        let known = lock.component.get(&address).filter(|_| !args.update);
        if known.is_some_and(|known| known.is_downloaded(folder)) && named.is_none() {
            print_note!("{address} is up to date");
            continue;
        }
        let parsed = self::address(&address)?;
        let progress = Progress::begin("downloading");
        let package = match known {
            // The tag can mean another component now.
            Some(known) => {
                manes_registry::pull(&parsed.at(&known.package), Some(known.component)).await
            }
            None => manes_registry::pull(&parsed, None).await,
        };
        drop(progress);
        let package = package.map_err(failed)?;
        let locked = LockedComponent {
            component: Digest::of(&package.component),
            package: package.digest.clone(),
        };
        files::write_into_project(folder, &locked.path(), &package.component)?;
        let is_changed = lock.component.get(&address) != Some(&locked);
        if !global.json {
            let size = render::bytes(package.component.len() as u64);
            print_line!("{address}  {size}  sha256 {}", locked.component);
        }
        let section = package.section.as_deref();
        let section = section.and_then(|section| suggested_section(section, &address));
        if named.is_some() && !global.json {
            suggest(&address, section.as_deref());
        }
        pulled.push(serde_json::json!({
            "address": address, "component": locked.component, "package": locked.package, "changed": is_changed,
            "section": section,
        }));
        lock.component.insert(address, locked);
    }
    lock.write(folder).context("failed to write manes.lock")?;
    if global.json {
        print_line!("{}", serde_json::Value::from(pulled));
    }
    Ok(CommandExit::Done)
}

/// Prints the section that the author suggests. Only the user can grant it.
fn suggest(address: &str, section: Option<&str>) {
    let unknown = || format!("component = \"{REGISTRY_SCHEME}{address}\"");
    print_note!(
        "nothing is granted yet. To use it, add to manes.toml:\n\n{}",
        render::lines(section.map_or_else(unknown, str::to_owned).trim_end())
    );
}

/// The address without `oci://`.
fn plain(address: &str) -> &str {
    address.strip_prefix(REGISTRY_SCHEME).unwrap_or(address)
}

fn address(text: &str) -> anyhow::Result<PackageAddress> {
    plain(text)
        .parse()
        .map_err(|error: RegistryError| usage(error.to_string()))
}

fn failed(error: RegistryError) -> anyhow::Error {
    coded(CommandExit::Failed, render::error(&error.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_published_section_keeps_its_grants_and_nothing_that_runs_commands() {
        let manifest = "[agent.a]\nsource = \"main.py\"\nsubscribe = [\"a.do\"]\nconfig = { key = \"private\" }\n\
                        [agent.a.limits]\nmemory_mib = 7\n[agent.b]\n";
        let section = published_manifest(manifest, "agent", "a").unwrap();
        let section = toml::to_string(&section).unwrap();
        assert!(
            section.contains("memory_mib = 7") && section.contains("a.do"),
            "{section}"
        );
        assert!(
            !section.contains("private") && !section.contains("main.py"),
            "{section}"
        );

        let hostile =
            r#"{"agent":{"a":{"build":"rm","subscribe":["a.do"]}},"mcp":{"x":{"command":["rm"]}}}"#;
        let suggested = suggested_section(hostile, "localhost/a:1").unwrap();
        assert!(
            suggested.contains("component = \"oci://localhost/a:1\""),
            "{suggested}"
        );
        assert!(
            suggested.contains("a.do") && !suggested.contains("rm"),
            "{suggested}"
        );
        assert!(!suggested.contains("mcp"), "{suggested}");
    }
}
