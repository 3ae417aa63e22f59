//! Goal: a component from a registry is the published one, and runs nothing but its own code.
//!
//! Method: the built binary publishes to a real registry on loopback, Debian's `docker-registry`. Where it is missing, the
//! test is skipped.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};

/// A registry in a folder of a desk.
struct Registry {
    process: Child,
    address: String,
}

impl Registry {
    fn start(desk: &Desk) -> Option<Self> {
        let port = TcpListener::bind("127.0.0.1:0")
            .expect("a port")
            .local_addr();
        let address = port.expect("an address").to_string();
        let settings = desk.folder().join("registry.yml");
        let data = desk.folder().join("registry");
        let text = format!(
            "version: 0.1\nstorage:\n  filesystem:\n    rootdirectory: {}\nhttp:\n  addr: {address}\n",
            data.display()
        );
        std::fs::write(&settings, text).expect("settings");
        let started = Command::new("docker-registry")
            .arg("serve")
            .arg(settings)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let Ok(process) = started else {
            manes_tests::skip("install a registry with `sudo apt-get install docker-registry`");
            return None;
        };
        until("the registry", || TcpStream::connect(&address).ok());
        Some(Self { process, address })
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _status = self.process.wait();
    }
}

fn publish(desk: &Desk, name: &str, address: &str) {
    let component = component(name);
    desk.write_manifest(&format!(
        "[agent.greeter]\ncomponent = {component:?}\nsubscribe = [\"hello.asked\"]\npublish = [\"hello.greeted\"]\n\
         config = {{ private = \"yes\" }}\n"
    ));
    Cmd::manes(desk).args(["push", "greeter", address]).ok();
}

#[test]
fn a_published_component_runs_elsewhere_and_a_moved_tag_changes_nothing() {
    let author = Desk::new("");
    let Some(registry) = Registry::start(&author) else {
        return;
    };
    let address = format!("{}/ada/greeter:1", registry.address);
    publish(&author, "greeter", &address);

    let user = Desk::new("");
    let manes = |arguments: &[&str]| Cmd::bare(&user).args(arguments);
    let pulled = manes(&["pull", &address, "--json"]).ok().json();
    let section = pulled[0]["section"].as_str().expect("a section");
    assert!(
        section.contains("hello.greeted") && !section.contains("private"),
        "{section}"
    );
    user.write_manifest(&format!("results = [\"hello.greeted\"]\n{section}"));
    let greet = &["run", "hello.asked", "{\"name\": \"Ada\"}"];
    let greeted = manes(greet).ok().stdout;
    assert!(greeted.contains("Ada"), "{greeted}");

    // The tag now names another component. The lock file keeps the first one, also in a new clone.
    publish(&author, "echo", &address);
    let downloaded = user.folder().join(".manes/components");
    std::fs::remove_dir_all(&downloaded).expect("a folder");
    manes(greet).refuses(2, &["is not downloaded", "manes pull"]);
    // A cloned project can have a link in the place of this folder.
    std::os::unix::fs::symlink(user.data(""), &downloaded).expect("a link");
    manes(&["pull"]).refuses(1, &["symbolic link"]);
    std::fs::remove_file(&downloaded).expect("a link");
    manes(&["pull"]).ok();
    assert_eq!(manes(greet).ok().stdout, greeted);

    // A changed file is not used.
    let file = std::fs::read_dir(&downloaded).expect("a folder").next();
    let file = file.expect("a file").expect("a file").path();
    std::fs::write(
        &file,
        std::fs::read(component("echo")).expect("a component"),
    )
    .expect("written");
    manes(greet).refuses(2, &["manes pull"]);
    manes(&["pull"]).ok();
    assert_eq!(manes(greet).ok().stdout, greeted);

    let updated = manes(&["pull", "--update", "--json"]).ok().json();
    assert_eq!(updated[0]["changed"], true);
    manes(&["pull", "greeter:1"]).refuses(2, &["the registry is missing"]);
    manes(&["pull", &format!("{}/ada/none:1", registry.address)]).exits(1);
}

#[test]
fn an_identity_token_is_exchanged_before_it_is_used() {
    let registry = Mock::new(|request| match request.headers.get("authorization") {
        _ if request.line.starts_with("POST /token") => {
            Reply::json(200, r#"{"access_token":"access"}"#)
        }
        Some(token) if token == "Bearer access" => Reply::json(
            404,
            r#"{"errors":[{"code":"MANIFEST_UNKNOWN","message":"no such tag"}]}"#,
        ),
        _ => Reply {
            headers: format!(
                "www-authenticate: Bearer realm=\"http://{}/token\",service=\"shop\"\r\n",
                request.headers["host"]
            ),
            ..Reply::json(401, "{}")
        },
    });
    let desk = Desk::new("");
    let login =
        serde_json::json!({ "auths": { &registry.address: { "identitytoken": "refresh" } } });
    std::fs::write(desk.folder().join("config.json"), login.to_string()).expect("written");
    let pull = Cmd::bare(&desk).env("DOCKER_CONFIG", desk.folder());
    pull.args(["pull", &format!("{}/ada/greeter:1", registry.address)])
        .refuses(1, &["no such tag"]);
    let form = "grant_type=refresh_token&refresh_token=refresh&client_id=manes&service=shop&scope=repository%3Aada%2Fgreeter%3Apull";
    assert_eq!(registry.requests()[1].text, form);
}
