//! A model server on the loopback. It speaks the protocols of OpenAI, Anthropic, Gemini and Ollama. The name of
//! the model selects the answer, and some answers are those of a broken server.
//!
//! | model | answer |
//! |---|---|
//! | `hello` | a text in two parts |
//! | `busy` | two answers with status 429, then the text |
//! | `cut` | a text that ends early, then the whole text |
//! | `silent` | the beginning of a text, then nothing; the second time the whole text |
//! | `huge` | a text of 17 MiB |
//! | `long` | status 400 |
//! | `locked` | status 401, with a part of the credential |

use serde_json::{Value, json};
use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

/// The requests for each model.
type Requests = Arc<Mutex<HashMap<String, Vec<Value>>>>;

/// A running server. It ends with the test process.
pub(super) struct ModelServer {
    port: u16,
    requests: Requests,
}

impl ModelServer {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = listener.local_addr().expect("an address").port();
        let requests = Requests::default();
        let all = requests.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let requests = all.clone();
                // An error means that the client closed the connection.
                thread::spawn(move || serve(stream, &requests));
            }
        });
        Self { port, requests }
    }

    pub(super) fn url(&self) -> String {
        format!("http://127.0.0.1:{}/v1", self.port)
    }

    /// The bodies of the requests for a model.
    pub(super) fn requests(&self, model: &str) -> Vec<Value> {
        let requests = self.requests.lock().expect("no test panicked here");
        requests.get(model).cloned().unwrap_or_default()
    }
}

fn serve(stream: TcpStream, requests: &Requests) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut head = String::new();
        if stream.read_line(&mut head)? == 0 {
            return Ok(());
        }
        let mut length = 0;
        loop {
            let mut line = String::new();
            stream.read_line(&mut line)?;
            let Some((name, value)) = line.split_once(':') else {
                break;
            };
            if name.eq_ignore_ascii_case("content-length") {
                length = value.trim().parse().unwrap_or_default();
            }
        }
        let mut body = vec![0; length];
        stream.read_exact(&mut body)?;
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        // Gemini has the name in its address: `/models/NAME:streamGenerateContent`.
        let in_path = head
            .split_once("/models/")
            .and_then(|(_, name)| name.split_once(':'));
        let name = in_path.map(|(name, _)| name).or(body["model"].as_str());
        let model = name.unwrap_or_default().to_owned();
        let number = {
            let mut requests = requests.lock().expect("no test panicked here");
            let all = requests.entry(model.clone()).or_default();
            all.push(body);
            all.len()
        };
        let events = if head.contains("/messages") {
            anthropic()
        } else if head.contains("/models/") {
            gemini()
        } else if head.contains("/api/chat") {
            ollama()
        } else {
            openai()
        };
        let out = stream.get_mut();
        match (model.as_str(), number) {
            ("busy", 1 | 2) => {
                let error = json!({ "error": { "message": "slow down" } });
                plain(out, "429 Too Many Requests", "retry-after: 1\r\n", &error)?;
            }
            ("long", _) => {
                let error = json!({ "error": { "message": "the prompt is too long" } });
                plain(out, "400 Bad Request", "", &error)?;
            }
            ("locked", _) => {
                let error = json!({ "error": { "message": "wrong key: canary-4711" } });
                plain(out, "401 Unauthorized", "", &error)?;
            }
            ("huge", _) => {
                let part = events[1].replace("day", &"x".repeat(1 << 16));
                stream_events(out, &[vec![part; 17 * 16], events].concat())?;
                return Ok(());
            }
            ("cut", 1) => return stream_events(out, &events[..2]),
            ("silent", 1) => {
                stream_events(out, &events[..2])?;
                // The silence lasts until the client gives up.
                return out.read_to_end(&mut Vec::new()).map(drop);
            }
            _ => return stream_events(out, &events),
        }
    }
}

fn plain(out: &mut TcpStream, status: &str, headers: &str, body: &Value) -> std::io::Result<()> {
    let body = body.to_string();
    let length = body.len();
    write!(
        out,
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\n{headers}content-length: {length}\r\n\r\n{body}"
    )
}

fn stream_events(out: &mut TcpStream, events: &[String]) -> std::io::Result<()> {
    write!(
        out,
        "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\n"
    )?;
    for event in events {
        write!(out, "{event}\n\n")?;
        out.flush()?;
    }
    Ok(())
}

fn openai() -> Vec<String> {
    let chunk = |delta: Value, finish: Value| {
        let choice = json!({ "index": 0, "delta": delta, "finish_reason": finish });
        format!(
            "data: {}",
            json!({ "id": "c", "object": "chat.completion.chunk", "choices": [choice] })
        )
    };
    let usage = json!({ "prompt_tokens": 12, "completion_tokens": 3, "total_tokens": 15 });
    vec![
        chunk(
            json!({ "role": "assistant", "content": "Good " }),
            Value::Null,
        ),
        chunk(json!({ "content": "day" }), Value::Null),
        chunk(json!({}), json!("stop")),
        format!(
            "data: {}",
            json!({ "id": "c", "choices": [], "usage": usage })
        ),
        "data: [DONE]".to_owned(),
    ]
}

fn gemini() -> Vec<String> {
    let chunk = |text: &str, finish: Value| {
        let content = json!({ "parts": [{ "text": text }], "role": "model" });
        let usage =
            json!({ "promptTokenCount": 12, "candidatesTokenCount": 3, "totalTokenCount": 15 });
        let candidate = json!({ "content": content, "finishReason": finish });
        format!(
            "data: {}",
            json!({ "candidates": [candidate], "usageMetadata": usage })
        )
    };
    vec![chunk("Good ", Value::Null), chunk("day", json!("STOP"))]
}

/// One JSON value in each line.
fn ollama() -> Vec<String> {
    let chunk = |text: &str, is_last: bool| {
        let message = json!({ "role": "assistant", "content": text });
        let mut chunk = json!({ "model": "hello", "message": message, "done": is_last });
        if is_last {
            chunk["done_reason"] = json!("stop");
            chunk["prompt_eval_count"] = json!(12);
            chunk["eval_count"] = json!(3);
        }
        chunk.to_string()
    };
    vec![chunk("Good ", false), chunk("day", false), chunk("", true)]
}

fn anthropic() -> Vec<String> {
    let event = |name: &str, mut data: Value| {
        data["type"] = json!(name);
        format!("event: {name}\ndata: {data}")
    };
    let usage = json!({ "input_tokens": 12, "output_tokens": 1 });
    let message =
        json!({ "id": "m", "type": "message", "role": "assistant", "content": [], "usage": usage });
    let text = |text: &str| json!({ "index": 0, "delta": { "type": "text_delta", "text": text } });
    vec![
        event("message_start", json!({ "message": message })),
        event(
            "content_block_start",
            json!({ "index": 0, "content_block": { "type": "text", "text": "" } }),
        ),
        event("content_block_delta", text("Good ")),
        event("content_block_delta", text("day")),
        event("content_block_stop", json!({ "index": 0 })),
        event(
            "message_delta",
            json!({ "delta": { "stop_reason": "end_turn" }, "usage": { "output_tokens": 3 } }),
        ),
        event("message_stop", json!({})),
    ]
}
