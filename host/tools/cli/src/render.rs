//! Text output: colours only on a terminal, escaped guest text, short ids.

mod decisions;
mod random;
mod requests;
pub(crate) mod tools;
pub(crate) mod workspace;

use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::AnsiColor;
use console::{Alignment, measure_text_width, pad_str};
use manes_api::ScoreView;
use manes_engine::abort::explained;
use manes_engine::recorded::bodies::REFUSED;
use manes_policy::budget::dollars;
use manes_policy::classifier::PROCESS;
use manes_policy::stack::{Frame, own_frames};
use manes_runtime::query::{ActivationView, CallView, FlowView};
use tools::{tool, tool_result};

/// Maximum number of lines shown from a failed activation's standard error. `--json` has all.
const STDERR_LINES: usize = 6;
/// Maximum number of frames shown from a stack.
const STACK_LINES: usize = 16;
/// Maximum width of a cell that widens its column.
const CELL_WIDTH_MAX: usize = 64;
/// Longest excerpt of data, in characters.
const EXCERPT_CHARS: usize = 100;

/// Text styles. They have no effect if the output has no colours.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Style {
    on: bool,
}

impl Style {
    /// Styles for standard output.
    pub(crate) fn stdout() -> Self {
        Self {
            on: has_colours(&std::io::stdout()),
        }
    }

    /// No styles.
    pub(crate) const fn plain() -> Self {
        Self { on: false }
    }

    fn paint(self, style: anstyle::Style, text: &str) -> String {
        if self.on {
            format!("{style}{text}{style:#}")
        } else {
            text.to_owned()
        }
    }

    /// For less important text.
    pub(crate) fn dim(self, text: &str) -> String {
        self.paint(anstyle::Style::new().dimmed(), text)
    }

    /// For a success.
    pub(crate) fn good(self, text: &str) -> String {
        self.paint(AnsiColor::Green.on_default(), text)
    }

    /// For a failure.
    pub(crate) fn bad(self, text: &str) -> String {
        self.paint(AnsiColor::Red.on_default(), text)
    }

    /// For a name.
    pub(crate) fn name(self, text: &str) -> String {
        self.paint(anstyle::Style::new().bold(), text)
    }
}

/// True if text on this output can have colours: it is a terminal that supports them, and the user
/// did not turn them off with `NO_COLOR`.
pub(crate) fn has_colours(output: &impl RawStream) -> bool {
    AutoStream::choice(output) != ColorChoice::Never
}

/// A row of a table: cells that are padded to the widths of their columns, and the rest of the line.
pub(crate) type Row = (Vec<String>, String);

/// The lines of a table. Each column is as wide as its longest cell, but at least as wide as
/// `widths` says. A cell above [`CELL_WIDTH_MAX`] shifts only its own line. `gap` is the text
/// between two columns. The rows are made twice, because all lines of a long list may not fit in
/// memory.
pub(crate) fn table<const N: usize>(
    gap: &str,
    mut widths: [usize; N],
    rows: impl Iterator<Item = Row> + Clone,
) -> impl Iterator<Item = String> {
    for (cells, _) in rows.clone() {
        let lengths = cells.iter().map(|cell| measure_text_width(cell));
        for (width, length) in widths.iter_mut().zip(lengths) {
            if length <= CELL_WIDTH_MAX {
                *width = length.max(*width);
            }
        }
    }
    rows.map(move |(cells, rest)| {
        let cells = cells.iter().zip(widths);
        let cells = cells.map(|(cell, width)| pad_str(cell, width, Alignment::Left, None) + gap);
        cells.collect::<String>() + &rest
    })
}

/// An error with its causes. A cause that is already part of the text is left out.
pub(crate) fn error(error: &anyhow::Error) -> String {
    manes_api::error_text(error.as_ref())
}

/// The beginning of guest text. It is escaped, so that it cannot control the terminal.
pub(crate) fn excerpt(text: &str) -> String {
    let cut: String = text.chars().take(EXCERPT_CHARS).collect();
    let more = if cut.len() < text.len() { "…" } else { "" };
    format!("{}{more}", plain(&cut))
}

