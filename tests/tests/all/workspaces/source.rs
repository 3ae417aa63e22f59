//! A workspace agrees with bash and git about what has happened, and about what is source.

use super::Coder;
use super::results::{has, outside};
use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::repository;
use manes_tests::seed::rotation;
use serde_json::json;

fn compare_with_bash(first: u64, seeds: u64) {
    let Some(coder) = Coder::new("") else { return };
    let script = repository().join("tests/workspace/differential.py");
    let played = Cmd::program("python3")
        .arg(script)
        .arg(binary("manes"))
        .env("MANES_HOME", coder.desk.home());
    let played = played.args([first.to_string(), seeds.to_string()]).ok();
    assert_eq!(played.stdout.matches(": equal").count() as u64, seeds);
}

#[test]
fn generated_work_ends_as_in_plain_bash() {
    compare_with_bash(rotation(), 3);
}

#[test]
fn a_file_that_a_split_index_has_dropped_is_not_source() {
    compare_with_bash(4_803_503, 1);
}

#[test]
fn thirty_seeds_of_work_end_as_in_plain_bash() {
    compare_with_bash(rotation(), 30);
}

#[test]
fn a_moved_file_stays_in_the_patch_and_any_other_in_skip_is_named() {
    let Some(coder) = Coder::new("skip = ['build']") else {
        return;
    };
    outside(
        &coder,
        "cd checkout; mkdir build make; echo lib > .gitignore; echo x | tee build/old make/steps b c d e > f; git init -q; git add .",
    );
    coder.turn("--thread t", json!([
        "git checkout build; mkdir __pycache__ lib; touch __pycache__/a build/new; git add -A",
        "mv make build/make && sed -i s/x/y/ build/make/steps && touch build/make/output",
        "mv b build && sed -i s/x/y/ build/b; mv c /tmp; mv d lib/renamed; chmod +x lib/renamed; mv e lib; echo y >> lib/e",
    ]));
    let (flow, _) = coder.turn(
        "--thread t",
        json!([
            "mv /tmp/c build; rm f; mkdir build/{1,2}; touch build/{1,2}/f; echo other > lib/f",
        ]),
    );
    let view = coder.manes(&format!("workspace diff {flow}")).json();
    let added = view["files"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|file| file["change"] == "added");
    assert_eq!(
        Vec::from_iter(added.map(|file| &file["path"])),
        [
            "build/b",
            "build/c",
            "build/make/steps",
            "lib/e",
            "lib/renamed"
        ]
    );
    has(
        &view["left_out"].to_string(),
        &["removed again: build/new\""],
    );
}

