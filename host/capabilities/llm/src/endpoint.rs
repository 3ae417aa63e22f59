//! One request to a model server.
//!
//! Answers are streamed. So a server that stops in the middle is noticed early, and people see the text while
//! it arrives.

mod connection;
mod embed;
mod template;

pub(crate) use connection::{Credentials, secret_header};

use crate::dialect::{Dialect, Format};
use crate::error::EndpointError;
use crate::fitting::Fitting;
use crate::formats::WireRequest;
use crate::listener::Listener;
use crate::prompt::{Prompt, RequestSettings};
use crate::received::{EndpointAnswer, Received};
use crate::relay::{self, GuestFormat};
use crate::service::Service;
use crate::types::Request;
use connection::Connection;
use manes_engine::provider::renewable::Renewable;
use manes_manifest::ModelSection;
use parking_lot::Mutex;
use std::path::Path;
use std::sync::Arc;

/// Number of characters that an error repeats of a server's message.
const MESSAGE_CHARS_MAX: usize = 400;

/// A model on a server.
#[derive(Debug)]
pub(crate) struct Endpoint {
    connection: Connection,
    service: Service,
    dialect: Mutex<Dialect>,
    /// OpenAI's own address has both Chat Completions and Responses. This is the format that the host itself does not begin with,
    /// and the variant for the guests that use it.
    second: Option<(Format, Mutex<Dialect>)>,
}

impl Endpoint {
    /// The endpoint of a section. Without `url`, the provider has a usual address.
    pub(crate) async fn new(
        section: &ModelSection,
        folder: &Path,
        credentials: Renewable<Credentials>,
    ) -> Result<Self, String> {
        let service = Service::parse(section)?;
        let connection = Box::pin(Connection::new(&service, section, folder, credentials)).await?;
        let is_openai =
            service.provider == "openai" && connection.base.domain() == Some("api.openai.com");
        let mut dialect = Dialect::guess(service.format, &service.model, is_openai);
        if service.is_vertex() || service.format == Format::Converse {
            dialect = dialect.in_cloud(&service.model);
        }
        let format = if dialect.format == Format::Chat {
            Format::Responses
        } else {
            Format::Chat
        };
        Ok(Self {
            dialect: Mutex::new(dialect),
            second: is_openai.then(|| (format, Mutex::new(Dialect { format, ..dialect }))),
            connection,
            service,
        })
    }