/// Guest text for one line. Characters that could mislead the reader are escaped.
pub(crate) fn plain(text: &str) -> String {
    escaped(text, misleads)
}

/// Like [`plain`], but keeps line breaks and tabs.
pub(crate) fn lines(text: &str) -> String {
    escaped(text, |c| misleads(c) && !matches!(c, '\n' | '\t'))
}

fn escaped(text: &str, is_escaped: impl Fn(char) -> bool) -> String {
    text.chars().fold(String::new(), |mut out, c| {
        if is_escaped(c) {
            out.extend(c.escape_default())
        } else {
            out.push(c)
        }
        out
    })
}

/// True for characters that control the terminal, change the direction of text, or are invisible.
fn misleads(c: char) -> bool {
    let turns =
        matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    // Most of them are invisible. Some are used to hide text from people and show it to models.
    let hides = matches!(
        c,
        '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
            | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200d}' | '\u{2028}' | '\u{2029}'
            | '\u{2060}'..='\u{2065}' | '\u{206a}'..='\u{206f}' | '\u{3164}' | '\u{fe00}'..='\u{fe0e}'
            | '\u{feff}' | '\u{ffa0}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}'
    );
    c.is_control() || turns || hides
}

/// A duration in a suitable unit.
pub(crate) fn duration(ns: u64) -> String {
    match ns {
        0..1_000_000_000 => format!("{}.{} ms", ns / 1_000_000, ns / 100_000 % 10),
        _ => format!("{}.{} s", ns / 1_000_000_000, ns / 100_000_000 % 10),
    }
}

/// A size in a suitable unit.
pub(crate) fn bytes(count: u64) -> String {
    match count {
        0..1024 => format!("{count} B"),
        1024..1_048_576 => format!("{}.{} KiB", count / 1024, count % 1024 * 10 / 1024),
        _ => format!("{}.{} MiB", count >> 20, ((count % (1 << 20)) * 10) >> 20),
    }
}

/// `1 call`, `2 calls`.
pub(crate) fn count(number: u64, word: &str) -> String {
    if number == 1 {
        format!("1 {word}")
    } else {
        format!("{number} {word}s")
    }
}

/// The user and the thread of a flow. `None` if it has neither.
pub(crate) fn audience(user: Option<&str>, thread: Option<&str>) -> Option<String> {
    let named = |(what, name): (&str, Option<&str>)| Some(format!("{what} {}", plain(name?)));
    [("user", user), ("thread", thread)]
        .into_iter()
        .filter_map(named)
        .reduce(|user, thread| format!("{user}, {thread}"))
}

/// The calls that the tree of a flow shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Calls {
    /// Those of tools, and denied ones.
    Few,
    /// All, with one line for each HTTP request.
    Folded,
    All,
}

/// A flow as a tree of events and the activations that handled them.
pub(crate) fn flow(view: &FlowView, calls: Calls, style: Style) -> String {
    let mut out = Vec::new();
    let status = match view.status.as_str() {
        "done" => style.good("done"),
        other => style.bad(other),
    };
    let elapsed: u64 = view.activations.iter().map(|a| a.elapsed_ns).sum();
    let share = view
        .cached_tokens
        .saturating_mul(100)
        .checked_div(view.input_tokens);
    let cached = share
        .filter(|_| view.cached_tokens > 0)
        .map(|share| format!("  {share} % of the input cached"))
        .unwrap_or_default();
    let used = match (view.tokens, view.cost) {
        (0, 0) => String::new(),
        (tokens, 0) => format!("  {tokens} tokens"),
        (tokens, cost) => format!("  {tokens} tokens  {}", dollars(cost)),
    };
    let attempts = view.activations.iter();
    let unsuccessful = attempts
        .flat_map(|attempt| &attempt.calls)
        .filter(|call| call.denied || matches!(tools::end(call), Some((_, Err(_)))));
    let unsuccessful = match unsuccessful.count() as u64 {
        0 => String::new(),
        number => style.bad(&format!("  {} denied or failed", count(number, "call"))),
    };
    out.push(format!(
        "flow {}  {status}  {}  {}{used}{cached}{unsuccessful}",
        style.name(&view.flow.to_string()),
        count(view.activations.len() as u64, "activation"),
        duration(elapsed)
    ));
    let root = view.events.first();
    out.extend(root.and_then(|root| audience(root.user.as_deref(), root.thread.as_deref())));
    out.extend(
        view.version
            .map(|number| style.dim(&format!("version {number}"))),
    );
    if let Some(fork) = &view.fork {
        let (flow, call) = (fork.flow.short(), fork.call);
        out.push(style.dim(&format!("fork of {flow} from call {call}")));
    }
    out.extend(view.scores.iter().map(|one| score(one, style)));
    for root in view
        .events
        .iter()
        .filter(|event| event.emitted_by.is_none())
    {
        let data = root.data.as_deref().map(excerpt).unwrap_or_default();
        let size = if root.erased {
            "data erased".to_owned()
        } else {
            bytes(root.bytes)
        };
        let from = style.dim(&format!("from {}  {size}", plain(&root.source)));
        out.push(format!("{}  {from}  {data}", style.name(&root.topic)));
        if let Some(why) = &root.unrouted {
            out.push(format!(" └ {}", style.bad(&format!("unrouted: {why}"))));
        }
        branch(view, &root.id, " ", calls, style, &mut out);
    }
    let results = view.results().filter(|event| event.emitted_by.is_some());
    out.extend(results.filter_map(|event| {
        let data = excerpt(event.data.as_deref()?);
        Some(format!(
            "{}  {}  {data}",
            style.name(&event.topic),
            style.dim("result")
        ))
    }));
    out.join("\n")
}

