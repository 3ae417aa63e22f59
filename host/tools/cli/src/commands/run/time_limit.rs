//! Ends the host of a single command soon after the command's `--timeout`.

use crate::client::HostClient;
use crate::output::print_note;
use manes_api::SubmitReply;
use manes_runtime::host::{Host, HostError};
use manes_runtime::query;
use std::time::Duration;
use tokio::time::{Sleep, sleep};

/// Time in which attempts can still end after the limit, and time between two checks of those that go on.
const GRACE: Duration = Duration::from_secs(1);

/// The time for which a command waits.
pub(crate) struct TimeLimit(Sleep);

impl TimeLimit {
    pub(crate) fn begin(seconds: u64) -> Self {
        Self(sleep(Duration::from_secs(seconds)))
    }

    /// Like [`HostClient::close`], but after the limit it leaves the running attempts to the next host as soon as that loses
    /// nothing. If the flow of `reply` ends meanwhile, the reply gets its results, and still counts as late.
    pub(crate) async fn close(
        self,
        client: HostClient,
        reply: Option<&mut SubmitReply>,
    ) -> anyhow::Result<()> {
        let HostClient::Own(_, host) = &client else {
            return client.close().await;
        };
        tokio::select! {
            stopped = host.stop() => stopped?,
            Ok(()) = self.moment_to_leave(host) => host.leave().await?,
        }
        if let Some(SubmitReply {
            flow,
            outcome: Some(outcome),
            ..
        }) = reply
            && !outcome.ended
        {
            let now = query::view(*flow, &query::gather(host.ledger(), *flow)?);
            if now.status != "open" {
                outcome.flow = now;
                outcome.waiting = vec!["the flow has ended after the time limit".to_owned()];
            } else if !outcome.needs_answer {
                print_note!(
                    "no host is running; the next command that runs agents continues the flow"
                );
            }
        }
        Ok(())
    }

    async fn moment_to_leave(self, host: &Host) -> Result<(), HostError> {
        self.0.await;
        sleep(GRACE).await;
        let mut is_first = true;
        while !host.can_leave().await? {
            if std::mem::take(&mut is_first) {
                print_note!(
                    "the time limit is over, but stopping now could lose the work of a running attempt, \
                     so this command waits for it; Ctrl-C stops anyway"
                );
            }
            sleep(GRACE).await;
        }
        Ok(())
    }
}
