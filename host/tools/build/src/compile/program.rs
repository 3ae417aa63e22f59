//! Existing programs, which need not know Manes. The SDK of the language builds an interpreter with their libraries, unless
//! the last one still fits, and packs the author's own files into one text.

use super::{SourceBuild, javascript, python};
use crate::encode;
use crate::language::Language;
use crate::sources::BuildTarget;
use crate::sources::program::{DRIVER, OUTPUT};
use crate::toolchain::{LackingCompiler, Toolchain};
use anyhow::{Context as _, Result, bail};
use manes_engine::content::native;
use manes_engine::content::own::{BuiltTool, BuiltTools, SEPARATOR};
use manes_manifest::did_you_mean::suggest;
use manes_policy::wildcard::matches_text;
use serde::Deserialize;
use serde_json::json;
use std::io::Write as _;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::Stdio;

#[expect(clippy::too_many_lines, reason = "split it before it grows")]
pub(super) async fn build(
    build: &SourceBuild<'_>,
    language: Language,
    function: &str,
    target: &BuildTarget,
    home: &Path,
) -> Result<Vec<u8>> {
    target.check_included()?;
    let output = build.work.join(OUTPUT).with_extension("wasm");
    let wanted = target.own.clone().unwrap_or_default();
    let own = [
        ("MANES_OWN_RULES", json!(wanted.rules).to_string()),
        ("MANES_OUTSIDE", json!(wanted.outside).to_string()),
        ("MANES_PROJECT", target.folder.display().to_string()),
    ];
    let mut command = match language {
        Language::Python if target.is_native => {
            python::native_command(build, function, &output, &target.folder)
        }
        Language::Python if build.is_agent => {
            python::program_command(build, function, &output, &own).await?
        }
        Language::JavaScript | Language::TypeScript => {
            javascript::program_command(build, function, &output)?
        }
        _ if !build.is_agent => bail!(
            "`source` is for MCP servers in TypeScript and JavaScript; confine a server in {} with `command` and `directories`",
            language.title()
        ),
        _ => bail!(
            "`function` is for programs in Python, JavaScript and TypeScript; an agent in {} uses the SDK",
            language.title()
        ),
    };
    // Native extensions take minutes, so the progress appears at once. Standard output is for results.
    let progress = std::io::stderr().as_fd().try_clone_to_owned()?;
    let private = target.private_paths(home);
    let private = private.iter().map(|path| path.to_string_lossy());
    let private: Vec<_> = private.collect();
    let granted = target.outside_folders.iter();
    let granted: Vec<_> = granted.map(|path| path.to_string_lossy()).collect();
    let included = Vec::from_iter(target.included.iter().map(|path| path.to_string_lossy()));
    command
        .envs(own)
        .env("MANES_INCLUDED", included.join("\n"))
        .env("MANES_AGENT", &target.name)
        .env("MANES_NATIVE", if target.is_native { "1" } else { "" })
        .env("MANES_PRIVATE_PATHS", private.join("\n"))
        .env("MANES_OUTSIDE_FOLDERS", granted.join("\n"))
        .env("MANES_DOTENV_NAMES", target.dotenv.join("\n"))
        .env("MANES_HOME", std::path::absolute(home)?)
        .env("MANES_BINARY", std::env::current_exe()?)
        // A packaged program accepts only the prebuilt interpreters of its own release. Their digests are written into the
        // finished file, so the compiler must not rely on this text.
        .envs(
            std::hint::black_box(option_env!("MANES_PREBUILT_DIGESTS"))
                .map(|all| ("MANES_PREBUILT_DIGESTS", all)),
        )
        .stdin(Stdio::null())
        .stdout(progress)
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let running = command
        .spawn()
        .with_context(|| format!("cannot run the tools for {}", language.title()))?;
    let ended = running.wait_with_output().await?;
    if !ended.status.success() {
        let message =
            native::with_name(String::from_utf8_lossy(&ended.stderr).trim(), &target.name);
        // `manes_extensions/tools.py` defines these exit codes.
        let toolchain = match (language, ended.status.code()) {
            (Language::Python, Some(10)) => Toolchain::Rust,
            (Language::Python, Some(11)) => Toolchain::Zig,
            _ => bail!("{message}"),
        };
        return Err(LackingCompiler { toolchain, message }.into());
    }
    let mut text = manes_system::named_file::read_text(output.with_extension("program"))
        .context("the build made no program")?;
    if build.is_agent {
        let found = manes_system::named_file::read(output.with_extension("own"))
            .context("the build listed no tools")?;
        let Found {
            built,
            functions,
            dispatched,
        } = serde_json::from_slice(&found)?;
        let mut built = BuiltTools { wanted, ..built };
        let (ruled, dispatched): (Vec<_>, Vec<_>) = dispatched
            .into_iter()
            .filter(|name| built.tools.iter().all(|tool| tool.name != *name))
            .partition(|name| built.wanted.rules.contains(name));
        built.tools.extend(ruled.into_iter().map(|name| BuiltTool {
            name,
            outside: false,
            parameters: None,
            dispatched: true,
        }));
        if !build
            .source
            .starts_with(target.folder.join(crate::sdk::FOLDER))
        {
            check_rules(&target.name, &built, &functions, &dispatched)?;
        }
        report_unruled(&target.name, &built, &dispatched)?;
        text.extend(
            target
                .own
                .is_some()
                .then(|| format!("{SEPARATOR}{}", json!(built))),
        );
    }
    let mut component = if target.is_native {
        text.insert_str(0, native::MARK);
        DRIVER.to_vec()
    } else {
        let interpreter =
            manes_system::named_file::read(&output).context("the build made no component")?;
        encode::link_http(interpreter, target.sends_whole)?
    };
    manes_format::program::append(&mut component, &text);
    Ok(component)
}

