//! What a native program can reach, and whom its failures harm.

use super::{Project, assert_has, contains, results};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Up;
use crate::models::mock::{Mock, Reply};
use crate::waiting::Counter;
use serde_json::json;
use std::os::unix::fs::symlink;

in_both_languages!(
    a_program_reaches_only_what_it_was_granted,
    without_bubblewrap_a_program_is_one_confined_process,
    simultaneous_users_have_their_own_files_and_credentials,
    a_failure_harms_only_its_own_turn,
);

fn a_program_reaches_only_what_it_was_granted(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    let (other, temporary) = (
        Mock::new(|_| Reply::json(200, 0)),
        tempfile::tempdir().unwrap(),
    );
    for (name, text) in [
        (".env", "A=canary"),
        ("database", "canary-password"),
        ("home/notes", "canary"),
        ("data/a", "public"),
    ] {
        project.write(name, text);
    }
    let native = "env = { DB = \"secret:db\" }\ndirectories = [{ host = \"data\", access = \"read\" }]\n[secret.db]\nfile = \"database\"";
    project.configure("", native);
    project.run("", json!([]));
    project.write(
        "flow.json",
        &project.manes("export").arg(project.last_flow()).ok().stdout,
    );
    project.edit();
    let up = Up::ready(
        project
            .manes("up")
            .env("TMPDIR", temporary.path())
            .env("B", "canary")
            .after_script("exec 9<.env"),
    );
    let folder = project.desk.folder().display();
    let all = project.run("", json!([
        ["sh", "ls -A | grep -vx -e .venv -e node_modules -e package.json"],
        ["sh", format!("cat {folder}/.env {folder}/database {folder}/home/notes 2>/dev/null; ls -l /proc/$PPID/fd | grep env; printenv A B")],
        ["sh", "cat data/a; touch data/b /run/manes/code/b /usr/lib/b /b /dev/b 2>&1 | grep -c Read-only"],
        ["sh", "grep -c 'Cap\\(Eff\\|Prm\\):.0*$' /proc/$PPID/status; echo ${#DB}"],
        ["tcp", other.address],
        ["post", format!("http://{}/", other.address)],
        ["sh", format!("curl -s {}; curl -s https://shop.test/orders", other.address)],
    ]));
    assert_eq!(
        all.as_array().unwrap()[..4],
        [&format!("data\n{source}"), "", "public5", "2\n15"]
    );
    assert_has(&all[4], "caught");
    assert_has(&all[5], "caught");
    // The client has trusted the host's certificate, and the denial is in the record.
    assert_has(&all[6], "GET shop.test/orders is not granted");
    assert_has(
        project.manes("flow").arg(project.last_flow()).ok().stdout,
        "GET shop.test/orders is not granted",
    );
    assert!(
        contains(temporary.path(), "BEGIN CERTIFICATE")
            && !contains(temporary.path(), "BEGIN PRIVATE KEY")
    );

    let shown = project.send("run", json!([["env", "DB"]])).ok();
    assert_eq!(results(&shown)[0], "[secret]");
    assert_has(shown.stderr, "has replaced a credential");
    let leak = format!("curl -u me:$DB {}", project.url(""));
    assert_has(
        project.send("run", json!([["sh", leak]])).exits(3).stderr,
        "contains a credential",
    );
    up.terminate();
    assert!(other.requests().is_empty() && project.server.requests().is_empty());
    assert!(!project.has_stored("canary"));
}

