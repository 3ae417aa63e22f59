//! Each key of the manifest that takes a text either has a check for a wrong name, or names nothing in the manifest.

use crate::{Manifest, SCHEMA};
use manes_policy::grants::{Catalog, Functions};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::path::Path;

/// The sections that the cases can name.
const PROJECT: &str = "
[role.clerk]
prompt = 'p'
subscribe = ['mail.received']
tools = ['shop/*']
[role.judge]
prompt = 'p'
answer = { ok = 'bool' }
[mcp.shop]
command = ['shop']
[secret.known]
env = 'KNOWN'
[people.leads]
";

/// The beginnings of sections with their required keys.
const SECTIONS: [(&str, &str); 15] = [
    (
        "agent",
        "[agent.x]\ncomponent = 'x.wasm'\nsubscribe = ['x']",
    ),
    ("capability", "[capability.box]\ncomponent = 'x.wasm'"),
    ("chat", "[chat]"),
    ("documents", "[documents.x]\ndirectory = '.'"),
    ("expose", "[expose.x]\ndescription = 'd'"),
    ("flow", "[flow.'mail.received']"),
    ("mcp", "[mcp.box]"),
    ("memory", "[memory]"),
    ("model", "[model.x]\nuses = 'openai/x'"),
    ("notify", "[notify.leads]"),
    ("openapi", "[openapi.x]\nspec = 'x.json'"),
    ("role", "[role.x]\nprompt = 'p'"),
    ("schedule", "[schedule.x]"),
    (
        "sign_in",
        "[sign_in.x]\nissuer = 'https://a.example'\naudience = 'a'",
    ),
    ("webhook", "[webhook.x]\nsignature = 'github'"),
];

/// Keys, each with lines in which it names `nowhere`.
const CHECKED: &[(&str, &str)] = &[
    (
        "nats.in.topic",
        "[nats.in.x]\nsubject = 'a'\ntopic = 'nowhere'",
    ),
    (
        "agent.reveal capability.reveal",
        "reveal = { A = 'secret:nowhere' }",
    ),
    ("nats.out.topic", "[nats.out.x]\ntopic = 'nowhere'"),
    (
        "budget agent.budget role.budget",
        "budget = ['1 call of nowhere/x per day']",
    ),
    (
        "budget agent.budget role.budget",
        "budget = ['$1 of nowhere per day']",
    ),
    (
        "budget agent.budget role.budget",
        "budget = ['1 call of shop/nowhere per day']",
    ),
    (
        "budget agent.budget role.budget",
        "budget = ['9 nowhere of shop/refund per day']",
    ),
    (
        "restrict agent.restrict role.restrict flow.restrict",
        "restrict = ['nowhere/x ask']",
    ),
    (
        "restrict agent.restrict role.restrict flow.restrict",
        "restrict = ['shop/nowhere never']",
    ),
    (
        "restrict flow.restrict",
        "restrict = ['shop/refund ask if nowhere > 1']",
    ),
    (
        "restrict flow.restrict",
        "restrict = ['shop/refund ask nowhere']",
    ),
    (
        "restrict flow.restrict",
        "restrict = ['POST nowhere.example/ ask']",
    ),
    ("agent.tools role.tools flow.tools", "tools = ['nowhere/x']"),
    (
        "agent.tools role.tools flow.tools",
        "tools = ['shop/nowhere']",
    ),
    ("agent.models flow.models", "models = ['nowhere']"),
    ("agent.memory flow.memory", "memory = ['nowhere/*']"),
    (
        "flow.http flow.http.request",
        "http = ['GET nowhere.example/']",
    ),
    (
        "flow.capabilities flow.capabilities.interface",
        "capabilities = ['a:b/nowhere']",
    ),
    (
        "capability.restrict",
        "restrict = ['POST nowhere.example/ never']",
    ),
    ("flow.publish", "publish = ['nowhere']"),
    ("agent.secrets capability.secrets", "secrets = ['nowhere']"),
    ("mcp.secrets", "source = 'x.py'\nsecrets = ['nowhere']"),
    (
        "role.model documents.model memory.model",
        "model = 'nowhere'",
    ),
    ("model.fallback", "fallback = ['nowhere']"),
    ("unstreamed", "unstreamed = ['nowhere']"),
    ("cloudevents", "cloudevents = ['nowhere.>']"),
    ("chat.answered_by", "answered_by = ['nowhere']"),
    ("chat.show_tools", "show_tools = ['shop/nowhere']"),
    ("capability.reads", "reads = ['nowhere']"),
    ("capability.repeats", "repeats = ['nowhere']"),
    (
        "capability.descriptions",
        "descriptions = { nowhere = 'd' }",
    ),
    ("mcp.reads", "command = ['x']\nreads = ['nowhere']"),
    ("mcp.repeats", "command = ['x']\nrepeats = ['nowhere']"),
    (
        "mcp.asks_first",
        "command = ['x']\nasks_first = ['nowhere']",
    ),
    ("mcp.ask", "command = ['x']\nask = 'nowhere'"),
    ("expose.topic", "topic = 'nowhere'"),
    ("sign_in.topics", "topics = ['nowhere']"),
    ("schedule.topic", "at = '0 0 * * *'\ntopic = 'nowhere'"),
    (
        "schedule.zone",
        "at = '0 0 * * *'\ntopic = 'clerk'\nzone = 'nowhere'",
    ),
    ("schedule.at", "at = '0 0 * nowhere *'\ntopic = 'clerk'"),
    ("webhook.topic", "topic = 'nowhere'\nkey = 'secret:known'"),
    (
        "webhook.key",
        "topic = 'mail.received'\nkey = 'secret:nowhere'",
    ),
    ("notify.url", "url = 'secret:nowhere'"),
    (
        "notify.key",
        "url = 'https://a.example'\nkey = 'secret:nowhere'",
    ),
];

