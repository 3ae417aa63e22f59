//! Components that cannot be written in Rust. Some are core modules as text, with the interfaces
//! that they claim to use. Others are composed of several components.

use crate::components::{root, wat};
use anyhow::{Context as _, Result};
use wit_component::{ComponentEncoder, StringEncoding};
use wit_parser::Resolve;

/// The core module of an agent. Its handler runs `body` and emits nothing.
struct AgentModule<'a> {
    /// The packages that the component uses in addition to `manes:agent`, as WIT.
    packages: &'a str,
    /// Lines of the component's world.
    world: &'a str,
    /// The imports of the core module.
    imports: &'a str,
    /// More definitions for the core module.
    parts: &'a str,
    /// The size of the memory, in pages of 64 KiB.
    pages: u32,
    /// The code of the handler.
    body: &'a str,
}

const AGENT: AgentModule<'_> = AgentModule {
    packages: "",
    world: "",
    imports: "",
    parts: "",
    pages: 2,
    body: "",
};

impl AgentModule<'_> {
    fn encode(&self) -> Result<Vec<u8>> {
        self.encode_with(&contract()?)
    }

    /// Encodes the component with another definition of the package `manes:agent`.
    fn encode_with(&self, contract: &str) -> Result<Vec<u8>> {
        let Self {
            packages,
            world,
            imports,
            parts,
            pages,
            body,
        } = self;
        let module = format!(
            r#"(module {imports}
                (memory (export "memory") {pages})
                (global $free (mut i32) (i32.const 1024))
                (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32)
                    (global.get $free)
                    (global.set $free (i32.and (i32.add (i32.add (global.get $free) (local.get 3)) (i32.const 15))
                        (i32.const -16))))
                (func (export "manes:agent/handler@0.1.0#describe") (result i32) unreachable)
                (func (export "manes:agent/handler@0.1.0#handle") (param i32) (result i32) (local $turn i32)
                    {body}
                    ;; Zeroes: the result is ok, with an empty list.
                    (i32.const 16))
                {parts})"#
        );
        component(
            contract,
            packages,
            &format!("{world} export manes:agent/handler@0.1.0;"),
            &module,
        )
    }
}

/// Returns the text of `wit/agent.wit`, with the types moved into the interface of the handler. So
/// an outer component has to pass on only that interface of its inner one.
fn contract() -> Result<String> {
    let text = std::fs::read_to_string(root().join("wit/agent.wit"))?;
    let types = text
        .split_once("interface types {")
        .and_then(|(_, rest)| rest.split_once("\n}"));
    let (types, _) = types.context("wit/agent.wit has no interface `types`")?;
    Ok(text.replace("use types.{event, draft, failure, description};", types))
}

/// Makes a component from a core module and the component's world.
fn component(contract: &str, packages: &str, world: &str, module: &str) -> Result<Vec<u8>> {
    let mut resolve = Resolve::default();
    resolve.push_str("agent.wit", contract)?;
    let package = resolve.push_str(
        "made.wit",
        &format!("package hostile:made; {packages} world made {{ {world} }}"),
    )?;
    let world = resolve.select_world(&[package], Some("made"))?;
    let mut module = wat(module)?;
    wit_component::embed_component_metadata(&mut module, &resolve, world, StringEncoding::UTF8)?;
    ComponentEncoder::default().module(&module)?.encode()
}

/// Puts the component of an agent into an outer component, with more components and modules. In
/// `with` and `parts` the agent's component has the index `0`.
fn around(agent: &[u8], with: &str, parts: &str) -> Result<Vec<u8>> {
    /// The section with the empty inner component. The agent takes its place.
    const EMPTY: &[u8] = b"\x04\x08\0asm\x0d\0\x01\0";
    let outer = wat(&format!(
        r#"(component (component) {parts}
            (instance $agent (instantiate 0 {with}))
            (export "manes:agent/handler@0.1.0" (instance $agent "manes:agent/handler@0.1.0")))"#
    ))?;
    let at = outer
        .windows(EMPTY.len())
        .position(|bytes| bytes == EMPTY)
        .context("the empty component is missing")?;
    let (before, after) = outer.split_at(at);
    let mut whole = before.to_vec();
    whole.push(EMPTY[0]);
    // The length of the section, encoded as LEB128.
    let mut length = agent.len();
    while length >= 0x80 {
        whole.push((length & 0x7f) as u8 | 0x80);
        length >>= 7;
    }
    whole.push(length as u8);
    whole.extend_from_slice(agent);
    whole.extend_from_slice(&after[EMPTY.len()..]);
    Ok(whole)
}

