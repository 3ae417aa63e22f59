//! `manes new --from FILE`: writes the manifest for an existing program.

use crate::args::{Global, NewArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::paths;
use anyhow::Context as _;
use manes_build::existing::ProgramText;
use manes_build::language::Language;
use manes_build::toolchain::Toolchain;
use manes_runtime::manifest::Manifest;
use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, absolute};

pub(super) async fn write_manifest(
    global: &Global,
    args: &NewArgs,
    file: &Path,
) -> anyhow::Result<CommandExit> {
    let (shown, manifest) = (file.display(), global.manifest.display());
    let Some(language @ (Language::Python | Language::JavaScript | Language::TypeScript)) =
        Language::of_source(file)
    else {
        return Err(usage(format!(
            "{shown} is not a file in Python, JavaScript or TypeScript; for other languages, run `manes new NAME --lang LANGUAGE`"
        )));
    };
    let content =
        std::fs::read(file).map_err(|error| usage(format!("cannot read {shown}: {error}")))?;
    let program = ProgramText::new(&content);
    let name = args
        .folder
        .as_ref()
        .map_or_else(|| name_of(file), |name| name.display().to_string());
    manes_runtime::manifest::check_name(&name).map_err(|why| {
        usage(format!(
            "{why}; name the agent, as in `manes new support --from {shown}`"
        ))
    })?;
    let function = args.function.clone().unwrap_or_else(|| program.function());
    let (mut folder, source) = (absolute(&global.manifest)?, absolute(file)?);
    folder.pop();
    let text = program.manifest(
        &name,
        source.strip_prefix(&folder).unwrap_or(&source),
        &function,
    );
    Manifest::parse(&text, &folder).map_err(usage)?;
    match File::create_new(&global.manifest).and_then(|mut new| new.write_all(text.as_bytes())) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            return Err(usage(format!(
                "{manifest} exists already; add the sections that it lacks:\n\n{text}"
            )));
        }
        written => written.with_context(|| format!("cannot write {manifest}"))?,
    }
    // The project may be in a repository, and the ledger will have its conversations.
    std::fs::create_dir_all(folder.join(".manes"))?;
    std::fs::write(folder.join(".manes/.gitignore"), "*\n")?;
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "folder": folder, "name": name, "language": language.name(), "function": function })
        );
        return Ok(CommandExit::Done);
    }
    print_line!("created {manifest}: the agent {name} runs `{function}` of {shown}");
    if let Err(error) = Toolchain::of(language).find(&paths::home()?).await {
        print_note!("{error}");
    }
    print_note!("check `function` and the model in {manifest}, then: manes run {name} \"Hello\"");
    Ok(CommandExit::Done)
}

/// `Support_Bot.py` gives `support-bot`.
fn name_of(file: &Path) -> String {
    let stem = file
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    let words = stem
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join("-")
}
