//! A server on the loopback whose answers a test writes itself, and the usual answers of models and of MCP servers.

use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::waiting::Counter;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

#[derive(Debug, Clone)]
pub(crate) struct Request {
    /// The number of requests before.
    pub(crate) number: usize,
    /// The method and the path.
    pub(crate) line: String,
    pub(crate) headers: HashMap<String, String>,
    pub(crate) text: String,
    pub(crate) body: Value,
}

impl Request {
    /// The texts of the tool results since the model's last answer, in a request to Chat Completions.
    pub(crate) fn results(&self) -> Vec<&str> {
        let messages = self.body["messages"]
            .as_array()
            .map_or(&[][..], Vec::as_slice);
        let mut turns = messages
            .rsplit(|message| message["role"] == "assistant" && message["tool_calls"].is_null());
        let results = turns
            .next()
            .into_iter()
            .flatten()
            .filter(|message| message["role"] == "tool");
        results
            .filter_map(|message| message["content"].as_str())
            .collect()
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) headers: String,
    pub(crate) body: Vec<u8>,
    /// True if the connection stays open after the body, until the client closes it.
    pub(crate) hangs: bool,
    /// The server stops after so many bytes of the body, until the counter has reached the count.
    pub(crate) pause: Option<(usize, Counter, usize)>,
}

impl Reply {
    pub(crate) fn json(status: u16, body: impl ToString) -> Self {
        Self {
            status,
            headers: "content-type: application/json\r\n".to_owned(),
            body: body.to_string().into_bytes(),
            hangs: false,
            pause: None,
        }
    }

    pub(crate) fn error(status: u16, message: &str) -> Self {
        Self::json(status, json!({ "error": { "message": message } }))
    }

    pub(crate) fn events<T: std::fmt::Display>(events: &[T]) -> Self {
        let events: Vec<String> = events
            .iter()
            .map(|event| format!("data: {event}\n\n"))
            .collect();
        Self {
            headers: "content-type: text/event-stream\r\n".to_owned(),
            ..Self::json(200, events.concat())
        }
    }

    /// A stream of Chat Completions with 10 tokens of input and 5 of output.
    pub(crate) fn chat(deltas: &[Value], reason: &str) -> Self {
        let chunk =
            |delta: &Value| json!({ "choices": [{ "index": 0, "delta": delta }] }).to_string();
        let mut events: Vec<String> = deltas.iter().map(chunk).collect();
        let usage = json!({ "prompt_tokens": 10, "completion_tokens": 5 });
        events.push(
            json!({ "choices": [{ "delta": {}, "finish_reason": reason }], "usage": usage })
                .to_string(),
        );
        events.push("[DONE]".to_owned());
        Self::events(&events)
    }

    pub(crate) fn say(text: &str) -> Self {
        Self::chat(&[json!({ "content": text })], "stop")
    }

    /// An answer of two parts. The second one follows when `counter` has reached `count`.
    pub(crate) fn say_slowly([first, rest]: [&str; 2], counter: &Counter, count: usize) -> Self {
        Self {
            pause: Some((Self::break_off(first).body.len(), counter.clone(), count)),
            ..Self::chat(
                &[json!({ "content": first }), json!({ "content": rest })],
                "stop",
            )
        }
    }

    /// An answer whose stream ends in the middle.
    pub(crate) fn break_off(text: &str) -> Self {
        Self::events(&[json!({ "choices": [{ "index": 0, "delta": { "content": text } }] })])
    }

    pub(crate) fn call(name: &str, arguments: impl ToString) -> Self {
        Self::chat(&[call(0, name, arguments)], "tool_calls")
    }
}

/// A part of a stream with a whole call.
pub(crate) fn call(index: usize, name: &str, arguments: impl ToString) -> Value {
    let function = json!({ "name": name, "arguments": arguments.to_string() });
    json!({ "tool_calls": [{ "index": index, "id": "same", "function": function }] })
}

/// A running server. It stops listening when it is dropped.
pub(crate) struct Mock {
    pub(crate) address: String,
    requests: Arc<Mutex<Vec<Request>>>,
    is_over: Arc<AtomicBool>,
    listening: Option<thread::JoinHandle<()>>,
}

impl Mock {
    pub(crate) fn new(answer: impl Fn(&Request) -> Reply + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address").to_string();
        let (requests, is_over) = (Arc::new(Mutex::default()), Arc::new(AtomicBool::new(false)));
        let (all, ends, answer) = (requests.clone(), is_over.clone(), Arc::new(answer));
        let listening = thread::spawn(move || {
            for stream in listener
                .incoming()
                .flatten()
                .take_while(|_| !ends.load(Ordering::SeqCst))
            {
                let (all, answer) = (all.clone(), answer.clone());
                // An error means that the client closed the connection.
                thread::spawn(move || serve(stream, &all, &*answer));
            }
        });
        Self {
            address,
            requests,
            is_over,
            listening: Some(listening),
        }
    }

    /// A model that calls one tool, and then repeats its result.
    pub(crate) fn calling(name: &'static str, arguments: &'static str) -> Self {
        Self::new(move |request| match request.results().last() {
            Some(result) => Reply::say(result),
            None => Reply::call(name, arguments),
        })
    }

    /// An MCP server whose tools take any arguments. `result` gets the parameters of a call, and returns JSON.
    pub(crate) fn tools(
        names: &[&str],
        result: impl Fn(&Value) -> String + Send + Sync + 'static,
    ) -> Self {
        let tool = |name| json!({ "name": name, "description": name, "inputSchema": { "type": "object" } });
        let tools: Value = names.iter().map(tool).collect();
        Self::new(move |request| mcp(request, &tools, &result))
    }