/// Calls a function 3,000 times. Its name has 60,000 letters, it has no provider, and each denial
/// is recorded.
pub(super) fn long_name() -> Result<Vec<u8>> {
    let name = "a".repeat(60_000);
    AgentModule {
        packages: &format!(
            "package evil:x {{ interface y {{ {name}: func() -> result<_, string>; }} }}"
        ),
        world: "import evil:x/y;",
        imports: &format!(r#"(import "evil:x/y" "{name}" (func $call (param i32)))"#),
        body: &repeat(3_000, "(call $call (i32.const 64))"),
        ..AGENT
    }
    .encode()
}

/// Logs four million booleans. The import has the name of the log function, but another type.
pub(super) fn log_of_booleans() -> Result<Vec<u8>> {
    let contract = contract()?.replace(
        "level: level, message: string",
        "level: level, message: list<bool>",
    );
    AgentModule {
        world: "import manes:agent/log@0.1.0;",
        imports: r#"(import "manes:agent/log@0.1.0" "write" (func $write (param i32 i32 i32 i32 i32)))"#,
        pages: 100,
        body: &repeat(
            15,
            "(call $write (i32.const 2) (i32.const 65536) (i32.const 4000000) (i32.const 0) (i32.const 0))",
        ),
        ..AGENT
    }
    .encode_with(&contract)
}

/// Passes four million booleans to a function without a provider, `calls` times.
fn booleans(calls: u32) -> Result<Vec<u8>> {
    AgentModule {
        packages: "package evil:x { interface y { take: func(all: list<bool>) -> result<_, string>; } }",
        world: "import evil:x/y;",
        imports: r#"(import "evil:x/y" "take" (func $take (param i32 i32 i32)))"#,
        pages: 100,
        body: &repeat(calls, "(call $take (i32.const 65536) (i32.const 4000000) (i32.const 64))"),
        ..AGENT
    }
    .encode()
}

pub(super) fn booleans_once() -> Result<Vec<u8>> {
    booleans(1)
}

pub(super) fn booleans_often() -> Result<Vec<u8>> {
    booleans(15)
}

/// Passes a string of 24 MiB without end to another component inside the same outer one. No call
/// leaves the sandbox, and the copy costs no fuel.
pub(super) fn string_inside() -> Result<Vec<u8>> {
    let agent = AgentModule {
        packages: "package hostile:inside { interface sink { take: func(text: string); } }",
        world: "import hostile:inside/sink;",
        imports: r#"(import "hostile:inside/sink" "take" (func $take (param i32 i32)))"#,
        pages: 400,
        body: "(loop (call $take (i32.const 65536) (i32.const 25165824)) (br 0))",
        ..AGENT
    };
    let sink = r#"(component $sink
        (core module $m
            (memory (export "memory") 400)
            (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 0))
            (func (export "take") (param i32 i32)))
        (core instance $i (instantiate $m))
        (alias core export $i "memory" (core memory $memory))
        (alias core export $i "realloc" (core func $realloc))
        (func $take (param "text" string) (canon lift (core func $i "take") (memory $memory) (realloc $realloc)))
        (instance $out (export "take" (func $take)))
        (export "hostile:inside/sink" (instance $out)))
        (instance $sink (instantiate $sink))"#;
    around(
        &agent.encode()?,
        r#"(with "hostile:inside/sink" (instance $sink "hostile:inside/sink"))"#,
        sink,
    )
}

/// Creates handles to its own resource without end.
pub(super) fn own_handles() -> Result<Vec<u8>> {
    AgentModule {
        packages: "package hostile:mine { interface mine { resource thing; } }",
        world: "export hostile:mine/mine;",
        imports: r#"(import "[export]hostile:mine/mine" "[resource-new]thing" (func $new (param i32) (result i32)))"#,
        body: "(loop (drop (call $new (i32.const 1))) (br 0))",
        ..AGENT
    }
    .encode()
}

/// Grows a table without end.
pub(super) fn table() -> Result<Vec<u8>> {
    AgentModule {
        parts: "(table $table 1 funcref)",
        body: "(loop (drop (table.grow $table (ref.null func) (i32.const 10000))) (br 0))",
        ..AGENT
    }
    .encode()
}

/// Has two hundred instances, each with a memory.
pub(super) fn memories() -> Result<Vec<u8>> {
    let instances = "(core instance (instantiate $m))".repeat(200);
    around(
        &AGENT.encode()?,
        "",
        &format!("(core module $m (memory 1)) {instances}"),
    )
}

