//! One host with a server, components, a role, a native program and a workspace. It is killed while each of them waits for a person.

use super::{Outputs, approve};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, component};
use crate::front_door::client;
use crate::models::mock::{Mock, Reply};
use crate::telemetry::{collector, metrics};
use crate::users::{listed, manes};
use manes_tests::seed::{Seed, rotation};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;

const PLACES: [&str; 20] = [
    "cookie in",
    "cookie out",
    "served password",
    "event password",
    "authorization",
    "server cookie",
    "access token",
    "token file",
    "revealed",
    "model key",
    "mcp key",
    "tool password",
    "tool token",
    "stored token",
    "program password",
    "stray file",
    "ignored file",
    "remote token",
    "typed password",
    "locker",
];

const PROGRAM: &str = r#"
import json, urllib.parse, urllib.request

def main(url):
    send = lambda path, body, headers: json.load(urllib.request.urlopen(urllib.request.Request(url + path, body.encode(), headers)))
    token = send("login", urllib.parse.urlencode({"user": "shop", "password": open("login/password").read()}), {})["access_token"]
    print("got", token)
    return send("pay", "{}", {"x-session": token})
"#;

struct Company {
    desk: Desk,
    markers: BTreeMap<&'static str, String>,
    shop: Mock,
    tools: Mock,
    model: Mock,
    outputs: Outputs,
}

impl Company {
    fn new(seed: &mut Seed) -> Self {
        let mut marker = |place| {
            (
                place,
                format!(
                    "m{:016x}{}{:08x}",
                    seed.number(),
                    seed.pick(&["-", "/", "+"]),
                    seed.number() >> 32
                ),
            )
        };
        let markers = BTreeMap::from(PLACES.map(&mut marker));
        let [cookie, token, of_tool, key, password] = [
            "server cookie",
            "access token",
            "tool token",
            "mcp key",
            "tool password",
        ]
        .map(|place| markers[place].clone());
        let shop = Mock::new(move |request| {
            let mut reply = Reply::json(
                200,
                if request.line.contains("/login") {
                    json!({ "access_token": token })
                } else {
                    json!("paid")
                },
            );
            reply.headers += &format!("set-cookie: id={cookie}; Path=/\r\n");
            reply
        });
        let tools = Mock::tools(&["login", "pay"], move |_| {
            let text = json!({ "refresh_token": of_tool, "note": format!("you have sent {key}") })
                .to_string();
            json!({ "content": [{ "type": "text", "text": text }] }).to_string()
        });
        let model = Mock::new(move |request| {
            match (request.text.contains("Log in"), &request.results()[..]) {
                (true, []) => {
                    Reply::call("crm__login", json!({ "user": "ada", "password": password }))
                }
                (true, [login]) => Reply::call(
                    "crm__pay",
                    json!({ "with": serde_json::from_str::<Value>(login).unwrap()["refresh_token"] }),
                ),
                _ if request.text.contains("Quote") => Reply::json(
                    400,
                    json!({ "error": { "message": request.text[request.text.find("Quote").unwrap()..] } }),
                ),
                _ => Reply::say("Done."),
            }
        });
        let company = Self {
            desk: Desk::new(""),
            markers,
            shop,
            tools,
            model,
            outputs: Outputs::default(),
        };
        company.write_files();
        company
    }