/// Keys of a workflow, each with the fields of a second step in which it names `nowhere`.
const STEPS: &[(&str, &str)] = &[
    ("do", "do = 'nowhere'"),
    ("after", "do = 'shop/refund', after = 'nowhere'"),
    ("with", "do = 'shop/refund', with = 'nowhere'"),
    ("each", "do = 'shop/refund', each = 'nowhere.items'"),
    ("else", "do = 'shop/refund', else = 'nowhere'"),
    ("if", "do = 'shop/refund', if = 'nowhere.a = 1'"),
    ("unless", "do = 'shop/refund', unless = 'nowhere.a = 1'"),
    ("until", "do = 'judge', until = 'nowhere = 1'"),
    (
        "back",
        "do = 'shop/refund', until = 'refund.a = 1', times = 2, back = 'nowhere'",
    ),
    ("undo", "do = 'shop/refund', undo = 'nowhere/x'"),
    (
        "undo_with",
        "do = 'shop/refund', undo = 'shop/refund', undo_with = 'nowhere'",
    ),
    ("plan", "plan = 'nowhere', do = 'shop/refund'"),
];

/// The other keys of a workflow.
const WORKFLOW: &[(&str, &str)] = &[
    ("answer", "answer = 'nowhere'"),
    ("budget", "budget = ['1 call of nowhere/x per day']"),
    ("restrict", "restrict = ['shop/nowhere never']"),
];

/// These are texts, times or new names.
const NAMING_NOTHING: &str = "
    agent.args agent.buckets capability.buckets agent.config agent.store capability.config expose.description keep_alive mcp.args people.keys retain retain_threads
    retry_for role.prompt secret.field secret.header secret.query sign_in.user_prefix witness.every workflow.steps.name workflow.steps.take workflow.steps.within";

