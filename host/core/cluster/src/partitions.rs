//! What the partitions of a service need from their server: connections between their leaders, and a notice that outlasts its author.

use crate::address::partition_name;
use crate::connect::{self, failed};
use crate::connection::RemoteListener;
use crate::events::IncomingEvent;
use crate::nats::NatsServer;
use crate::requests::IncomingRequests;
use crate::server::ServerError;
use crate::settings::stream_of;
use crate::shared_ledger::SharedLedger;
use crate::stored;
use async_nats::Request;
use bytes::Bytes;
use std::time::Duration;
use tokio::io::DuplexStream;

/// The last part of the subject at which a leader accepts the leaders of other partitions.
const SERVICE: &str = "partition";
/// The stream of a ledger stores all subjects below `part`.
const NOTICE: &str = "part.notice";

/// The end of the subject at which a leader tells other partitions that it takes requests.
const PROBE: &str = "partition.present";
/// A leader that is silent for this long counts as away.
const PROBE_MAX: Duration = Duration::from_secs(5);

impl NatsServer {
    /// The name under which the ledger's events are stored. Partition 0 adds its number, so that its stream does not look like the whole service's.
    pub(crate) fn out_name(&self) -> Result<String, ServerError> {
        let name = self.name();
        let Some(folder) = self.copy.get().filter(|_| !name.contains('~')) else {
            return Ok(name.to_owned());
        };
        let genesis = manes_ledger::genesis_in(folder)
            .ok_or_else(|| ServerError::new("cannot read the first record of the ledger"))?;
        Ok(match genesis.provider {
            Some(label) if label.starts_with("partition ") => format!("{name}~0"),
            _ => name.to_owned(),
        })
    }
}

impl SharedLedger {
    /// True if this partition has a leader that takes requests.
    pub async fn takes_requests(&self, number: u32) -> bool {
        let subject = format!(
            "manes.{}.{PROBE}",
            partition_name(self.server.name(), number)
        );
        let probe = Request::new().timeout(Some(PROBE_MAX));
        self.server
            .client()
            .send_request(subject, probe)
            .await
            .is_ok()
    }

    /// Lets `requests` also answer the other partitions' [`Self::takes_requests`].
    ///
    /// # Errors
    /// The client has stopped.
    pub async fn show_presence(&self, requests: &mut IncomingRequests) -> Result<(), ServerError> {
        let probes = self
            .server
            .client()
            .subscribe(self.server.subject(PROBE))
            .await;
        requests.probes = Some(probes.map_err(failed)?);
        Ok(())
    }

    /// Accepts the connections of other partitions. Like commands, they need no key.
    ///
    /// # Errors
    /// The client has stopped.
    pub async fn listen_to_partitions(&self) -> Result<RemoteListener, ServerError> {
        self.server.listen(SERVICE).await
    }

    /// Connects to the leader of another partition. `None` if no host accepts connections.
    ///
    /// # Errors
    /// The server or the host did not answer.
    pub async fn connect_to_partition(
        &self,
        number: u32,
    ) -> Result<Option<DuplexStream>, ServerError> {
        let name = partition_name(self.server.name(), number);
        self.server
            .connect_at(format!("manes.{name}.{SERVICE}"))
            .await
    }

    /// Adds a message with a valid topic to the incoming ones of a partition, whose ledger recognises repetitions. Returns false if it is too large.
    /// `is_again` says that it may have been added before, which a restored ledger cannot know.
    ///
    /// # Errors
    /// The server has not confirmed it.
    pub async fn pass_on(
        &self,
        event: &IncomingEvent,
        number: u32,
        is_again: bool,
    ) -> Result<bool, ServerError> {
        self.server.pass_on(event, number, is_again).await
    }

    /// Replaces the notice of this ledger durably. An erasure removes it.
    ///
    /// # Errors
    /// The server has not confirmed it.
    pub async fn post_notice(&self, notice: Bytes) -> Result<(), ServerError> {
        let sent = self
            .server
            .context()
            .publish(self.server.subject(NOTICE), notice);
        sent.await
            .map_err(failed)?
            .await
            .map(drop)
            .map_err(|error| match connect::is_full(&error) {
                true => ServerError::new(crate::nats::NO_SPACE),
                false => failed(error),
            })
    }

    /// The latest notice of partition 0, according to the leader of its stream.
    ///
    /// # Errors
    /// The server did not answer, or lacks that stream.
    pub async fn notice(&self) -> Result<Option<Bytes>, ServerError> {
        let name = partition_name(self.server.name(), 0);
        let request = stored::last(&format!("manes.{name}.{NOTICE}"));
        let found = stored::get(self.server.context(), &stream_of(&name), request, false).await?;
        Ok(found.map(|found| found.message.payload))
    }
}
