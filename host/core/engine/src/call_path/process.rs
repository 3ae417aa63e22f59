//! The calls with which the driver of a native program talks to its process.

use super::call::CallPath;
use crate::abort::AbortReason;
use crate::provider::process::ProgramTurn;
use crate::recorded::prior_calls::is_effect;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Classification, PROCESS, REQUESTS};
use manes_policy::function::FunctionId;
use manes_policy::grants::Decision;

/// True for a call of a program that it must make again when it catches up.
fn binds(function: &FunctionId, (call, decision): (&Classification, &Decision)) -> bool {
    let is_binding =
        is_effect(function, call.effect, &call.facts) || decision.approvers().is_some();
    is_binding && decision.is_allowed() && function.unversioned() != PROCESS
}

/// The part of a call's size that counts towards `call_kib`. A native program's bodies pass as JSON, which can double their size.
pub(super) fn counted_bytes(function: &FunctionId, bytes: usize) -> usize {
    match function.unversioned() {
        PROCESS => bytes / 2,
        _ => bytes,
    }
}

impl CallPath {
    /// Gives the guest a native program to drive.
    #[must_use]
    pub fn driving(mut self, program: Option<Box<dyn ProgramTurn>>) -> Self {
        self.program = program;
        self
    }

    /// Tells the program what its last request has led to.
    pub(super) fn note_request(
        &mut self,
        function: &FunctionId,
        decided: (&Classification, &Decision),
    ) {
        if let Some(program) = self.program.as_mut().filter(|_| binds(function, decided)) {
            program.note_effect();
        }
    }

    pub(super) fn recall(
        &mut self,
        function: &FunctionId,
        args: &[Value],
        outcome: Option<&Value>,
    ) {
        if let Some(program) = self
            .program
            .as_mut()
            .filter(|_| function.unversioned() == PROCESS)
        {
            program.recall(&function.name, args, outcome);
        }
    }

    /// A resumed driver makes an approved write at once. The program has to show first that it still asks for that write. Any
    /// other request waits too, because only the program knows the credentials behind its stand-ins.
    pub(super) async fn await_program(
        &mut self,
        function: &FunctionId,
        decided: (&Classification, &Decision),
    ) -> Result<(), AbortReason> {
        let is_request =
            function.unversioned() == REQUESTS && matches!(decided.0.facts, CallFacts::Http { .. });
        match self
            .program
            .as_mut()
            .filter(|_| is_request || binds(function, decided))
        {
            Some(program) => {
                self.absence
                    .wait_for_process(&self.journal, program.catch_up())
                    .await
            }
            None => Ok(()),
        }
    }

    /// Finds out whether the program could go on after an answer, before people are asked.
    pub(super) async fn rehearse(&mut self) -> Result<(), AbortReason> {
        match &mut self.program {
            Some(program) => {
                self.absence
                    .wait_for_process(&self.journal, program.rehearse())
                    .await
            }
            None => Ok(()),
        }
    }

    /// Performs a call of `manes:native/process`.
    pub(super) async fn call_program(
        &mut self,
        function: &str,
        args: &[Value],
    ) -> Result<Option<Value>, AbortReason> {
        let (journal, open) = (&self.journal, &mut self.open);
        let program = self
            .program
            .as_mut()
            .ok_or_else(|| AbortReason::Guest("this component has no native program".to_owned()))?;
        if function != "exchange" {
            return program.call(function, args).await;
        }
        let news = async {
            while open.first_unreported().is_none() && open.failure().is_ok() {
                let is_excused = open.running().any(|(_, call)| call.is_at_endpoint());
                match is_excused {
                    true => journal.without_deadline(open.next_end()).await,
                    false => open.next_end().await,
                }
            }
        };
        let exchanging = async {
            program.catch_up().await?;
            tokio::select! {
                biased;
                messages = program.call(function, args) => messages,
                () = news => Ok(Some(Value::List(Vec::new()))),
            }
        };
        self.absence.wait_for_process(journal, exchanging).await
    }
}
