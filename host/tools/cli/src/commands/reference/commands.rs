//! A documentation page for each command, generated from the clap definition.

use crate::args::Cli;
use clap::{Arg, ArgAction, Command, CommandFactory as _};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;

/// The pages of all commands, and the page that lists them.
pub(super) fn pages() -> BTreeMap<PathBuf, String> {
    let mut cli = Cli::command();
    cli.build();
    let mut pages = BTreeMap::new();
    let mut list = String::from(
        "# Commands\n\
         \n\
         `./justw docs` generates these pages from the code that reads the command line.\n",
    );
    for (heading, names) in crate::help::GROUPS {
        let _ = write!(
            list,
            "\n## {heading}\n\n| command | what it does |\n|---|---|\n"
        );
        for command in names
            .split(' ')
            .filter_map(|name| cli.find_subcommand(name))
        {
            let name = command.get_name();
            let about = text(command.get_about());
            // Writing into a String cannot fail.
            let _ = writeln!(list, "| [`manes {name}`]({name}.md) | {} |", cell(&about));
            pages.insert(
                PathBuf::from(format!("commands/{name}.md")),
                page(command, &format!("manes {name}")),
            );
        }
    }
    list.push_str(&common(&cli));
    pages.insert(PathBuf::from("commands/README.md"), list);
    pages
}

/// The options and exit codes that all commands share.
fn common(cli: &Command) -> String {
    let globals: Vec<&Arg> = cli
        .get_arguments()
        .filter(|arg| arg.is_global_set())
        .collect();
    let mut out = format!("\n## Options of every command\n\n{}", table(&globals));
    out.push_str(
        "\nOnly results go to standard output. Progress, hints and errors go to standard error. With `--json` a command \
         prints one value; `log` and `tail` print one value per line. [JSON shapes](../json.md) describes the values. \
         The first four digits of an id are enough, if no other id begins with them.\n\n## Exit codes\n\n| code | \
         meaning |\n|---|---|\n",
    );
    let codes = text(cli.get_after_help());
    for line in codes.lines() {
        if let Some((number, meaning)) = line.trim().split_once("  ") {
            let _ = writeln!(out, "| {number} | {meaning} |");
        }
    }
    out
}

fn page(command: &Command, path: &str) -> String {
    let mut out = format!("# {path}\n\n");
    section(&mut out, command, path, 2);
    out
}

fn section(out: &mut String, command: &Command, path: &str, depth: usize) {
    let about = text(command.get_about());
    let _ = writeln!(out, "{about}.\n");
    let usage = command.clone().render_usage().to_string();
    let _ = writeln!(
        out,
        "```text\n{}\n```",
        usage.trim_start_matches("Usage: ").trim()
    );
    let (notes, examples) = notes(command);
    if !notes.is_empty() {
        let _ = writeln!(out, "\n{notes}");
    }
    let own = |arg: &&Arg| !arg.is_global_set() && !arg.is_hide_set() && arg.get_id() != "help";
    let (places, options): (Vec<&Arg>, Vec<&Arg>) = command
        .get_arguments()
        .filter(own)
        .partition(|a| a.is_positional());
    for (title, args) in [("Arguments", places), ("Options", options)] {
        if !args.is_empty() {
            let _ = writeln!(
                out,
                "\n{} {title}\n\n{}",
                "#".repeat(depth),
                table(&args).trim_end()
            );
        }
    }
    if !examples.is_empty() {
        let lines: String = examples.iter().map(|line| format!("$ {line}\n")).collect();
        let _ = write!(
            out,
            "\n{} Examples\n\n```console\n{lines}```\n",
            "#".repeat(depth)
        );
    }
    for inner in command
        .get_subcommands()
        .filter(|inner| inner.get_name() != "help")
    {
        let path = format!("{path} {}", inner.get_name());
        let _ = write!(out, "\n{} {path}\n\n", "#".repeat(depth));
        section(out, inner, &path, depth + 1);
    }
}

/// Splits the text below a command's help into notes and examples.
fn notes(command: &Command) -> (String, Vec<String>) {
    let below = text(command.get_after_help());
    let (notes, examples) = below.split_once("Example: ").unwrap_or((&below, ""));
    let examples = examples
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty());
    (
        notes.trim().replace('\n', " "),
        examples.map(str::to_owned).collect(),
    )
}

fn table(args: &[&Arg]) -> String {
    let mut out = String::from("| | meaning |\n|---|---|\n");
    for arg in args {
        let mut meaning = cell(&text(arg.get_help()));
        let defaults: Vec<String> = arg
            .get_default_values()
            .iter()
            .map(|value| value.to_string_lossy().into_owned())
            .collect();
        let takes_value = matches!(arg.get_action(), ArgAction::Set | ArgAction::Append);
        if takes_value && !defaults.is_empty() {
            let _ = write!(meaning, " (default: `{}`)", defaults.join(" "));
        }
        let values: Vec<String> = arg
            .get_possible_values()
            .iter()
            .map(|v| format!("`{}`", v.get_name()))
            .collect();
        if takes_value && !values.is_empty() {
            let _ = write!(meaning, " ({})", values.join(", "));
        }
        let _ = writeln!(out, "| `{}` | {meaning} |", spelled(arg, takes_value));
    }
    out
}

/// The argument as the user writes it on a command line.
fn spelled(arg: &Arg, takes_value: bool) -> String {
    let names = arg
        .get_value_names()
        .unwrap_or_default()
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>();
    let name = names
        .first()
        .cloned()
        .unwrap_or_else(|| arg.get_id().to_string().to_uppercase());
    match (arg.get_long(), arg.get_short()) {
        (Some(long), short) => {
            let short = short.map(|short| format!("-{short}, ")).unwrap_or_default();
            let value = if takes_value {
                format!(" {name}")
            } else {
                String::new()
            };
            format!("{short}--{long}{value}")
        }
        _ => name,
    }
}

fn text(styled: Option<&clap::builder::StyledStr>) -> String {
    styled.map(ToString::to_string).unwrap_or_default()
}

/// Escapes text for a cell of a table.
fn cell(text: &str) -> String {
    text.replace('|', "\\|")
        .replace('\n', " ")
        .replace('<', "&lt;")
}