    fn write_files(&self) {
        let [site, script, remember] = ["site", "script", "remember"].map(component);
        let (shop, markers) = (&self.shop.address, &self.markers);
        let http = format!("http = ['POST http://{shop}/login', 'POST http://{shop}/pay ask']");
        self.desk.write_manifest(&format!(
            "results = ['a.out', 'memory.used']\n{}{}key = 'secret:crm'\n\
             [secret.model]\nfile = 'model.key'\n[secret.crm]\nfile = 'crm.key'\n[secret.signing]\nfile = 'signing.key'\n\
             [agent.site]\ncomponent = {site:?}\nsubscribe = ['site']\nserve = true\n\
             [agent.a]\ncomponent = {script:?}\nsubscribe = ['a']\npublish = ['a.out']\n{http}\n{}\
             directories = [{{ host = 'data', guest = '/d', access = 'read' }}]\n\
             [agent.notes]\ncomponent = {remember:?}\nsubscribe = ['notes']\npublish = ['memory.used']\nmemory = ['user/*']\ntools = ['repo/run']\n\
             [workspace.repo]\ntemplate = 'checkout'\n\
             [role.clerk]\nprompt = 'Help.'\nmemory = true\ntools = ['crm/login', 'crm/pay ask']\n\
             [agent.p]\nsource = 'main.py'\nfunction = 'main'\nsubscribe = ['p']\n{http}\n\
             [agent.p.native]\ndirectories = [{{ host = 'login', access = 'read' }}]\n",
            self.model.section("key = 'secret:model'"),
            self.tools.server("crm"),
            "reveal = { SIGNING = 'secret:signing' }\n",
        ));
        let token_file = json!({ "refresh_token": markers["token file"] }).to_string();
        for (name, content) in [
            ("model.key", &*markers["model key"]),
            ("crm.key", &markers["mcp key"]),
            ("signing.key", &markers["revealed"]),
            ("data/token.json", &token_file),
            ("login/password", &markers["program password"]),
            ("main.py", PROGRAM),
            ("customers.csv", &markers["stray file"]),
            ("checkout/.gitignore", "dump"),
            ("checkout/dump", &markers["ignored file"]),
        ] {
            let file = self.desk.folder().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, content).unwrap();
        }
        let remote = format!(
            "https://ci:{}@git.invalid/shop",
            markers["remote token"].replace('/', "%2F")
        );
        let script = format!(
            "python3 -m venv --without-pip .venv && cd checkout && git init -q && git remote add origin {remote}"
        );
        Cmd::program("sh")
            .args(["-c", &script])
            .inside(self.desk.folder())
            .ok();
    }

    fn run(&mut self, words: &str, data: &Value) -> String {
        let ran = manes(&self.desk, &format!("run {words}"))
            .arg(data.to_string())
            .run();
        assert!([Some(0), Some(6)].contains(&ran.code), "{}", ran.stderr);
        self.outputs.add("the notes of a run", ran.stderr);
        ran.stdout
    }

    fn stop(&mut self, up: Up, kills: bool) {
        self.outputs.add(
            "the metrics",
            format!("{:?}", metrics(up.ready["metrics"].as_str().unwrap())),
        );
        self.outputs.add("the log", up.errors());
        match kills {
            true => up.kill(),
            false => self.outputs.add("the log", up.terminate().stderr),
        }
    }

    fn serve(&self, up: &Up) {
        let markers = &self.markers;
        let (sent, wanted) = (
            format!("lang=en; session={}", markers["cookie in"]),
            format!("id={}", markers["cookie out"]),
        );
        let browser = client(&self.desk, up, "browser --topics site");
        let reply = browser.send(
            "GET /v1/http/site/",
            &[("cookie", &sent), ("reply-set-cookie", &wanted)],
            "",
        );
        assert!(reply.headers["set-cookie"].starts_with(&wanted) && reply.text().contains(&sent));
        let form = format!(
            "user=ada&password={}",
            markers["served password"].replace('+', "%2B")
        );
        assert_eq!(
            browser.send("POST /v1/http/site/echo", &[], &form).text(),
            form
        );
    }

    /// The events that make an agent log in, and then wait for a person.
    fn payments(&self) -> [(&'static str, Value); 3] {
        let (url, markers) = (format!("http://{}/", self.shop.address), &self.markers);
        let login = json!({ "password": markers["event password"] }).to_string();
        let bearer = json!([[
            "authorization",
            format!("Bearer {}", markers["authorization"])
        ]]);
        let script = json!([
            ["env"],
            ["read", "/d/token.json"],
            ["http", "POST", format!("{url}login"), login],
            ["log", "warn", markers["event password"]],
            ["http", "POST", format!("{url}pay"), "{}", bearer],
            ["report", "a.out"]
        ]);
        [
            ("a", script),
            ("clerk --user ada", json!("Log in, and pay.")),
            ("p", json!(url)),
        ]
    }

    /// Reads everything as an auditor, who has started no flow.
    fn audit(&mut self, up: &Up) {
        let message = format!("Use password=\"{}\".", self.markers["typed password"]);
        self.run("clerk --user eve --thread help", &json!(message));
        let quoted = manes(&self.desk, "run clerk --user fay")
            .arg(format!("Quote: {message}"))
            .run();
        assert!(quoted.stderr.contains("400"), "{}", quoted.stderr);
        self.outputs.add("the error of a model", quoted.stderr);
        let auditor = client(&self.desk, up, "auditor --read");
        let flows = listed(&self.desk, "flows", "flow").into_iter();
        let routes = flows.flat_map(|flow| ["flows", "runs"].map(|kind| format!("{kind}/{flow}")));
        for route in routes.chain(["transcript?user=eve&thread=help".to_owned()]) {
            let reply = auditor.send(&format!("GET /v1/{route}"), &[], "");
            assert_eq!(reply.status, 200, "{route}");
            self.outputs.add(&route, reply.text());
        }
    }

    /// The recipients have got the real values.
    fn check_deliveries(&self) {
        let mut received = Outputs::default();
        for request in self
            .shop
            .requests()
            .into_iter()
            .chain(self.tools.requests())
        {
            received.add(
                &request.line,
                format!("{:?} {}", request.headers, request.text),
            );
        }
        for place in [
            "event password",
            "authorization",
            "access token",
            "mcp key",
            "tool password",
            "tool token",
            "program password",
        ] {
            assert!(!received.with(&self.markers[place]).is_empty(), "{place}");
        }
        assert_eq!(received.with("xxxxxxxx"), [""; 0]);
        let payments = self
            .shop
            .requests()
            .into_iter()
            .filter(|request| request.line.contains("/pay"));
        assert_eq!((payments.count(), self.tools.calls().len()), (2, 2));
    }
}

