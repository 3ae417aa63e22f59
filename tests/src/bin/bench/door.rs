//! Measures what the front door adds to the time of the first token.

use super::live::folder;
use super::{BenchRow, Target, median, process};
use anyhow::{Context as _, Result};
use manes_tests::door::DoorClient;
use serde_json::json;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;
use tokio::time::Instant;

const REQUESTS: usize = 200;
/// The time of the mock until its first token, and from there to its end. It is equal to the target, so the ratio may be 2.
const LATENCY: Duration = Duration::from_millis(10);

fn answer(stream: TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    let mut request = BufReader::new(&stream);
    let head = (&mut request)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty());
    let length = head
        .filter_map(|line| line.strip_prefix("content-length: ")?.parse().ok())
        .last();
    request
        .take(length.unwrap_or_default())
        .read_to_end(&mut Vec::new())?;
    (&stream).write_all(
        b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\n",
    )?;
    for choice in [
        json!({ "delta": { "content": "Hello" } }),
        json!({ "delta": {}, "finish_reason": "stop" }),
    ] {
        thread::sleep(LATENCY);
        (&stream).write_all(format!("data: {}\n\n", json!({ "choices": [choice] })).as_bytes())?;
    }
    (&stream).write_all(b"data: [DONE]\n\n")
}

/// The time until the first token, in ms.
fn first_token(client: &DoorClient) -> Result<f64> {
    let request = json!({ "model": "clerk", "user": "ada", "stream": true, "messages": [{ "role": "user", "content": "Hi" }] });
    let began = Instant::now();
    let mut reply = client.post("/v1/chat/completions", &request);
    reply
        .find(|chunk| chunk["choices"][0]["delta"]["content"] == "Hello")
        .context("the answer has no text")?;
    let time = began.elapsed().as_secs_f64() * 1e3;
    reply.for_each(drop);
    Ok(time)
}

pub(crate) fn measure() -> Result<BenchRow> {
    let model = TcpListener::bind("127.0.0.1:0")?;
    let direct = DoorClient {
        address: model.local_addr()?.to_string(),
        token: String::new(),
    };
    thread::spawn(move || {
        model
            .incoming()
            .flatten()
            .take(2 * REQUESTS)
            .for_each(|stream| drop(answer(stream)))
    });
    let folder = folder()?;
    let folder = folder.path();
    let model = format!(
        "[model.default]\nuses = \"openai/mock\"\nurl = \"http://{}/v1\"",
        direct.address
    );
    std::fs::write(
        folder.join("manes.toml"),
        format!("[role.clerk]\nprompt = \"Help.\"\n{model}\n"),
    )?;
    let token = process::command(folder, &["token", "create", "bench", "--topics", "clerk"])
        .output()?
        .stdout;
    let mut host = process::command(folder, &["up", "--json", "--listen", "127.0.0.1:0"])
        .stdout(std::process::Stdio::piped())
        .spawn()?;
    let ready = BufReader::new(host.stdout.take().context("no output")?)
        .lines()
        .next()
        .context("the host did not start")??;
    let door = DoorClient::new(
        &serde_json::from_str(&ready)?,
        String::from_utf8(token)?.trim(),
    );
    let times: Result<(Vec<f64>, Vec<f64>)> = (0..REQUESTS)
        .map(|_| Ok((first_token(&door)?, first_token(&direct)?)))
        .collect();
    process::stop(host)?;
    let (through, directly) = times?;
    let mut row = BenchRow::new(
        "first token through the front door, p50",
        "ms",
        Target::AtMost(2.0),
        "the same from the model itself, ms",
    );
    row.add((median(&through), median(&directly)));
    Ok(row)
}
