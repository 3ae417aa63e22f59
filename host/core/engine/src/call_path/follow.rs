//! Follows the record of an earlier attempt up to its last effect, and stops an attempt that departs from it.

use super::call::{CallPath, decode};
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::{CallEnd, CallRecord};
use crate::recorded::prior_calls::{PriorCalls, is_effect};
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::Classification;

impl CallPath {
    /// Lets the agent follow an earlier attempt.
    #[must_use]
    pub fn following(mut self, prior: PriorCalls) -> Self {
        self.prior = prior;
        self
    }

    /// Answers a call with the result that an earlier attempt has recorded.
    pub(super) fn answer_as_before(
        &mut self,
        function: &InterfaceFunction,
        call: &mut CallRecord<'_>,
        result: &[u8],
    ) -> Result<Option<Value>, AbortReason> {
        let shape = function.signature.result.as_ref();
        let outcome = shape.map(|shape| decode(shape, result)).transpose()?;
        let outcome = outcome.map(|outcome| self.prior.adopt(outcome, call.number));
        call.earlier = Some(self.prior.start());
        let end = CallEnd::Reused(outcome.as_ref());
        self.journal().outcome(call, None, &end)?;
        Ok(outcome)
    }

    /// Ends the attempt with a question if this call could do again, in another form, what an earlier attempt has done.
    pub(super) fn check_follows(
        &self,
        call: &CallRecord<'_>,
        classification: &Classification,
        key: Option<Digest>,
        args: &[Value],
    ) -> Result<(), AbortReason> {
        let Classification { effect, facts } = classification;
        let effect = key.filter(|_| is_effect(&call.function, *effect, facts));
        if effect.is_some() {
            if call
                .parent
                .is_some_and(|parent| self.journal().is_restoring(parent))
            {
                let why = format!("it would change {facts} again");
                return Err(AbortReason::Interrupted(why));
            }
            self.journal().subject().effects.count(call.agent_call());
        }
        let Some(why) = self.prior.objection(effect.as_ref(), args) else {
            return Ok(());
        };
        let ended = AbortReason::Departed {
            what: format!("the call {} ({facts}) was not made: {why}", call.function),
            attempt: self.prior.start(),
        };
        self.journal()
            .outcome(call, None, &CallEnd::Ended(&ended))?;
        Err(ended)
    }

    /// Checks whether the results of the attempt may become visible.
    ///
    /// # Errors
    /// A model has decided against an effect that an earlier attempt has already caused.
    pub fn check_end(&self) -> Result<(), AbortReason> {
        self.prior.objection_to_end().map_or(Ok(()), |why| {
            Err(AbortReason::Departed {
                what: format!("the results were withheld: {why}"),
                attempt: self.prior.start(),
            })
        })
    }
}
