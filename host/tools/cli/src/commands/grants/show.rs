//! `manes grants show`: what each agent may do under the manifest.

use crate::args::{Global, ShowGrantsArgs};
use crate::client::warn_of;
use crate::commands::tools;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, paths, render};
use manes_policy::grants::Access;
use manes_runtime::versions::Versions;
use serde_json::json;

pub(super) async fn show(global: &Global, args: &ShowGrantsArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    let names: Vec<&String> = match &args.name {
        Some(name) => vec![name],
        None => manifest
            .agent
            .keys()
            .chain(manifest.capability.keys())
            .collect(),
    };
    let (catalog, missing) = tools::catalog(global, &manifest, |_| true).await?;
    let problems = manifest.check_rules(&catalog).map_err(usage)?;
    let mut sections = Vec::new();
    for name in names {
        let budgets = super::grants_of(&manifest, name)?.budgets;
        let shared = budgets
            .shared
            .iter()
            .map(|budget| format!("{budget}, for all agents together"));
        let rules: Vec<String> = budgets
            .own
            .iter()
            .map(ToString::to_string)
            .chain(shared)
            .collect();
        let mut access = manifest.access(name, &catalog);
        access.extend((!rules.is_empty()).then(|| Access {
            target: "budget".to_owned(),
            rules,
        }));
        match global.json {
            true => sections.push(json!({ "name": name, "access": access })),
            false => print(&format!("[{}.{name}]", manifest.kind_of(name)), &access),
        }
    }
    if global.json {
        print_line!(
            "{}",
            json!({ "sections": sections, "rule_problems": problems })
        );
    }
    for why in missing {
        print_note!(
            "some tools appear only as their rules name them: {}",
            render::plain(&why)
        );
    }
    let versions = context::open_reader(&paths::ledger(global))
        .and_then(|reader| Ok(Versions::read(&reader)?));
    if let Some(active) = versions.ok().and_then(|versions| versions.active) {
        print_note!(
            "these are the rules in the files; hosts run version {} until the next `manes deploy`",
            active.number
        );
    }
    warn_of(&problems);
    Ok(CommandExit::Done)
}

fn print(section: &str, access: &[Access]) {
    const REST: &str = "anything else";
    print_line!("{}", render::Style::stdout().name(section));
    let width = access
        .iter()
        .map(|one| one.target.chars().count())
        .fold(REST.len(), usize::max);
    for Access { target, rules } in access {
        let mut target = render::plain(target);
        for rule in rules {
            print_line!(
                "  {:width$}  {}",
                std::mem::take(&mut target),
                render::plain(rule)
            );
        }
    }
    print_line!("  {REST:width$}  denied");
}
