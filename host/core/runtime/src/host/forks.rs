//! Forks: an attempt runs again in a new flow. It continues live from one of its calls.

use super::{Host, HostError, SubmissionReceipt};
use crate::activation::forked;
use crate::activation::open_handles::{self, Holding};
use crate::attempt_record::AttemptRecord;
use crate::host::fork_plan::{ForkPlan, ForkPoint};
use crate::query;
use manes_api::ForkRequest;
use manes_engine::credentials::has_stand_in;
use manes_engine::interface::{InterfaceFunction, find_function};
use manes_engine::recorded::calls;
use manes_engine::sandbox::component::CompiledComponent;
use manes_engine::shared::inherited_tasks::key_in_fork;
use manes_format::ids::{ActivationId, EventKey, FlowId};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::{Entry, LedgerError};
use manes_policy::classifier::TASKS;
use manes_policy::function::{FunctionId, unversioned};
use std::sync::Arc;

/// Refuses a fork that may repeat a write, unless its request asks for that.
fn check_writes(plan: &ForkPlan<'_>, request: &ForkRequest) -> Result<(), HostError> {
    let writes = plan.repeated_writes();
    if request.repeat_writes || writes.is_empty() {
        return Ok(());
    }
    let writes = writes.iter();
    let writes = writes.map(|write| format!("call {} of {}", write.call, write.function));
    Err(HostError::WouldRepeat {
        writes: writes.collect(),
    })
}

impl Host {
    /// Runs an attempt again up to a call, with the recorded answers. This call gets the answer of the request, or
    /// is repeated. After it, the attempt continues live. It belongs to a new flow.
    ///
    /// # Errors
    /// The activation has no such call or holds a handle there, the answer does not fit it, an agent is not in the manifest any more,
    /// or the fork would repeat a write unasked.
    pub async fn fork(
        &self,
        activation: ActivationId,
        request: &ForkRequest,
        principal: &str,
    ) -> Result<SubmissionReceipt, HostError> {
        let ledger = &self.context.ledger;
        let record = query::gather_around(ledger, activation)?;
        let cannot = |why: String| HostError::Fork { activation, why };
        let (call, answer) = (request.call, request.answer.as_ref());
        let plan = ForkPlan::new(&record, activation, call, answer.is_some());
        let mut plan = plan.ok_or_else(|| cannot(format!("it has made no call {call}")))?;
        if request.with_workflow {
            plan = plan.with_workflows();
        }
        let agents = self.agents().await?;
        for agent in plan.points().map(|point| point.attempt.agent()) {
            if !agents.iter().any(|known| known.name == agent) {
                return Err(cannot(format!("the manifest has no agent {agent}")));
            }
        }
        if let Some(name) = plan
            .mixed_workspaces(ledger)
            .map_err(|why| cannot(why.to_string()))?
            .first()
        {
            return Err(cannot(format!(
                "steps that ran beside it have changed the workspace {name}, and the fork would lose or double these changes; fork the workflow before these steps, or only the agent with --alone"
            )));
        }
        self.check_handles(&plan.chosen).await.map_err(cannot)?;
        if let Some(answer) = answer
            && let Some(function) = self.function_of(plan.chosen.attempt, call).await?
        {
            function.chosen(answer).map_err(cannot)?;
        }
        let is_sealed = |entry: &Entry| entry.envelope.call == Some(call) && entry.hidden.is_some();
        if answer.is_some_and(|answer| has_stand_in(&answer.to_string()))
            && plan.chosen.attempt.calls.iter().any(is_sealed)
        {
            return Err(cannot("the answer has the stand-in of a credential, which the agent would send on; write the real value in the place of xxxx".to_owned()));
        }
        check_writes(&plan, request)?;
        let erased = || cannot("the data of its event was erased".to_owned());
        let root = record.events.first().ok_or_else(erased)?;

        let _one = self.decisions.lock().await;
        if let Some(user) = root.envelope.user {
            self.check_user(user).await?;
        }
        let mut key = self.random_key();
        let flow = key.flow();
        let mut records = Vec::new();
        if plan
            .points()
            .next()
            .and_then(|point| point.attempt.start.envelope.cause)
            != Some(root.leaf)
        {
            // Rules can refer to the event that started the flow.
            records.push(
                self.copy(root, (flow, key), None, None)
                    .ok_or_else(erased)?,
            );
            key = self.random_key();
        }
        let (handled, place) = (key, records.len() as u64);
        let mut owner = None;
        for &ForkPoint {
            attempt,
            call,
            task,
        } in plan.points()
        {
            let agent = attempt.agent();
            let event = attempt.event.as_ref();
            let event = event.and_then(|event| self.copy(event, (flow, key), Some(agent), owner));
            records.push(event.ok_or_else(erased)?);
            let envelope = Envelope {
                cause: Some(attempt.start.leaf),
                flow: Some(flow),
                event: Some(key),
                agent: Some(agent.to_owned()),
                activation: attempt.start.envelope.activation,
                attempt: attempt.start.envelope.attempt,
                call: Some(call),
                origin: attempt.start.envelope.flow,
                ..self.command_envelope(RecordKind::Fork, principal)
            };
            let body = forked::body(answer.filter(|_| task.is_none()), task);
            let credentials = self.context.sealing.credentials();
            records.push(credentials.record(&self.context.system, envelope, body));
            if let Some(task) = task {
                let workflow = ActivationId::new(&ledger.id(), agent, &key, 0);
                (owner, key) = (Some(workflow), key_in_fork(&workflow, &task));
            }
        }
        let appended = ledger.append(records).await?;
        Ok(SubmissionReceipt {
            key: handled,
            flow,
            index: appended.first + place,
            new: true,
        })
    }

