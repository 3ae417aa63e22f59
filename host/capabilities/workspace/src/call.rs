//! One call of a tool. It reads the ledger and the template, so it runs on a thread that may block.

use crate::answer::Answer;
use crate::error::{Result, WorkspaceError};
use crate::history::{self, FlowHistory, Line, Owner, Recorder, State, Step};
use crate::image::Image;
use crate::legacy;
use crate::patch;
use crate::sandbox::Sandbox;
use crate::seats::{Running, Seats};
use crate::site::Site;
use crate::tools::Request;
use crate::tree::WORKSPACE;
use crate::wire::{Action, Done, Order, Ran, Report, Setup, Stop, mib};
use manes_engine::journal::RootEvent;
use manes_engine::provider::GuestContext;
use manes_ledger::{Ledger, RecordQuery};
use manes_manifest::WorkspaceScope;
use manes_policy::classifier::{CallFacts, Classification};
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) struct Call {
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) seats: Arc<Seats>,
    pub(crate) site: Arc<Site>,
    pub(crate) guest: GuestContext,
    pub(crate) number: u64,
    pub(crate) key: String,
    /// The call as the rules have seen it, if they check the file that it names.
    pub(crate) checked: Option<CallFacts>,
    pub(crate) is_repeated: bool,
    /// It closes when the attempt no longer waits for the result.
    pub(crate) caller: watch::Sender<()>,
}

fn cancelled() -> WorkspaceError {
    WorkspaceError::Unusable("the call was cancelled".to_owned())
}

impl Call {
    pub(crate) async fn answer(&self, request: Request) -> Result<Answer> {
        let attempt = self.guest.journal.subject();
        let (line, is_fork) = self.line()?;
        let place = self.seats.take(&line, attempt.audience.user_id());
        let mut place = place.lock().await;
        if self.caller.is_closed() {
            return Err(cancelled());
        }
        if self.is_repeated
            && let Some(result) = history::result(&self.ledger, attempt.flow, &self.key)?
        {
            return serde_json::from_str(&result)
                .map_err(|why| WorkspaceError::Unusable(why.to_string()));
        }
        let mut recorder = Recorder::new(&*self.ledger, self.guest.journal.system(), &line);
        recorder.envelope.flow = Some(attempt.flow);
        let (step, is_restored) = match line.head(&self.ledger)? {
            Some(head) => (head, true),
            None => (self.begin(&mut recorder, is_fork).await?, is_fork),
        };
        let action = match request {
            Request::Diff { path } => {
                return Ok(Answer {
                    text: patch::for_model(&self.ledger, step, self.site.section.place(), &path)?,
                    ..Answer::default()
                });
            }
            Request::Inside(action) => action,
        };
        let running = match place
            .take()
            .filter(|running| running.step == step && Arc::ptr_eq(&running.site, &self.site))
        {
            Some(running) => running,
            None => self.restore(&line, step, is_restored).await?,
        };
        let envelope = &mut recorder.envelope;
        (envelope.activation, envelope.attempt, envelope.call) = (
            Some(attempt.activation),
            Some(attempt.attempt),
            Some(self.number),
        );
        let answer;
        (answer, *place) = self.perform(running, action, recorder).await?;
        Ok(answer)
    }

    /// The workspace of this flow, and whether the flow is a fork. Neither a fork nor a comparison changes the files of its thread.
    fn line(&self) -> Result<(Line, bool)> {
        let attempt = self.guest.journal.subject();
        let mut root = self.ledger.positions(&RecordQuery::Flow(attempt.flow))?;
        root.truncate(1);
        let is_fork = self
            .ledger
            .read_each(&root)?
            .iter()
            .any(|root| root.envelope.origin.is_some());
        let own = Line {
            name: self.site.name.clone(),
            owner: Owner::Flow(attempt.flow),
        };
        let is_shared = self.site.section.per == WorkspaceScope::Thread
            && !is_fork
            && own.head(&self.ledger)?.is_none();
        let thread = attempt.audience.thread.as_ref().filter(|_| is_shared);
        Ok((
            Line {
                owner: thread.map_or(own.owner, |thread| Owner::Thread(thread.id)),
                ..own
            },
            is_fork,
        ))
    }

    /// Records the files with which a workspace begins, so that a later template does not change them.
    async fn begin(&self, recorder: &mut Recorder<'_>, is_fork: bool) -> Result<u64> {
        let journal = &self.guest.journal;
        let inherited =
            || FlowHistory::read(&self.ledger, journal.subject().flow)?.inherited(&self.site.name);
        let parent = match is_fork.then(inherited).transpose()?.flatten() {
            Some(step) => step,
            None => {
                self.site
                    .template
                    .current(&self.ledger, journal.system())
                    .await?
            }
        };
        let audience = recorder
            .envelope
            .thread
            .map(|_| journal.subject().audience.clone())
            .unwrap_or_default();
        let (thread, user) = (
            audience.thread.map(|thread| thread.name),
            audience.user.map(|user| user.name),
        );
        recorder
            .step(
                Step {
                    parent: Some(parent),
                    thread,
                    user,
                    ..Step::default()
                },
                None,
            )
            .await
    }