/// These name files, addresses, variables, or topics of clients. A missing one fails when it is used.
const NAMING_THE_OUTSIDE: &str = "
    agent.build agent.capabilities agent.capabilities.interface agent.component agent.directories.guest agent.directories.host agent.env
    agent.env_file agent.http agent.http.request agent.native.command agent.native.connect agent.native.directories.host
    agent.outside.connect agent.outside.directories.host agent.publish agent.source agent.subscribe capability.build capability.capabilities
    capability.capabilities.interface capability.component capability.directories.guest capability.directories.host capability.env
    capability.http capability.http.request capability.source capability.wit documents.directory ledger mcp.client_id mcp.command
    mcp.connect mcp.cwd mcp.directories.host mcp.http mcp.http.request mcp.scopes mcp.source mcp.url model.profile model.project
    model.proxy model.region model.url model.uses openapi.answer_headers openapi.spec openapi.url results role.skills role.subscribe
    secret.command secret.env secret.file secret.to secret.url sign_in.audience sign_in.issuer sign_in.keys_url workspace.connect
    agent.not_secret capability.not_secret mcp.not_secret
    agent.optional_capabilities capability.optional_capabilities nats.url nats.in.headers nats.in.stream nats.in.subject nats.in.user
    nats.out.headers nats.out.stream nats.out.subject
    agent.include mcp.include witness.key witness.url workspace.at workspace.image workspace.read workspace.skip workspace.template";

/// These name a part of a program, of a description of an API, or a credential. The build or the start of a host checks them.
const NAMING_WHAT_IS_LOADED: &str = "
    agent.function agent.model_names agent.native.env agent.outside.env agent.outside.names agent.outside.reads agent.outside.repeats
    agent.route mcp.env mcp.headers mcp.key model.headers model.key openapi.headers openapi.key openapi.key_parameter openapi.reads
    openapi.repeats secret.key workspace.env";

/// These name fields of values that exist only while a program runs.
const NAMING_DATA: &str = "agent.store_index chat.show_state";

fn catalog() -> Catalog {
    let schema = json!({ "properties": { "amount": { "type": "number" } } });
    let tools = Functions::from([("refund".to_owned(), schema)]);
    Catalog::from(["shop", "box"].map(|server| (server.to_owned(), tools.clone().into())))
}

/// All that Manes says about these lines in front of the project.
fn remarks(lines: &str) -> String {
    match Manifest::parse(&format!("{lines}\n{PROJECT}"), Path::new("/")) {
        // The quoted line of the manifest would contain every name.
        Err(error) => error.lines().filter(|line| !line.contains(" | ")).collect(),
        Ok(manifest) => String::from_iter(
            manifest
                .rule_problems(&catalog())
                .iter()
                .map(ToString::to_string),
        ),
    }
}

fn cases() -> Vec<(String, String)> {
    let mut cases = Vec::new();
    for (keys, lines) in CHECKED {
        for key in keys.split(' ') {
            let kind = key.split_once('.').map(|(kind, _)| kind);
            let section = SECTIONS.iter().find(|(own, _)| Some(*own) == kind);
            let section = section.map_or("", |(_, start)| start);
            cases.push((key.to_owned(), format!("{section}\n{lines}")));
        }
    }
    for (key, fields) in STEPS {
        let lines = format!("[workflow.x]\nsteps = [{{ do = 'mail.received' }}, {{ {fields} }}]");
        cases.push((format!("workflow.steps.{key}"), lines));
    }
    for (key, line) in WORKFLOW {
        let lines = format!("[workflow.x]\nsteps = [{{ do = 'shop/refund' }}]\n{line}");
        cases.push((format!("workflow.{key}"), lines));
    }
    cases
}

fn text_keys(schema: &Json, path: &str, found: &mut BTreeSet<String>) {
    let is_text = schema["type"] == "string"
        || (schema["type"].as_array()).is_some_and(|kinds| kinds.contains(&json!("string")));
    if is_text && schema.get("enum").or(schema.get("const")).is_none() {
        found.insert(path.trim_start_matches('.').to_owned());
    }
    let alternatives = ["anyOf", "oneOf", "allOf"].map(|keyword| schema[keyword].as_array());
    let inner = ["items", "additionalProperties"].map(|keyword| schema.get(keyword));
    for part in (alternatives.into_iter().flatten().flatten()).chain(inner.into_iter().flatten()) {
        text_keys(part, path, found);
    }
    for (key, field) in schema["properties"].as_object().into_iter().flatten() {
        text_keys(field, &format!("{path}.{key}"), found);
    }
}

