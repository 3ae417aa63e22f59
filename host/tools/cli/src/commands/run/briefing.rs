//! Shows once for each entry what a program's model has received. A wrong entry often runs without an error, but without its instructions or tools.

use crate::output::print_note;
use crate::render;
use manes_api::ActivationView;
use manes_format::ids::Digest;
use manes_runtime::manifest::{BUILD_FOLDER, Manifest};
use std::fs::File;

const INSTRUCTIONS_CHARS_MAX: usize = 160;

pub(super) fn print_once(manifest: &Manifest, attempts: &[ActivationView]) {
    for attempt in attempts {
        let name = &attempt.agent;
        let agent = manifest.agent.get(name);
        let Some(agent) = agent.filter(|agent| agent.function.is_some()) else {
            continue;
        };
        let entry = format!("{:?}", (&agent.source, &agent.function, &agent.route));
        let mark = format!("{name}.{}.briefed", Digest::of(entry.as_bytes()).short());
        let mark = manifest.folder.join(BUILD_FOLDER).join(mark);
        if mark.exists() {
            continue;
        }
        let requests = attempt
            .calls
            .iter()
            .filter_map(|call| call.args.as_ref()?.get(0));
        // A program may first ask for a title or a route, without its tools.
        let briefings = requests.filter_map(manes_llm::briefing);
        let Some((instructions, tools)) =
            briefings.min_by_key(|(text, tools)| (tools.is_empty(), text.is_empty()))
        else {
            continue;
        };
        if File::create_new(mark).is_err() {
            continue;
        }
        let words = Vec::from_iter(instructions.split_whitespace()).join(" ");
        let start: String = words.chars().take(INSTRUCTIONS_CHARS_MAX).collect();
        let instructions = match start.len() {
            0 => "none".to_owned(),
            length if length < words.len() => format!("{start}…"),
            _ => start,
        };
        let tools = if tools.is_empty() {
            "none".to_owned()
        } else {
            tools.join(", ")
        };
        print_note!(
            "{name}: check once that the model has received what you expect\n  instructions: {}\n  tools: {}",
            render::plain(&instructions),
            render::plain(&tools)
        );
    }
}
