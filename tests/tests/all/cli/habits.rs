//! What people do out of habit: subfolders, `.env`, Ctrl-C, and files from Windows.

use super::cmd::{Cmd, until};
use super::desk::Desk;
use crate::models::mock::{Mock, Reply, ask, clerk};
use crate::users::{listed, manes};
use crate::waiting::{Counter, dead_letters, submit};
use serde_json::json;
use std::fs;

const SCRIPTED: &str =
    "[role.clerk]\nprompt = 'Help.'\n[model.default]\nuses = 'script:model.toml'\n";

#[test]
fn files_from_windows_give_the_same_result_also_in_a_subfolder() {
    let forms: [fn(String) -> Vec<u8>; 4] = [
        |text| format!("\u{feff}{text}").into_bytes(),
        |text| {
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect()
        },
        |text| {
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_be_bytes)
                .collect()
        },
        |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ];
    let desk = Desk::new("");
    fs::create_dir(desk.folder().join("cases")).unwrap();
    let below = |words: &str| {
        Cmd::bare(&desk)
            .inside(desk.folder().join("cases"))
            .args(words.split(' '))
    };
    let mut case = None;
    for form in forms {
        let save = |name: &str, text: &str| {
            fs::write(desk.folder().join(name), form(text.replace('\n', "\r\n"))).unwrap()
        };
        save(
            "manes.toml",
            &format!(
                "ledger = 'own'\n{SCRIPTED}[openapi.shop]\nspec = 'shop.yaml'\nurl = 'https://shop.invalid'\n"
            ),
        );
        save(
            "shop.yaml",
            "openapi: 3.1.0\npaths:\n  /orders:\n    get:\n      operationId: orders\n      summary: Größe\n",
        );
        save(
            "model.toml",
            "[[reply]]\nwhen = \"Grüß\\ndich\"\ntext = '''Olá\n🙂'''\n",
        );
        save("event.txt", "Grüß\ndich");
        let ran = below("run clerk @../event.txt").json();
        assert_eq!(ran["results"][0]["data"], "Olá\n🙂");
        assert!(below("tools").json().to_string().contains("Größe"));
        let text = case.get_or_insert_with(|| {
            below(&format!("test --from {}", ran["flow"].as_str().unwrap())).ok();
            fs::read_to_string(
                fs::read_dir(desk.folder().join("cases"))
                    .unwrap()
                    .next()
                    .unwrap()
                    .unwrap()
                    .path(),
            )
            .unwrap()
        });
        save("cases/saved.toml", text);
        assert!(below("test").ok().stdout.contains("2 passed"));
    }
    assert!(desk.folder().join("own").exists());
}

#[test]
fn mistakes_get_their_cure() {
    let desk = Desk::new(SCRIPTED);
    let save = |name: &str, bytes: &[u8]| fs::write(desk.folder().join(name), bytes).unwrap();
    save("model.toml", b"[[reply]]\nwhen = '*'\n");
    assert!(
        ask(&desk, "Hi")
            .exits(3)
            .stderr
            .contains("reply 1 has no `text`")
    );
    save("model.toml", b"[[reply]]\ntext = 'Hi'\n");
    save("q.json", b"// Ada\n{}");
    assert!(ask(&desk, "q.json").ok().stderr.contains("write @q.json"));
    ask(&desk, "@q.json").refuses(2, &["a comment"]);
    ask(&desk, "@/dev/zero").refuses(2, &["too large"]);
    assert!(manes(&desk, "serve").exits(2).stderr.contains("'up'"));
    desk.write_manifest(&format!("{SCRIPTED}results = ['a']"));
    ask(&desk, "Hi").refuses(2, &["move it to the top"]);
    save("manes.toml", b"\n# M\xfcnster");
    ask(&desk, "Hi").refuses(2, &["line 2 is not UTF-8", "save the file as UTF-8"]);
}

#[test]
fn a_secret_comes_from_the_environment_or_else_from_dotenv() {
    let model = Mock::new(|_| Reply::say("Hello"));
    let desk = clerk(&[&model.section("key = 'secret:key'\n[secret.key]\nenv = 'SHOP_KEY'")]);
    fs::write(desk.folder().join(".env"), "SHOP_KEY='canary").unwrap();
    assert!(
        !ask(&desk, "Hi")
            .refuses(1, &["no valid line SHOP_KEY"])
            .stderr
            .contains("canary")
    );
    fs::write(
        desk.folder().join(".env"),
        "\u{feff}# keys\r\nnot an entry\r\nSHOP=Bob's\r\nexport SHOP_KEY='from-the-$file' # new\r\n",
    )
    .unwrap();
    ask(&desk, "Hi").ok();
    ask(&desk, "Hi").env("SHOP_KEY", "from-the-shell").ok();
    let keys: Vec<_> = model
        .requests()
        .iter()
        .map(|request| request.headers["authorization"].clone())
        .collect();
    assert_eq!(keys, ["Bearer from-the-$file", "Bearer from-the-shell"]);
}

