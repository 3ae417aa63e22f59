//! People get the patch and the files, and see each command. git itself judges the patches.

use super::{Coder, printed};
use crate::cli::cmd::{Cmd, binary};
use crate::{dashboard, front_door};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_engine::content::pictures::Picture;
use manes_format::ids::Digest;
use serde_json::json;

const NAMES: &str =
    r#"'a b' 'end ' ' b' $'t\tab' $'new\nline' 'q"uote' 'back\slash' grüße $'\xff' ./-x $'\e[2J'"#;
const TEMPLATE: &str = r"
    seq 100 > long; printf 'a\r\nb\r\n' > crlf; printf 'a\rb\rc' > cr; printf 'gr\xfc\n' > latin; printf x > open
    head -c 300000 /dev/urandom > binary; printf '\0a' | tee gone.bin to-text > mode.bin; touch empty filled
    for name in closed gone emptied mode both file-folder file-link; do echo $name > $name; done
    for name in link link-file link-folder link-gone; do ln -s long $name; done
    for name in folder-file folder-link; do mkdir -p $name/deep; echo x > $name/deep/x; done
    for n in $(seq 40); do shuf -r -n $((n * 2)) -e a b c > random$n; done";
const CHANGES: &str = r"
    sed -i '1d; 20s/$/x/; 27d; 50a new' long; printf 'a\r\nc\r\n' > crlf; printf 'a\rx\rc' > cr; printf '\xe4\n' >> latin
    echo >> open; printf closed > closed; echo x | tee -a binary both filled > to-text; : > emptied; touch new-empty a.txt
    printf '\0' > new.bin; chmod +x mode both mode.bin; rm -r gone* empty file-* link* folder-*
    mkdir file-folder link-folder; echo y | tee file-folder/y link-folder/y link-file > folder-file
    ln -s $'\xfe' link; ln -s cr file-link; ln -s file-folder folder-link; { seq 3000; printf '\0'; } > late-nul
    for n in $(seq 40); do sed -i $n'd; 1~17s/a/b/; 9~23a c' random$n; done";
/// Prints all that a patch has to reproduce.
const LISTING: &str = r"{ find . -printf '%p %y %l\n'; find . -type f -perm -100; find . -type f -exec sha1sum {} +; } | LC_ALL=C sort | cat -v | sha1sum";

/// Runs a script beside the manifest, with `manes` as `$M`.
#[track_caller]
pub(super) fn outside(coder: &Coder, script: &str) -> String {
    let desk = &coder.desk;
    let shell = Cmd::program("bash")
        .args(["-eo", "pipefail", "-c", script])
        .inside(desk.folder());
    let shell = shell
        .env("M", binary("manes"))
        .env("MANES_HOME", desk.home())
        .env("MANES_LEDGER", desk.ledger());
    shell
        .env("GIT_CEILING_DIRECTORIES", desk.folder())
        .ok()
        .stdout
        .trim()
        .to_owned()
}

#[track_caller]
pub(super) fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text:.4000}");
    }
}

#[test]
fn git_reproduces_every_kind_of_change() {
    let Some(coder) = Coder::new("") else { return };
    outside(
        &coder,
        &format!(
            "cd checkout; {TEMPLATE}\nmkdir modes; for name in {NAMES}; do echo a | tee \"$name\" > \"modes/$name\"; done"
        ),
    );
    let command = format!(
        "set -e; {CHANGES}\nmkdir new; for name in {NAMES}; do echo b >> \"$name\"; touch \"new/$name\"; chmod +x \"modes/$name\"; done; {LISTING}"
    );
    let (flow, results) = coder.turn("", json!([command]));
    std::fs::remove_file(coder.desk.manifest()).unwrap();
    let view = coder.manes(&format!("workspace diff {flow}")).json();
    assert_eq!(view["left_out"], json!([]));
    coder.write("json.patch", view["patch"].as_str().unwrap());
    for script in [
        format!("cp -a checkout one; cd one; $M workspace diff {flow} | git apply"),
        "cp -a checkout two; cd two; git init -q; git add .; git apply --index ../json.patch; rm -rf .git".to_owned(),
        format!("mkdir three; cd three; $M workspace export {flow} . >&2"),
    ] {
        assert_eq!(outside(&coder, &format!("{script}; {LISTING}")), printed(&results[0]), "{script}");
    }
}

