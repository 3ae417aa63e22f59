//! A rule on a path holds for the file, however the model names it.

use super::Coder;
use serde_json::json;
use std::os::unix::fs::symlink;

#[test]
fn neither_a_spelling_nor_a_link_escapes_a_rule() {
    let Some(coder) = Coder::new("") else { return };
    let rule = "restrict = ['repo/write never if path = .github/*']";
    coder.edit_manifest("history_kib", &format!("{rule}\nhistory_kib"));
    coder.write("checkout/.github/ci.yml", "old");
    for (link, target) in [
        ("ci", ".github"),
        ("next", ".github/new.yml"),
        ("b.txt", "a.txt"),
    ] {
        symlink(target, coder.desk.folder().join("checkout").join(link)).unwrap();
    }
    let write = |path: &str| json!(["write", { "path": path, "text": "new" }]);
    let read = |path: &str| json!(["read", { "path": path }]);
    let flow = coder.expect(
        "",
        &[
            (write("/workspace/.github/ci.yml"), "not allowed"),
            (write("ci/ci.yml"), "link to /workspace/.github/ci.yml"),
            (write("next"), "link to /workspace/.github/new.yml"),
            (write("/proc/self/root/workspace/.github/ci.yml"), "link to"),
            (write("./src/a.py"), ""),
            (write("b.txt"), ""),
            (read("src/a.py"), "new"),
            (read("a.txt"), "new"),
            (read(".github/ci.yml"), "old"),
        ],
    );
    coder.manes("replay").arg(flow).ok();
}

#[test]
fn rules_and_patches_follow_the_place_of_the_copy() {
    let Some(coder) = Coder::new("at = '/srv/app'") else {
        return;
    };
    let rule = "restrict = ['repo/write never if path = ci/*', 'repo/write never if path = /workspace/old/*', 'repo/write never if path = /srv/app/new/*']";
    coder.edit_manifest("history_kib", &format!("{rule}\nhistory_kib"));
    let write = |path: &str| json!(["write", { "path": path, "text": "new" }]);
    let flow = coder.expect(
        "",
        &[
            (write("/srv/app/ci/x"), "not allowed"),
            (write("/srv/app/old/x"), "not allowed"),
            (write("new/x"), "not allowed"),
            (write("b.txt"), "to /srv/app/b.txt"),
            (
                json!("echo $PWD *; ls /workspace"),
                "/srv/app a.txt b.txt\nls: cannot access",
            ),
            (json!(["diff", { "path": "/srv/app/b.txt" }]), "+++ b/b.txt"),
        ],
    );
    assert!(!coder.results()[3].contains("skipped"));
    coder.manes("replay").arg(flow).ok();
}
