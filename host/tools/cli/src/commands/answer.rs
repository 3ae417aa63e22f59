//! `manes answer`: approvals of calls, and decisions about writes with an unknown outcome.

use super::dead::{self, LetterList, find_letter, list_or_show};
use crate::args::{AnswerArgs, AnswerChoice, Global};
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::print_line;
use crate::progress::Progress;
use crate::{context, paths, render, service};
use manes_api::{
    CallView, DeadLetter, Decision, DecisionRequest, InputView, PersonSignature, QuestionView,
};
use manes_engine::content::json_text::inexact_number;
use manes_format::ids::{Digest, hex};
use manes_format::keys::{self, answer_payload};
use manes_ledger::LedgerReader;
use manes_ledger::keystore::Keystore;
use manes_policy::grants::with_change;
use manes_runtime::query;
use manes_system::disk::RealDisk;
use serde_json::Value as Json;
use std::sync::Arc;

const OPEN_QUESTIONS: LetterList = LetterList {
    what: "open question",
    command: "manes answer",
    next: "`manes answer ID` shows one and its possible answers",
};

/// Lists the open questions, shows one, or records an answer.
pub(crate) async fn answer(global: &Global, args: AnswerArgs) -> anyhow::Result<CommandExit> {
    let Some(id) = &args.id else {
        let lists = service::gather(global, |part| with_conversations(&context::reader(part)?))?;
        return list_or_show(
            global,
            &service::merged(lists, |letter| &letter.time),
            None,
            &OPEN_QUESTIONS,
        );
    };
    let reader = context::reader(global)?;
    let Some(choice) = args.answer else {
        let letters = with_conversations(&reader)?;
        return match global.json {
            true => list_or_show(global, &letters, Some(id), &OPEN_QUESTIONS),
            false => show(&reader, find_letter(&letters, id, &OPEN_QUESTIONS)?),
        };
    };
    let letters = query::waiting_for_answer(&reader)?;
    let letter = find_letter(&letters, id, &OPEN_QUESTIONS)?;
    let request = request(letter, choice, &args)?;
    drop(reader);
    let host = HostClient::open(global).await?;
    let limit = super::run::TimeLimit::begin(args.timeout);
    let waiting = Progress::begin("waiting for the flow to end");
    let mut reply = host.decide(letter.activation, &request).await;
    drop(waiting);
    if reply.is_ok() {
        super::run::warnings::print(global, &host, letter.flow).await;
    }
    limit.close(host, reply.as_mut().ok()).await?;
    super::operator::print(global, letter.activation, &reply?)
}

fn with_conversations(reader: &LedgerReader) -> anyhow::Result<Vec<DeadLetter>> {
    let mut letters = query::waiting_for_answer(reader)?;
    for letter in &mut letters {
        letter.conversation = query::conversation(reader, letter.flow)?;
    }
    Ok(letters)
}

fn request(
    letter: &DeadLetter,
    choice: AnswerChoice,
    args: &AnswerArgs,
) -> anyhow::Result<DecisionRequest> {
    let decision = match choice {
        AnswerChoice::Yes => Decision::Approve,
        AnswerChoice::No => Decision::Refuse,
        AnswerChoice::Repeat => Decision::Repeat,
        AnswerChoice::Done => Decision::Done,
        AnswerChoice::GiveUp => Decision::GiveUp,
    };
    if letter.question.is_none() && matches!(choice, AnswerChoice::Yes | AnswerChoice::No) {
        return Err(usage(format!(
            "this question is not about an approval; `manes answer {}` shows its possible answers",
            letter.id.short()
        )));
    }
    if args.change.is_some() && choice != AnswerChoice::Yes {
        return Err(usage("--change needs the answer `yes`"));
    }
    let is_input = letter
        .question
        .as_ref()
        .is_some_and(|question| question.input.is_some());
    if args.values.is_some() && !(is_input && choice == AnswerChoice::Yes) {
        return Err(usage(
            "--values needs the answer `yes` to the question of an MCP server",
        ));
    }
    let change = args.change.as_deref().or(args.values.as_deref());
    let arguments = match (&letter.question, change) {
        (_, Some(values)) if is_input => Some(form_values(values)?),
        (Some(question), Some(change)) => Some(changed(question, change)?),
        _ => None,
    };
    let signature = match &letter.question {
        Some(question) => sign(question, decision, arguments.as_deref())?,
        None => None,
    };
    Ok(DecisionRequest {
        decision,
        question: Some(letter.id),
        arguments,
        reason: args.reason.clone().unwrap_or_default(),
        by: None,
        signature,
        wait_ms: Some(args.timeout.saturating_mul(1000)),
    })
}

