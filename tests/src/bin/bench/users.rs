//! Measures a host with many users, and one with few users as the reference.

use super::live::folder;
use super::waiting::{send, socket};
use super::{BenchRow, Target, median, process};
use anyhow::{Result, anyhow, ensure};
use serde_json::json;
use std::path::Path;
use tokio::time::Instant;

const FEW: usize = 100;
const CLIENTS: usize = 16;
/// The number of users whose turns and lists are timed.
const SAMPLES: usize = 25;
const MANIFEST: &str = "[role.clerk]\nprompt = \"Help.\"\nmemory = true\nbudget = [\"100 calls per user per day\"]\n\
                        [model.default]\nuses = \"script:model.toml\"\n";

fn turn(host: &Path, user: usize) -> Result<()> {
    let event = json!({ "topic": "clerk", "data": "Where is my order?", "user": user.to_string(), "thread": "t", "wait_ms": 60_000 });
    let reply = send(host, "POST", "/v1/events", &event)?;
    ensure!(reply["outcome"]["flow"]["status"] == "done", "{reply}");
    Ok(())
}

/// Gives each user one turn. Returns the times of a further turn, of a list and of an erasure, in ms.
fn times(folder: &Path, users: usize) -> Result<[f64; 3]> {
    let host = &socket(folder)?;
    std::thread::scope(|scope| {
        let client = |first| {
            scope.spawn(move || {
                (first..users)
                    .step_by(CLIENTS)
                    .try_for_each(|user| turn(host, user))
            })
        };
        let clients: Vec<_> = (0..CLIENTS).map(client).collect();
        clients
            .into_iter()
            .try_for_each(|client| client.join().map_err(|_| anyhow!("a client panicked"))?)
    })?;
    let time = |samples: usize, work: &dyn Fn(usize) -> Result<()>| {
        let mut times = Vec::new();
        for sample in 0..samples {
            let began = Instant::now();
            work(sample * users / samples)?;
            times.push(began.elapsed().as_secs_f64() * 1e3);
        }
        anyhow::Ok(median(&times))
    };
    let command = |args: [&str; 2], user: usize| {
        let output = process::command(folder, &[args[0], args[1], &user.to_string()]).output()?;
        ensure!(
            output.status.success() && !output.stdout.is_empty(),
            "manes {args:?} failed"
        );
        Ok(())
    };
    Ok([
        time(SAMPLES, &|user| turn(host, user))?,
        time(SAMPLES, &|user| command(["flows", "--user"], user))?,
        time(3, &|user| command(["forget", "--yes"], user))?,
    ])
}

pub(crate) fn measure(users: usize) -> Result<Vec<BenchRow>> {
    let on_new_host = |users| {
        let folder = folder()?;
        let folder = folder.path();
        std::fs::write(folder.join("manes.toml"), MANIFEST)?;
        std::fs::write(
            folder.join("model.toml"),
            "[[reply]]\nwhen = \"*\"\ntext = \"It is on its way.\"\n",
        )?;
        let (host, _) = process::up(folder)?;
        let times = times(folder, users);
        process::stop(host).and(times)
    };
    let (few, many) = (on_new_host(FEW)?, on_new_host(users)?);
    let rows = [
        ("a turn", Target::AtMost(2.0)),
        ("manes flows --user", Target::AtMost(2.0)),
        ("manes forget", Target::None),
    ];
    let rows = rows
        .into_iter()
        .zip(many.into_iter().zip(few))
        .map(|((what, target), times)| {
            let mut row = BenchRow::new(
                format!("{what}, {users} users"),
                "ms",
                target,
                "the same with 100 users",
            );
            row.add(times);
            row
        });
    Ok(rows.collect())
}
