//! Describes Manes to a server, and takes the questions that the server sends as requests.

use crate::elicitation;
use rmcp::model::{
    ClientCapabilities, ClientConfig, ClientResult, CustomResult, ErrorData, Implementation,
    ProtocolVersion, ServerNotification, ServerRequest,
};
use rmcp::service::{NotificationContext, RequestContext, RoleClient, Service};
use serde_json::{Value as Json, json};
use tokio::sync::{mpsc, oneshot};

/// The number of questions that one call can have open.
pub(crate) const QUESTIONS_MAX: usize = 16;

/// A request `elicitation/create`.
#[derive(Debug)]
pub(crate) struct Asked {
    pub(crate) params: Json,
    /// It is closed when the server stops waiting.
    pub(crate) reply: oneshot::Sender<Json>,
}

#[derive(Debug)]
pub(crate) struct Client {
    server: String,
    config: ClientConfig,
    questions: Option<mpsc::Sender<Asked>>,
}

impl Client {
    /// Many servers behave differently if a client can ask people, so it says so only with `may_ask`.
    pub(crate) fn new(server: &str, may_ask: bool) -> (Self, mpsc::Receiver<Asked>) {
        let mut capabilities = ClientCapabilities::default();
        if may_ask {
            capabilities.elicitation =
                serde_json::from_value(json!({ "form": {}, "url": {} })).ok();
        }
        let program = Implementation::new("manes", env!("CARGO_PKG_VERSION"));
        let (sender, receiver) = mpsc::channel(QUESTIONS_MAX);
        let client = Self {
            server: server.to_owned(),
            config: ClientConfig::new(capabilities, program)
                .with_protocol_version(ProtocolVersion::LATEST_WITH_INITIALIZE),
            questions: may_ask.then_some(sender),
        };
        (client, receiver)
    }
}

impl Service<RoleClient> for Client {
    async fn handle_request(
        &self,
        request: ServerRequest,
        context: RequestContext<RoleClient>,
    ) -> Result<ClientResult, ErrorData> {
        let ServerRequest::ElicitRequest(request) = request else {
            return self.config.handle_request(request, context).await;
        };
        let refused = |why: &str| ErrorData::invalid_params(why.to_owned(), None);
        let params = json!(request.params);
        let question = elicitation::question(&params).map_err(|why| refused(&why))?;
        let Some(questions) = &self.questions else {
            let why = elicitation::unasked(&self.server, &[question]);
            return Err(refused(&format!(
                "client does not support elicitation: {why}"
            )));
        };
        let (reply, answer) = oneshot::channel();
        questions
            .try_send(Asked { params, reply })
            .map_err(|_| refused("too many questions are open"))?;
        // A call that the host gives up gets no answer, because its tool might act on any.
        tokio::select! {
            Ok(answer) = answer => Ok(ClientResult::CustomResult(CustomResult::new(answer))),
            () = context.ct.cancelled() => Err(refused("the question was withdrawn")),
        }
    }

    async fn handle_notification(
        &self,
        notification: ServerNotification,
        context: NotificationContext<RoleClient>,
    ) -> Result<(), ErrorData> {
        self.config.handle_notification(notification, context).await
    }

    fn get_info(&self) -> ClientConfig {
        self.config.clone()
    }
}
