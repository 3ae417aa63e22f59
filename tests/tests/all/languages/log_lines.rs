//! Goal: the usual way to log in each language changes no time that `manes replay --current` computes, or the report says so.

use super::tools;
use crate::cli::desk::Desk;
use crate::users::manes;
use serde_json::json;

/// Records `source` without its lines, and replays it with each of `lines` in their place.
fn stays_identical(language: &str, file: &str, source: &str, lines: &[&str]) {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    manes(&desk, &format!("new stamp --lang {language}"))
        .inside(desk.folder())
        .ok();
    let project = desk.folder().join("stamp");
    let manifest = format!(
        "results = ['stamped']\n[agent.stamp]\nsource = '{file}'\nsubscribe = ['go']\npublish = ['stamped']"
    );
    std::fs::write(project.join("manes.toml"), manifest).unwrap();
    let command = |words: &str| {
        crate::cli::cmd::Cmd::bare(&desk)
            .inside(&project)
            .args(words.split(' '))
    };
    let write =
        |line: &str| std::fs::write(project.join(file), source.replace("LINE", line)).unwrap();
    write("");
    let flow = command("run go {} --timeout 600").json()["flow"].take();
    for line in lines {
        write(line);
        let replayed = command(&format!(
            "replay {} --current -v --json",
            flow.as_str().unwrap()
        ))
        .run();
        assert!(
            replayed.stderr.contains("stamping"),
            "{line}: {}",
            replayed.stderr
        );
        let report = &replayed.json()[0];
        // Go's scheduler reads the monotonic clock by itself. Only the last value comes from that clock.
        if language == "go" && report["shifted_clocks"] == json!(["monotonic-clock"]) {
            let wall = |side: &str| {
                Some(
                    report["divergence"]["difference"][side]
                        .as_str()?
                        .rsplit_once(',')?
                        .0,
                )
            };
            assert!(
                report["identical"] == true
                    || wall("actual").is_some_and(|times| Some(times) == wall("expected")),
                "{line}: {report}"
            );
        } else {
            assert!(
                report["identical"] == true && report["shifted_clocks"] == json!([]),
                "{line}: {report}"
            );
        }
    }
}

#[test]
fn python() {
    let source = "
import logging, time
from manes import Agent, emit, log

agent = Agent('stamp', publishes=['stamped'])

@agent.on('go')
def stamp(data: dict):
    LINE
    began = time.time_ns(), time.monotonic_ns()
    LINE
    time.sleep(0.002)
    return emit('stamped', [*began, time.time_ns(), time.monotonic_ns()])
";
    stays_identical(
        "python",
        "main.py",
        source,
        &["logging.warning('stamping %s', data)", "print('stamping')"],
    );
}

#[test]
fn go() {
    let source = r#"
package stamp

import (
	"log"
	"log/slog"
	"time"

	"manes"
)

var _, _ = slog.Info, log.Println
var Agent = manes.Agent{Name: "stamp", Publishes: []string{"stamped"}, On: manes.Handlers{"go": manes.Handle(stamp)}}

func stamp(_ struct{}, _ manes.Event) ([]manes.Draft, error) {
	LINE
	began := time.Now()
	LINE
	time.Sleep(time.Millisecond)
	return manes.Emit("stamped", []any{began, time.Now(), time.Since(began)})
}
"#;
    stays_identical(
        "go",
        "agent.go",
        source,
        &[
            r#"slog.Info("stamping", "a", 1)"#,
            r#"log.Println("stamping")"#,
        ],
    );
}

#[test]
fn javascript() {
    let source = "
import { Agent, emit } from 'manes';

const agent = new Agent({ name: 'stamp', publishes: ['stamped'] });
agent.on('go', {}, async () => {
  LINE
  const began = Date.now();
  LINE
  await new Promise((resolve) => setTimeout(resolve, 5));
  return emit('stamped', [began, Date.now()]);
});
export default agent;
";
    stays_identical(
        "js",
        "main.js",
        source,
        &[
            "console.log('stamping');",
            "console.log(new Date().toISOString(), 'stamping');",
        ],
    );
}
