//! The leader's connection for the messages of other programs.

use super::NatsServer;
use crate::raw::RawClient;
use crate::rivals::Rivals;
use crate::server::ServerError;
use manes_format::ids::LedgerId;

impl NatsServer {
    /// Notes the ledger that this host leads.
    pub(crate) fn begin_to_lead(&self, ledger: LedgerId) {
        let rivals = || Rivals::new(self.subject("rivals"), ledger, &self.opened.domain);
        self.rivals.get_or_init(rivals);
    }

    /// The subject of a request to JetStream.
    pub(crate) fn api_subject(&self, request: &str) -> String {
        match &self.opened.login.credentials.domain {
            Some(domain) => format!("$JS.{domain}.API.{request}"),
            None => format!("$JS.API.{request}"),
        }
    }

    /// The present connection, or else a new one.
    pub(crate) async fn raw_client(&self) -> Result<RawClient, ServerError> {
        let mut known = self.raw.lock().await;
        if let Some(client) = known.clone().filter(|client| !client.has_ended()) {
            return Ok(client);
        }
        let (login, main, rivals) = (
            self.opened.login.clone(),
            self.client().clone(),
            self.rivals.get().cloned(),
        );
        // On the client's thread, the connection stays responsive while this process is busy, and ends with this value.
        let runtime = self
            .thread
            .runtime
            .as_ref()
            .ok_or_else(|| ServerError::new("the client has stopped"))?;
        let connected = runtime.spawn(async move {
            let client = RawClient::connect(&login, main).await?;
            rivals
                .into_iter()
                .for_each(|rivals| rivals.answer(client.clone()));
            Ok::<_, std::io::Error>(client)
        });
        let client = connected.await.map_err(ServerError::new)?;
        let client = client.map_err(|error| {
            ServerError::new(format!(
                "the NATS server accepts no second connection: {error}"
            ))
        })?;
        Ok(known.insert(client).clone())
    }

    /// True if another ledger may have received the messages that this host has received so far.
    pub(crate) async fn has_rival(&self) -> bool {
        match (self.rivals.get(), self.raw_client().await) {
            (Some(rivals), Ok(client)) => rivals.ask(&client, &self.client().new_inbox()).await,
            _ => false,
        }
    }
}