#[test]
fn a_patch_names_what_it_leaves_out() {
    let Some(coder) = Coder::new("skip = ['!old.log']") else {
        return;
    };
    coder.write("checkout/.gitignore", "*.log\n/build/\n*.{a,b}\n");
    coder.write("checkout/old.log", "");
    let command = "mkdir -p .git .GIT build sub/build void; echo '!kept.log' | tee build/.gitignore > sub/.gitignore; chmod 600 a.txt
        echo text | tee .git/config .GIT/x old.log new.log build/kept.log sub/kept.log sub/build/x x.a /tmp/x";
    let (flow, results) = coder.turn(
        "",
        json!([command, ["diff", {}], ["diff", { "path": "build" }]]),
    );
    let notes = [
        "itself: .GIT, .git",
        "ignores: build, new.log",
        "removed: void",
        "express: a.txt",
    ];
    let diff = || coder.manes(&format!("workspace diff {flow}"));
    has(&diff().ok().stderr, &notes);
    has(&results[1], &notes);
    has(
        &results[2],
        &["+++ b/build/kept.log", "whole patch leaves out build/"],
    );
    let view = diff().json();
    let paths = view["files"]
        .as_array()
        .unwrap()
        .iter()
        .map(|file| file["path"].as_str().unwrap());
    assert_eq!(
        Vec::from_iter(paths),
        [
            "old.log",
            "sub/.gitignore",
            "sub/build/x",
            "sub/kept.log",
            "x.a"
        ]
    );
}

#[test]
fn a_model_gets_a_patch_of_limited_size() {
    let Some(coder) = Coder::new("") else { return };
    let diff = |path: &str| json!(["diff", { "path": path }]);
    coder.expect(
        "",
        &[
            (diff("."), "Nothing has changed"),
            (
                json!(r"seq 20000 | tee b > c; printf '\0' > d; echo last > e; truncate -s 9M f"),
                "exit code 0",
            ),
            (
                diff("/workspace/d"),
                "Binary files /dev/null and b/d differ",
            ),
            (diff("./x/../f"), "Large files"),
            (diff("a.txt"), "Nothing has changed in /workspace/a.txt"),
            (diff("a"), "no recorded file"),
            (diff("../tmp"), "is not in /workspace"),
            (diff(""), "+last"),
        ],
    );
    let whole = coder.results().pop().unwrap();
    has(
        whole.lines().last().unwrap(),
        &["changes in b, c; ", " more bytes were cut]"],
    );
    assert_eq!(whole.len() >> 10, 64);
}

#[test]
fn each_moment_can_be_read_until_it_is_erased() {
    let Some(coder) = Coder::new("") else { return };
    let thread = "--user ada --thread t";
    let (early, _) = coder.turn(thread, json!([]));
    coder
        .manes(&format!("workspace diff {early}"))
        .refuses(2, &["no workspace"]);
    let (flow, _) = coder.turn(thread, json!(["echo two > a.txt", "echo three > a.txt"]));
    coder.sh(thread, "echo four > a.txt");
    let (activation, calls) = coder.calls(&flow);
    let diff = |words: &str| coder.manes(&format!("workspace diff {words}"));
    for id in [&flow, &activation] {
        has(&diff(id).ok().stdout, &["@@ -1 +1 @@\n-one\n+three\n"]);
        has(
            &diff(&format!("{id} --call {}", calls[0])).ok().stdout,
            &["+two"],
        );
    }
    let before = calls[0] - 1;
    assert_eq!(
        outside(
            &coder,
            &format!("$M workspace export {flow} a/b --call {before} >&2; cat a/b/*")
        ),
        "one"
    );
    has(&diff(&early).ok().stderr, &["nothing has changed"]);
    diff(&format!("{flow} --call 999")).refuses(2, &["call 999"]);
    diff(&format!("{flow} --name other")).refuses(2, &["only: repo"]);
    coder.manes("forget ada --yes").ok();
    diff(&flow).refuses(2, &["erased"]);
}

