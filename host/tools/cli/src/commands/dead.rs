//! `manes dead` and `manes dismiss`: dead letters. `manes answer` shares the lists.

use crate::args::{DeadArgs, DismissArgs, Global};
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, render, service};
use manes_api::DeadLetter;
use manes_runtime::query;

/// Lists the dead letters, or shows one.
pub(crate) fn dead(global: &Global, args: &DeadArgs) -> anyhow::Result<CommandExit> {
    list_or_show(
        global,
        &service::merged(service::gather(global, letters)?, |letter| &letter.time),
        args.id.as_deref(),
        &DEAD,
    )
}

/// The dead letters of one ledger.
pub(super) fn letters(part: &Global) -> anyhow::Result<Vec<DeadLetter>> {
    Ok(query::dead(&context::reader(part)?)?)
}

/// Gives up a dead letter.
pub(crate) async fn dismiss(global: &Global, args: &DismissArgs) -> anyhow::Result<CommandExit> {
    let activation = find_letter(&letters(global)?, &args.id, &DEAD)?.activation;
    let host = HostClient::open_idle(global).await?;
    let dismissed = host.dismiss(activation).await;
    host.close().await?;
    dismissed?;
    match global.json {
        true => print_line!("{}", serde_json::json!({ "dismissed": activation })),
        false => print_line!("dead letter {} dismissed", activation.short()),
    }
    Ok(CommandExit::Done)
}

/// A kind of list, with its texts.
pub(crate) struct LetterList {
    pub(super) what: &'static str,
    pub(super) command: &'static str,
    pub(super) next: &'static str,
}

/// Dead letters.
pub(crate) const DEAD: LetterList = LetterList {
    what: "dead letter",
    command: "manes dead",
    next: "`manes dead ID` shows one, `manes retry ID` continues it without repeating a write, `manes dismiss ID` gives it up",
};

pub(super) fn list_or_show(
    global: &Global,
    letters: &[DeadLetter],
    id: Option<&str>,
    of: &LetterList,
) -> anyhow::Result<CommandExit> {
    let Some(prefix) = id else {
        list(global, letters, of)?;
        return Ok(CommandExit::Done);
    };
    let letter = find_letter(letters, prefix, of)?;
    if global.json {
        print_line!("{}", serde_json::to_string(letter)?);
    } else {
        show(letter);
    }
    Ok(CommandExit::Done)
}

/// Finds the element of a list with these first digits of its id.
pub(crate) fn find_letter<'a>(
    letters: &'a [DeadLetter],
    prefix: &str,
    of: &LetterList,
) -> anyhow::Result<&'a DeadLetter> {
    let prefix = context::parse_id_prefix(prefix, of.command)?;
    let matching: Vec<&DeadLetter> = letters
        .iter()
        .filter(|letter| letter.id.to_string().starts_with(&prefix))
        .collect();
    let in_flow: Vec<String> = letters
        .iter()
        .filter(|letter| letter.flow.to_string().starts_with(&prefix))
        .map(|letter| letter.id.short())
        .collect();
    match matching.as_slice() {
        [one] => Ok(one),
        [] if !in_flow.is_empty() => Err(usage(format!(
            "{prefix} is a flow; give the id of its {}: {}",
            of.what,
            in_flow.join(", ")
        ))),
        [] => Err(usage(format!(
            "no {} begins with {prefix}; `{}` lists them",
            of.what, of.command
        ))),
        many => Err(usage(format!(
            "{prefix} is the beginning of {} ids; give more digits",
            many.len()
        ))),
    }
}

fn list(global: &Global, letters: &[DeadLetter], of: &LetterList) -> anyhow::Result<()> {
    if global.json {
        print_line!("{}", serde_json::to_string(letters)?);
        return Ok(());
    }
    let style = render::Style::stdout();
    let row = |letter: &DeadLetter| {
        let cells = vec![
            style.name(&letter.id.short()),
            letter.agent.clone(),
            letter.topic.clone(),
        ];
        let reason = format!(
            "{}  {}{}: {}",
            style.dim(&letter.time),
            written(letter),
            style.bad(&letter.status),
            render::excerpt(&render::failure(&letter.message, &letter.stderr))
        );
        (cells, reason)
    };
    for line in render::table("  ", [8, 12, 16], letters.iter().map(row)) {
        print_line!("{line}");
    }
    if letters.is_empty() {
        print_note!("no {}s", of.what);
    } else {
        print_note!("{}", of.next);
    }
    Ok(())
}

/// Marks a letter that has changed something.
fn written(letter: &DeadLetter) -> &'static str {
    match letter.writes.iter().map(|write| write.certain).max() {
        None => "",
        Some(true) => "has written  ",
        Some(false) => "may have written  ",
    }
}

pub(super) fn show(letter: &DeadLetter) {
    let style = render::Style::stdout();
    print_line!("activation  {}", style.name(&letter.activation.to_string()));
    if letter.agent.is_empty() {
        print_line!("message     `manes flow {}` shows it", letter.flow);
    } else {
        print_line!("agent       {}", letter.agent);
    }
    print_line!("event       {}", letter.topic);
    if let Some(user) = &letter.user {
        print_line!("user        {}", render::plain(user));
    }
    print_line!("flow        {}", letter.flow);
    print_line!(
        "stopped     {} after {}",
        letter.time,
        render::count(letter.attempts, "attempt")
    );
    print_line!(
        "reason      {}: {}",
        style.bad(&letter.status),
        render::failure(&letter.message, &letter.stderr)
    );
    for write in &letter.writes {
        let label = if write.certain { "written" } else { "unknown" };
        print_line!(
            "{label}     {} {}",
            render::plain(&write.target),
            render::plain(&write.arguments)
        );
    }
    for line in letter.stderr.lines() {
        print_line!("stderr      {}", render::plain(line));
    }
    for frame in &letter.stack {
        print_line!("in          {}", render::plain(&frame.to_string()));
    }
}
