//! `manes memory`: what agents remember.

use crate::args::{Global, MemoryCommand, MemoryListArgs, MemorySearchArgs};
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, render, service};
use manes_api::{ChangeMemoryRequest, MemoryEntryView};
use manes_engine::credentials::shown_with;
use manes_memory::{Entries, MemoryEntry};
use std::collections::HashSet;

/// The size of the values that are read at once.
const PAGE_BYTES: usize = 4 << 20;

/// Reads or changes the memory.
pub(crate) async fn memory(
    global: &Global,
    command: Option<MemoryCommand>,
) -> anyhow::Result<CommandExit> {
    match command.unwrap_or_else(|| MemoryCommand::List(MemoryListArgs::default())) {
        MemoryCommand::List(MemoryListArgs { prefix }) => list(global, &prefix)?,
        MemoryCommand::Search(MemorySearchArgs {
            words,
            below,
            limit,
        }) => {
            let found = search(global, &below, &words, limit)?;
            let view = |(entry, excerpt): (MemoryEntry, _)| MemoryEntryView {
                excerpt: Some(shown_with(excerpt, &entry.hidden)),
                ..MemoryEntryView::from(entry)
            };
            let found: Vec<MemoryEntryView> = found.into_iter().map(view).collect();
            if found.is_empty() && !global.json {
                print_note!("no entry has one of these words");
            }
            print(global, &found)?;
        }
        MemoryCommand::Get { key } => {
            let found = entries(global)?.get(&key)?;
            let entry = found.ok_or_else(|| {
                usage(format!(
                    "no entry has the key {key:?}; `manes memory` lists the entries"
                ))
            })?;
            let entry = MemoryEntryView::from(entry);
            match global.json {
                true => print_line!("{}", serde_json::to_string(&entry)?),
                false => print_line!("{}", render::lines(&entry.value)),
            }
        }
        MemoryCommand::Set { key, value } => change(global, key, Some(value)).await?,
        MemoryCommand::Remove { key } => {
            if entries(global)?.get(&key)?.is_none() {
                return Err(usage(format!(
                    "no entry has the key {key:?}; `manes memory` lists the entries"
                )));
            }
            change(global, key, None).await?;
        }
    }
    Ok(CommandExit::Done)
}

/// Prints all entries, a page at a time.
fn list(global: &Global, prefix: &str) -> anyhow::Result<()> {
    let entries = service::gather(global, entries)?;
    if global.json {
        let all = page(&entries, prefix, "", usize::MAX)?;
        let all: Vec<MemoryEntryView> = all.into_iter().map(Into::into).collect();
        return print(global, &all);
    }
    let mut after = String::new();
    loop {
        let page = page(&entries, prefix, &after, PAGE_BYTES)?;
        let Some(last) = page.last() else {
            break;
        };
        after.clone_from(&last.key);
        let page: Vec<MemoryEntryView> = page.into_iter().map(Into::into).collect();
        print(global, &page)?;
    }
    if after.is_empty() {
        match prefix {
            "" => print_note!("no entries; agents with a `memory` grant can add some"),
            prefix => {
                print_note!("no key begins with {prefix:?}; `manes memory` lists all entries")
            }
        }
    }
    Ok(())
}

/// The next entries of all partitions. An entry that several of them have, such as a token, appears once.
fn page(
    partitions: &[Entries],
    prefix: &str,
    after: &str,
    bytes: usize,
) -> anyhow::Result<Vec<MemoryEntry>> {
    let pages = partitions
        .iter()
        .map(|entries| entries.scan(prefix, after, usize::MAX, bytes));
    let pages = pages.collect::<Result<Vec<_>, _>>()?;
    // Beyond the end of any page, its partition may have further entries.
    let end = pages
        .iter()
        .filter_map(|page| Some(page.last()?.key.clone()))
        .min();
    let mut page = service::merged(pages, |entry| &entry.key);
    page.retain(|entry| bytes == usize::MAX || Some(&entry.key) <= end.as_ref());
    page.dedup_by(|a, b| a.key == b.key && a.value == b.value);
    Ok(page)
}

/// The best matches with their excerpts. The partitions take turns, because each ranks by its own index.
fn search(
    global: &Global,
    below: &str,
    words: &str,
    limit: usize,
) -> anyhow::Result<Vec<(MemoryEntry, String)>> {
    let lists = service::gather(global, |part| {
        Ok(entries(part)?.search(below, words, limit)?)
    })?;
    let mut ranked = Vec::from_iter(
        lists
            .into_iter()
            .flat_map(|list| list.into_iter().enumerate()),
    );
    ranked.sort_by_key(|(rank, _)| *rank);
    let mut seen = HashSet::new();
    ranked.retain(|(_, (entry, _))| seen.insert(entry.key.clone()));
    Ok(ranked
        .into_iter()
        .map(|(_, found)| found)
        .take(limit)
        .collect())
}

/// The current entries, from the records of the ledger.
fn entries(global: &Global) -> anyhow::Result<Entries> {
    Ok(Entries::of(&context::reader(global)?)?)
}

async fn change(global: &Global, key: String, value: Option<String>) -> anyhow::Result<()> {
    let host = HostClient::open_idle(global).await?;
    let request = ChangeMemoryRequest { key, value };
    let changed = host.change_memory(&request).await;
    host.close().await?;
    changed?;
    if global.json {
        print_line!("{}", serde_json::json!({ "key": request.key }));
    }
    Ok(())
}

fn print(global: &Global, entries: &[MemoryEntryView]) -> anyhow::Result<()> {
    if global.json {
        print_line!("{}", serde_json::to_string(entries)?);
        return Ok(());
    }
    let style = render::Style::stdout();
    for entry in entries {
        let text = entry.excerpt.as_ref().unwrap_or(&entry.value);

        print_line!(
            "{}  {}",
            style.name(&render::plain(&entry.key)),
            render::excerpt(text)
        );
    }
    Ok(())
}
