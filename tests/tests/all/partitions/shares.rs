//! The shares of all partitions stay within each limit, and what cannot be divided is refused with its line.

use super::Service;
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, component, repository};
use crate::models::mock::{Mock, Reply};
use crate::shared::manes;
use manes_engine::content::event::{EventContent, EventData};
use manes_ledger::EmbeddedLedger;
use manes_runtime::host::{Host, PreparedManifest, Submission};
use manes_runtime::manifest::{Manifest, Partition, SCHEMA};
use manes_system::System;
use manes_tests::RunningHost;
use manes_tests::host::engine;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

const AGENT: &str = "[agent.a]\ncomponent = 'a.wasm'\nsubscribe = ['a']";
const PROGRAM: &str = "[agent.a]\nsource = 'a.py'\nfunction = 'graph'\nsubscribe = ['a']";
const CAPABILITY: &str = "[capability.c]\ncomponent = 'c.wasm'";
const ROLE: &str = "[role.r]\nprompt = 'Help.'";

fn parse(count: u32, text: &str) -> Result<Manifest, String> {
    Manifest::parse(&format!("partitions = {count}\n{text}"), Path::new("/"))
}

#[test]
fn what_cannot_be_divided_is_refused_with_its_line_and_the_reason() {
    let granted = "directories = [{ host = 'd', guest = '/d', access = 'read-write' }]";
    let written = "directories = [{ host = 'd', access = 'read-write' }]";
    let buckets = "capabilities = ['wasi:keyvalue/store@0.2.0-draft']";
    let sign_in = "[sign_in.s]\nissuer = 'https://a.example/'\naudience = 'a'\ntopics = ['r']";
    let workflow = format!("{ROLE}\n[workflow.w]\nsteps = [{{ do = 'r' }}]");
    let outside = format!("{PROGRAM}\n[agent.a.outside]\nnames = ['b.py']");
    let native = format!("{PROGRAM}\n[agent.a.native]");
    let store = format!("{PROGRAM}\nmemory = ['shared/*']");
    let server = format!("{ROLE}\ntools = ['s/*']\n[mcp.s]");
    for (before, line, why) in [
        ("", "budget = ['2 calls per day']", "too small"),
        (ROLE, "budget = ['2 minutes per hour']", "too small"),
        (&workflow, "budget = ['1 event per month']", "too small"),
        (ROLE, "concurrency = 2", "3 or more"),
        ("[model.m]\nuses = 'script'", "concurrency = 1", "3 or more"),
        (sign_in, "rate = 2", "3 or more"),
        (AGENT, "memory = ['user/*', 'agent/*']", "own memory"),
        (AGENT, "memory = ['agent/store/*']", "own memory"),
        (PROGRAM, "memory = ['*']", "own memory"),
        (AGENT, "memory = ['shared/* if access = read']", "memory"),
        (&store, "store = 'shared/shop/'", "this store"),
        (AGENT, buckets, "buckets"),
        (CAPABILITY, buckets, "buckets"),
        (CAPABILITY, "load = false", "manes deploy"),
        (AGENT, granted, "this folder"),
        (CAPABILITY, granted, "this folder"),
        (&outside, written, "this folder"),
        (&native, written, "this folder"),
        ("[mcp.s]\ncommand = ['s']", written, "this folder"),
        ("[mcp.s]\nsource = 's.js'", written, "this folder"),
        (&server, "command = ['s']", "own copy"),
    ] {
        let text = format!("{before}\n{line}");
        parse(1, &text).unwrap();
        let error = parse(3, &text).map(drop).expect_err(&text);
        assert!(error.contains(&format!(" | {line}\n")), "{error}");
        assert!(error.contains(why), "{error}");
    }
    for count in [0, 65] {
        assert!(parse(count, "").unwrap_err().contains("from 1 to 64"));
    }
    let error = parse(5, "[model.m]\nuses = 'ollama/small'").unwrap_err();
    assert!(error.contains("| [model.m]"), "{error}");
}

#[test]
fn state_that_belongs_to_one_user_is_accepted() {
    for text in [
        format!("{ROLE}\nmemory = true\n[workflow.w]\nsteps = [{{ do = 'r' }}]"),
        format!("{PROGRAM}\nkeep = ['files']\nmemory = ['thread/*', 'user/*', 'agent/store/*']"),
        format!("{ROLE}\ntools = ['s/*']\nhosts = 'all'\n[mcp.s]\ncommand = ['s']"),
        format!("{ROLE}\ntools = ['s/*']\n[mcp.s]\ncommand = ['s']\nnetwork = true"),
    ] {
        parse(3, &text).unwrap();
    }
    for example in ["coder", "hello", "langgraph", "polyglot", "research"] {
        let file = repository().join(format!("examples/{example}/manes.toml"));
        parse(3, &std::fs::read_to_string(file).unwrap()).unwrap();
    }
}