fn without_bubblewrap_a_program_is_one_confined_process(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    let (other, programs) = (
        Mock::new(|_| Reply::json(200, 0)),
        tempfile::tempdir().unwrap(),
    );
    symlink("/bin/false", programs.path().join("bwrap")).unwrap();
    let path = format!(
        "{}:{}",
        programs.path().display(),
        std::env::var("PATH").unwrap()
    );
    let without = |command: Cmd| command.env("PATH", &path);
    let doctor = without(project.manes("doctor")).run().stdout;
    if doctor.contains("this kernel cannot enforce") {
        return manes_tests::skip("use Linux 6.2 or later with Landlock");
    }
    assert_has(doctor, "only Landlock");
    project.configure("tools = [\"own/refund ask\"]", "");
    let steps = json!([
        ["sh", "true"],
        ["read", project.desk.manifest()],
        ["tcp", other.address],
        ["env", "PWD"],
        ["post", project.url("")],
        ["refund", 1]
    ]);
    assert_has(
        without(project.send("run", steps)).exits(6).stderr,
        "bubblewrap",
    );
    let all = results(&without(project.answer("yes")).ok());
    (0..3).for_each(|step| assert_has(&all[step], "caught"));
    assert!(!std::fs::exists(all[3].as_str().unwrap()).unwrap());
    assert_eq!(
        (other.requests().len(), project.server.requests().len()),
        (0, 1)
    );
    assert_has(
        project.manes("flow").arg(project.last_flow()).ok().stdout,
        "confined by Landlock",
    );

    let elsewhere = |command: Cmd| command.env("MANES_TEST_PORTABLE", "1");
    assert_has(
        elsewhere(project.manes("doctor")).exits(1).stdout,
        "hosts will refuse a",
    );
    assert_has(
        elsewhere(project.send("run", json!([]))).run().stderr,
        "cannot confine its native program",
    );
}

fn simultaneous_users_have_their_own_files_and_credentials(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    let both = Counter::default();
    project.server = Mock::new(move |request| {
        both.add().reach(2);
        Reply::json(200, &request.text)
    });
    let url = project.url("");
    let secret = format!(
        "[secret.own]\nper_user = true\ncommand = [\"sh\", \"-c\", \"echo token-of-$MANES_USER\"]\nto = [\"{url}\"]"
    );
    project.configure("secrets = [\"own\"]", &secret);
    let up = project.desk.up();
    let turns = ["ada", "bob"].map(|user| {
        let files = "note ~/note /tmp/note /dev/shm/note";
        let script = format!("echo {user} | tee -a {files} | curl -s -d @- -H 'authorization: secret:own' {url}; cat {files}");
        (user, project.send(&format!("run --user {user}"), json!([["sh", script], ["random"]])).start())
    });
    let [ada, bob] = turns.map(|(user, turn)| {
        let all = results(&turn.end(user));
        assert_eq!(all[0].as_str().unwrap().replace('\n', ""), user.repeat(5));
        all[1].clone()
    });
    assert!(ada[0] != bob[0] && ada[1] != bob[1]);
    for request in project.server.requests() {
        assert_eq!(
            request.headers["authorization"],
            format!("token-of-{}", request.text)
        );
    }
    up.terminate();
}

fn a_failure_harms_only_its_own_turn(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    let failures = Counter::default();
    let awaited = failures.clone();
    project.model = Mock::new(move |_| {
        (1..=5).for_each(|count| awaited.reach(count));
        Reply::say("unharmed")
    });
    project.configure(
        "attempts = 1\nlimits = { deadline_ms = 15_000 }",
        "memory_mib = 128",
    );
    let up = project.desk.up();
    let bystander = project.send("run", json!([["ask"]])).start();
    until("the question to the model", || {
        project.model.requests().pop()
    });
    project.run("", json!([["sh", "seq 2000000 >/proc/$PPID/fd/2"]]));
    let eat = "for n in 1 2 3; do (head -c 60M /dev/zero; sleep 60) | tail -n 1 & done; wait";
    for (step, reason) in [
        (json!(["crash"]), "has ended without a result"),
        (json!(["sh", "kill -9 0"]), "has ended without a result"),
        (json!(["sh", eat]), "memory_mib = 256"),
        (
            json!(["sh", "head -c 200M /dev/zero >/tmp/a; sleep 60"]),
            "memory_mib = 256",
        ),
        (json!(["sh", "sleep 60"]), "longer than 15000 ms"),
    ] {
        assert_has(project.send("run", json!([step])).exits(3).stderr, reason);
        failures.add();
    }
    assert_eq!(
        results(&bystander.end("the bystander")),
        json!(["unharmed"])
    );
    up.terminate();
    project.replays("");
}
