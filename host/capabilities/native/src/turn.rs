//! One attempt of a native program. It answers the driver, and decides what follows if a process cannot catch up.

use crate::catch_up::{Behind, Terms, ToolResults, catch_up, requests};
use crate::difference;
use crate::judging::OwnRules;
use crate::news::News;
use crate::process::{Process, Start};
use crate::setup::Setup;
use crate::site::Site;
use crate::spare;
use crate::transcript::{Answer, CANCEL, END, Message, Transcript, UNASKED};
use manes_engine::abort::AbortReason;
use manes_engine::content::native::{BuiltProgram, section};
use manes_engine::content::own::REBUILD;
use manes_engine::limits::Limits;
use manes_engine::provider::process::{ProgramHost, ProgramTurn};
use manes_engine::provider::{BoxFuture, GuestContext};
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_manifest::processes::Purpose;
use manes_manifest::{MODELS_SETTING, PROGRAM_SETTING, SecretValue};
use manes_policy::diff::Difference;
use manes_policy::grants::Edition;
use serde_json::{Map, Value as Json, json};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// The most messages in one outcome of `exchange`.
const MESSAGES_MAX: usize = 16;

/// Runs the native program of one agent.
#[derive(Debug)]
pub struct NativeHost(pub Arc<Setup>);

impl ProgramHost for NativeHost {
    fn turn(
        &self,
        program: (Digest, Arc<BuiltProgram>),
        limits: &Limits,
        guest: &GuestContext,
    ) -> Box<dyn ProgramTurn> {
        Box::new(Turn {
            setup: self.0.clone(),
            program,
            limits: limits.clone(),
            guest: guest.clone(),
            transcript: Transcript::default(),
            process: None,
            pending: VecDeque::new(),
            may_act: false,
        })
    }
}

struct Turn {
    setup: Arc<Setup>,
    program: (Digest, Arc<BuiltProgram>),
    limits: Limits,
    guest: GuestContext,
    transcript: Transcript,
    process: Option<Process>,
    /// News that the driver has not got yet.
    pending: VecDeque<News>,
    /// True if the call path has just let `act` through. It allows one process.
    may_act: bool,
}

impl std::fmt::Debug for Turn {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Turn").finish_non_exhaustive()
    }
}

impl ProgramTurn for Turn {
    fn call<'a>(
        &'a mut self,
        function: &'a str,
        args: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Value>, AbortReason>> {
        paced(self.setup.purpose, async move {
            self.recall(function, args, None);
            match function {
                "begin" if !self.program.1.relies_on_host => {
                    Err(AbortReason::Denied(REBUILD.to_owned()))
                }
                "begin" => Ok(Some(self.describe())),
                "act" => {
                    self.may_act = true;
                    Ok(None)
                }
                _ => self
                    .exchange(args)
                    .await
                    .map(|messages| Some(Value::List(messages))),
            }
        })
    }

    fn recall(&mut self, function: &str, args: &[Value], outcome: Option<&Value>) {
        match (function, args) {
            ("begin", [Value::String(line)]) => self.transcript.first_line.clone_from(line),
            _ => self.transcript.recall(args, outcome),
        }
    }

    fn note_effect(&mut self) {
        self.transcript.effects.insert(self.transcript.last_id);
    }

    fn catch_up(&mut self) -> BoxFuture<'_, Result<(), AbortReason>> {
        paced(self.setup.purpose, async move {
            if self.process.is_some() {
                return Ok(());
            }
            let started = self.restart().await;
            started.map_err(|behind| {
                self.judge(
                    behind,
                    "the program was started again, and has left its record",
                )
            })
        })
    }

    fn rehearse(&mut self) -> BoxFuture<'_, Result<(), AbortReason>> {
        paced(self.setup.purpose, async move {
            // A newer deployment may have demanded this approval.
            self.note_effect();
            let started = self.restart().await;
            self.process = None;
            started.map_err(|behind| {
                self.judge(behind, "nobody was asked for the approval, because the program could not continue after it. A second run has left the record")
            })
        })
    }

    fn replay(&mut self) -> BoxFuture<'_, Result<Option<Difference>, AbortReason>> {
        Box::pin(async move {
            let has_ended = self
                .transcript
                .requests()
                .values()
                .any(|request| request.kind == END);
            match self.restart().await {
                Ok(()) if has_ended && requests(&self.pending).next().is_some() => {
                    Ok(Some(difference::between(None, requests(&self.pending))))
                }
                Ok(()) => Ok(None),
                Err(Behind::Differs(difference, _)) => Ok(Some(difference)),
                Err(other) => Err(self.judge(other, "")),
            }
        })
    }
}