    /// An MCP server whose tools answer with "ok".
    pub(crate) fn obliging(names: &[&str]) -> Self {
        Self::tools(names, |_| {
            json!({ "content": [{ "type": "text", "text": "ok" }] }).to_string()
        })
    }

    pub(crate) fn requests(&self) -> Vec<Request> {
        self.requests.lock().expect("no test panicked here").clone()
    }

    /// The names and arguments of the calls that an MCP server has got.
    pub(crate) fn calls(&self) -> Vec<String> {
        let calls = self
            .requests()
            .into_iter()
            .filter(|request| request.body["method"] == "tools/call");
        let text = |params: &Value| {
            format!(
                "{} {}",
                params["name"].as_str().expect("a name"),
                params["arguments"]
            )
        };
        calls.map(|request| text(&request.body["params"])).collect()
    }

    /// `[model.NAME]` for this server.
    pub(crate) fn model(&self, name: &str, uses: &str, more: &str) -> String {
        format!(
            "[model.{name}]\nuses = \"{uses}\"\nurl = \"http://{}/v1\"\n{more}\n",
            self.address
        )
    }

    /// `[model.default]` with the format of Chat Completions.
    pub(crate) fn section(&self, more: &str) -> String {
        self.model("default", "openai/m", more)
    }

    /// `[mcp.NAME]` for this server.
    pub(crate) fn server(&self, name: &str) -> String {
        format!("[mcp.{name}]\nurl = \"http://{}/mcp\"\n", self.address)
    }
}

impl Drop for Mock {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::SeqCst);
        if let (Ok(_), Some(listening)) = (TcpStream::connect(&self.address), self.listening.take())
        {
            let _ended = listening.join();
        }
    }
}

/// The answer of an MCP server.
pub(crate) fn mcp(request: &Request, tools: &Value, result: &dyn Fn(&Value) -> String) -> Reply {
    let id = &request.body["id"];
    let result = match request.body["method"].as_str() {
        None => return Reply::json(405, ""),
        _ if id.is_null() => return Reply::json(202, ""),
        Some("initialize") => {
            let server = json!({ "name": "mock", "version": "1" });
            json!({ "protocolVersion": "2025-06-18", "capabilities": { "tools": {} }, "serverInfo": server }).to_string()
        }
        Some("tools/list") => json!({ "tools": tools }).to_string(),
        Some("tools/call") => result(&request.body["params"]),
        Some(_) => {
            let error = json!({ "code": -32601, "message": "no such method" });
            return Reply::json(200, json!({ "jsonrpc": "2.0", "id": id, "error": error }));
        }
    };
    Reply::json(
        200,
        format!(r#"{{"jsonrpc":"2.0","id":{id},"result":{result}}}"#),
    )
}

/// Reads the whole body. A server that answers and closes earlier lets the client's writes fail at random.
fn read_body(
    stream: &mut BufReader<TcpStream>,
    headers: &HashMap<String, String>,
) -> std::io::Result<String> {
    let mut body = Vec::new();
    if let Some(length) = headers.get("content-length") {
        let length = length.parse().map_err(std::io::Error::other)?;
        stream.take(length).read_to_end(&mut body)?;
    }
    let mut has_chunks = headers.contains_key("transfer-encoding");
    while has_chunks {
        let mut line = String::new();
        stream.read_line(&mut line)?;
        let length = u64::from_str_radix(line.trim(), 16).map_err(std::io::Error::other)?;
        stream.take(length).read_to_end(&mut body)?;
        stream.read_line(&mut line)?;
        has_chunks = length > 0;
    }
    Ok(String::from_utf8_lossy(&body).into_owned())
}

fn serve(
    stream: TcpStream,
    requests: &Mutex<Vec<Request>>,
    answer: &dyn Fn(&Request) -> Reply,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut lines = (&mut stream).lines();
    let line = lines.next().transpose()?.unwrap_or_default();
    let header = |line: std::io::Result<String>| {
        let line = line.ok()?;
        let (name, value) = line.split_once(':')?;
        Some((name.to_lowercase(), value.trim().to_owned()))
    };
    let headers: HashMap<String, String> = lines.map_while(header).collect();
    let text = read_body(&mut stream, &headers)?;
    let body = serde_json::from_str(&text).unwrap_or_default();
    let request = {
        let mut requests = requests.lock().expect("no test panicked here");
        let request = Request {
            number: requests.len(),
            line,
            headers,
            text,
            body,
        };
        requests.push(request.clone());
        request
    };
    let Reply {
        status,
        headers,
        body,
        hangs,
        pause,
    } = answer(&request);
    write!(
        stream.get_mut(),
        "HTTP/1.1 {status} X\r\n{headers}connection: close\r\n\r\n"
    )?;
    let (first, rest) = body.split_at(pause.as_ref().map_or(0, |(bytes, ..)| *bytes));
    stream.get_mut().write_all(first)?;
    pause.inspect(|(_, counter, count)| counter.reach(*count));
    stream.get_mut().write_all(rest)?;
    if hangs {
        stream.read_to_end(&mut Vec::new())?;
    }
    Ok(())
}

/// A desk with the role `clerk`. `sections` continues its section.
pub(crate) fn clerk(sections: &[&str]) -> Desk {
    Desk::new(&format!(
        "[role.clerk]\nprompt = \"Help.\"\n{}",
        sections.join("\n")
    ))
}

pub(crate) fn ask(desk: &Desk, question: &str) -> Cmd {
    Cmd::manes(desk).args(["run", "clerk", question])
}