/// Names the program's tools that no rule covers, beside the progress of the SDK.
fn report_unruled(agent: &str, built: &BuiltTools, dispatched: &[String]) -> std::io::Result<()> {
    let unruled = built.tools.iter().filter(|tool| {
        !built
            .wanted
            .rules
            .iter()
            .any(|rule| matches_text(rule, &tool.name))
    });
    let on_side = |is_outside| {
        let tools = unruled
            .clone()
            .filter(move |tool| tool.outside == is_outside);
        Vec::from_iter(tools.map(|tool| &tool.name))
    };
    for (names, meaning) in [
        (
            on_side(false),
            "without a rule in `tools`, its model can call these tools freely",
        ),
        (
            on_side(true),
            "without a rule in `tools`, these functions outside are denied",
        ),
        (
            dispatched.iter().collect(),
            "the program dispatches these tools by itself, so only a rule with the exact name covers one",
        ),
    ] {
        let names = Vec::from_iter(names.iter().map(|name| format!("own/{name}")));
        if !names.is_empty() {
            writeln!(
                std::io::stderr(),
                "{agent}: {meaning}: {}",
                names.join(", ")
            )?;
        }
    }
    Ok(())
}

/// What the SDK has found in the sources.
#[derive(Deserialize)]
struct Found {
    #[serde(flatten)]
    built: BuiltTools,
    /// The names of all functions, each of which a rule can make a tool.
    #[serde(default)]
    functions: Vec<String>,
    /// The names in the schemas of tools, and those names of rules that the sources contain as a text.
    #[serde(default)]
    dispatched: Vec<String>,
}

/// Refuses a misspelt name in a rule, which would leave its tool unlimited. Any other name may belong to a library.
fn check_rules(
    agent: &str,
    built: &BuiltTools,
    functions: &[String],
    dispatched: &[String],
) -> Result<()> {
    let (rules, tools) = (
        &built.wanted.rules,
        built.tools.iter().map(|tool| &tool.name).chain(dispatched),
    );
    for rule in rules
        .iter()
        .filter(|rule| !rule.contains('*') && tools.clone().all(|tool| tool != *rule))
    {
        let unruled = tools
            .clone()
            .chain(functions)
            .filter(|name| !rules.contains(*name));
        match suggest(rule, unruled.map(String::as_str)).as_str() {
            "" => writeln!(
                std::io::stderr(),
                "{agent}: the sources define no own/{rule}, so its rule holds only if a library creates that tool, or if the program offers it to its model"
            )?,
            hint => bail!("the program defines no tool {rule}{hint}"),
        }
    }
    Ok(())
}
