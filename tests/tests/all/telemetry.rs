//! Metrics for Prometheus, and traces for OpenTelemetry.
//!
//! Method: a real host sends traces to a server in the test, which decodes the official protocol, and the test reads
//! the metrics like Prometheus.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, copy, repository};
use manes_tests::components::without_approvals;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value as Attribute;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message as _;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver};

/// A collector that refuses its first request.
pub(crate) fn collector() -> (String, Receiver<Vec<u8>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    let (sender, bodies) = mpsc::channel();
    std::thread::spawn(move || {
        let mut is_first = true;
        for stream in listener.incoming() {
            let mut stream = stream.expect("a connection");
            while let Some((path, body)) = request(&stream) {
                assert_eq!(path, "/v1/traces");
                let status = if std::mem::take(&mut is_first) {
                    "503 Busy"
                } else {
                    "200 OK"
                };
                let answer = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
                stream.write_all(answer.as_bytes()).expect("an answer");
                if status == "200 OK" && sender.send(body).is_err() {
                    return;
                }
            }
        }
    });
    (address, bodies)
}

fn request(stream: &TcpStream) -> Option<(String, Vec<u8>)> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader
        .read_line(&mut line)
        .ok()
        .filter(|bytes| *bytes > 0)?;
    let path = line.split(' ').nth(1)?.to_owned();
    let mut length = 0;
    loop {
        let mut header = String::new();
        reader.read_line(&mut header).ok()?;
        let header = header.trim().to_lowercase();
        if header.is_empty() {
            break;
        }
        if let Some(value) = header.strip_prefix("content-length:") {
            length = value.trim().parse().expect("a length");
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    Some((path, body))
}

pub(crate) fn spans(body: &[u8]) -> Vec<Span> {
    let request = ExportTraceServiceRequest::decode(body).expect("the protocol of OpenTelemetry");
    let scopes = request
        .resource_spans
        .into_iter()
        .flat_map(|resource| resource.scope_spans);
    scopes.flat_map(|scope| scope.spans).collect()
}

fn attribute(span: &Span, key: &str) -> Option<String> {
    let attribute = span
        .attributes
        .iter()
        .find(|attribute| attribute.key == key)?;
    match attribute.value.as_ref()?.value.as_ref()? {
        Attribute::StringValue(text) => Some(text.clone()),
        Attribute::IntValue(number) => Some(number.to_string()),
        other => panic!("{other:?}"),
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn a_flow_is_a_trace_with_a_span_for_each_attempt_and_call() {
    let desk = Desk::csv();
    let (address, bodies) = collector();
    let up = desk.up_with(&["--traces", &address]);
    let flow = desk.flow("how many rows?");
    let view = Cmd::reading(&desk)
        .args(["flow", &flow, "--calls", "--json"])
        .ok()
        .json();
    let activations = view["activations"].as_array().expect("activations");
    let calls: usize = activations
        .iter()
        .map(|activation| activation["calls"].as_array().map_or(0, Vec::len))
        .sum();
    let mut found: BTreeMap<String, Span> = BTreeMap::new();
    until("all spans", || {
        let body = bodies.recv_timeout(std::time::Duration::from_secs(1)).ok();
        found.extend(
            body.iter()
                .flat_map(|body| spans(body))
                .map(|span| (hex(&span.span_id), span)),
        );
        (found.len() >= 1 + activations.len() + calls).then_some(())
    });
    assert_eq!(found.len(), 1 + activations.len() + calls);
    let mut roots = Vec::new();
    for span in found.values() {
        assert_eq!(hex(&span.trace_id), flow);
        assert!(span.end_time_unix_nano >= span.start_time_unix_nano);
        match found.get(&hex(&span.parent_span_id)) {
            Some(parent) => assert!(
                parent.start_time_unix_nano <= span.start_time_unix_nano,
                "{} in {}",
                span.name,
                parent.name
            ),
            None => roots.push(span.name.as_str()),
        }
    }
    assert_eq!(roots, ["publish csv.question"]);
    // Each agent is below the agent that emitted its event.
    let critic = found
        .values()
        .find(|span| span.name == "invoke_agent critic")
        .expect("a span");
    let parent = &found[&hex(&critic.parent_span_id)];
    assert_eq!(parent.name, "invoke_agent executor");
    assert_eq!(
        attribute(critic, "gen_ai.agent.name").as_deref(),
        Some("critic")
    );
    assert_eq!(attribute(critic, "manes.status").as_deref(), Some("done"));
    up.terminate();
}

#[test]
fn calls_of_models_and_tools_follow_the_conventions_for_generative_ai() {
    let (_desk, up, bodies) = payment();
    let mut found = Vec::new();
    until("the span of the agent", || {
        let body = bodies.recv_timeout(std::time::Duration::from_secs(1)).ok();
        found.extend(body.iter().flat_map(|body| spans(body)));
        found
            .iter()
            .any(|span| span.name == "invoke_agent desk")
            .then_some(())
    });
    let model = found
        .iter()
        .find(|span| span.name == "chat model.toml")
        .expect("a model");
    for (name, value) in [
        ("gen_ai.provider.name", "script"),
        ("gen_ai.request.model", "model.toml"),
        ("manes.model", "default"),
    ] {
        assert_eq!(attribute(model, name).as_deref(), Some(value));
    }
    assert!(attribute(model, "gen_ai.usage.cache_read.input_tokens").is_some());
    assert!(found.iter().all(|span| span.name != "execute_tool "));
    assert_eq!(
        attribute(model, "gen_ai.operation.name").as_deref(),
        Some("chat")
    );
    assert!(attribute(model, "gen_ai.usage.input_tokens").is_some());
    let denied = found
        .iter()
        .filter(|span| span.name == "execute_tool bank/pay")
        .find(|span| attribute(span, "error.type").is_some());
    let denied = denied
        .and_then(|span| span.status.clone())
        .expect("the denied payment");
    assert!(denied.message.starts_with("denied: "), "{}", denied.message);
    // A reason can quote the account that was denied.
    let all = format!("{found:?}");
    assert!(!all.contains("does not occur in the event"), "{all}");
    up.terminate();
}

#[test]
fn the_variables_of_opentelemetry_name_the_service() {
    for (name, wanted) in [("", "billing"), ("shipping", "shipping")] {
        let desk = Desk::new(
            "[role.clerk]\nprompt = 'Help.'\n[model.default]\nuses = 'script:model.toml'",
        );
        std::fs::write(
            desk.folder().join("model.toml"),
            "[[reply]]\ntext = 'Hello.'",
        )
        .unwrap();
        let (address, bodies) = collector();
        let _up = Up::ready(
            Cmd::manes(&desk)
                .args(["up", "--traces", &address])
                .env("OTEL_RESOURCE_ATTRIBUTES", "service.name=billing")
                .env("OTEL_SERVICE_NAME", name),
        );
        Cmd::manes(&desk).args(["run", "clerk", "hello"]).ok();
        let body = until("spans", || bodies.try_recv().ok());
        let request = ExportTraceServiceRequest::decode(body.as_slice()).unwrap();
        let resource = request.resource_spans[0].resource.as_ref().unwrap();
        let mut attributes = resource.attributes.iter();
        let found = attributes.find(|found| found.key == "service.name");
        assert_eq!(
            found.and_then(|found| found.value.clone()?.value),
            Some(Attribute::StringValue(wanted.to_owned()))
        );
    }
}

#[test]
fn a_flow_links_to_the_trace_of_its_request_and_a_retry_may_have_another() {
    let site = manes_tests::components::path("site");
    let desk = Desk::new(&format!(
        "[role.clerk]\nprompt = 'Help.'\n[model.default]\nuses = 'script:model.toml'\n\
         [agent.site]\ncomponent = {site:?}\nsubscribe = ['site']\nserve = true"
    ));
    std::fs::write(
        desk.folder().join("model.toml"),
        "[[reply]]\ntext = 'Hello.'",
    )
    .unwrap();
    let (address, bodies) = collector();
    let up = desk.up_with(&["--traces", &address, "--listen", "127.0.0.1:0"]);
    let app = crate::front_door::client(&desk, &up, "app --topics >");
    let event = r#"{"topic":"clerk","data":"hi","user":"ada"}"#;
    let chat = r#"{"model":"clerk","user":"ada","messages":[{"role":"user","content":"hi"}]}"#;
    let mut wanted = BTreeSet::new();
    for (number, path, body) in [
        (1, "events", event),
        (2, "runs", event),
        (3, "chat/completions", chat),
        (4, "http/site/page", ""),
    ] {
        for trace in [number, number + 100] {
            let parent = format!("00-{trace:032x}-00f067aa0ba902b7-01");
            let headers = [("idempotency-key", path), ("traceparent", parent.as_str())];
            let reply = app.send(&format!("POST /v1/{path}"), &headers, body);
            let (status, text) = (reply.status, reply.text());
            assert!(status < 300, "{path}: {status} {text}");
        }
        wanted.insert(format!("{number:032x}"));
    }
    let mut linked = BTreeSet::new();
    until("the links", || {
        let all = bodies.try_iter().flat_map(|body| spans(&body));
        linked.extend(
            all.flat_map(|span| span.links)
                .map(|link| hex(&link.trace_id)),
        );
        linked.is_superset(&wanted).then_some(())
    });
    assert_eq!(linked, wanted);
    let flows = Cmd::manes(&desk).arg("flows").json();
    assert_eq!(flows.as_array().unwrap().len(), 4);
}

/// A host on which the desk example has paid a bill.
fn payment() -> (Desk, Up, Receiver<Vec<u8>>) {
    let example = repository().join("examples/desk");
    let text = std::fs::read_to_string(example.join("manes.toml")).expect("the example");
    let guests = repository().join("guests");
    let text = without_approvals(&text);
    let desk = Desk::new(&text.replace("../../guests", &guests.to_string_lossy()));
    for folder in ["files", "bank"] {
        copy(&example.join(folder), &desk.folder().join(folder));
    }
    let _none = std::fs::remove_file(desk.folder().join("bank/payments.csv"));
    std::fs::copy(example.join("model.toml"), desk.folder().join("model.toml")).expect("a copy");
    let (address, bodies) = collector();
    let up = desk.up_with(&["--traces", &address, "--metrics", "127.0.0.1:0"]);
    let request = "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947";
    Cmd::manes(&desk).args(["run", "desk.asked", request]).ok();
    (desk, up, bodies)
}

/// All metrics of a host, by name with labels.
pub(crate) fn metrics(url: &str) -> BTreeMap<String, f64> {
    let address = url
        .trim_start_matches("http://")
        .trim_end_matches("/metrics");
    let mut stream = TcpStream::connect(address).expect("the host serves metrics");
    let request = format!("GET /metrics HTTP/1.1\r\nhost: {address}\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    let (head, body) = answer.split_once("\r\n\r\n").expect("an answer");
    assert!(head.contains("application/openmetrics-text"), "{head}");
    assert!(body.ends_with("# EOF\n"), "{body}");
    let lines = body.lines().filter(|line| !line.starts_with('#'));
    let parse = |line: &str| {
        let (name, value) = line.rsplit_once(' ').expect("a value");
        (name.to_owned(), value.parse().expect("a number"))
    };
    lines.map(parse).collect()
}

#[test]
fn metrics_count_attempts_calls_denials_and_tokens() {
    let (_desk, up, _bodies) = payment();
    let url = up.ready["metrics"].as_str().expect("an address");
    let all = until("the end of the attempt", || {
        let all = metrics(url);
        all.contains_key("manes_attempts_total{agent=\"desk\",status=\"done\"}")
            .then_some(all)
    });
    assert_eq!(all["manes_denied_calls_total{agent=\"desk\"}"], 1.0);
    assert_eq!(all["manes_events_total"], 2.0);
    assert_eq!(all["manes_queued_events{agent=\"desk\"}"], 0.0);
    assert!(all["manes_tokens_total{agent=\"desk\",model=\"default\"}"] > 0.0);
    assert!(all["manes_ledger_records"] > 10.0);
    assert!(all["process_resident_memory_bytes"] > 1e6);
    // Every metric of the documentation exists, and every metric is documented. Some exist only after a failure.
    let text = std::fs::read_to_string(repository().join("docs/monitoring.md")).expect("the page");
    let documented: BTreeSet<&str> = text
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(|name| name.starts_with("manes_"))
        .collect();
    let plain = |name: &String| {
        let name = name.split('{').next().unwrap_or_default();
        let name = ["_bucket", "_sum", "_count"]
            .iter()
            .fold(name, |name, end| name.trim_end_matches(end));
        name.to_owned()
    };
    let served: BTreeSet<String> = all
        .keys()
        .map(plain)
        .filter(|name| name.starts_with("manes_"))
        .collect();
    let undocumented: Vec<_> = served
        .iter()
        .filter(|name| !documented.contains(name.as_str()))
        .collect();
    assert!(undocumented.is_empty(), "{undocumented:?}");
    let missing: Vec<_> = documented
        .iter()
        .filter(|name| !served.contains(**name))
        .collect();
    assert_eq!(
        missing,
        [
            &"manes_cost_dollars_total",
            &"manes_dead_letters_total",
            &"manes_incoming_messages",
            &"manes_partition_info",
            &"manes_section_backlog",
            &"manes_standby_lag_messages",
            &"manes_waiting",
            &"manes_witness_age_seconds",
            &"manes_witness_conflict",
            &"manes_witness_lag_seconds"
        ]
    );
    // The dashboard for Grafana uses only these metrics.
    let grafana = std::fs::read_to_string(repository().join("examples/monitoring/grafana.json"))
        .expect("the file");
    let grafana: Value = serde_json::from_str(&grafana).expect("JSON");
    let panels = grafana["panels"].as_array().expect("panels");
    let queries = panels
        .iter()
        .flat_map(|panel| panel["targets"].as_array().expect("queries"));
    for query in queries.map(|query| query["expr"].as_str().expect("a query")) {
        let words = query.split(|c: char| !c.is_alphanumeric() && c != '_');
        for name in words.filter(|word| word.starts_with("manes_")) {
            assert!(
                documented.contains(name.trim_end_matches("_bucket")),
                "{name} in {query}"
            );
        }
    }
    up.terminate();
}

#[test]
fn addresses_that_cannot_be_used_are_refused() {
    let desk = Desk::csv();
    let up = desk.up_with(&["--metrics", "127.0.0.1:0"]);
    let url = up.ready["metrics"].as_str().expect("an address");
    let used = url
        .trim_start_matches("http://")
        .trim_end_matches("/metrics")
        .to_owned();
    let other = Desk::csv();
    Cmd::manes(&other)
        .args(["up", "--metrics", &used])
        .refuses(1, &["cannot serve metrics", &used]);
    let port = used.rsplit(':').next().expect("a port");
    Cmd::manes(&other)
        .args(["up", "--dashboard", port])
        .refuses(1, &["cannot serve the dashboard on port", port]);
    Cmd::manes(&other)
        .args(["up", "--traces", "not an address"])
        .refuses(2, &["not an address"]);
    up.terminate();
}

#[test]
fn a_verification_that_cannot_finish_is_no_failure_of_the_ledger() {
    let desk = Desk::new(&crate::shared::manifest(""));
    Cmd::manes(&desk).args(["run", "a.do", "[]"]).ok();
    let verdict = Cmd::reading(&desk).args(["verify", "--json"]).ok().json();
    let ledger = verdict["ledger"].as_str().expect("an id");
    // A folder takes the place of the file for the result.
    let result = desk.home().join("derived").join(ledger).join("verified");
    manes_system::private::create(&result).expect("a folder");
    let up = desk.up_with(&["--metrics", "127.0.0.1:0"]);
    let url = up.ready["metrics"].as_str().expect("an address");
    let all = until("the problem", || {
        Some(metrics(url)).filter(|all| all.get("manes_problem{kind=\"verifier\"}") == Some(&1.0))
    });
    assert_eq!(all["manes_problem{kind=\"verification\"}"], 0.0);
}
