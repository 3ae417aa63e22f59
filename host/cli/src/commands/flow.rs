//! `manes flow`: one flow as a tree.

use super::export;
use crate::args::{FlowArgs, Global};
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::{context, render};
use manes_runtime::exported_flow::ExportedFlow;
use manes_runtime::query;

/// Prints the flow.
pub(crate) fn flow(global: &Global, args: &FlowArgs) -> anyhow::Result<CommandExit> {
    // A file that happens to be named like an id does not hide that flow.
    let is_id = context::parse_id_prefix(&args.id, "manes flows").is_ok();
    let (id, record) = if !is_id && let Some(file) = export::named(&args.id)? {
        let id = file.flow;
        (id, query::gather(&ExportedFlow::from(file), id)?)
    } else {
        let reader = context::reader(global)?;
        let id = manes_server::find_flow(&reader, &args.id)?;
        (id, query::gather(&reader, id)?)
    };
    let view = query::view(id, &record);
    if global.json {
        print_line!("{}", serde_json::to_string(&view)?);
    } else {
        let tree = render::flow(&view, args.calls, render::Style::stdout());
        print_line!("{tree}");
        // `tool(…)` stands for a call that the next lines show.
        if tree.replace("(…)", "").contains('…') {
            print_note!("long values are shortened here; --json prints them whole");
        }
    }
    Ok(CommandExit::Done)
}
