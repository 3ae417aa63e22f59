//! A small client for the front door. It speaks HTTP/1.0, so each answer ends with its connection, except in [`DoorClient::stream`].

use crate::running::WAIT_TIMEOUT;
use serde_json::Value;
use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;

/// A client with a token.
#[derive(Debug, Clone)]
pub struct DoorClient {
    /// The host and the port.
    pub address: String,
    pub token: String,
}

/// An answer whose body has not been read yet.
#[derive(Debug)]
pub struct DoorReply {
    pub status: u16,
    pub headers: HashMap<String, String>,
    /// The last id of a server-sent event.
    pub last_id: String,
    body: BufReader<TcpStream>,
}

impl DoorClient {
    /// A client of the host that has printed this line with `manes up --json`.
    #[must_use]
    pub fn new(ready: &Value, token: &str) -> Self {
        let address = ready["listen"]
            .as_str()
            .expect("the host listens")
            .trim_start_matches("http://");
        Self {
            address: address.to_owned(),
            token: token.to_owned(),
        }
    }

    /// Sends a request, and does not wait for the answer. `line` is the method and the path.
    #[must_use]
    pub fn begin(&self, line: &str, headers: &[(&str, &str)], body: &str) -> TcpStream {
        self.write(&format!("{line} HTTP/1.0"), headers, body)
    }

    /// Sends a request of HTTP/1.1, whose answer may come in [chunks](DoorReply::chunk).
    #[must_use]
    pub fn stream(&self, path: &str, headers: &[(&str, &str)]) -> DoorReply {
        DoorReply::read(self.begin_stream(&format!("GET {path}"), headers))
    }

    /// Like [`DoorClient::begin`], for a request of HTTP/1.1.
    #[must_use]
    pub fn begin_stream(&self, line: &str, headers: &[(&str, &str)]) -> TcpStream {
        let headers = [headers, &[("connection", "close")]].concat();
        self.write(&format!("{line} HTTP/1.1"), &headers, "")
    }

    /// The same for a request with a body.
    #[must_use]
    pub fn post_for_chunks(&self, path: &str, body: &Value) -> DoorReply {
        let line = format!("POST {path} HTTP/1.1");
        DoorReply::read(self.write(&line, &[("connection", "close")], &body.to_string()))
    }

    fn write(&self, line: &str, headers: &[(&str, &str)], body: &str) -> TcpStream {
        let mut stream = TcpStream::connect(&self.address).expect("the host listens");
        stream
            .set_read_timeout(Some(WAIT_TIMEOUT))
            .expect("a time limit");
        let (bearer, length) = (format!("Bearer {}", self.token), body.len().to_string());
        let usual = [
            ("host", self.address.as_str()),
            ("authorization", &bearer),
            ("content-type", "application/json"),
            ("content-length", &length),
        ];
        let usual = usual
            .iter()
            .filter(|(name, _)| headers.iter().all(|(own, _)| own != name));
        let headers: Vec<String> = usual
            .chain(headers)
            .map(|(name, value)| format!("{name}: {value}\r\n"))
            .collect();
        stream
            .write_all(format!("{line}\r\n{}\r\n{body}", headers.concat()).as_bytes())
            .expect("the request is sent");
        stream
    }

    pub fn send(&self, line: &str, headers: &[(&str, &str)], body: &str) -> DoorReply {
        DoorReply::read(self.begin(line, headers, body))
    }

    pub fn get(&self, path: &str) -> DoorReply {
        self.send(&format!("GET {path}"), &[], "")
    }

    pub fn post(&self, path: &str, body: &Value) -> DoorReply {
        self.send(&format!("POST {path}"), &[], &body.to_string())
    }
}

impl DoorReply {
    /// Reads the head of an answer.
    #[must_use]
    pub fn read(stream: TcpStream) -> Self {
        let mut body = BufReader::new(stream);
        let mut lines = (&mut body)
            .lines()
            .map(|line| line.expect("the head of an answer"));
        let status = lines
            .next()
            .and_then(|line| line.split(' ').nth(1)?.parse().ok())
            .expect("a status");
        let header = |line: String| {
            line.split_once(": ")
                .map(|(name, value)| (name.to_lowercase(), value.to_owned()))
        };
        Self {
            status,
            headers: lines.map_while(header).collect(),
            last_id: String::new(),
            body,
        }
    }

    #[must_use]
    pub fn text(mut self) -> String {
        let mut text = String::new();
        self.body.read_to_string(&mut text).expect("a body");
        text
    }

    /// The next chunk of the body. It is empty at the body's end, and `None` if the connection has broken.
    pub fn chunk(&mut self) -> Option<Vec<u8>> {
        assert_eq!(self.headers["transfer-encoding"], "chunked");
        let mut line = String::new();
        self.body.read_line(&mut line).ok()?;
        let size = usize::from_str_radix(line.strip_suffix("\r\n")?, 16).expect("a size");
        let mut chunk = vec![0; size + 2];
        self.body.read_exact(&mut chunk).ok()?;
        chunk.truncate(size);
        Some(chunk)
    }

    /// The remaining chunks, and whether the body has ended properly.
    pub fn rest(&mut self) -> (Vec<u8>, bool) {
        let mut all = Vec::new();
        loop {
            match self.chunk() {
                Some(chunk) if !chunk.is_empty() => all.extend(chunk),
                end => return (all, end.is_some()),
            }
        }
    }

    /// The body of an answer that has to have this status. It is null if it is empty.
    #[track_caller]
    pub fn json(self, status: u16) -> Value {
        let is_stream = self
            .headers
            .get("content-type")
            .is_some_and(|kind| kind == "text/event-stream");
        assert!(!is_stream, "a stream instead of the status {status}");
        let (actual, text) = (self.status, self.text());
        assert_eq!(actual, status, "{text}");
        serde_json::from_str(if text.is_empty() { "null" } else { &text }).expect("JSON")
    }
}

/// The data of the server-sent events, until the connection ends. Other data than JSON is a string.
impl Iterator for DoorReply {
    type Item = Value;

    fn next(&mut self) -> Option<Value> {
        assert_eq!(self.status, 200, "{:?}", (&mut self.body).lines().next());
        let (mut id, mut data) = (None, None::<String>);
        for line in (&mut self.body).lines().map_while(Result::ok) {
            match (line.split_once(": "), &data) {
                (Some(("id", text)), _) => id = Some(text.to_owned()),
                (Some(("data", text)), _) => data = Some(text.to_owned()),
                (None, Some(data)) if line.is_empty() => {
                    self.last_id = id.unwrap_or_default();
                    return Some(
                        serde_json::from_str(data).unwrap_or_else(|_| data.as_str().into()),
                    );
                }
                _ => {}
            }
        }
        None
    }
}
