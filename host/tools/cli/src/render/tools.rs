//! Reads the calls of tools in a flow.

use manes_engine::content::own::{self, Step};
use manes_runtime::query::CallView;

/// The beginning of the function that calls a tool.
const TOOL_CALL: &str = "manes:tools/tools@";

/// The name and the arguments of a called tool, if the call has any.
pub(super) fn tool(call: &CallView) -> Option<(&str, &str)> {
    let args = call
        .args
        .as_ref()
        .filter(|_| call.function.starts_with(TOOL_CALL))?;
    Some((args.get(0)?.as_str()?, args.get(1)?.as_str()?))
}

/// The text of a tool's result. `Err` if the tool failed.
pub(super) fn tool_result(call: &CallView) -> Option<Result<&str, &str>> {
    let outcome = tool(call).and(call.outcome.as_ref())?;
    if let Some(text) = outcome.pointer("/ok/text") {
        return text.as_str().map(Ok);
    }
    let (_, why) = outcome.get("err")?.as_object()?.iter().next()?;
    why.as_str().map(Err)
}

/// The name of the tool whose work ends with this call, and the text of its result or failure.
pub(crate) fn end(call: &CallView) -> Option<(&str, Result<&str, &str>)> {
    let (name, _) = tool(call)?;
    // A program's own tool takes several steps, and returns its exception as a result.
    let result = match Step::in_outcome(name, call.outcome.as_ref()?) {
        Some(step) if step.is_open() => return None,
        Some(step) if step.has_failed() => tool_result(call)?.and_then(Err),
        _ => tool_result(call)?,
    };
    if !own::is_step(name) {
        return Some((name, result));
    }
    let mut steps = [own::RESULT, own::CONTINUE].into_iter();
    Some((steps.find_map(|step| name.strip_suffix(step))?, result))
}

/// The note in a record of 0.6 or earlier that a list of tools lacked a granted one.
pub(crate) fn missing(call: &CallView) -> Option<&str> {
    let is_list = call.function.starts_with("manes:tools/tools") && tool(call).is_none();
    let notes = call.notes.as_ref().filter(|_| is_list)?;
    notes.get("warning")?.as_str()
}