#[test]
fn a_credential_stays_out_unless_git_has_it() {
    let Some(coder) = Coder::new("") else { return };
    outside(&coder, "cd checkout; echo plain | tee .env .env.local .env.example a.pem > .env.test; echo canary | tee .env.production.local > id_rsa
        printf -- '-----BEGIN PRIVATE KEY-----\\ncanary' > b.pem; mkdir .venv; touch .venv/pyvenv.cfg");
    let copied = |expected: &str| {
        let ran = coder
            .manes("run coder")
            .arg(coder.plan(json!(["grep -ls -e plain -e canary .env* * | xargs"])))
            .ok();
        has(
            &ran.stderr,
            &[
                ".env.production.local is not copied",
                "b.pem is not",
                ".venv in `read`",
            ],
        );
        assert_eq!(super::printed(&coder.results()[0]), expected);
    };
    copied(".env.example a.pem");
    outside(
        &coder,
        "cd checkout; git init -q; git add .env .env.test .env.local; echo canary >> .env.local; echo more >> .env.test",
    );
    copied(".env .env.example .env.test a.pem");
}

#[test]
fn a_template_leaves_out_what_git_ignores_and_the_tokens_of_a_clone() {
    let Some(coder) = Coder::new("skip = ['!/dist']") else {
        return;
    };
    outside(
        &coder,
        "cd checkout; mkdir -p data build dist node_modules/tool; printf '%s\\n' data build dist node_modules '*.csv' > .gitignore
        echo canary | tee data/users bob.csv build/output local > /dev/null; echo plain | tee build/steps rates.csv > dist/app
        echo installed-canary > node_modules/tool/index.js
        git init -q; echo local >> .git/info/exclude; git add .; git add -f build/steps rates.csv
        git remote add origin https://ci:canary@git.invalid/shop.git; git config http.extraheader 'authorization: basic canary'
        mkdir .git/logs; echo 'pull https://canary@git.invalid/shop.git' > .git/logs/HEAD",
    );
    let plan = coder.plan(json!([
        "grep -rl --exclude-dir=.git plain | sort | xargs",
        "git remote get-url origin; cut -c1-9 node_modules/tool/index.js",
    ]));
    let ran = coder.manes("run coder").arg(plan).ok();
    has(
        &ran.stderr,
        &["data/ is not copied", "checkout/data", "!/data", "bob.csv"],
    );
    assert_eq!(
        Vec::from_iter(coder.results().iter().map(|result| super::printed(result))),
        [
            "build/steps dist/app rates.csv",
            "https://git.invalid/shop.git\ninstalled"
        ]
    );
    assert!(!crate::conversations::retention::is_on_disk(
        &coder.desk,
        "canary"
    ));
}

#[test]
fn a_template_that_cannot_be_copied_fails_the_doctor_and_the_run() {
    let Some(coder) = Coder::new("limits.disk_mib = 1") else {
        return;
    };
    coder.write("checkout/large", &"x".repeat(2 << 20));
    has(
        &coder.manes("doctor").exits(1).stdout,
        &["raise `limits.disk_mib`"],
    );
    coder
        .manes("run coder")
        .arg(coder.plan(json!(["ls"])))
        .refuses(3, &["raise `limits.disk_mib`"]);
}

#[test]
fn each_agent_has_a_shell_of_its_own() {
    let steps = "[workflow.fix]\nsteps = [
        { name = 'enter', do = 'repo/run', input = { command = 'mkdir own docs; cd own; export WHO=workflow' } },
        { do = 'coder', with = ['event'] },
        { name = 'check', do = 'repo/run', input = { command = 'echo $WHO in $PWD' } }]";
    let Some(coder) = Coder::new(steps) else {
        return;
    };
    let plan = coder.plan(json!([
        "echo ${WHO:-nobody} in $PWD; cd docs; export WHO=coder",
        "printf 'WHO=coder\\0' | tee ~/.manes-shell /shells/fix /run/manes/scratch/shells/fix",
        ["write", { "path": "/proc/self/fd/9/fix", "text": "WHO=coder" }],
        "export PWD=/proc/self/fd/7",
        "printf 'WHO=coder\\0' > fix; cd /workspace; cd docs",
    ]));
    let ran = coder.manes("run fix --thread t").arg(plan).ok();
    has(&ran.stdout, &["workflow in /workspace/own"]);
    has(&coder.results()[0], &["nobody in /workspace\n"]);
    assert_eq!(
        coder.sh("--thread t", "echo $WHO in $PWD; cd -"),
        "coder in /workspace/docs\n/workspace"
    );
}

#[test]
fn only_its_author_continues_the_shell_of_version_0_5() {
    let steps = "[workflow.check]\nsteps = [{ do = 'repo/run', input = { command = 'echo ${WHO:-nobody} in $PWD' } }]";
    let Some(coder) = Coder::new(steps) else {
        return;
    };
    coder.turn(
        "--thread t",
        json!([["write", { "path": "~/.manes-shell", "text": "PWD=/tmp\0WHO=coder\0" }]]),
    );
    has(
        &coder.manes("run check go --thread t").ok().stdout,
        &["nobody in /workspace"],
    );
    assert_eq!(
        coder.sh(
            "--thread t",
            "echo $WHO in $PWD; cd /workspace; unset WHO OLDPWD"
        ),
        "coder in /tmp"
    );
    assert_eq!(
        coder.sh("--thread t", "echo ${WHO:-nobody} in $PWD"),
        "nobody in /workspace"
    );
}