/// A score with its reason.
pub(crate) fn score(score: &ScoreView, style: Style) -> String {
    let value = format!("{:.2}", score.score);
    let value = match score.score >= 0.5 {
        true => style.good(&value),
        false => style.bad(&value),
    };
    let by = style.dim(&format!("by {}", plain(&score.by)));
    format!("score {value}  {by}  {}", plain(&score.reason))
        .trim_end()
        .to_owned()
}

/// The activations that handled one event, each with the events that it emitted.
fn branch(
    view: &FlowView,
    event: &str,
    indent: &str,
    calls: Calls,
    style: Style,
    out: &mut Vec<String>,
) {
    let handlers: Vec<_> = view
        .activations
        .iter()
        .filter(|a| a.event.as_deref() == Some(event))
        .collect();
    for (place, activation) in handlers.iter().enumerate() {
        let is_last = place + 1 == handlers.len();
        out.push(format!(
            "{indent}{} {}",
            if is_last { "└" } else { "├" },
            line(activation, style)
        ));
        let below = format!("{indent}{} ", if is_last { " " } else { "│" });
        out.extend(
            activation
                .native
                .iter()
                .map(|about| format!("{below}  native: {}", plain(about))),
        );
        out.extend(log_notes(activation).map(|line| format!("{below}  {}", style.dim(&line))));
        let missing = activation.calls.iter().find_map(tools::missing);
        out.extend(missing.map(|warning| format!("{below}  {}", style.bad(&plain(warning)))));
        let lines = call_lines(activation, &below, calls, style);
        out.extend(decisions::among(lines, activation, &below, style));
        out.extend(activation.question.as_ref().map(|question| {
            let arguments = excerpt(&plain(&question.arguments.to_string()));
            let id = question.leaf.short();
            let waits = style.bad(&match &question.input {
                Some(input) => format!("asks {}", excerpt(&plain(&input.message))),
                None => "waits for an approval".to_owned(),
            });
            format!(
                "{below}  {}  {}  {}  {waits} · manes answer {id}",
                question.call,
                plain(&question.about),
                style.dim(&arguments)
            )
        }));
        // The events belong to the activation, so they stand once, below its last attempt.
        let mut later = handlers.iter().skip(place + 1);
        let is_final = later.all(|other| other.activation != activation.activation);
        for event in view
            .events
            .iter()
            .filter(|e| is_final && e.emitted_by == Some(activation.activation))
        {
            if let Some(data) = event
                .data
                .as_deref()
                .filter(|_| calls != Calls::Few && !event.result)
            {
                out.push(format!(
                    "{below}  {}  {}",
                    style.name(&event.topic),
                    excerpt(data)
                ));
            }
            if let Some(why) = &event.unrouted {
                out.push(format!(
                    "{below}└ {} {}",
                    event.topic,
                    style.bad(&format!("unrouted: {why}"))
                ));
            }
            branch(view, &event.id, &below, calls, style, out);
        }
    }
}

