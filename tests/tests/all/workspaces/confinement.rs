//! What commands cannot reach. Every target is a file or a server of the test.

use super::Coder;
use crate::models::mock::{Mock, Reply};
use serde_json::json;

#[test]
fn two_users_never_see_each_others_canary() {
    let Some(coder) = Coder::new("").map(Coder::without_root) else {
        return;
    };
    let _up = coder.up();
    let plant = |user| {
        format!(
            "echo canary-{user} | tee c ~/c /tmp/c /dev/shm/c; export C=canary-{user}; (exec -a canary-{user} sleep 99) &"
        )
    };
    let search = format!(
        "grep -rahos 'canary-[a-z]*' /workspace /home /tmp /dev/shm /run/manes/scratch /proc/*/cmdline /proc/*/environ {:?} | grep -v -e '-$' | sort -u",
        coder.desk.folder()
    );
    for user in ["ada", "bob"] {
        coder.sh(&format!("--user {user} --thread same"), &plant(user));
    }
    for user in ["ada", "bob"] {
        assert_eq!(
            coder.sh(&format!("--user {user} --thread same"), &search),
            format!("canary-{user}")
        );
    }
    for other in ["--user ada --thread other", "--thread same", "--user ada"] {
        assert_eq!(coder.sh(other, &search), "");
    }
}

#[test]
fn commands_and_links_reach_only_what_the_section_names() {
    let [allowed, other] = [(); 2].map(|()| Mock::new(|_| Reply::json(200, "served")));
    let Some(coder) = Coder::new(&format!(
        "read = ['tools', 'checkout/vendor']\nconnect = [{:?}]",
        allowed.address
    )) else {
        return;
    };
    for file in ["private", "tools/bin/note", "checkout/vendor/lib"] {
        coder.write(file, "as it was");
    }
    let (folder, private) = (coder.desk.folder(), coder.desk.folder().join("private"));
    std::os::unix::fs::symlink(&private, folder.join("checkout/link")).unwrap();
    coder.expect(
        "--thread t",
        &[
            (json!(format!("ls {folder:?} | xargs")), "checkout tools\n"),
            (json!(["read", { "path": "link" }]), "No such file"),
            (json!(["write", { "path": "link", "text": "inside" }]), ""),
            (
                json!("cat vendor/lib ${PATH%%:*}/note"),
                "as it wasas it was",
            ),
            (json!("chmod 777 vendor/lib"), "Read-only"),
            (json!("grep CapPrm /proc/self/status"), "0000000000000000"),
            (json!("cat /proc/1/environ"), "Permission denied"),
            (
                json!("kill -STOP 1; kill -KILL 1; echo alive"),
                "alive\n[exit code 0]",
            ),
            (json!(format!("curl -s {}", allowed.address)), "served"),
            (json!(format!("curl -s {}", other.address)), "[exit code 7]"),
        ],
    );
    assert_eq!(coder.sh("--thread t", "cat vendor/lib"), "as it was");
    assert_eq!(
        (
            std::fs::read_to_string(private).unwrap().as_str(),
            other.requests().len()
        ),
        ("as it was", 0)
    );
}

#[test]
fn a_section_that_cannot_be_confined_is_refused() {
    let Some(coder) = Coder::new("") else { return };
    let run = || coder.manes("run coder plan0");
    let without = run().env("PATH", "").run().stderr;
    assert!(
        without.contains("[workspace.repo]: cannot confine")
            && without.contains("install the package bubblewrap"),
        "{without}"
    );
    let mut last = "template = \"checkout\"";
    for (line, reason) in [
        ("template = '.'", "would give access to"),
        ("template = 'missing'", "does not exist"),
        ("read = ['.']", "would give access to"),
        ("connect = ['nowhere']", "`connect`"),
        ("env = { A = 'secret:a' }", "cannot be a secret"),
        ("skip = ['./.env']", "matches nothing"),
        ("at = 'app/'", "plain absolute path"),
        ("at = '/usr'", "needs /usr/bin"),
        ("image = '.'", "would give access to"),
        ("image = 'checkout'", "with /bin/bash"),
        ("limits.disk_mib = 0", "disk_mib must be"),
    ] {
        coder.edit_manifest(std::mem::replace(&mut last, line), line);
        let refused = run().run().stderr;
        assert!(refused.contains(reason), "{line}: {refused}");
    }
    assert!(coder.model.requests().is_empty());
}

#[test]
fn each_spelling_of_a_readable_folder_means_the_same() {
    let Some(coder) = Coder::new("read = ['data/../checkout/modules/']\nenv.PATH = '/own:$PATH'")
    else {
        return;
    };
    coder.write("checkout/modules/.bin/tool", "found");
    coder.expect(
        "",
        &[
            (
                json!("IFS=:; set -- $PATH; echo $1 $(cat $2/tool)"),
                "/own found",
            ),
            (json!("touch modules/new"), "Read-only"),
            (json!(["diff", {}]), "Nothing has changed"),
        ],
    );
}

#[test]
fn a_file_with_credentials_is_copied_only_on_request() {
    let Some(coder) = Coder::new("skip = []") else {
        return;
    };
    coder.write("checkout/.env", "canary42");
    let ran = coder
        .manes("run coder")
        .arg(coder.plan(json!(["cat .env"])))
        .ok();
    assert!(ran.stderr.contains(".env is not copied"), "{}", ran.stderr);
    assert!(!crate::conversations::retention::is_on_disk(
        &coder.desk,
        "canary42"
    ));
    coder.edit_manifest("[]", "['!.env']");
    assert_eq!(coder.sh("", "cat .env"), "canary42");
}

#[test]
fn installed_packages_get_a_private_layer() {
    let Some(coder) = Coder::new("read = ['checkout/node_modules']") else {
        return;
    };
    coder.write("checkout/node_modules/.bin/tool", "as it was");
    let coder = coder.without_root();
    coder.expect(
        "--thread t",
        &[
            (
                json!("cd ${PATH%%:*}; echo changed | tee tool > ../.cache; echo $PWD $(cat tool)"),
                "/workspace/node_modules/.bin changed",
            ),
            (json!(["diff", {}]), "Nothing has changed"),
        ],
    );
    assert_eq!(
        coder.sh("--thread t", "cat tool; echo; ls -A .."),
        "as it was\n.bin"
    );
}