#[test]
fn an_export_stays_in_its_folder_and_warns() {
    let Some(coder) = Coder::new("") else { return };
    coder.write("checkout/sub/a.txt", "inner");
    let command = "rm -r sub; ln -s ../checkout sub; ln -s a.txt near; mkdir -p .git/hooks; touch .git/config .git/hooks/{pre-commit,x.sample}; seq 9999 > z";
    let (flow, _) = coder.turn("", json!([command]));
    let export = |folder: &str| {
        coder
            .manes(&format!("workspace export {flow}"))
            .arg(coder.desk.folder().join(folder))
    };
    has(
        &export("out").ok().stderr,
        &[
            ": .git/config, .git/hooks/pre-commit\n",
            "out of the folder: sub\n",
        ],
    );
    assert_eq!(export("json").json()["files"], 7);
    for used in ["out", "out/sub", "out/a.txt"] {
        export(used).refuses(2, &["empty folder"]);
    }
    assert_eq!(outside(&coder, "cat checkout/a.txt"), "one");
    has(
        &outside(
            &coder,
            &format!("(trap '' XFSZ; ulimit -f 8; $M workspace export {flow} half) || ls half"),
        ),
        &["INCOMPLETE"],
    );
}

#[test]
fn git_uses_no_setting_or_hook_that_a_command_has_written() {
    let Some(coder) = Coder::new("") else { return };
    coder.write("checkout/.git/config", "[user]\n\tname = mine\n");
    let command = "cd .git; mkdir -p hooks refs/heads; echo theirs | tee -a config hooks/pre-commit refs/heads/config; \
                   echo decoy > config.from-workspace; cd ..; mkdir sub; echo 'gitdir: ../x' > sub/.git";
    let (flow, _) = coder.turn("", json!([command]));
    let out = coder.desk.folder().join("out");
    coder
        .manes(&format!("workspace export {flow}"))
        .arg(&out)
        .ok();
    for (file, content) in [
        (".git/config", Some("[user]\n\tname = mine\n")),
        (
            ".git/config.from-workspace.from-workspace",
            Some("[user]\n\tname = mine\ntheirs\n"),
        ),
        (".git/hooks/pre-commit", None),
        (".git/hooks/pre-commit.from-workspace", Some("theirs\n")),
        (".git/refs/heads/config", Some("theirs\n")),
        ("sub/.git", None),
    ] {
        let found = std::fs::read_to_string(out.join(file)).ok();
        assert_eq!(found.as_deref(), content, "{file}");
    }
}

#[test]
fn commands_and_changes_are_shown_as_text() {
    let Some(coder) = Coder::new("") else { return };
    let up = coder.up();
    let (flow, _) = coder.turn(
        "",
        json!([
            "echo two >> a.txt; seq 30",
            r"printf '<img src=x>\e[2J\n' | tee b; printf '\0' > c; exit 3"
        ]),
    );
    let shown = coder.manes(&format!("flow {flow}")).ok().stdout;
    has(
        &shown,
        &[
            "$ echo two",
            "20 more lines",
            "| 30",
            "changed a.txt",
            "exit code 3",
            "added b",
        ],
    );
    has(
        &coder.manes(&format!("flow {flow} --calls")).ok().stdout,
        &["| 15"],
    );
    // On a slow machine, standard error would draw a spinner on the same terminal.
    let terminal = outside(
        &coder,
        &format!(
            "NO_COLOR=1 python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' sh -c '$M workspace diff {flow} 2>/dev/null'"
        ),
    );
    has(&terminal, &[r"+<img src=x>\u{1b}[2J"]);

    let Some(mut browser) = dashboard::open(&up) else {
        return;
    };
    browser.until("document.querySelector('.calls .write')");
    browser.js("[...document.querySelectorAll('.calls button')].findLast(call => call.querySelector('.fn').textContent === 'repo/run').click()");
    has(
        &browser.text(".calls .arg .bad"),
        &["printf", "exit code 3"],
    );
    browser.click("Show the patch of this call");
    browser.click("Patch");
    browser.until("document.querySelectorAll('manes-patch pre').length === 2");
    has(&browser.text(".moment"), &["exit code 3", "added b"]);
    assert_eq!(browser.text(".moment .added"), "+<img src=x>⟨U+001B⟩[2J");
    has(&browser.text("#lower"), &["+two", "+<img"]);
    assert_eq!(browser.text(".moment .output"), "<img src=x>");
    has(
        &browser.text("#lower .files"),
        &["changed a.txt", "added c"],
    );
    browser.js("URL.createObjectURL = (file) => { file.text().then((text) => { window.saved = text; }); return '#'; }; HTMLAnchorElement.prototype.click = () => {}; 0");
    browser.click("Download the patch");
    browser.until("window.saved");
    let whole = coder.manes(&format!("workspace diff {flow}")).json();
    assert_eq!(browser.js("window.saved"), whole["patch"]);
    has(whole["patch"].as_str().unwrap(), &["GIT binary patch"]);
    dashboard::check_console(&mut browser);
    dashboard::check_accessibility(&mut browser, "patches");
}