/// The calls of an attempt, each with the index of its record.
fn call_lines(
    activation: &ActivationView,
    below: &str,
    calls: Calls,
    style: Style,
) -> Vec<(u64, String)> {
    let with_details = |c: &CallView, inner: &str| {
        let details = workspace::details(c, calls != Calls::Few, style).into_iter();
        details.fold(
            format!("{below}  {inner}{}", call(c, style)),
            |text, line| text + &format!("\n{below}     {inner}{line}"),
        )
    };
    if calls == Calls::Few {
        let shown = activation
            .calls
            .iter()
            .filter(|call| call.denied || tool(call).is_some() || call.function.starts_with(PROOF));
        return shown.map(|c| (c.record, with_details(c, ""))).collect();
    }
    let mut folded = requests::Folded::new();
    if calls == Calls::Folded {
        folded = requests::fold(&activation.calls, style);
        random::fold(&activation.calls, style, &mut folded);
    }
    folded.extend(activation.steps.iter().map(|step| (step.record, None)));
    // The calls of a capability are recorded before the agent's call that they served. Here
    // they are shown below it.
    let mut calls: Vec<&CallView> = activation.calls.iter().collect();
    // The pipe of a native program only repeats the other calls.
    calls.retain(|call| !call.function.starts_with(PROCESS) || call.ended.is_some());
    calls.sort_by_key(|c| (c.parent.unwrap_or(c.call), c.parent.is_some(), c.record));
    let shown = calls.iter().filter_map(|c| {
        let inner = if c.parent.is_some() { "  " } else { "" };
        let line = match folded.get(&c.record) {
            Some(line) => format!("{below}  {inner}{}", line.as_ref()?),
            None => with_details(c, inner),
        };
        Some((c.record, line))
    });
    shown.collect()
}

fn line(activation: &ActivationView, style: Style) -> String {
    let emitted = if activation.emitted.is_empty() {
        "nothing".to_owned()
    } else {
        activation.emitted.join(", ")
    };
    let own_calls = activation
        .calls
        .iter()
        .filter(|call| call.parent.is_none())
        .count() as u64;
    let status = match activation.status.as_str() {
        "done" | "waiting" => String::new(),
        other if activation.message.is_empty() => format!("  {}", style.bad(other)),
        other => format!(
            "  {}",
            style.bad(&format!(
                "{other}: {}",
                failure(&activation.message, &activation.stderr)
            ))
        ),
    };
    let next = match (activation.next_step.as_str(), &activation.again_at) {
        ("dead-letter", _) => format!("  {}", style.bad("dead letter")),
        ("retry", Some(at)) => format!("  {}", style.dim(&format!("next attempt at {at}"))),
        _ => String::new(),
    };
    let attempt = if activation.attempt > 1 {
        format!("attempt {}  ", activation.attempt)
    } else {
        String::new()
    };
    let numbers = format!(
        "{attempt}{}  {}",
        count(own_calls, "call"),
        duration(activation.elapsed_ns)
    );
    format!(
        "{} → {emitted}  {}{status}{next}",
        style.name(&activation.agent),
        style.dim(&numbers)
    )
}

/// The first line of the last traceback that a language has printed.
fn traceback_start(lines: &[&str]) -> Option<usize> {
    let is_frame = |line: &str| line.starts_with("    at ");
    lines.array_windows().rposition(|[line, next]| {
        ["Traceback (most recent", "panic: ", "fatal error: "]
            .iter()
            .any(|start| line.starts_with(start))
            || line.contains(" panicked at ")
            || (is_frame(next) && !is_frame(line))
    })
}

/// A Python component has its standard library in `/python`, and the installed packages in `/1`.
pub(crate) fn is_of_python_library(frame: &Frame) -> bool {
    let file = frame.file.as_deref().unwrap_or_default();
    let folder = file.trim_start_matches('/').split('/').next();
    file.starts_with("<frozen ")
        || (file.ends_with(".py") && matches!(folder, Some("python" | "1")))
}