/// The values for a form, as they were written. The host checks them against the form.
fn form_values(text: &str) -> anyhow::Result<String> {
    match serde_json::from_str(text) {
        Ok(Json::Object(_)) => Ok(text.to_owned()),
        _ => Err(usage("--values needs a JSON object, as in '{\"seats\":2}'")),
    }
}

/// All arguments with the change, because a signature covers all of them. The host checks them.
fn changed(question: &QuestionView, text: &str) -> anyhow::Result<String> {
    match (serde_json::from_str(text), inexact_number(text)) {
        (Ok(change @ Json::Object(_)), None) => {
            Ok(with_change(&question.arguments, &change).to_string())
        }
        (Ok(Json::Object(_)), Some(number)) => Err(usage(format!(
            "the number {number} would lose digits on its way to the tool"
        ))),
        _ => Err(usage(
            "--change needs a JSON object, as in '{\"amount\":900}'",
        )),
    }
}

/// Signs an answer, if the person on this machine has a key.
fn sign(
    question: &QuestionView,
    decision: Decision,
    arguments: Option<&str>,
) -> anyhow::Result<Option<PersonSignature>> {
    let keystore = Keystore::new(&paths::home()?, Arc::new(RealDisk));
    let Some(key) = keystore.person()? else {
        return Ok(None);
    };
    let arguments = arguments.map(|text| Digest::of(text.as_bytes()));
    let approves = decision == Decision::Approve;
    let payload = answer_payload(&question.leaf, approves, arguments.as_ref());
    Ok(Some(PersonSignature {
        key: keys::public(&key),
        signature: hex(&keys::sign(&key, keys::ANSWER, &payload)),
    }))
}