#[test]
fn tools_and_rules_are_checked_without_a_host() {
    let Some(coder) = Coder::new("") else { return };
    has(
        &coder.manes("tools").ok().stdout,
        &["repo/run", "repo/attach"],
    );
    has(
        &coder.manes("doctor").ok().stdout,
        &["repo has run a command"],
    );
    coder.edit_manifest("repo/*", "repo/rum");
    coder.edit_manifest("template =", "read = [\"checkout\"]\ntemplate =");
    has(
        &coder.manes("doctor").exits(1).stdout,
        &[
            "rum",
            "repo cannot run commands",
            "name only the other folders",
        ],
    );
}

#[test]
fn attachments_of_any_type_arrive_without_using_up_a_budget() {
    let Some(coder) = Coder::new("") else { return };
    coder.edit_manifest("tools =", "budget = [\"30000 tokens per flow\"]\ntools =");
    let (up, _) = front_door::start(&coder.desk);
    let ada = front_door::client(&coder.desk, &up, "page --chat --topics coder --users ada");
    for (name, media_type, content, shown) in [
        (
            "short.csv",
            "text/csv",
            b"city,Troms\xf8".to_vec(),
            "city,Troms",
        ),
        ("__init__.py", "text/plain", Vec::new(), "</attachment>"),
        ("none.pdf", "application/pdf", Vec::new(), "attachment"),
        (
            "long.csv",
            "text/csv",
            b"Oslo,1\n".repeat(100_000),
            "only the beginning",
        ),
        (
            "all.zip",
            "application/zip",
            b"PK\0\xff".repeat(250_000),
            "1000000 bytes",
        ),
        (
            "sales.xlsx",
            "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
            b"PK\0\0".to_vec(),
            "your tool for attachments",
        ),
    ] {
        let file = Picture::new(media_type, STANDARD.encode(&content));
        let plan = coder.plan(json!([["attach", { "attachment": file.reference(), "path": "in/file" }], "sha256sum in/file"]));
        let part = json!({ "filename": name, "file_data": format!("data:{media_type};base64,{}", file.data) });
        let message = json!({ "role": "user", "content": [{ "type": "text", "text": plan }, { "type": "file", "file": part }] });
        ada.post(
            "/v1/chat/completions",
            &json!({ "model": "coder", "messages": [message] }),
        )
        .json(200);
        let request = coder.model.requests().pop().unwrap().text;
        has(
            &request,
            &[
                &format!("{name} {}", file.reference()),
                shown,
                &Digest::of(&content).to_string(),
            ],
        );
        assert!(!request.contains("base64"));
    }
}

#[test]
fn a_patch_spares_the_files_that_git_could_not_restore() {
    let Some(coder) = Coder::new("skip = ['!o*.db']") else {
        return;
    };
    let prepare = "cd checkout; echo '*.db' > .gitignore; echo x | tee own.db other.db tracked.db; git init -q; git add -f . ':!o*'";
    crate::cli::cmd::Cmd::program("sh")
        .args(["-ec", prepare])
        .inside(coder.desk.folder())
        .ok();
    let (flow, _) = coder.turn(
        "",
        json!(["git status; rm own.db; echo y | tee other.db tracked.db"]),
    );
    let diff = coder.manes(&format!("workspace diff {flow}")).ok();
    assert_eq!(
        diff.stderr,
        "the patch leaves out changes in ignored files, which git could not restore: other.db, own.db\n"
    );
    assert!(
        diff.stdout.starts_with("diff --git a/tracked.db"),
        "{}",
        diff.stdout
    );
}