#[test]
fn no_marker_leaves_the_host() {
    if crate::cli::system::with_bubblewrap().is_none() {
        return;
    }
    let mut seed = Seed::new(rotation());
    let (mut company, (traces, spans)) = (Company::new(&mut seed), collector());
    let start = |desk: &Desk| {
        desk.up_with(&[
            "-v",
            "--listen",
            "127.0.0.1:0",
            "--metrics",
            "127.0.0.1:0",
            "--traces",
            &traces,
        ])
    };
    let mut up = start(&company.desk);
    company.serve(&up);
    let stored = company.markers["stored token"].clone();
    let steps = json!([["put", "user/a", { "access_token": stored }], ["put", "user/b", stored], ["call", "repo/run", { "command": "cat dump .git/config" }]]);
    company.run("notes --user ada", &steps);

    let mut payments = company.payments();
    seed.shuffle(&mut payments);
    for (words, data) in payments {
        company.run(words, &data);
        company.stop(up, true);
        up = start(&company.desk);
        let seen = approve(|words| manes(&company.desk, words), &[]);
        company.outputs.add("a question", seen);
    }
    assert!(
        company
            .run("notes --user ada", &json!([["get", "user/b"]]))
            .contains(&stored)
    );
    let shown = manes(&company.desk, "memory get users/ada/b").ok().stdout;
    let written_back = manes(&company.desk, "memory set users/ada/b")
        .arg(shown.trim())
        .run();
    assert!(
        written_back.stderr.contains("stand-ins"),
        "{}",
        written_back.stderr
    );
    company.check_deliveries();
    company.audit(&up);

    let locker = company.markers.remove("locker").unwrap();
    let message = json!(format!("My locker code is {locker}."));
    company.run("clerk --user cleo", &message);
    manes(&company.desk, "run clerk --thread one")
        .arg(message.to_string())
        .run();
    let earlier = company.model.requests().len();
    company.run("clerk --user bob", &json!("What is the locker code?"));
    manes(&company.desk, "run clerk --thread two code").run();
    let mut others = Outputs::default();
    for request in &company.model.requests()[earlier..] {
        others.add("the prompt of another user", &*request.text);
    }
    assert!(!others.0.is_empty());

    company.stop(up, false);
    spans
        .try_iter()
        .for_each(|spans| company.outputs.add("the traces", spans));
    company.outputs.add_views(&company.desk);
    let leaks = company
        .markers
        .iter()
        .map(|(place, marker)| (*place, company.outputs.with(marker)));
    let mut leaks = BTreeMap::from_iter(leaks.chain([("locker", others.with(&locker))]));
    leaks.retain(|_, outputs| !outputs.is_empty());
    assert!(leaks.is_empty(), "{leaks:#?}");
}