/// A capability that logs 4 MB five hundred times in one call.
pub(super) fn loud_capability() -> Result<Vec<u8>> {
    let log = "(call $write (i32.const 2) (i32.const 65536) (i32.const 4000000) (i32.const 0) (i32.const 0))";
    let module = format!(
        r#"(module
            (import "manes:agent/log@0.1.0" "write" (func $write (param i32 i32 i32 i32 i32)))
            (memory (export "memory") 100)
            (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) unreachable)
            (func (export "hostile:loud/loud#shout") (local $turn i32) {}))"#,
        repeat(500, log)
    );
    let world = "import manes:agent/log@0.1.0; export hostile:loud/loud;";
    component(&contract()?, LOUD, world, &module)
}

/// Calls the capability of [`loud_capability`] once.
pub(super) fn loud_caller() -> Result<Vec<u8>> {
    AgentModule {
        packages: LOUD,
        world: "import hostile:loud/loud;",
        imports: r#"(import "hostile:loud/loud" "shout" (func $shout))"#,
        body: "(call $shout)",
        ..AGENT
    }
    .encode()
}

const LOUD: &str = "package hostile:loud { interface loud { shout: func(); } }";

/// Returns code that runs `what` so often. The function must have a local variable `$turn`.
fn repeat(times: u32, what: &str) -> String {
    format!(
        "(loop {what} (local.set $turn (i32.add (local.get $turn) (i32.const 1))) (br_if 0 (i32.lt_u (local.get $turn) (i32.const {times}))))"
    )
}

/// An interpreter with a program. Its handler logs five characters: `mark`, how often this memory has seen `prepare` and `handle`, how
/// often this instance has seen `load`, and the first letter of the variable that `prepare` has read. With the letters `a`, `t`, `l` and
/// `e`, `prepare` asks for the attempt, traps, loops or returns an error.
pub fn interpreter(mark: char, pages: u32) -> Result<Vec<u8>> {
    let count = |at| {
        format!(
            "(i32.store8 (i32.const {at}) (i32.add (i32.load8_u (i32.const {at})) (i32.const 1)))"
        )
    };
    let on = |letter: u8, code| {
        format!("(if (i32.eq (i32.load8_u (i32.const 104)) (i32.const {letter})) (then {code}))")
    };
    let prepare = [
        count(101),
        on(b'a', "(drop (call $attempt))"),
        on(b't', "unreachable"),
        on(b'l', "(loop (br 0))"),
        on(b'e', "(i32.store8 (i32.const 48) (i32.const 1))"),
    ];
    let program =
        std::fs::read_to_string(root().join("wit/program/program.wit"))?.replacen(';', "{", 1);
    let mut component = AgentModule {
        packages: &format!(
            "{program} }} package wasi:cli@0.2.0 {{ interface environment {{ get-environment: func() -> list<tuple<string, string>>; }} }}"
        ),
        world: "import manes:agent/log@0.1.0; import manes:agent/context@0.1.0; import wasi:cli/environment@0.2.0;
            export manes:program/program@0.1.0; export manes:program/start@0.1.0;",
        imports: r#"(import "manes:agent/log@0.1.0" "write" (func $write (param i32 i32 i32 i32 i32)))
            (import "manes:agent/context@0.1.0" "attempt" (func $attempt (result i32)))
            (import "wasi:cli/environment@0.2.0" "get-environment" (func $variables (param i32)))"#,
        parts: &format!(
            r#"(data (i32.const 100) "{mark}00") (data $none "-") (data (i32.const 65536) "{}")
            (global $loads (mut i32) (i32.const 48))
            (func (export "manes:program/program@0.1.0#load") (param i32 i32)
                (memory.init $none (i32.const 104) (i32.const 0) (i32.const 1))
                (global.set $loads (i32.add (global.get $loads) (i32.const 1))))
            (func (export "manes:program/start@0.1.0#prepare") (param i32) (result i32)
                (call $variables (i32.const 64))
                (i32.store8 (i32.const 104) (i32.load8_u (i32.load offset=8 (i32.load (i32.const 64)))))
                (drop (memory.grow (i32.const 1)))
                {} (i32.const 48))"#,
            "x".repeat(1 << 20),
            prepare.concat()
        ),
        pages,
        body: &format!(
            "{} (i32.store8 (i32.const 103) (global.get $loads))
            (call $write (i32.const 2) (i32.const 100) (i32.const 5) (i32.const 0) (i32.const 0))",
            count(102)
        ),
    }
    .encode()?;
    manes_format::program::append(&mut component, "text");
    Ok(component)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_is_put_in_the_place_of_the_empty_component() {
        let agent = AGENT.encode().unwrap();
        let whole = around(&agent, "", "").unwrap();
        assert!(whole.windows(agent.len()).any(|bytes| bytes == agent));
        assert!(whole.len() > agent.len() + 20);
    }
}