    /// Refuses a call at which the agent holds a handle, which would not exist in the fork.
    async fn check_handles(&self, point: &ForkPoint<'_>) -> Result<(), String> {
        let ForkPoint { attempt, call, .. } = *point;
        let component = self.component_of(attempt.agent()).await;
        let holding =
            component
                .zip(calls::whole(&attempt.calls).ok())
                .and_then(|(component, calls)| {
                    open_handles::at_call(&calls, component.callable(), call)
                });
        let Some(Holding {
            handle,
            before,
            after,
        }) = holding
        else {
            return Ok(());
        };
        let after = after
            .map(|after| format!(" or {after}"))
            .unwrap_or_default();
        Err(format!(
            "at call {call} it holds an open handle of {}, which a fork cannot inherit; fork at call {before}{after} instead",
            handle.resource
        ))
    }

    /// The current component of an agent.
    pub(super) async fn component_of(&self, agent: &str) -> Option<Arc<CompiledComponent>> {
        self.registry
            .lock()
            .await
            .components
            .agents
            .get(agent)
            .cloned()
    }

    /// The copy of an event in a new flow, which only `agent` handles. It begins a task of `owner`, if there is one. `None` if the
    /// event was erased.
    fn copy(
        &self,
        event: &Entry,
        (flow, key): (FlowId, EventKey),
        agent: Option<&str>,
        owner: Option<ActivationId>,
    ) -> Option<Record> {
        let original = &event.envelope;
        let now = self.context.system.clock.now_ns();
        let envelope = Envelope {
            cause: owner.and(original.cause),
            flow: Some(flow),
            event: Some(key),
            origin: original.origin.or(original.flow),
            earlier: Some(event.leaf),
            // The new flow must not change the task of the old one.
            task: original.task.map(|_| key),
            activation: owner,
            user: original.user,
            thread: original.thread,
            agent: agent.map(str::to_owned),
            topic: original.topic.clone(),
            principal: original.principal.clone(),
            hops: original.hops,
            // Like a delayed event, it does not wait in the queue of the topic.
            not_before_ns: Some(now),
            ..Envelope::new(RecordKind::Event, now)
        };
        let body = (self.context.system.salt(), event.body.as_ref()?.to_vec());
        Some(Record::new(envelope, Some(body), true))
    }

    /// The function of a call, with the types that the agent's current component has. `None` if the component lacks it.
    async fn function_of(
        &self,
        attempt: &AttemptRecord,
        call: u64,
    ) -> Result<Option<InterfaceFunction>, LedgerError> {
        let parked = attempt
            .parked
            .map(|parked| self.context.ledger.read(parked.index, 1));
        let parked = parked.transpose()?.unwrap_or_default();
        let mut envelopes = attempt
            .calls
            .iter()
            .chain(&parked)
            .map(|entry| &entry.envelope);
        let envelope =
            envelopes.find(|envelope| envelope.call == Some(call) && envelope.parent.is_none());
        let component = self.component_of(attempt.agent()).await;
        Ok(envelope.zip(component).and_then(|(envelope, component)| {
            let imports = component.callable();
            match &envelope.function {
                Some(function) => find_function(imports, &FunctionId::parse(function)?),
                // A wait names no function. It has a rule if it waits for a budget, and not for tasks.
                None => {
                    let (_, tasks) = imports
                        .iter()
                        .find(|(name, _)| unversioned(name) == TASKS)?;
                    tasks
                        .functions
                        .get("wait")
                        .filter(|_| envelope.rule.is_none())
                        .cloned()
                }
            }
        }))
    }

    fn random_key(&self) -> EventKey {
        let mut key = [0; 32];
        self.context.system.entropy.fill(&mut key);
        EventKey(key)
    }
}