#[test]
fn dotenv_local_overrides_dotenv() {
    let model = Mock::new(|_| Reply::say("Hello"));
    let desk = clerk(&[&model.section("key = 'secret:key'\n[secret.key]\nenv = 'SHOP_KEY'")]);
    fs::write(desk.folder().join(".env"), "SHOP_KEY=canary-shared").unwrap();
    for (local, sent) in [
        ("OTHER=1", "Bearer canary-shared"),
        ("SHOP_KEY=canary-own", "Bearer canary-own"),
    ] {
        fs::write(desk.folder().join(".env.local"), local).unwrap();
        let errors = ask(&desk, "Hi").ok().stderr;
        assert_eq!(
            errors.contains("overrides"),
            sent.ends_with("own"),
            "{errors}"
        );
        assert!(!errors.contains("canary"), "{errors}");
        assert_eq!(
            model.requests().pop().unwrap().headers["authorization"],
            sent
        );
    }
}

#[test]
fn a_credential_in_dotenv_is_not_cut_silently() {
    let model = Mock::new(|_| Reply::say("Hello"));
    let desk = clerk(&[&model.section("key = 'secret:key'\n[secret.key]\nenv = 'SHOP_KEY'")]);
    let write = |value| {
        fs::write(
            desk.folder().join(".env"),
            format!("OTHER=$unset\nSHOP_KEY={value}"),
        )
        .unwrap()
    };
    write("canary$canary");
    let refused = ask(&desk, "Hi").refuses(1, &["SHOP_KEY in line 2 of .env", "single quotes"]);
    assert!(!refused.stderr.contains("canary") && model.requests().is_empty());
    write("canary #canary");
    let warned = ask(&desk, "Hi").ok().stderr;
    assert!(
        warned.contains("ends at a `#`") && !warned.contains("canary"),
        "{warned}"
    );
}

#[test]
fn a_program_gets_its_variables_from_dotenv_whole_or_is_refused() {
    let desk = clerk(&[
        "[agent.bot]\nsource = 'bot.py'\nfunction = 'main'\nsubscribe = ['ask']\nenv = ['SHOP']\nenv_file = '.env'",
    ]);
    fs::write(desk.folder().join("bot.py"), "def main(text): return text").unwrap();
    let show = |lines: &str| {
        fs::write(desk.folder().join(".env"), format!("OTHER=$unset\n{lines}")).unwrap();
        Cmd::manes(&desk).args(["grants", "show", "bot"])
    };
    for lines in [
        "SHOP=canary$prod",
        "SHOP=canary\nSHOP=a b",
        "SHOP=canary b",
        r#"SHOP="{"canary":1}""#,
    ] {
        let refused = show(lines).refuses(2, &["SHOP in line", "quotes"]);
        assert!(!refused.stderr.contains("canary"), "{}", refused.stderr);
    }
    show("SHOP='canary$prod'").ok();
}

#[test]
fn an_empty_event_and_invisible_characters_are_named() {
    let desk = clerk(&["[model.default]\nuses = 'script'"]);
    let file = desk.folder().join("event.json");
    for (text, message) in [
        ("\n", "is empty"),
        ("{\"a\":\u{a0}1}", "no-break space"),
        ("{\"a\":\"b\tc\"}", "a tab"),
    ] {
        fs::write(&file, text).unwrap();
        ask(&desk, &format!("@{}", file.display())).refuses(2, &[message]);
    }
    desk.write_manifest("[role.clerk]\nprompt\u{a0}= 'Help.'");
    ask(&desk, "Hi").refuses(2, &["no-break space"]);
}

#[test]
fn an_interrupted_flow_is_named_when_it_is_left_and_when_it_continues() {
    let model = Mock::new(|request| match request.number {
        0 => Reply {
            hangs: true,
            ..Reply::break_off("")
        },
        _ => Reply::say("Hello"),
    });
    let desk = clerk(&[&model.section("")]);
    let run = ask(&desk, "Refund")
        .after_script("exec env --default-signal=INT \"$0\" \"$@\"")
        .start();
    until("the request", || model.requests().pop());
    let flow = listed(&desk, "flows", "flow").remove(0);
    run.signal("INT");
    let ran = run.end("an interrupted run");
    assert!(
        ran.code.is_none() && ran.stderr.contains(&format!("cancel {}", &flow[..8])),
        "{}",
        ran.stderr
    );
    assert!(
        ask(&desk, "Hi")
            .ok()
            .stderr
            .contains(&format!("continuing the open flow {}", &flow[..8]))
    );
    manes(&desk, "emit clerk later").ok();
    assert!(
        desk.up()
            .terminate()
            .stderr
            .contains("continuing the open flow")
    );
}

#[test]
fn the_data_of_an_event_can_be_an_object() {
    let model = Mock::new(|_| Reply::say("Hello"));
    let desk = clerk(&[&model.section("")]);
    let up = desk.up();
    submit(
        &up.control,
        &json!({ "topic": "clerk", "data": { "order": "A7" } }),
    );
    assert_eq!(dead_letters(&desk), 0);
    assert!(model.requests()[0].text.contains("A7"));
}

#[test]
fn a_shielded_run_ignores_ctrl_c() {
    let release = Counter::default();
    let held = release.clone();
    let model = Mock::new(move |_| Reply::say_slowly(["Hel", "lo"], &held, 1));
    let desk = clerk(&[&model.section("")]);
    let run = ask(&desk, "Hi").after_script("trap '' INT").start();
    until("the request", || model.requests().pop());
    run.signal("INT");
    release.add();
    assert_eq!(run.end("a shielded run").code, Some(0));
}