#[test]
fn each_partition_gets_its_share_once() {
    let text = format!(
        "budget = ['$20 per day', '10 minutes per hour', '0 calls of s/pay per day', '$1 per user per day']
        {ROLE}
        budget = ['5 calls of m per month', '1 call per flow', '2 events per activation']
        concurrency = 7
        [model.m]\nuses = 'script'\nconcurrency = 9
        [model.local]\nuses = 'ollama/small'
        [model.free]\nuses = 'script'
        [mcp.s]\nurl = 'https://a.example/'
        [workspace.w]
        [schedule.daily]\nat = '0 8 * * *'\ntopic = 'r'"
    );
    let whole = parse(3, &text).unwrap();
    assert_eq!(whole.agent["r"].concurrency, Some(7));
    let project = Arc::new(whole.project(BTreeMap::new()).unwrap());
    for number in 0..3 {
        let partition = Partition { number, count: 3 };
        let first = whole.clone().for_partition(partition).unwrap();
        let again = first.clone().for_partition(partition).unwrap();
        let deployed = first.with_project(project.clone()).unwrap();
        for share in [first, again, deployed] {
            assert_eq!(
                json!(share.grants("r").unwrap().budgets),
                json!({
                    "own": ["1 call of m per month", "1 call per flow", "2 events per activation"],
                    "shared": ["$6.666666 per day", "3 minutes per hour", "0 calls of s/pay per day", "$1.00 per user per day"],
                })
            );
            let models = ["m", "local", "free"].map(|name| share.model[name].concurrency);
            assert_eq!(models, [Some(3), Some(1), None]);
            assert_eq!(share.agent["r"].concurrency, Some(2));
            assert_eq!(share.mcp["s"].concurrency, Some(5));
            assert_eq!(share.workspace["w"].concurrency, 2);
            assert_eq!(share.schedule.is_empty(), number > 0);
            assert_eq!(share.undivided().agent, whole.agent);
        }
    }
    let only = Manifest::default().for_partition(Partition::ONLY).unwrap();
    let error = only.with_project(project).unwrap_err();
    assert!(error.contains("1 | partitions = 3"), "{error}");
}

/// A new key belongs into one of these lists. If it limits or stores something for all users, `host/core/manifest/src/partition.rs` has to
/// divide or refuse it.
#[test]
fn each_top_level_key_has_a_decision() {
    let divided_or_checked = "agent budget capability mcp model nats openapi partitions role schedule sign_in workflow workspace";
    let equal_everywhere = "chat cloudevents code documents expose flow keep_alive ledger memory notify packed people restrict results \
                            retain retain_threads retry_for secret strict_rules unstreamed webhook witness";
    let schema: Value = serde_json::from_str(&SCHEMA).unwrap();
    let keys = schema["properties"].as_object().unwrap().keys();
    let decided = [divided_or_checked, equal_everywhere].map(str::split_whitespace);
    assert_eq!(
        BTreeSet::from_iter(keys.map(String::as_str)),
        decided.into_iter().flatten().collect()
    );
}

#[test]
fn a_refusal_explains_the_share_and_other_commands_show_the_written_amount() {
    let model = Mock::new(|_| Reply::say("hello"));
    let limits = "memory = true\nconcurrency = 4\nbudget = ['3 calls per month']";
    let workflow = "[workflow.w]\nsteps = [{ do = 'r' }]\nbudget = ['100 events per day']";
    let service = Service::new(
        2,
        &[ROLE, limits, workflow, &model.section("concurrency = 6")],
    );
    let manes = |words: &str| service.manes(0, words);
    let mut flow = String::new();
    for user in [0, 1].map(|number| service.user(number)) {
        let ran = manes(&format!("run w hi --user {user} --thread t")).json();
        flow = ran["flow"].as_str().unwrap().to_owned();
        let refused = manes(&format!("run r hi --user {user}")).exits(3);
        let said = refused.stdout + &refused.stderr;
        let origin = "the share of \"3 calls per month\" that each of the 2 partitions gets";
        assert_eq!(said.matches(origin).count(), 1, "{said}");
    }
    assert_eq!(model.requests().len(), 2);
    assert_eq!(manes("agents").ok().stderr, "");
    manes(&format!("replay {flow}")).ok();
    manes(&format!("replay {flow} --current")).ok();
    manes("eval --topic w --partition 1").ok();
    let suggested = manes(&format!("grants suggest {flow}")).ok().stdout;
    for written in [
        "partitions = 2",
        "3 calls per month",
        "concurrency = 4",
        "concurrency = 6",
    ] {
        assert!(suggested.contains(written), "{suggested}");
    }
    assert!(!suggested.contains("undivided"), "{suggested}");

    let desk = &service.desks[0];
    let text = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&text.replace("3 calls", "4 calls"));
    let allows = &manes("deploy").json()["allows"];
    assert_eq!(*allows, json!(["[role.r] more than 3 calls per month"]));
}

