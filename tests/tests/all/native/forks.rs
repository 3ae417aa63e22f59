//! What a library prepares at its import in the parent must not connect the turns of two users.

use super::{Project, assert_has};
use crate::cli::cmd::Cmd;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// A program whose result is `library.turn()`.
fn with_library(text: &str) -> Option<Project> {
    let project = Project::new("steps.py")?;
    let found = Cmd::program(project.desk.folder().join(".venv/bin/python"))
        .args(["-c", "import site; print(site.getsitepackages()[0])"])
        .ok();
    let site = Path::new(found.stdout.trim());
    let about = site.join("library-1.0.dist-info");
    fs::create_dir(&about).unwrap();
    fs::write(about.join("METADATA"), "Name: library\nVersion: 1.0\n").unwrap();
    fs::write(about.join("RECORD"), "library.py,,\n").unwrap();
    fs::write(site.join("library.py"), text).unwrap();
    let program = "import library\n\ndef main(steps):\n    return {'results': library.turn()}\n";
    project.write("steps.py", program);
    Some(project)
}

#[test]
fn two_users_draw_no_equal_random_value() {
    let library = "
import os, random, secrets, ssl, tempfile, uuid

CONTEXT, OWN, IMPORTER = ssl.create_default_context(), random.Random(), os.getpid()
ssl.RAND_bytes(8)

def turn():
    assert os.getpid() != IMPORTER
    drawn = [ssl.RAND_bytes(8), os.urandom(8), secrets.token_hex(), uuid.uuid4(), uuid.uuid1(), random.random(), OWN.random()]
    return [str(value) for value in (*drawn, tempfile.mktemp())]
";
    let Some(project) = with_library(library) else {
        return;
    };
    let _up = project.desk.up();
    let drawn = ["ada", "bob", "cy"].map(|user| project.run(&format!("--user {user}"), json!([])));
    let values = drawn.iter().flat_map(|values| values.as_array().unwrap());
    let distinct = BTreeSet::from_iter(values.map(ToString::to_string));
    assert_eq!(distinct.len(), 3 * 8, "{drawn:?}");
}

#[test]
fn an_id_that_a_library_seeds_at_its_import_does_not_repeat() {
    let library = "import os\nPREFIX = os.urandom(8).hex()\ndef turn():\n    return [PREFIX]\n";
    let Some(project) = with_library(library) else {
        return;
    };
    let _up = project.desk.up();
    let [first, second] =
        ["ada", "bob"].map(|user| project.run(&format!("--user {user}"), json!([])));
    assert_ne!(first, second);
}

#[test]
fn what_a_fork_cannot_separate_is_opened_in_each_turn() {
    let database = "STORE = sqlite3.connect(os.path.expanduser('~/a.db'), isolation_level=None)
STORE.execute('create table if not exists seen (x)')
def swap():
    STORE.execute('insert into seen values (1)')
    return STORE.execute('select count(*) from seen').fetchone()[0] - 1";
    let memory = "STORE = mmap.mmap(-1, 8)
def swap():
    STORE[0] += 1
    return STORE[0] - 1";
    let pipe = "READING, WRITING = os.pipe()
def swap():
    os.write(WRITING, b'x')
    seen = os.read(READING, 9)
    os.write(WRITING, seen)
    return len(seen) - 1";
    for (library, cause) in [
        (database, "a database"),
        (memory, "shared memory"),
        (pipe, "a pipe"),
    ] {
        let library =
            format!("import mmap, os, sqlite3\n{library}\ndef turn():\n    return [swap()]\n");
        let Some(project) = with_library(&library) else {
            return;
        };
        let _up = project.desk.up();
        for user in ["ada", "bob"] {
            assert_eq!(
                project.run(&format!("--user {user}"), json!([])),
                json!([0])
            );
        }
        let flow = project.manes("flow --json").arg(project.last_flow()).ok();
        assert_has(
            flow.stdout,
            &format!("library anew, which is slower, because that import opens {cause}"),
        );
    }
}