/// Shows a question with everything that helps to answer it.
fn show(reader: &LedgerReader, letter: &DeadLetter) -> anyhow::Result<CommandExit> {
    let Some(question) = &letter.question else {
        dead::show(letter);
        print_line!(
            "answers     repeat: go on, even if a write then happens twice · done: the tool's write took effect, so go on without it · give-up: the event becomes a dead letter"
        );
        return Ok(CommandExit::Done);
    };
    let style = render::Style::stdout();
    match &question.input {
        Some(input) => {
            show_input(&question.about, input);
            print_line!("{} has called", letter.agent);
        }
        None => print_line!("{} asks for", letter.agent),
    }
    print_line!("  {}", style.name(&render::plain(&question.about)));
    let mut arguments = Vec::new();
    flatten(&question.arguments, String::new(), &mut arguments);
    let row = |(path, value): &(String, Json)| {
        let origin = question.origins.get(path).cloned().flatten();
        let origin = origin.map_or_else(
            || style.bad("chosen by the agent"),
            |origin| style.dim(&format!("in {}", render::plain(&origin))),
        );
        (
            vec![
                render::plain(path),
                render::plain(
                    &long_text(value).map_or_else(|| value.to_string(), |_| "see below".to_owned()),
                ),
            ],
            origin,
        )
    };
    for line in render::table("  ", [8, 12], arguments.iter().map(row)) {
        print_line!("    {line}");
    }
    for (path, value) in &arguments {
        if let Some(text) = long_text(value) {
            print_line!("    {}:", render::plain(path));
            for line in render::lines(text).lines() {
                print_line!("    │ {line}");
            }
        }
    }
    let attempt = query::gather_activation(reader, letter.activation)?;
    let flow = query::view(letter.flow, &attempt);
    let calls = flow.activations.iter().flat_map(|attempt| &attempt.calls);
    let denied: Vec<&CallView> = calls.filter(|call| call.denied).collect();
    for call in denied {
        let why = call.denial.as_ref().or(call.ended.as_ref());
        let why = why.map(|why| render::plain(why)).unwrap_or_default();
        print_line!("denied before: {why}");
    }
    print_line!("event       {}", render::plain(&letter.topic));
    if let Some(user) = &letter.user {
        print_line!("user        {}", render::plain(user));
    }
    for message in &letter.conversation {
        let label = match (message.role.as_str(), message.later) {
            (_, true) => "said LATER",
            ("user", _) => "said",
            _ => "was told",
        };
        print_line!(
            "{label:<11} {}",
            render::plain(&message.text.replace('\n', " "))
        );
    }
    print_line!("flow        {}", letter.flow);
    print_line!("rule        {}", render::plain(&question.rule));
    if let Some(groups) = question.people.as_object() {
        for (name, group) in groups {
            let needs = group.get("needs").and_then(Json::as_u64).unwrap_or(1);
            print_line!("approval    {} of {name}", render::count(needs, "person"));
        }
    }
    for answer in &question.answers {
        let change = answer.arguments.as_ref();
        let change = change.map(|all| format!(", only with --change '{all}'"));
        print_line!(
            "approved    by {} at {}{}",
            render::plain(&answer.by),
            answer.time,
            render::plain(&change.unwrap_or_default())
        );
    }
    print_line!("until       {}", question.until);
    let id = letter.id.short();
    let has_fields = question.input.iter().flat_map(fields).next().is_some();
    let values = if has_fields {
        " --values '{\"FIELD\":VALUE}'"
    } else {
        ""
    };
    print_line!("answers     manes answer {id} yes{values} · manes answer {id} no --reason TEXT");
    Ok(CommandExit::Done)
}

/// The names and schemas of the fields in a form.
fn fields(input: &InputView) -> impl Iterator<Item = (&String, &Json)> + Clone {
    input
        .schema
        .iter()
        .filter_map(|schema| schema.get("properties")?.as_object())
        .flatten()
}

fn show_input(tool: &str, input: &InputView) {
    print_line!("{} asks", render::plain(tool));
    for line in input.message.lines() {
        print_line!("  > {}", render::plain(line));
    }
    if let Some(url) = &input.url {
        print_line!(
            "  Open this page, then answer `yes`: {}",
            render::plain(url)
        );
    }
    let required = input
        .schema
        .as_ref()
        .and_then(|schema| schema.get("required")?.as_array());
    let row = |(name, field): (&String, &Json)| {
        let is_required = required.is_some_and(|names| names.iter().any(|known| known == name));
        let need = if is_required { "required" } else { "optional" };
        (
            vec![render::plain(name), need.to_owned()],
            render::plain(&field.to_string()),
        )
    };
    for line in render::table("  ", [8, 8], fields(input).map(row)) {
        print_line!("    {line}");
    }
}

/// A text such as a patch, which nobody could read in one line.
fn long_text(value: &Json) -> Option<&str> {
    value.as_str().filter(|text| text.lines().count() > 5)
}

/// The single values in the arguments, with their paths.
fn flatten(value: &Json, path: String, values: &mut Vec<(String, Json)>) {
    let below = |name: &str| match path.as_str() {
        "" => name.to_owned(),
        path => format!("{path}.{name}"),
    };
    match value {
        Json::Array(items) if !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                flatten(item, below(&index.to_string()), values);
            }
        }
        Json::Object(fields) if !fields.is_empty() => {
            for (name, field) in fields {
                flatten(field, below(name), values);
            }
        }
        value => values.push((path, value.clone())),
    }
}
