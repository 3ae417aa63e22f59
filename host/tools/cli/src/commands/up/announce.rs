//! The lines with which a host says that it is ready.

use crate::args::Global;
use crate::commands::agents::awaited;
use crate::observers::ObserverLinks;
use crate::output::{self, print_note};
use crate::{paths, render};
use manes_runtime::host::Host;
use std::io::{self, IsTerminal as _};
use std::path::Path;

/// Prints the agents and capabilities of the host. The inner result is an error of standard output.
pub(super) async fn announce(
    global: &Global,
    host: &Host,
    control: &Path,
    links: &ObserverLinks,
) -> anyhow::Result<std::io::Result<()>> {
    let agents = host.agents().await?;
    let capabilities = host.capabilities().await;
    if global.json {
        let ledger = host.ledger().id();
        let dashboard = links
            .dashboard
            .as_ref()
            .filter(|_| io::stdout().is_terminal());
        let shape = serde_json::json!({
            "ledger": ledger,
            "control": control,
            "dashboard": dashboard,
            "metrics": links.metrics,
            "listen": links.listen,
            "agents": agents,
            "capabilities": capabilities,
        });
        return Ok(output::try_line(format_args!("{shape}")));
    }
    print_note!(
        "ledger   {} ({})",
        paths::ledger(global).display(),
        host.ledger().id().short()
    );
    if let Some(own) = host.manifest().partition.filter(|own| own.is_divided()) {
        print_note!(
            "leads    partition {} of the partitions 0 to {}",
            own.number,
            own.count - 1
        );
    }
    let mut rows = Vec::new();
    for agent in &agents {
        let cells = ["agent", &agent.name, &agent.state].map(str::to_owned);
        let waits = awaited(&host.waits_for(&agent.name).await);
        rows.push((cells.to_vec(), agent.subscribe.join(", ") + &waits));
    }
    let capabilities = capabilities.iter().map(|capability| {
        let waits = awaited(&capability.waits_for);
        let cells = ["provides", &capability.name, &capability.state].map(str::to_owned);
        let exports = capability.exports.join(", ");
        (cells.to_vec(), format!("{exports}{waits}"))
    });
    for line in render::table(" ", [8, 16, 8], rows.into_iter().chain(capabilities)) {
        print_note!("{line}");
    }
    if let Some(listen) = &links.listen {
        print_note!("listen   {listen}");
    }
    if let Some(metrics) = &links.metrics {
        print_note!("metrics  {metrics}");
    }
    match &links.dashboard {
        Some(link) if io::stderr().is_terminal() => print_note!("browser  {link}"),
        // Other people can read a log, and the code in the link would sign them in.
        Some(link) => {
            let address = link.split('#').next().unwrap_or_default();
            print_note!("browser  {address}  `manes dashboard` prints a link that signs in");
        }
        None => {}
    }
    print_note!("ready    stop with Ctrl-C");
    Ok(Ok(()))
}
