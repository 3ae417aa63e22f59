//! A Node process that starts before its turn must act like one that starts with it.

use super::Project;
use crate::cli::cmd::until;
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

/// The process that has imported the library which sets this title.
fn process_named(title: &str) -> Option<PathBuf> {
    let mut all = fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .map(|process| process.path());
    all.find(|process| {
        fs::read(process.join("cmdline")).is_ok_and(|line| line.starts_with(title.as_bytes()))
    })
}

/// The results of three users, each with the time before its event. Spares serve the last two. `imported` is an expression that a
/// library evaluates at its import.
fn turns(imported: &str, pause: Duration) -> Option<Vec<(u64, Value)>> {
    let project = Project::new("steps.js")?;
    let title = format!("spare {}.", project.server.address);
    fs::create_dir_all(project.desk.folder().join("node_modules/library")).unwrap();
    project.write(
        "node_modules/library/package.json",
        r#"{"version": "1.0.0"}"#,
    );
    let library =
        format!("process.title = '{title}'; exports.users = []; exports.value = {imported};");
    project.write("node_modules/library/index.js", &library);
    project.write(
        "steps.js",
        "import { users, value } from 'library';
         export const main = ({ steps }) => (users.push(steps), { results: { users, value } });",
    );
    let _up = project.desk.up();
    let mut spare: Option<PathBuf> = None;
    let turn = |user: &str| {
        let before = manes_system::System::real().clock.now_ns() / 1_000_000;
        let mut results = project.run(&format!("--user {user}"), json!(user));
        assert_eq!(results["users"], json!([user]));
        if let Some(spare) = &spare {
            until("the end of the spare", || (!spare.exists()).then_some(()));
        }
        spare = Some(until("a spare", || {
            std::thread::sleep(pause);
            process_named(&title)
        }));
        (before, results["value"].take())
    };
    let results = ["ada", "bob", "cy"].map(turn).into();
    project.replays("--program");
    Some(results)
}

#[test]
fn a_spare_draws_for_its_own_turn() {
    let Some(turns) = turns(
        "[Math.random(), crypto.randomUUID()]",
        Duration::from_millis(300),
    ) else {
        return;
    };
    let values = turns
        .iter()
        .flat_map(|(_, values)| values.as_array().unwrap());
    assert_eq!(
        std::collections::HashSet::<_>::from_iter(values).len(),
        6,
        "{turns:?}"
    );
}

mod node {
    use super::*;

    #[test]
    fn a_spare_tells_no_time_before_its_turn() {
        for imported in [
            "Date.now()",
            "Math.round(require('fs').statSync('steps.js').mtimeMs)",
            "Math.round(performance.timeOrigin) + 1",
            // The kernel's clock for files lags by some milliseconds.
            "(require('fs').writeFileSync('/tmp/a', ''), require('fs').statSync('/tmp/a').mtimeMs + 20 < Date.now() ? 0 : Date.now())",
            "(require('fs').chmodSync('steps.js', 0o755), Math.round(require('fs').statSync('steps.js').mtimeMs))",
        ] {
            for (before, time) in turns(imported, Duration::from_millis(300)).unwrap_or_default() {
                assert!(
                    time.as_u64().unwrap() >= before,
                    "{imported}: {time} {before}"
                );
            }
        }
    }

    #[test]
    fn timers_and_the_uptime_begin_with_the_turn() {
        let imported = "(setTimeout(() => process.exit(1), 3000).unref(), process.uptime() < 3)";
        for (_, value) in turns(imported, Duration::from_secs(4)).unwrap_or_default() {
            assert_eq!(value, true);
        }
    }
}
