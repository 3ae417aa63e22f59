//! Finds the leader of a shared ledger, also while the servers or the hosts choose a new one.

use super::socket;
use crate::cluster::shared::ELECTION_MAX;
use manes_api::HostView;
use manes_cluster::{ServerError, SharedLedger};
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::time::{Instant, sleep};

/// Number of times that a command looks for a leader while other hosts stand by.
const TAKEOVER_CHECKS: u32 = 10;
/// Time between two of these checks.
pub(super) const TAKEOVER_INTERVAL: Duration = Duration::from_millis(200);
/// Time in which the hosts at a missing server connect to another one. Until then, they do not answer.
const RECONNECT_MAX: Duration = Duration::from_secs(20);
/// Number of leaders that a command tries, one after the other.
pub(super) const LEADERS_MAX: u32 = 5;

/// The description of the host that leads, if there is one.
pub(super) async fn find(shared: &SharedLedger) -> anyhow::Result<Option<HostView>> {
    for _ in 0..LEADERS_MAX {
        let Some(stream) = connect(shared).await? else {
            break;
        };
        if let Some(host) = socket::ping(stream, "on the leader's machine").await? {
            return Ok(Some(host));
        }
    }
    Ok(None)
}

/// Connects to the host that leads. If only other hosts stand by, waits until one of them takes over. Otherwise this
/// command would lead, with the manifest of this machine.
pub(super) async fn connect(shared: &SharedLedger) -> Result<Option<DuplexStream>, ServerError> {
    let began = Instant::now();
    let mut checks = 0;
    while checks < TAKEOVER_CHECKS {
        let hosts = match shared.connect_to_leader().await {
            Ok(Some(stream)) => return Ok(Some(stream)),
            Ok(None) => {
                let asked = shared.clone();
                // No host can take over before the servers have elected their leader.
                let hosts = tokio::task::spawn_blocking(move || {
                    asked
                        .absent_servers()
                        .map(|absent| absent.is_empty())
                        .and_then(|has_all| Ok((has_all, asked.hosts()?)))
                });
                hosts.await.map_err(ServerError::new)?
            }
            Err(error) => Err(error),
        };
        let is_patient = began.elapsed() < ELECTION_MAX;
        match hosts {
            Ok((false, _)) if began.elapsed() < RECONNECT_MAX => {}
            Ok((_, hosts)) if hosts.is_empty() => break,
            // This leader is starting or stopping.
            Ok((_, hosts)) if is_patient && hosts.iter().any(|host| host.leads) => {}
            Ok(_) => checks += 1,
            Err(_) if is_patient => {}
            Err(error) => return Err(error),
        }
        sleep(TAKEOVER_INTERVAL).await;
    }
    Ok(None)
}
