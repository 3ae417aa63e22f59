//! Commands act as root on an image, and gain nothing on the machine. The image consists of a few programs of this machine.

use super::Coder;
use super::results::{has, outside};
use crate::models::mock::{Mock, Reply};
use serde_json::json;

const BUILD: &str = r#"mkdir -p image/{app,etc,locked/inner}; cd image; echo own > app/own; echo old | tee etc/motd > locked/inner/file
    for program in $(type -P bash cat chown chmod curl env grep id ls mkdir mount rm) /bin/bash; do
        cp -L --parents $program $(ldd $program | grep -o '/[^ ]*') .
    done; chmod 444 etc/motd; ln -s /missing/resolv.conf etc/resolv.conf; ln -s "$OLDPWD/private" link"#;

fn on_image(more: &str) -> Option<Coder> {
    let coder = Coder::new(&format!("image = 'image'\nat = '/app'\n{more}"))?;
    outside(&coder, BUILD);
    Some(coder)
}

fn digest(coder: &Coder, flow: &str) -> String {
    let flow = coder.manes(&format!("flow {flow}")).json();
    let mut calls = flow["activations"][0]["calls"].as_array().unwrap().iter();
    calls
        .find_map(|call| call["notes"]["workspace"]["image"].as_str())
        .unwrap()
        .to_owned()
}

#[test]
fn root_changes_a_private_layer_and_learns_when_it_is_gone() {
    let Some(coder) = on_image("") else { return };
    coder.edit_manifest("template = \"checkout\"", "");
    let coder = coder.without_root();
    let first = coder.expect("--thread t", &[
        (json!("echo $(id -u) $PWD *; echo more >> own"), "0 /app own\n"),
        (json!("echo new > /etc/motd && chown 33:33 /etc/motd && rm -r /locked && mkdir /locked && echo /locked/*"), "/locked/*\n[exit code 0]"),
        (json!(["read", { "path": "/etc/motd" }]), "new"),
        (json!(["write", { "path": "/etc/own", "text": "" }]), "neither recorded"),
        (json!(["diff", {}]), " own\n+more"),
    ]);
    let second = coder.expect(
        "--thread t",
        &[
            (
                json!(["read", { "path": "/etc/motd" }]),
                "old\n\n[any earlier changes of the image are gone",
            ),
            (
                json!("cat own /locked/inner/file"),
                "own\nmore\nold\n[this sandbox was restored",
            ),
        ],
    );
    has(&coder.results()[1], &["changes of the image are gone"]);
    let named = digest(&coder, &first);
    assert_eq!(digest(&coder, &second), named);
    has(&coder.manes("doctor").run().stdout, &[&named]);
    coder.write("image/locked/inner/file", "odd\n");
    assert_ne!(digest(&coder, &coder.turn("", json!(["id"])).0), named);
    coder.manes("replay").arg(first).ok();
}

#[test]
fn root_on_an_image_reaches_only_what_the_section_names() {
    let [allowed, other] = [(); 2].map(|()| Mock::new(|_| Reply::json(200, "served")));
    for is_root_allowed in [true, false] {
        let more = format!(
            "read = ['tools']\nconnect = [{:?}]\nlimits.disk_mib = 8",
            allowed.address
        );
        let Some(mut coder) = on_image(&more) else {
            return;
        };
        for file in ["private", "tools/note"] {
            coder.write(file, "as it was");
        }
        if !is_root_allowed {
            coder = coder.without_root();
        }
        let folder = coder.desk.folder().display();
        coder.expect(
            "",
            &[
                (
                    json!(format!(
                        "cd {folder}; echo * /run/manes/* /.[a-z]*; cat tools/note"
                    )),
                    "tools /run/manes/certificates.crt /.[a-z]*\nas it was",
                ),
                (json!("echo > tools/note"), "Read-only"),
                (json!("cat /link"), "No such file"),
                (json!(["read", { "path": "/link" }]), "No such file"),
                (json!("grep CapPrm /proc/self/status"), "0000000000000402"),
                (json!("cat /proc/1/environ"), "Permission denied"),
                (json!("echo other > /proc/sys/kernel/hostname"), "Read-only"),
                (json!("mount -t tmpfs none /app || echo refused"), "refused"),
                (
                    json!("kill -STOP 1; kill -KILL 1; echo alive"),
                    "alive\n[exit code 0]",
                ),
                (json!(format!("curl -s {}", allowed.address)), "served"),
                (json!(format!("curl -s {}", other.address)), "[exit code 7]"),
                (
                    json!("cat /dev/zero > /etc/large"),
                    "filled the disk of 8 MiB",
                ),
            ],
        );
        assert_eq!(
            outside(&coder, "cat private tools/note; ls image/etc | xargs"),
            "as it wasas it wasmotd resolv.conf"
        );
    }
    assert!(other.requests().is_empty());
}

#[test]
fn the_packages_of_an_image_can_stay_out_of_the_record() {
    let Some(coder) = on_image("read = ['image/app/node_modules']") else {
        return;
    };
    coder.edit_manifest("template = \"checkout\"", "");
    coder.write("image/app/node_modules/tool", "installed");
    coder.expect(
        "",
        &[
            (
                json!("cat node_modules/tool; echo > node_modules/cache"),
                "installed\n[exit code 0]",
            ),
            (json!(["diff", {}]), "Nothing has changed"),
        ],
    );
}
