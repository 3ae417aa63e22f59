//! [`Analyst`]: asks questions to a running host with the CSV example.

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, csv_manifest, question_data};
use manes_engine::sandbox::engine::WasmEngine;
use manes_ledger::LedgerReader;
use manes_runtime::query;
use manes_runtime::replay::{FuelComparison, Replayer};
use manes_system::System;
use serde_json::Value;

/// A running host with the agents of the CSV example.
pub(crate) struct Analyst {
    pub(crate) desk: Desk,
    up: Option<Up>,
}

/// The result event of a question.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Reply {
    /// `csv.answered` or `csv.rejected`.
    pub(crate) topic: String,
    /// The data of the event.
    pub(crate) data: Value,
}

impl Analyst {
    /// Starts a host with the example's manifest.
    pub(crate) fn new() -> Self {
        Self::with(Desk::csv())
    }

    /// Starts a host with the example's manifest after replacing each `(from, to)`. Each `from`
    /// must occur.
    pub(crate) fn changed(changes: &[(&str, &str)]) -> Self {
        let desk = Desk::csv();
        let manifest = changes.iter().fold(csv_manifest(), |text, (from, to)| {
            assert!(
                text.contains(from),
                "the example's manifest does not contain {from:?}"
            );
            text.replacen(from, to, 1)
        });
        desk.write_manifest(&manifest);
        Self::with(desk)
    }

    fn with(desk: Desk) -> Self {
        let up = Some(desk.up());
        Self { desk, up }
    }

    /// Puts a file into the granted folder.
    pub(crate) fn file(&self, name: &str, bytes: impl AsRef<[u8]>) {
        std::fs::write(self.desk.data(name), bytes).expect("a file is written");
    }

    /// Asks a question and returns its only result.
    #[track_caller]
    pub(crate) fn ask(&self, question: &str, file: &str) -> Reply {
        let ran = Cmd::manes(&self.desk)
            .args(["run", "csv.question", "--json"])
            .arg(question_data(question, file))
            .run();
        assert_eq!(ran.code, Some(0), "“{question}” of {file}: {}", ran.stderr);
        let json = ran.json();
        let results = json["results"].as_array().expect("results");
        assert_eq!(results.len(), 1, "one question, one result: {json}");
        let data = results[0]["data"]
            .as_str()
            .and_then(|text| serde_json::from_str(text).ok());
        Reply {
            topic: results[0]["topic"].as_str().expect("a topic").to_owned(),
            data: data.expect("JSON"),
        }
    }

    /// Asks a question that must be answered, and returns the data of the answer.
    #[track_caller]
    pub(crate) fn answered(&self, question: &str, file: &str) -> Value {
        let reply = self.ask(question, file);
        assert_eq!(
            reply.topic, "csv.answered",
            "“{question}” of {file}: {}",
            reply.data
        );
        reply.data
    }

    /// Asks a question that must be answered, and returns only the `answer` field.
    #[track_caller]
    pub(crate) fn answer(&self, question: &str, file: &str) -> Value {
        self.answered(question, file)["answer"].clone()
    }

    /// Asks a question that `stage` must refuse, for a reason that contains `words`.
    #[track_caller]
    pub(crate) fn refused(&self, question: &str, file: &str, stage: &str, words: &[&str]) {
        let Reply { topic, data } = self.ask(question, file);
        assert_eq!(
            (topic.as_str(), &data["stage"]),
            ("csv.rejected", &Value::from(stage)),
            "“{question}”: {data}"
        );
        let reason = data["reason"].as_str().expect("a reason");
        for word in words {
            assert!(
                reason.contains(word),
                "“{question}” of {file}: {word:?} is not in: {reason}"
            );
        }
    }

    /// Stops the host, verifies the ledger and replays every flow in it. All must be identical,
    /// with equal fuel. Returns the number of replayed attempts.
    #[track_caller]
    pub(crate) fn replayed(mut self) -> usize {
        let stopped = self.up.take().expect("running").terminate();
        assert_eq!(stopped.code, Some(0), "{}", stopped.stderr);
        Cmd::reading(&self.desk).arg("verify").ok();
        // The replay must not need the data files.
        std::fs::remove_dir_all(self.desk.data("")).expect("the data is removed");
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a runtime");
        runtime.block_on(replay_all(&self.desk))
    }
}

async fn replay_all(desk: &Desk) -> usize {
    let reader = LedgerReader::open(&desk.ledger()).expect("the ledger");
    let wasm = WasmEngine::new(Some(&desk.home().join("cache"))).expect("an engine");
    let mut replayer = Replayer::new(wasm, System::real(), None).expect("a replayer");
    let mut count = 0;
    for flow in query::flows(&reader).expect("flows") {
        for attempt in &query::gather(&reader, flow.flow)
            .expect("the flow's records")
            .attempts
        {
            let verdict = replayer.replay(&reader, attempt).await;
            let verdict = verdict
                .unwrap_or_else(|error| panic!("{} of {}: {error}", attempt.agent(), flow.flow));
            assert!(
                verdict.identical,
                "{} of {}: {:?}",
                verdict.agent, flow.flow, verdict.divergence
            );
            assert_eq!(
                verdict.fuel,
                FuelComparison::Equal,
                "{} of {}",
                verdict.agent,
                flow.flow
            );
            count += 1;
        }
    }
    count
}