    async fn restore(&self, line: &Line, step: u64, is_restored: bool) -> Result<Running> {
        self.seats.make_room(line, self.site.section.concurrency);
        let state = State::read(&self.ledger, step)?;
        let chunk = |digest: &_| match self.caller.is_closed() {
            true => Err(cancelled()),
            false => state.chunk(&self.ledger, digest),
        };
        let image = self
            .site
            .image
            .as_ref()
            .map(Image::digest)
            .transpose()
            .map_err(WorkspaceError::Unfit)?;
        let started =
            Sandbox::start(&self.site.cells, self.setup(&state)?, &state.tree, chunk).await;
        let sandbox = started.map_err(|error| match error {
            WorkspaceError::Unusable(why) if image.is_some() || !is_restored => {
                WorkspaceError::Unfit(why)
            }
            other => other,
        })?;
        Ok(Running {
            sandbox,
            site: self.site.clone(),
            step,
            recorded: state.recorded,
            is_restored,
            image,
        })
    }

    fn setup(&self, state: &State) -> Result<Setup> {
        let mut setup = self.site.setup();
        setup.heir = legacy::heir(state, &self.ledger, &self.guest.journal.subject().agent)?;
        let outside = state
            .origins
            .iter()
            .filter(|(path, origin)| origin.starts_with(WORKSPACE) && !path.starts_with(WORKSPACE));
        setup
            .departed
            .extend(outside.filter_map(|(path, _)| Some(path.file_name()?.to_owned())));
        Ok(setup)
    }

    /// Whether the rules would allow this call without a question, if it named `file`.
    fn may_use(&self, file: &str) -> bool {
        let mut call = Classification::local();
        if let Some(CallFacts::Tool {
            name,
            mut arguments,
        }) = self.checked.clone()
            && let Some(path) = arguments.get_mut("path")
        {
            *path = file.into();
            call.facts = CallFacts::Tool { name, arguments };
        }
        let root = self.guest.journal.subject().root.as_deref();
        let evidence = root.map(RootEvent::evidence).unwrap_or_default();
        let decision = self.guest.grants.decide(&call, &evidence);
        decision.is_allowed() && decision.approvers().is_none()
    }

    /// Returns the sandbox too, if the ledger now contains its files.
    async fn perform(
        &self,
        mut running: Running,
        action: Action,
        mut recorder: Recorder<'_>,
    ) -> Result<(Answer, Option<Running>)> {
        let (limits, flow, parent) = (
            &self.site.section.limits,
            recorder.envelope.flow,
            Some(running.step),
        );
        let recorded = if running.recorded.0 == flow {
            running.recorded.1
        } else {
            0
        };
        let is_command = matches!(action, Action::Run { .. });
        // On an image, any file may have lost its changes, so each result says so until a command's has.
        let (is_restored, image) = (running.is_restored, running.image.clone());
        running.is_restored &= !is_command;
        let mut order = Order {
            action,
            agent: self.guest.journal.subject().agent.clone(),
            room_bytes: mib(limits.recorded_mib).saturating_sub(recorded),
            follows_links: self.checked.is_none(),
        };
        let performed = loop {
            let performed = running
                .sandbox
                .perform(&order, Some(&mut recorder), self.caller.closed())
                .await;
            match &performed {
                Ok(Report {
                    done: Done::Link(file),
                    ..
                }) if !order.follows_links && self.may_use(file) => order.follows_links = true,
                _ => break performed,
            }
        };
        let traffic = std::mem::take(&mut running.sandbox.traffic);
        let (report, mut running) = match performed {
            Err(_) if self.caller.is_closed() => return Err(cancelled()),
            Err(WorkspaceError::Io(error)) => {
                let why = format!(
                    "the sandbox has failed ({})",
                    running.sandbox.end(&error).await
                );
                let done = if is_command {
                    Done::Command(Ran::default())
                } else {
                    Done::File(Err(why.clone()))
                };
                (
                    Report {
                        done,
                        changes: Err(Stop::Failure(why)),
                    },
                    None,
                )
            }
            report => (report?, Some(running)),
        };
        running.take_if(|_| report.changes.is_err());
        if let (Some(past), Some(address)) = (&self.guest.host.past, traffic.failed.keys().next()) {
            past.give_up(format!("its command needs a connection to {address}"));
        }
        let answer = Answer::new(&report, &traffic, limits, (is_restored, image.as_deref()));
        let changes = report.changes.unwrap_or_default();
        // Any other call can simply be made again.
        if !changes.entries.is_empty() || !traffic.used.is_empty() {
            let flow_bytes = recorded + changes.bytes;
            let step = Step {
                parent,
                changes: changes.entries,
                flow_bytes,
                ..Step::default()
            };
            let step = recorder
                .step(
                    step,
                    Some((&self.key, serde_json::json!(answer).to_string())),
                )
                .await?;
            running = running.map(|running| Running {
                step,
                recorded: (flow, flow_bytes),
                ..running
            });
        }
        Ok((answer, running))
    }
}
