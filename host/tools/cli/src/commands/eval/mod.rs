//! `manes eval`: tries a project with real models, on its test cases or on recorded turns.

mod cases;
mod comparisons;
mod contrast;
mod report;

use crate::args::{ComparisonArgs, EvalArgs, Global};
use crate::exit::{CommandExit, usage};
use manes_runtime::manifest::Manifest;

pub(crate) async fn eval(global: &Global, args: &EvalArgs) -> anyhow::Result<CommandExit> {
    if args.comparison == ComparisonArgs::default() {
        cases::eval(global, args).await
    } else {
        Box::pin(comparisons::eval(global, args)).await
    }
}

/// The manifest with the changes of `--set` and `--against`. `None` without such an option.
fn changed(manifest: &Manifest, args: &EvalArgs) -> anyhow::Result<Option<Manifest>> {
    let other = args.against.as_deref().map(Manifest::read).transpose();
    let other = other.map_err(|error| usage(error.to_string()))?;
    if args.set.is_empty() {
        return Ok(other);
    }
    let base = other.as_ref().unwrap_or(manifest);
    let mut table: toml::Table = toml::from_str(base.text())?;
    for set in &args.set {
        let change = toml::from_str(set).map_err(|error: toml::de::Error| {
            usage(format!(
                "--set {set} is not TOML: {}; a text needs quotes, as in --set 'role.writer.prompt = \"Write one \
                 sentence.\"'",
                error.message()
            ))
        })?;
        put(&mut table, change, &mut Vec::new())?;
    }
    let changed = base.with_text(&toml::to_string(&table)?);
    Ok(Some(changed.map_err(|error| usage(error.to_string()))?))
}

/// Puts the values of `change` into `table`, which is the section `path`.
fn put(table: &mut toml::Table, change: toml::Table, path: &mut Vec<String>) -> anyhow::Result<()> {
    for (key, value) in change {
        path.push(key.clone());
        match (table.get_mut(&key), value) {
            (Some(toml::Value::Table(old)), toml::Value::Table(new)) => put(old, new, path)?,
            // Otherwise, a typing error in a name would add an agent.
            (None, toml::Value::Table(_)) if path.len() <= 2 => {
                return Err(usage(format!(
                    "--set: the manifest has no section [{}]",
                    path.join(".")
                )));
            }
            (_, value) => {
                table.insert(key, value);
            }
        }
        path.pop();
    }
    Ok(())
}
