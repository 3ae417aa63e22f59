//! The list of commands in `manes --help`: the everyday ones first, and the others in groups.

use clap::Command;
use std::fmt::Write as _;

/// Each group with the names of its commands.
pub(crate) const GROUPS: [(&str, &str); 8] = [
    (
        "Everyday commands",
        "new run up test flows flow answer dead replay doctor",
    ),
    (
        "Building agents",
        "setup build tools passages workflow grants inspect wit push pull",
    ),
    (
        "Running a host",
        "deploy rollback apply agents dashboard token mcp hosts pause resume load swap unload",
    ),
    (
        "Events and flows",
        "emit cancel retry requeue dismiss log tail memory workspace",
    ),
    ("Improving answers", "fork eval score baseline"),
    ("Proofs", "verify checkpoint witness receipt export key"),
    ("Stored data", "backup restore copy compact forget"),
    ("Editors and shells", "schema completion"),
];

/// The same command line, with groups in its help. clap has only one heading for all commands.
pub(crate) fn grouped(cli: Command) -> Command {
    let (header, literal) = (
        cli.get_styles().get_header(),
        cli.get_styles().get_literal(),
    );
    let mut list = String::new();
    for (heading, names) in GROUPS {
        // Writing into a String cannot fail.
        let _ = writeln!(list, "\n{header}{heading}:{header:#}");
        for command in names
            .split(' ')
            .filter_map(|name| cli.find_subcommand(name))
        {
            let (name, about) = (command.get_name(), command.get_about().unwrap_or_default());
            let _ = writeln!(list, "  {literal}{name:<10}{literal:#}  {about}");
        }
    }
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{list}\n{header}Options:{header:#}\n{{options}}{{after-help}}"
    );
    cli.help_template(template)
}

#[cfg(test)]
mod tests {
    use super::GROUPS;
    use clap::CommandFactory as _;

    #[test]
    fn each_command_is_in_one_group() {
        let cli = crate::args::Cli::command();
        let shown = cli
            .get_subcommands()
            .filter(|command| !command.is_hide_set());
        let mut shown: Vec<_> = shown.map(clap::Command::get_name).collect();
        let mut grouped: Vec<_> = GROUPS
            .iter()
            .flat_map(|(_, names)| names.split(' '))
            .collect();
        shown.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, shown);
    }
}