/// The frames of a guest's own code. `--json` lists those of its libraries too.
pub(crate) fn stack(stack: &[Frame]) -> Vec<String> {
    let mut frames = own_frames(stack);
    if !frames.iter().all(|frame| is_of_python_library(frame)) {
        frames.retain(|frame| !is_of_python_library(frame));
    }
    frames.dedup();
    frames
        .iter()
        .take(STACK_LINES)
        .map(|frame| format!("in      {}", plain(&frame.to_string())))
        .collect()
}

/// Where a guest has failed, according to its standard error and its stack.
pub(crate) fn place(stderr: &str, frames: &[Frame]) -> Vec<String> {
    [last_stderr_lines(stderr), stack(frames)].concat()
}

/// The last lines that a component wrote to its standard error. A traceback stays whole.
pub(crate) fn last_stderr_lines(stderr: &str) -> Vec<String> {
    let lines: Vec<&str> = stderr
        .lines()
        .filter(|line| !line.trim().is_empty())
        .collect();
    let last = lines.len().saturating_sub(STDERR_LINES);
    let last = traceback_start(&lines).map_or(last, |start| start.min(last));
    lines
        .iter()
        .skip(last)
        .map(|line| format!("stderr  {}", plain(line)))
        .collect()
}

/// Why an attempt failed, for one line.
pub(crate) fn failure(message: &str, stderr: &str) -> String {
    plain(&explained(message, stderr))
}

/// The last lines of a failed activation's standard error, and a note if its log was cut.
fn log_notes(activation: &ActivationView) -> impl Iterator<Item = String> {
    let failed = !matches!(activation.status.as_str(), "done" | "open" | "waiting");
    let tail = place(
        if failed { &activation.stderr } else { "" },
        &activation.stack,
    );
    let cut = (activation.log_cut > 0).then(|| {
        format!(
            "log     {} above the limit were cut",
            bytes(activation.log_cut)
        )
    });
    tail.into_iter().chain(cut)
}

/// The beginning of the functions that run tasks again.
const PROOF: &str = "manes:flow/proofs@";

/// True if a person has chosen the answer, in a fork.
fn is_chosen(call: &CallView) -> bool {
    let notes = call.notes.as_ref();
    notes.is_some_and(|notes| notes.get("chosen").is_some())
}

pub(crate) fn call(call: &CallView, style: Style) -> String {
    let served = call
        .parent
        .map(|parent| format!("{parent}."))
        .unwrap_or_default();
    let json = |value: &Option<serde_json::Value>| {
        value
            .as_ref()
            .map(|v| excerpt(&v.to_string()))
            .unwrap_or_default()
    };
    let outcome = match (&call.ended, call.denied) {
        (Some(ended), _) => style.bad(&format!("ended: {}", plain(ended))),
        (None, true) => {
            let why = call
                .denial
                .as_deref()
                .map(|why| format!(": {}", plain(why)))
                .unwrap_or_default();
            style.bad(&format!("denied{why}"))
        }
        (None, false) if is_chosen(call) => format!("→ {} (your answer)", json(&call.outcome)),
        (None, false) if call.status == "reused" => format!("→ {} (reused)", json(&call.outcome)),
        (None, false) if call.status == "open" => style.dim("running"),
        (None, false) if let Some(ran) = workspace::Ran::of(call) => ran.end(style),
        (None, false) if let Some(said) = &call.said => {
            let calls = said.tools.iter().map(|tool| format!(" {tool}(…)"));
            format!(
                "→ {}",
                excerpt(&plain(
                    (said.text.clone() + &calls.collect::<String>()).trim()
                ))
            )
        }
        (None, false) if call.outcome.is_none() => {
            style.dim(&format!("({} not stored)", bytes(call.bytes)))
        }
        (None, false) => match tool_result(call) {
            Some(Ok(text)) => format!("→ {}", excerpt(&plain(text))),
            Some(Err(why)) => {
                // The note can contain advice that the agent has not got.
                let refusal = call
                    .notes
                    .as_ref()
                    .and_then(|notes| notes.get(REFUSED)?.as_str());
                let (result, why) = refusal.map_or(("failed", why), |refusal| ("refused", refusal));
                style.bad(&format!("{result}: {}", plain(why)))
            }
            _ => format!("→ {}", json(&call.outcome)),
        },
    };
    // A scripted answer must not look like the answer of a model.
    let model = call
        .notes
        .as_ref()
        .and_then(|notes| notes.get("model")?.as_str());
    let model = model.map(|model| style.dim(&format!("  model {}", plain(model))));
    let warning = call
        .notes
        .as_ref()
        .and_then(|notes| notes.get("warning")?.as_str());
    let warning = warning.map(|warning| style.bad(&format!("  {}", plain(warning))));
    let approver = call
        .notes
        .as_ref()
        .and_then(|notes| notes.pointer("/approved/by")?.as_str());
    let approver = approver.map(|by| style.dim(&format!("  approved by {}", plain(by))));
    let outcome = outcome + &String::from_iter([model, approver, warning].into_iter().flatten());
    let (function, args) = match tool(call) {
        Some((name, arguments)) => (plain(name), excerpt(&plain(arguments))),
        None => (call.function.clone(), json(&call.args)),
    };
    format!(
        "{served}{}  {function}  {}  {outcome}",
        call.call,
        style.dim(&args)
    )
}

