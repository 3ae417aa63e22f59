//! Judges the run of a replay against its record, and writes the report.

use super::compare::{compare, fails_instead, past_failure};
use super::plan::{Mode, Plan};
use super::{ReplayError, decisions};
use crate::attempt_record::AttemptRecord;
use manes_api::{FuelComparison, NativeReplay, ReplayReport, RunResult};
use manes_engine::abort::AbortReason;
use manes_engine::attempt::AttemptResult;
use manes_engine::journal::{Journal, ObservedCall};
use manes_format::record::EndStatus;
use manes_policy::cursor::Divergence;

const OTHER_SCHEDULER: &str = "another engine has recorded this attempt, and its scheduler may have run the tasks of WASI 0.3 in another order";

/// What the component has done in a replay.
pub(super) struct Run {
    pub(super) result: AttemptResult,
    pub(super) journal: Journal,
    pub(super) calls: Vec<ObservedCall>,
}

/// A run beside its record.
struct Judge<'a> {
    recorded: &'a AttemptRecord,
    plan: &'a Plan,
    run: &'a Run,
    /// True if the run takes its end from the record. An edited agent that fails by itself has an end of its own.
    ends_as_recorded: bool,
    /// The recorded failure, if other code has got past it.
    past_failure: Option<String>,
}

/// Returns the report, and the calls that the run has made.
pub(super) fn judge(
    recorded: &AttemptRecord,
    plan: &Plan,
    run: Run,
) -> Result<(ReplayReport, Vec<ObservedCall>), ReplayError> {
    let has_own_end = plan.mode == Mode::Current && fails_instead(plan.expected, &run.result);
    let judge = Judge {
        recorded,
        plan,
        run: &run,
        ends_as_recorded: plan.is_imposed && !has_own_end,
        past_failure: past_failure(recorded, &run.result, &run.journal)
            .filter(|_| plan.mode != Mode::Audit),
    };
    Ok((judge.report()?, run.calls))
}

impl Judge<'_> {
    const fn is_stopped(&self) -> bool {
        matches!(self.run.result.ended, Some(AbortReason::Stopped))
    }

    fn fuel(&self) -> FuelComparison {
        // The depth at which the stack overflows differs by a frame from run to run.
        let exhausted = wasmtime::Trap::StackOverflow.to_string();
        let is_exhausted = self.recorded.message().contains(&exhausted)
            && self.run.result.message.contains(&exhausted);
        if self.plan.counts_same_fuel()
            && !self.ends_as_recorded
            && !is_exhausted
            && !self.is_stopped()
        {
            FuelComparison::Equal
        } else {
            FuelComparison::NotComparable
        }
    }

    /// The first difference: in a decision of the grants, in the calls and the end, in the fuel, or in what a native program has done.
    fn divergence(&self) -> Result<Option<Divergence>, ReplayError> {
        let (
            Self { recorded, plan, .. },
            Run {
                result,
                journal,
                calls,
            },
        ) = (self, self.run);
        let of_program = match result.program.as_deref() {
            Some(Err(why)) => return Err(ReplayError::Program(why.to_string())),
            Some(Ok(Some(difference))) => Some(Divergence::Program {
                difference: difference.clone(),
            }),
            Some(Ok(None)) | None => None,
        };
        let of_decisions = match plan.mode {
            Mode::Audit => decisions::compare(recorded, &plan.grants, calls, journal.calls()),
            Mode::Replaced | Mode::Current => None,
        };
        let end = (plan.expected, self.ends_as_recorded);
        let of_calls = || {
            compare(
                recorded,
                &plan.event,
                end,
                result,
                journal,
                plan.mode.strictness(),
            )
        };
        let of_fuel = (self.fuel() == FuelComparison::Equal && plan.recorded_fuel != result.fuel)
            .then_some(Divergence::Fuel {
                expected: plan.recorded_fuel,
                actual: result.fuel,
            });
        Ok(of_decisions.or_else(of_calls).or(of_fuel).or(of_program))
    }

    /// How the run has failed, if it has, and whether that reason comes from the record.
    fn failure(&self, is_identical: bool) -> Option<(String, bool)> {
        let (result, expected) = (&self.run.result, self.plan.expected);
        if self.is_stopped() || (self.plan.mode == Mode::Current && self.past_failure.is_some()) {
            return None;
        }
        let is_recorded = matches!(result.ended, Some(AbortReason::Recorded { .. }));
        if self.ends_as_recorded && is_identical {
            // The replay stopped at the end of the record. The reason is in the record.
            let reason = format!("{}: {}", expected.name(), self.recorded.message());
            return Some((reason, is_recorded || result.status != expected));
        }
        let has_diverged = matches!(result.ended, Some(AbortReason::Diverged(_)));
        (result.status != EndStatus::Done && !has_diverged).then(|| {
            (
                format!("{}: {}", result.status.name(), result.message),
                is_recorded,
            )
        })
    }

    fn report(self) -> Result<ReplayReport, ReplayError> {
        let (
            Plan {
                subject,
                deployment,
                ..
            },
            Run {
                result, journal, ..
            },
        ) = (self.plan, self.run);
        let component = &deployment.component;
        let divergence = self.divergence()?;
        let (ended, ended_from_record) = self.failure(divergence.is_none()).unzip();
        let got_past = self.past_failure.is_some();
        let misfits = if divergence.is_some() && !got_past {
            journal.misfits().after_divergence()
        } else {
            journal.misfits()
        };
        let would_emit = result
            .emitted
            .iter()
            .filter(|_| got_past)
            .map(|event| RunResult {
                topic: event.topic.clone(),
                data: Some(event.content.data.to_text()),
            });
        Ok(ReplayReport {
            ended,
            ended_from_record: ended_from_record.unwrap_or_default(),
            activation: subject.activation,
            agent: subject.agent.clone(),
            attempt: subject.attempt,
            component: component.digest,
            calls: journal.calls(),
            identical: divergence.is_none(),
            fuel: self.fuel(),
            difference: divergence
                .as_ref()
                .map(|divergence| match &component.tasks {
                    Some(_) if !self.plan.is_same_engine => {
                        format!("{divergence}; {OTHER_SCHEDULER}")
                    }
                    _ => divergence.to_string(),
                }),
            divergence,
            used_fuel: result.fuel,
            stopped_before: self.plan.until.filter(|_| self.is_stopped()),
            backtrace: result.backtrace.clone(),
            stack: result.stack.clone(),
            stderr: result.stderr.clone(),
            last_call: result.last_call.as_deref().cloned(),
            capability: None,
            stand_ins: Vec::new(),
            shifted_clocks: misfits.shifted(got_past || self.ends_as_recorded),
            would_emit: would_emit.collect(),
            native: component.native().map(|_| match result.program {
                Some(_) => NativeReplay::Program,
                None => NativeReplay::Calls,
            }),
            past_failure: self.past_failure,
        })
    }
}
