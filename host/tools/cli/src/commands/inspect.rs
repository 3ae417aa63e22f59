//! `manes inspect`: the imports and exports of a component, and the manifest lines that it needs.

use crate::args::{Global, InspectArgs};
use crate::exit::{CommandExit, usage};
use crate::output::print_line;
use crate::progress::Progress;
use crate::{context, render};
use manes_runtime::host::inspect::{Inspection, InterfaceView, inspect as look};

/// Inspects the component.
pub(crate) async fn inspect(global: &Global, args: InspectArgs) -> anyhow::Result<CommandExit> {
    let file = args.file.display().to_string();
    let bytes = manes_system::named_file::read(&args.file)
        .map_err(|error| usage(format!("failed to read {file}: {error}")))?;
    let stem = args
        .file
        .file_stem()
        .map(|stem| stem.to_string_lossy().into_owned())
        .unwrap_or_default();
    let plain = |c: char| {
        if c.is_ascii_alphanumeric() || c == '-' || c == '_' {
            c
        } else {
            '-'
        }
    };
    let name: String = stem.chars().map(plain).collect();
    let progress = Progress::begin("compiling");
    let result = look(&context::small_wasm()?, &bytes, &name, &file).await;
    drop(progress);
    let found = result.map_err(|error| usage(format!("{file}: {error}")))?;
    if global.json {
        print_line!("{}", serde_json::to_string(&found)?);
    } else {
        print(&found, args.functions);
    }
    Ok(CommandExit::Done)
}

fn print(found: &Inspection, functions: bool) {
    let style = render::Style::stdout();
    let role = found
        .role
        .unwrap_or("a component that is neither an agent nor a capability");
    print_line!(
        "{}  {}  sha256 {}",
        style.name(role),
        render::bytes(found.bytes as u64),
        found.digest
    );
    if let Some(description) = &found.description {
        let name = render::plain(&description.name);
        let version = render::plain(&description.version);
        print_line!("{name} {version}: {}", render::plain(&description.summary));
    }
    let list = |title: &str, interfaces: &[InterfaceView]| {
        if interfaces.is_empty() {
            return;
        }
        print_line!("{title}");
        for interface in interfaces {
            let from = match interface.from {
                Some("host") => style.dim("  always granted"),
                Some("grant") => "  by grant".to_owned(),
                Some("disabled") => "  disabled: every call is denied".to_owned(),
                Some(_) => "  from a capability, by grant".to_owned(),
                None => String::new(),
            };
            print_line!("  {}{from}", interface.interface);
            for (name, signature) in interface.functions.iter().filter(|_| functions) {
                print_line!("    {}", style.dim(&format!("{name}: {signature}")));
            }
        }
    };
    list("exports", &found.exports);
    for (title, functions) in [
        ("tools", &found.tools),
        ("functions that cannot be tools", &found.not_tools),
    ] {
        if !functions.is_empty() {
            print_line!("{title}");
        }
        for (name, text) in functions {
            print_line!(
                "  {name}  {}",
                style.dim(&render::plain(text.lines().next().unwrap_or_default()))
            );
        }
    }
    list("imports", &found.imports);
    if !found.manifest.is_empty() {
        print_line!("in manes.toml");
        for line in found.manifest.lines() {
            print_line!("  {}", render::plain(line));
        }
    }
}
