//! Outside code that commits to a real PostgreSQL, and then meets trouble.

use super::{answer, replays, send, shop};
use crate::cli::cmd::{Cmd, Running, until};
use crate::models::mock::{Mock, Reply};
use crate::users::{listed, manes};
use crate::waiting::Counter;
use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::PathBuf;

/// PostgreSQL does not run as root.
const NOBODY: u32 = 65_534;

struct Postgres {
    server: Running,
    psql: PathBuf,
    address: String,
    folder: tempfile::TempDir,
}

impl Postgres {
    fn start() -> Option<Self> {
        let versions = fs::read_dir("/usr/lib/postgresql")
            .into_iter()
            .flatten()
            .flatten();
        let Some(programs) = versions
            .map(|version| version.path().join("bin"))
            .find(|programs| programs.join("initdb").exists())
        else {
            manes_tests::skip("install Debian's package postgresql");
            return None;
        };
        let folder = tempfile::tempdir().unwrap();
        let user = (folder.path().metadata().unwrap().uid() == 0).then_some(NOBODY);
        chown(&folder, user, user).unwrap();
        let program = |name| {
            user.into_iter()
                .fold(Cmd::program(programs.join(name)), Cmd::by_user)
                .inside(&folder)
                .args(["-D", "data"])
        };
        program("initdb")
            .args([
                "--no-sync",
                "--no-locale",
                "--auth=trust",
                "--username=shop",
            ])
            .ok();
        let free = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        let server = program("postgres")
            .args(["-h", "127.0.0.1", "-k", "", "-p", &free.port().to_string()])
            .start();
        let postgres = Self {
            server,
            psql: programs.join("psql"),
            address: free.to_string(),
            folder,
        };
        until("PostgreSQL", || {
            postgres
                .query("create table bookings (n int)")
                .contains("CREATE")
                .then_some(())
        });
        Some(postgres)
    }

    fn url(&self) -> String {
        format!("postgres://shop:canary@{}/postgres", self.address)
    }

    fn query(&self, sql: &str) -> String {
        Cmd::program(&self.psql)
            .args([&self.url(), "-Atc", sql])
            .run()
            .stdout
    }

    fn rows(&self) -> usize {
        self.query("table bookings").lines().count()
    }
}

#[test]
fn a_commit_is_made_once_whoever_dies_after_it() {
    let Some(database) = Postgres::start() else {
        return;
    };
    let released = Counter::default();
    let held = released.clone();
    let mail = Mock::new(move |request| {
        held.reach(request.line.contains("slow").into());
        Reply::json(200, "mailed")
    });
    let (url, secret) = (
        format!("http://{}/mail/", mail.address),
        database.folder.path().join("url"),
    );
    fs::write(&secret, database.url()).unwrap();
    let Some(desk) = shop(&format!(
        "http = [\"GET {url}\"]\noutside.connect = [{:?}]\noutside.env = {{ PSQL = {:?}, DATABASE_URL = \"secret:db\" }}\n[secret.db]\nfile = {secret:?}",
        database.address, database.psql
    )) else {
        return;
    };
    let mut up = desk.up();
    assert_eq!(answer(&desk, "book", &*url), "mailed");
    assert!(answer(&desk, "book", url.replace("mail", "other")).starts_with("caught"));
    assert_eq!(
        answer(&desk, "book", "throw"),
        "caught: cannot mail from [secret]"
    );
    assert_eq!((database.rows(), mail.requests().len()), (3, 1));

    send(&desk, "run", "book", "die").exits(3);
    for (then, rows, requests) in [("hang".to_owned(), 5, 1), (format!("{url}slow"), 6, 2)] {
        send(&desk, "emit", "book", then).ok();
        until("the commit", || {
            ((database.rows(), mail.requests().len()) == (rows, requests)).then_some(())
        });
        up.kill();
        up = desk.up();
    }
    released.add();
    until("three dead letters", || {
        (listed(&desk, "dead", "status") == ["unknown"; 3]).then_some(())
    });
    manes(&desk, "retry --all").run();
    for question in listed(&desk, "answer", "id") {
        manes(&desk, "answer").args([&question, "done"]).ok();
    }
    assert_eq!((database.rows(), listed(&desk, "dead", "id").len()), (6, 0));

    up.terminate();
    database.server.signal("INT");
    database.server.end("postgres");
    replays(&desk);
    assert!(
        !manes(&desk, "log --bodies --json")
            .ok()
            .stdout
            .contains("canary")
    );
}