impl Turn {
    fn describe(&self) -> Value {
        let about = format!(
            "{}, confined by {}",
            self.program.1.interpreter, self.setup.method
        );
        let about = match self.setup.section.reaches_outside() {
            true => about + ", with unrecorded access to servers or folders",
            false => about,
        };
        let fields = [
            ("about", Value::String(about)),
            ("acts", Value::Bool(self.setup.acts_once())),
        ];
        Value::Record(fields.map(|(name, value)| (name.to_owned(), value)).into())
    }

    async fn exchange(&mut self, args: &[Value]) -> Result<Vec<Value>, AbortReason> {
        let lost = || AbortReason::Interrupted("the program's process is lost".to_owned());
        let process = self.process.as_mut().ok_or_else(lost)?;
        Answer::all(args).for_each(|answer| process.answer(&answer));
        let mut messages = Vec::new();
        while messages.len() < MESSAGES_MAX {
            let news = match self
                .pending
                .pop_front()
                .or_else(|| process.news.try_recv().ok())
            {
                Some(news) => news,
                None if messages.is_empty() => process.news.recv().await.ok_or_else(lost)?,
                None => break,
            };
            match news {
                News::Note(note) => messages.push(self.transcript.add(UNASKED, note)),
                News::Cancel(id) => {
                    for number in process.given_up(id) {
                        process.forget(number);
                        messages.push(
                            self.transcript
                                .add(number, Message::new(CANCEL, &Json::Null)),
                        );
                    }
                }
                News::Request(request, reply) => {
                    let number = self.transcript.last_id + 1;
                    process.expect(number, reply);
                    if request.kind == END {
                        process.prepare_successor();
                    }
                    messages.push(self.transcript.add(number, request));
                    break;
                }
                // The record gets the last words first.
                end if !messages.is_empty() => {
                    self.pending.push_front(end);
                    break;
                }
                News::Failed(reason) => return Err(reason),
                News::Sealed(address) => return Err(self.lacks(&address)),
            }
        }
        Ok(messages)
    }

    /// Replaces the process with one that has caught up.
    async fn restart(&mut self) -> Result<(), Behind> {
        self.process = None;
        if let Some(lack) = self.setup.unnoticed_lack() {
            return Err(Behind::Sealed(lack));
        }
        let (journal, terms) = (self.guest.journal.clone(), self.terms());
        let starting = async {
            let mut process = self.start().await.map_err(Behind::Failed)?;
            self.pending = catch_up(&mut process, &self.transcript, terms).await?;
            self.process = Some(process);
            Ok(())
        };
        journal.without_deadline(starting).await
    }

    fn terms(&self) -> Terms {
        let (journal, (began, answered)) = (&self.guest.journal, self.transcript.span());
        let (now, results) = match journal.is_replaying() {
            true => (answered, ToolResults::Compared),
            false => (
                Duration::from_nanos(journal.system().clock.now_ns()),
                ToolResults::Recorded,
            ),
        };
        Terms {
            patience: Duration::from_millis(self.limits.deadline_ms),
            age: now.saturating_sub(began),
            results,
        }
    }

    async fn start(&mut self) -> Result<Process, AbortReason> {
        let journal = &self.guest.journal;
        if self.setup.acts_once() {
            if !std::mem::take(&mut self.may_act) {
                let what = format!(
                    "the program has to start again after a crash, a failure or a wait for tasks, but it may already have changed something through `connect` or in a writable folder. If that is always harmless, add `repeats = true` to {}",
                    section(&self.setup.agent)
                );
                return Err(AbortReason::Departed {
                    what,
                    attempt: journal.start(),
                });
            }
            journal
                .durable_before_sending()
                .await
                .map_err(|error| AbortReason::Ledger(error.to_string()))?;
        }
        journal.subject().shared.slot.hold_process();
        let failed = |why| AbortReason::Exhausted(format!("cannot start the program: {why}"));
        let start = self.plan().map_err(failed)?;
        Process::start(start, &self.guest.host.quotas.capacity)
            .await
            .map_err(failed)
    }

