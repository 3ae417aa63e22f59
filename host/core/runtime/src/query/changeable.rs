//! Tells whether a page should offer to change the call of a question.

use manes_engine::recorded::bodies::QuestionBody;
use manes_format::record::Envelope;
use manes_policy::classifier::{CallClassifier, CallFacts, TOOLS};
use manes_policy::function::FunctionId;

/// True for the approval of a call of a tool or a capability.
pub(super) fn is_changeable(asked: &Envelope, question: &QuestionBody) -> bool {
    let Some(function) = asked.function.as_deref().and_then(FunctionId::parse) else {
        return false;
    };
    let is_of_capability = || {
        // Without its arguments, the call of a model or of the memory may look like one of a capability.
        let facts = CallClassifier::new().classify(&function, &[]).facts;
        matches!(facts, CallFacts::Capability { .. }) && facts.to_string() == question.about
    };
    question.input.is_none()
        && question.arguments.is_object()
        && (function.unversioned() == TOOLS || is_of_capability())
}