#[tokio::test]
async fn only_events_without_a_user_reach_the_store_of_an_agent() -> anyhow::Result<()> {
    let text = format!(
        "results = ['memory.used']\n[agent.a]\ncomponent = {:?}\nfunction = 'f'\nsubscribe = ['a']
        publish = ['memory.used']\nmemory = ['agent/store/*']",
        component("remember")
    );
    let first = Partition {
        number: 0,
        count: 2,
    };
    let manifest = parse(2, &text).unwrap().for_partition(first).unwrap();
    let ledger = Arc::new(EmbeddedLedger::in_memory(System::real())?);
    let host = Host::start_prepared(
        ledger.clone(),
        engine().clone(),
        System::real(),
        manifest,
        PreparedManifest::default(),
    )
    .await?;
    host.begin().await?;
    let running = RunningHost { host, ledger };
    for (submitter, user) in [("schedule/nightly", None), ("client/tests", Some("ada"))] {
        let submitted = running.host.submit(Submission {
            submitter: submitter.into(),
            id: format!("{user:?}"),
            topic: "a".into(),
            content: EventContent {
                content_type: "application/json".into(),
                data: EventData::Text(r#"[["put", "agent/store/x", 1]]"#.into()),
                extensions: BTreeMap::from_iter(user.map(|name| ("manesuser".into(), name.into()))),
            },
        });
        let flow = running.wait_for_end(&submitted.await?).await?;
        let shown = json!(flow).to_string();
        assert_eq!(shown.contains("its own memory"), user.is_some(), "{shown}");
        assert!(running.replay_all(flow.flow).await?[0].identical);
    }
    running.stop().await.map(drop)
}

#[test]
fn a_worker_runs_with_the_shares_of_its_leader() {
    let model = Mock::new(|request| match request.body["model"].as_str() {
        Some("silent") => Reply {
            hangs: true,
            ..Reply::break_off("")
        },
        _ if request.results().is_empty() => Reply::call("shop__refund", "{}"),
        _ => Reply::say(request.results()[0]),
    });
    let tools = Mock::obliging(&["refund"]);
    let service = Service::new(
        2,
        &[
            ROLE,
            "tools = ['shop/refund']\nbudget = ['2 calls of shop/refund per month']",
            "[role.hold]\nprompt = 'Wait.'\nmodel = 'silent'\nhosts = 'leader'",
            // The key tells which host has called.
            &model.section("concurrency = 6\nkey = 'secret:k'\n[secret.k]\nenv = 'MANES_HOME'"),
            &model.model("silent", "openai/silent", "concurrency = 2000"),
            &tools.server("shop"),
        ],
    );

    let (user, desk) = (service.user(1), Desk::new("partitions = 2"));
    let worker = manes(&desk, &service.ledger)
        .args(["up", "--partition", "1"])
        .start();
    let key = until("the key of the worker", || {
        let said = worker.errors();
        Some(said.split_once("key add ")?.1.split_once(' ')?.0.to_owned())
    });
    service
        .manes(1, &format!("key add {key} --partition 1"))
        .ok();
    for _ in 0..std::thread::available_parallelism().unwrap().get() + 4 {
        service.manes(1, &format!("emit hold x --user {user}")).ok();
    }
    let ask = || service.manes(1, &format!("run r hi --user {user}")).ok();
    ask();
    until("a refusal on the worker", || {
        let answer = ask().stdout;
        assert_eq!(answer.matches("is the share of").count(), 1, "{answer}");
        let last = model.requests().pop()?;
        let key = last.headers.get("authorization")?;
        key.ends_with(desk.home().to_str()?).then_some(())
    });
    assert_eq!(tools.calls().len(), 1);
}