#[cfg(test)]
mod tests {
    use super::{Frame, Row, failure, stack, table};

    #[test]
    fn python_libraries_do_not_hide_the_line_of_the_program() {
        let frame = |file: &str, line: u32| Frame {
            function: "f".to_owned(),
            file: Some(file.to_owned()),
            line: Some(line),
        };
        let mut frames: Vec<Frame> = (1..30)
            .map(|line| frame("1/httpx/_client.py", line))
            .collect();
        assert!(!stack(&frames).is_empty());
        frames.extend([frame("agent.py", 12), frame("python/asyncio/events.py", 94)]);
        assert_eq!(stack(&frames), ["in      f at agent.py:12"]);
    }

    #[test]
    fn a_panic_shows_the_reason_that_the_component_wrote() {
        let trap = "handle: wasm trap: wasm `unreachable` instruction executed";
        let rust = "thread '<unnamed>' panicked at src/lib.rs:7:5:\nno order\nnote: run with RUST_BACKTRACE=1";
        let expected = "the component panicked: src/lib.rs:7:5: no order";
        assert_eq!(failure(trap, rust), expected);
        let c = "main.c:6: access through a NULL pointer\n";
        assert_eq!(
            failure(trap, c),
            format!("the component panicked: {}", c.trim())
        );
        assert_eq!(failure(trap, ""), trap);
        assert!(failure(&format!("{trap} (in f)"), c).ends_with("pointer (in f)"));
        assert_eq!(failure("too late", c), "too late");
    }

    #[test]
    fn the_words_of_an_agent_do_not_explain_the_panic_of_a_capability() {
        let trap =
            "capability luhn failed: wasm trap: wasm `unreachable` instruction executed (in f)";
        let words = "standard error: thread '<unnamed>' panicked at src/lib.rs:7:5: no digit";
        assert_eq!(
            failure(&format!("{trap}; {words}"), "checking the card"),
            "capability luhn failed: the component panicked: src/lib.rs:7:5: no digit (in f)"
        );
        assert_eq!(failure(trap, "checking the card"), trap);
    }

    #[test]
    fn long_names_widen_their_column_and_colours_have_no_width() {
        let row = |name: &str, state: &str| -> Row {
            (vec![name.to_owned(), state.to_owned()], "rest".to_owned())
        };
        let lines =
            |rows: &[Row]| -> Vec<String> { table(" ", [6, 5], rows.iter().cloned()).collect() };
        assert_eq!(lines(&[row("a", "ready")]), ["a      ready rest"]);
        let green = "\u{1b}[32mready\u{1b}[0m";
        assert_eq!(
            lines(&[row("a-long-name", green), row("表", "no")]),
            [
                format!("a-long-name {green} rest"),
                "表          no    rest".to_owned()
            ]
        );
        let list = "x".repeat(100);
        assert_eq!(
            lines(&[row(&list, "no"), row("a", "no")]),
            [format!("{list} no    rest"), "a      no    rest".to_owned()]
        );
    }
}