    /// Sends a request.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    pub(crate) async fn complete(
        &self,
        request: &Request,
        settings: &RequestSettings,
        fitting: &Fitting,
        listener: Listener<'_>,
    ) -> Result<EndpointAnswer, EndpointError> {
        let relayed = listener.relayed.map(|answer| answer.request);
        let guests = relayed.map(|relayed| Format::from(relayed.format));
        let remembered = match &self.second {
            Some((format, second)) if guests == Some(*format) => second,
            _ => &self.dialect,
        };
        let known = *remembered.lock();
        let mut dialect = known;
        let (mut used, mut may_renew) = (self.connection.credentials.get(), true);
        let fitted = fitting.applied(request);
        let settings = &RequestSettings {
            effort: settings
                .effort
                .clone()
                .or_else(|| self.service.effort.clone()),
            ..settings.clone()
        };
        loop {
            let mut prompt = Prompt::new(&self.service.model, &fitted, settings, dialect);
            let mut answer = Received::new(&prompt);
            let passed_on = relayed.and_then(|relayed| relayed.passed_on_as(dialect.format));
            let listener = Listener {
                takes_events: passed_on.is_some(),
                ..listener
            };
            let wire = match passed_on {
                // The guest's body replaces the messages, and in these formats no setting depends on them.
                Some(GuestFormat::Chat | GuestFormat::Responses) => {
                    let entries = std::mem::take(&mut prompt.entries);
                    let wire = WireRequest::of(&prompt);
                    prompt.entries = entries;
                    wire
                }
                _ => WireRequest::of(&prompt),
            };
            let sent = match wire {
                Ok(mut wire) => {
                    if let Some(relayed) = relayed {
                        relayed
                            .complete(&prompt, &mut wire)
                            .map_err(|why| EndpointError {
                                is_misconfigured: !relayed.losses.has_refused_content,
                                ..EndpointError::refused(self.cleaned(&why, &used))
                            })?;
                    }
                    if let Some(format) = passed_on {
                        relay::fit(&mut wire.body, format, request, fitting);
                    }
                    self.service.adapt(&mut wire, &prompt);
                    self.connection.send(wire, &mut answer, listener).await
                }
                Err(error) => Err(error),
            };
            // The host cannot add a correction to a guest's own body, so that guest gets the provider's error.
            let sent = sent.or_else(|error| {
                if passed_on.is_some() {
                    Err(error)
                } else {
                    answer.end_with(error)
                }
            });
            let has_begun = answer.bytes() > 0;
            let error = match sent.and_then(|()| answer.finish(&prompt)) {
                Ok(answer)
                    if !dialect.takes_forced_tools
                        && answer.turn.calls.is_empty()
                        && relayed.is_some_and(|relayed| relayed.forces_call()) =>
                {
                    EndpointError::refused(
                        "`tool_choice` demands a call, but the model cannot be forced to make one, and has answered without it",
                    )
                }
                Ok(answer) => {
                    self.warn_of_losses(dialect, known);
                    if dialect != known {
                        let has_own_effort = request
                            .relayed
                            .as_ref()
                            .is_some_and(|relayed| relayed.effort.is_some());
                        *remembered.lock() = dialect.lasting(known, has_own_effort);
                    }
                    return Ok(answer);
                }
                Err(error) => error,
            };
            if !has_begun
                && may_renew
                && let Some(new) = self.renewed(&error, &used).await
            {
                (used, may_renew) = (new, false);
                continue;
            }
            let may_help = |next: &Dialect| {
                !has_begun && (!listener.takes_events || next.changes_any_body(dialect))
            };
            let next = dialect
                .after(&error, &prompt)
                .or_else(|| dialect.with_single_calls(&error, &prompt));
            match next.filter(may_help) {
                Some(next) => dialect = next,
                None => {
                    return Err(EndpointError {
                        reason: self.cleaned(&error.reason, &used) + dialect.advice(&error),
                        may_have_cost: error.may_have_cost || has_begun,
                        is_unanswered: error.is_unanswered && !has_begun,
                        ..error
                    });
                }
            }
        }
    }

    /// Warns of the settings that the server accepted a request only without.
    fn warn_of_losses(&self, answered: Dialect, known: Dialect) {
        let losses = [
            (
                answered.takes_sampling != known.takes_sampling,
                "temperature, top_p or top_k in a translated request, so the host leaves them out",
            ),
            (
                answered.takes_effort != known.takes_effort,
                "the effort of reasoning, so the host leaves it out; remove `reasoning_effort`, or the temperature, low limit or forced call that rules it out",
            ),
            (
                answered.takes_betas != known.takes_betas,
                "the program's header `anthropic-beta`, so the host leaves it out",
            ),
        ];
        for (_, loss) in losses.into_iter().filter(|(is_new, _)| *is_new) {
            tracing::warn!(target: "manes::manifest", "{} refuses {loss}", self.service.model);
        }
    }

    /// New credentials, if the server has refused those that were `used`.
    async fn renewed(&self, error: &EndpointError, used: &Credentials) -> Option<Arc<Credentials>> {
        error.is_about_credential().then_some(())?;
        self.connection.credentials.renew(used).await
    }

    /// A message without the credentials, which may have changed since the request began with `used`.
    fn cleaned(&self, message: &str, used: &Credentials) -> String {
        let current = self.connection.credentials.get();
        let secrets = used.secrets.iter().chain(&current.secrets);
        let message = secrets.fold(message.to_owned(), |text, secret| {
            secret.removed_from(&text)
        });
        // The credentials are removed first, so that no part of them stays at the cut.
        message.chars().take(MESSAGE_CHARS_MAX).collect()
    }
}
