//! Skills.
//!
//! Goal: a role gets its own skills and nothing else, and no skill is dropped silently. Method: a mock model makes the call that a
//! test chooses, and answers with its result.

use crate::cli::desk::Desk;
use crate::models::mock::{Mock, ask, clerk};
use crate::tools::{call, caller, replay_without};
use crate::users::{listed, manes};
use serde_json::json;
use std::fs;
use std::os::unix::fs::symlink;

const TOOL: &str = "clerk-skills/read";
const FILE: &str = "shelf/skills/refunds/SKILL.md";
const REFUNDS: &str =
    "---\nname: refunds\ndescription: Pays back.\nallowed-tools: repo/run\n---\nWait a week.\n";

/// `more` continues the section of the role.
fn desk(model: &Mock, more: &str) -> Desk {
    let desk = clerk(&[
        "skills = ['shelf/skills']",
        more,
        &model.section("price = { input = 1, output = 1 }\nmax_tokens = 50"),
    ]);
    save(&desk, FILE, REFUNDS);
    desk
}

fn save(desk: &Desk, file: &str, content: impl AsRef<[u8]>) {
    let path = desk.folder().join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

fn read(desk: &Desk, file: &str) -> String {
    call(desk, TOOL, &json!({ "skill": "refunds", "file": file }))
}

#[track_caller]
fn contains(text: &str, parts: &[&str]) {
    assert!(
        parts.iter().all(|part| text.contains(part)),
        "{parts:?} in {text}"
    );
}

#[test]
fn a_role_sees_descriptions_and_reads_only_text_inside_of_a_skill() {
    let model = caller();
    let desk = desk(&model, "");
    let skill = desk.folder().join("shelf/skills/refunds");
    for (file, text) in [
        ("notes/eu.md", "Two weeks."),
        (".env", "canary"),
        ("../secret", "canary"),
        ("logo", "\0\0\0"),
        ("huge", &"x".repeat(300_000)),
    ] {
        save(&desk, &format!("shelf/skills/refunds/{file}"), text);
    }
    for (link, target) in [
        ("near", "notes/eu.md"),
        ("far", "../secret"),
        ("up", ".."),
        ("env", ".env"),
    ] {
        symlink(target, skill.join(link)).unwrap();
    }
    let up = desk.up();
    contains(
        &call(&desk, TOOL, &json!({ "skill": "refunds" })),
        &["Wait a week.", "scripts cannot run", "- notes/eu.md"],
    );
    contains(&model.requests()[0].text, &["refunds: Pays back."]);
    assert!(!model.requests()[0].text.contains("Wait a week."));
    for (file, answer) in [
        ("./notes/eu.md", "Two weeks."),
        ("near", "Two weeks."),
        ("far", "outside"),
        ("up/secret", "outside"),
        ("../secret", "must begin in"),
        (
            skill.with_file_name("secret").to_str().unwrap(),
            "must begin in",
        ),
        (".env", "hidden"),
        ("env", "hidden"),
        ("notes", "not a regular file"),
        ("logo", "not text"),
        ("huge", "larger than"),
        ("absent", "No such file"),
    ] {
        contains(&read(&desk, file), &[answer]);
    }
    up.terminate();
    replay_without(&desk, "canary");
}

#[test]
fn headers_are_read_as_people_write_them() {
    let desk = desk(&caller(), "");
    for (header, line, warning) in [
        (
            "refunds\ndescription: >\n  Pays\n  back.",
            "refunds: Pays back.",
            "",
        ),
        (
            "refunds\ndescription: |\n  Pays\n  ---\n  back.",
            "refunds: Pays --- back.",
            "",
        ),
        (
            "'refunds'\ndescription: Use when: asked,\n  or: told",
            "refunds: Use when: asked, or: told",
            "",
        ),
        (
            "refunds\nhint: [a] [b]\ndescription: >-\n  a: b",
            "refunds: a: b",
            "",
        ),
        (
            "refunds\ndescription: For order #1",
            "refunds: For order",
            "begins a comment",
        ),
        ("2048\ndescription: x", "2048: x", "differs from"),
        ("Pay Back\ndescription: x", "Pay Back: x", "lowercase"),
    ] {
        save(
            &desk,
            FILE,
            format!("\u{feff}---\nname: {header}\n---").replace('\n', "\r\n"),
        );
        let ran = manes(&desk, "tools --json").ok();
        assert!(
            ran.json()[0]["description"]
                .as_str()
                .unwrap()
                .ends_with(line),
            "{}",
            ran.stdout
        );
        contains(&ran.stderr, &[warning]);
        assert_eq!(ran.stderr.contains("SKILL.md"), !warning.is_empty());
    }
}

#[test]
fn no_skill_is_dropped_silently() {
    let desk = desk(&caller(), "");
    save(&desk, "shelf/skills/other/README.md", "");
    contains(&manes(&desk, "tools").ok().stderr, &["other\" is left out"]);
    for (text, why) in [
        ("", "must begin with"),
        ("---\nname: other\ndescription: x", "must begin with"),
        ("---\nname: other\n---", "no `description`"),
        ("---\ndescription: x\n---", "no `name`"),
        ("---\nname: other\ndescription: [x]\n---", "line 3"),
        (
            "---\nname: other\ndescription: x\nand y\n---",
            "not valid YAML",
        ),
        (REFUNDS, "both named"),
    ] {
        save(&desk, "shelf/skills/other/SKILL.md", text);
        contains(
            &manes(&desk, "tools").exits(1).stderr,
            &["skills/other", why],
        );
    }
    ask(&desk, "x").refuses(1, &["both named"]);
    let other = desk.folder().join("shelf/skills/other");
    fs::rename(&other, desk.folder().join("away")).unwrap();
    symlink("../../away", other).unwrap();
    ask(&desk, "x").refuses(1, &["is a link"]);
}

#[test]
fn the_rules_for_granted_folders_apply() {
    let model = caller();
    for (lines, why) in [
        ("skills = ['absent']", "does not exist"),
        ("skills = ['link']", "symbolic link"),
        ("skills = ['.']", "a folder of their own"),
        ("skills = ['shelf']", "nor a folder directly in it"),
        (
            "skills = ['shelf/skills']\n[secret.key]\nfile = 'shelf/skills/refunds/key'",
            "a secret",
        ),
        (
            "skills = ['shelf/skills']\n[documents.clerk-skills]\ndirectory = 'shelf'",
            "another section",
        ),
    ] {
        let desk = clerk(&[lines, &model.section("")]);
        save(&desk, FILE, REFUNDS);
        symlink("shelf/skills", desk.folder().join("link")).unwrap();
        let ran = ask(&desk, "x").run();
        assert!(matches!(ran.code, Some(1 | 2)), "{}", ran.stderr);
        contains(&ran.stderr, &[why]);
    }
}

#[test]
fn a_wildcard_reaches_a_server_named_skills_but_not_the_skills_of_another_role() {
    let model = caller();
    let desk = desk(
        &model,
        "tools = ['*']\n[role.boss]\nprompt = 'Lead.'\nskills = ['pay']\n[documents.skills]\ndirectory = 'shelf'",
    );
    desk.write_manifest(&format!(
        "strict_rules = true\n{}",
        fs::read_to_string(desk.manifest()).unwrap()
    ));
    save(
        &desk,
        "pay/SKILL.md",
        "---\nname: pay\ndescription: canary\n---",
    );
    ask(&desk, r#"boss-skills/read {"skill": "pay"}"#).exits(3);
    let shown = manes(&desk, "grants show clerk").ok().stdout;
    assert!(shown.contains(TOOL) && !shown.contains("boss"), "{shown}");
    contains(
        &model.requests()[0].text,
        &["\"skills__search", "clerk-skills__read"],
    );
    replay_without(&desk, "canary");
}

#[test]
fn a_written_rule_keeps_its_conditions() {
    let model = caller();
    let desk = desk(
        &model,
        "tools = ['clerk-skills/read if file = \"SKILL.md\"']",
    );
    contains(&read(&desk, "SKILL.md"), &["Wait a week."]);
    contains(&read(&desk, "other"), &["denied"]);
}

#[test]
fn an_edited_skill_shows_in_an_evaluation_and_in_a_running_host() {
    let model = caller();
    let desk = desk(&model, "");
    let _up = desk.up();
    read(&desk, "SKILL.md");
    let eval = || manes(&desk, "eval --since 1h --json").run().json();
    assert_eq!(eval()["same"], 1);
    save(&desk, FILE, REFUNDS.replace("week", "day"));
    assert_eq!(eval()["answered"], 1);
    contains(&read(&desk, "SKILL.md"), &["Wait a day."]);
    save(
        &desk,
        "shelf/skills/new/SKILL.md",
        REFUNDS.replace("refunds", "new"),
    );
    manes(&desk, "apply").ok();
    contains(
        &call(&desk, TOOL, &json!({ "skill": "new" })),
        &["Wait a week."],
    );
}

#[test]
fn a_suggested_manifest_keeps_the_skills() {
    let model = caller();
    let desk = desk(&model, "");
    let before = read(&desk, "SKILL.md");
    let suggested = manes(&desk, "grants suggest")
        .arg(&listed(&desk, "flows", "flow")[0])
        .ok()
        .stdout;
    assert!(!suggested.contains("[mcp."), "{suggested}");
    desk.write_manifest(&suggested);
    assert_eq!(read(&desk, "SKILL.md"), before);
}

#[test]
fn a_script_runs_in_a_workspace_also_if_the_template_contains_it() {
    if crate::cli::system::with_bubblewrap().is_none() {
        return;
    }
    let model = caller();
    for (template, in_copy) in [("", "true"), ("template = 'shelf'", "rm -r skills")] {
        let boss = "[role.boss]\nprompt = 'Lead.'\nskills = ['pay']\ntools = ['repo/diff']";
        let desk = desk(
            &model,
            &format!("tools = ['repo/*']\n{boss}\n[workspace.repo]\n{template}"),
        );
        save(&desk, "pay/SKILL.md", REFUNDS.replace("refunds", "pay"));
        save(
            &desk,
            "shelf/skills/refunds/scripts/sum.sh",
            "echo sum=$((40 + 2))",
        );
        let instructions = read(&desk, "SKILL.md");
        let path = instructions.split('"').nth(1).unwrap();
        let command =
            format!("{in_copy} && cd {path} && sh scripts/sum.sh; touch new; ls ../../../pay");
        contains(
            &call(&desk, "repo/run", &json!({ "command": command })),
            &["sum=42", "Read-only", "No such file"],
        );
    }
}

#[test]
fn allowed_tools_grants_nothing() {
    if crate::cli::system::with_bubblewrap().is_none() {
        return;
    }
    let model = caller();
    let desk = desk(&model, "[workspace.repo]");
    contains(&read(&desk, "SKILL.md"), &["scripts cannot run"]);
    assert!(!model.requests()[1].text.contains("repo__run"));
}