    /// Adds to the recorded first line what the deployment or only this machine knows.
    fn plan(&self) -> Result<Start, String> {
        let (setup, (digest, built)) = (&self.setup, &self.program);
        let (own, secrets) = &*setup.variables.get();
        let mut line: Map<String, Json> =
            serde_json::from_str(&self.transcript.first_line).map_err(|why| why.to_string())?;
        let key = Digest::of(json!(line.get("seed")).to_string().as_bytes());
        let env = serde_json::from_value(line.remove("env").unwrap_or_default());
        let mut env: BTreeMap<String, String> = env.map_err(|why| why.to_string())?;
        env.extend(own.clone());
        let config = [PROGRAM_SETTING, MODELS_SETTING]
            .map(|key| self.guest.environment.config.get_key_value(key));
        line.insert(
            "config".to_owned(),
            json!(BTreeMap::from_iter(config.into_iter().flatten())),
        );
        line.insert("env".to_owned(), json!(env));
        let credentials = Vec::from_iter(secrets.iter().map(SecretValue::reveal));
        line.insert("credentials".to_owned(), json!(credentials));
        // Whoever has the record knows the seed.
        line.insert(
            "real_random".to_owned(),
            (!secrets.is_empty() || !setup.section.connect.is_empty()).into(),
        );
        Ok(Start {
            site: Site::of(
                *digest,
                built,
                setup.layout(built, &self.guest.grants, env)?,
            )?,
            key: key.short(),
            spare_line: spare::line_for(&line).filter(|_| built.spare && setup.may_start_early()),
            first_line: Json::from(line).to_string(),
            secrets: secrets.clone(),
            logins: (self.guest.grants.edition == Edition::Before0_7)
                .then(|| self.guest.journal.subject().logins.clone()),
            heard: self.guest.journal.subject().heard.clone(),
            rules: OwnRules::new(setup, &self.guest),
            section: section(&setup.agent),
            is_sealed: setup.purpose.is_sealed(),
            memory_mib: setup.section.memory_mib,
            limits: self.limits.clone(),
        })
    }

    fn judge(&self, behind: Behind, occasion: &str) -> AbortReason {
        match behind {
            Behind::Failed(reason) => reason,
            Behind::Sealed(what) => self.lacks(&what),
            Behind::Differs(
                Difference {
                    path,
                    expected,
                    actual,
                },
                misses_effect,
            ) => {
                let what = format!("{occasion} in {path}: recorded {expected}, now {actual}");
                match (&self.guest.host.past, misses_effect) {
                    (Some(past), _) => past.give_up(what),
                    (None, true) => AbortReason::Departed {
                        what: what
                            + ". If a tool gives another result each time, name it in `tools`, as in \"own/NAME\", so that its result is recorded",
                        attempt: self.guest.journal.start(),
                    },
                    // The next attempt follows the record up to its last effect, and is free from there.
                    (None, false) => AbortReason::Interrupted(what),
                }
            }
        }
    }

    fn lacks(&self, what: &str) -> AbortReason {
        let why = format!("its native program uses {what}, which no record can stand in for");
        match (&self.guest.host.past, self.setup.purpose) {
            (Some(past), _) => past.give_up(why),
            (None, Purpose::Test { .. }) => {
                AbortReason::Denied(why + "; a test allows that with live = [\"outside\"]")
            }
            (None, _) => AbortReason::Denied(why),
        }
    }
}

/// Lets the virtual clock of a test run at the speed of real time during `work`. It would skip to the deadline while a process computes.
fn paced<'a, T>(purpose: Purpose, work: impl Future<Output = T> + Send + 'a) -> BoxFuture<'a, T> {
    const STEP: Duration = Duration::from_millis(10);
    let pace = async {
        loop {
            let _held_the_clock = tokio::task::spawn_blocking(|| std::thread::sleep(STEP)).await;
            tokio::time::sleep(STEP).await;
        }
    };
    match purpose {
        Purpose::Test { .. } | Purpose::Past => Box::pin(async move {
            tokio::select! {
                biased;
                done = work => done,
                never = pace => never,
            }
        }),
        Purpose::Live => Box::pin(work),
    }
}