#[test]
fn every_key_that_takes_a_text_has_a_check_or_a_reason_for_none() {
    let mut keys = BTreeSet::new();
    text_keys(&serde_json::from_str(&SCHEMA).unwrap(), "", &mut keys);
    let unchecked = [
        NAMING_NOTHING,
        NAMING_THE_OUTSIDE,
        NAMING_WHAT_IS_LOADED,
        NAMING_DATA,
    ];
    let known: BTreeSet<String> = (unchecked.iter().flat_map(|list| list.split_whitespace()))
        .map(str::to_owned)
        .chain(cases().into_iter().map(|(key, _)| key))
        .collect();
    assert_eq!(Vec::from_iter(keys.symmetric_difference(&known)), [""; 0]);
}

#[test]
fn a_wrong_name_is_reported_in_every_key() {
    assert_eq!(remarks(""), "");
    let unnoticed = cases().into_iter().filter_map(|(key, lines)| {
        let remarks = remarks(&lines);
        (!remarks.contains("nowhere")).then(|| format!("{key}: {lines}\n  {remarks}"))
    });
    assert_eq!(Vec::from_iter(unnoticed).join("\n"), "");
}

#[test]
fn only_a_certainly_void_line_is_refused() {
    let workflow = "[workflow.x]\nsteps = [{ do = 'mail.received' }]";
    for (lines, words, is_refused) in [
        (
            "budget = ['$9 of shop/refund per day']",
            "1000 amount of shop/refund",
            true,
        ),
        (
            "budget = ['1 call of shop/refunds per day']",
            "did you mean refund?",
            true,
        ),
        (
            "[flow.'mail.recieved']",
            "did you mean mail.received?",
            true,
        ),
        ("[flow.'male.*']", "limits no flow", true),
        (
            "[schedule.x]\nat = '0 0 31 2 *'\ntopic = 'mail.received'",
            "never comes",
            true,
        ),
        (
            &format!(
                "[schedule.x]\nat = '0 0 * * *'\ntopic = 'mail.received'\ndata = '{}'",
                "x".repeat(1 << 20)
            ),
            "an event has at most",
            true,
        ),
        (
            "restrict = ['shop/refund only if amount > 9 and amount < 1']",
            "no value meets",
            true,
        ),
        (
            &format!("{workflow}\nrestrict = ['shop/refund never']"),
            "covers no call",
            false,
        ),
        (
            &format!("{workflow}\nbudget = ['9 amount of shop/refund per day']"),
            "counts no call",
            true,
        ),
        (
            "budget = ['1 call of shop/re* per day', '$1 per day', '9.5 amount of shop/* per user per day']",
            "",
            false,
        ),
        (
            "restrict = ['shop/refund ask leads']\n[flow.'*.>']\nrestrict = ['shop/refund once per amount']",
            "",
            false,
        ),
        (
            "[schedule.x]\nat = '0 0 29 2 *'\ntopic = 'mail.received'",
            "",
            false,
        ),
    ] {
        let text = format!("{lines}\n{PROJECT}");
        let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
        let problems = manifest.rule_problems(&catalog());
        let found = String::from_iter(problems.iter().map(ToString::to_string));
        assert!(found.contains(words), "{lines}: {found}");
        assert_eq!(
            problems.len(),
            usize::from(!words.is_empty()),
            "{lines}: {found}"
        );
        assert_eq!(
            manifest.refuse_fatal(&problems).is_err(),
            is_refused,
            "{lines}"
        );
    }
}

#[test]
fn a_condition_that_misses_the_results_of_a_server_or_a_function_is_reported() {
    for kind in [
        "component = 'a.wasm'\nserve = true",
        "source = 'a.py'\nfunction = 'f'",
    ] {
        for (grants, count) in [
            ("'a.* if n < 9'", 1),
            ("'a.* if n < 9', 'a.done if n < 9'", 0),
            ("'a.*', 'b if n < 9'", 0),
        ] {
            let text = format!("[agent.a]\n{kind}\nsubscribe = ['a']\npublish = [{grants}]");
            let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
            let problems = manifest.rule_problems(&Catalog::new());
            let named = problems
                .iter()
                .filter(|one| one.to_string().contains("results on a.done"));
            assert_eq!(named.count(), count, "{text}: {problems:?}");
        }
    }
}
