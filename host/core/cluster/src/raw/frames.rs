//! What a NATS server sends, read without any demand on subjects and headers.

use async_nats::{HeaderMap, HeaderName, HeaderValue, Message, ServerInfo, StatusCode};
use bytes::Bytes;
use std::io;
use std::str::from_utf8;
use std::sync::Arc;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The longest line before a payload. A server's default is 4 KiB, apart from its greeting.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// The beginnings of the headers that decide anything about an event, in lower case.
const USED: [&str; 3] = ["ce-", "content-type", "manes-"];
const ID: &str = "nats-msg-id";

#[derive(Debug)]
pub(super) enum Frame {
    Info(Box<ServerInfo>),
    /// With the id of its subscription.
    Message(u64, Box<RawMessage>),
    Ping,
    Pong,
    Error(String),
    Other,
}

#[derive(Debug)]
pub(crate) struct RawMessage {
    /// The message with its readable headers. Bytes of its subject that are not UTF-8 are replaced.
    pub(crate) message: Message,
    /// Says which header is missing there, if it matters.
    pub(crate) unreadable: Option<String>,
    /// The names of all missing headers, in lower case.
    pub(crate) skipped: Vec<String>,
    /// Its share of the bytes that may wait in its subscription.
    pub(crate) room: Option<OwnedSemaphorePermit>,
}

fn malformed() -> io::Error {
    io::Error::other("the server has sent a malformed message")
}

impl Frame {
    /// Fails at a message above `bytes_max`, before it takes the memory.
    pub(super) async fn read(
        reader: &mut (impl AsyncBufRead + Unpin),
        bytes_max: usize,
    ) -> io::Result<Self> {
        let mut line = Vec::new();
        (&mut *reader)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .await?;
        let line = line
            .strip_suffix(b"\r\n")
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        let words = Vec::from_iter(
            line.split(|byte| *byte == b' ')
                .filter(|word| !word.is_empty()),
        );
        let (subject, id, reply, head, total) = match *words {
            [b"MSG", subject, id, ref reply @ .., total] => (subject, id, reply, &b"0"[..], total),
            [b"HMSG", subject, id, ref reply @ .., head, total] => {
                (subject, id, reply, head, total)
            }
            [b"INFO", ..] => {
                return Ok(Self::Info(serde_json::from_slice(
                    line.get(4..).unwrap_or_default(),
                )?));
            }
            [b"PING"] => return Ok(Self::Ping),
            [b"PONG"] => return Ok(Self::Pong),
            [b"-ERR", ..] => {
                return Ok(Self::Error(
                    line.escape_ascii().to_string().replace("\\'", "'"),
                ));
            }
            _ => return Ok(Self::Other),
        };
        let number = |word| {
            from_utf8(word)
                .ok()
                .and_then(|word| word.parse::<u32>().ok())
                .ok_or_else(malformed)
        };
        let (head, total) = (number(head)? as usize, number(total)? as usize);
        if total > bytes_max {
            return Err(malformed());
        }
        let mut content = vec![0; total + 2];
        reader.read_exact(&mut content).await?;
        content.truncate(total);
        let mut payload = Bytes::from(content);
        let head = payload.split_to(head.min(total));
        let mut raw = RawMessage {
            message: Message {
                subject: String::from_utf8_lossy(subject).into_owned().into(),
                reply: reply
                    .first()
                    .and_then(|reply| from_utf8(reply).ok())
                    .map(Into::into),
                payload,
                headers: None,
                status: None,
                description: None,
                length: subject.len() + total,
            },
            unreadable: None,
            skipped: Vec::new(),
            room: None,
        };
        raw.read_headers(&head);
        let id = from_utf8(id).ok().and_then(|id| id.parse().ok());
        Ok(Self::Message(id.ok_or_else(malformed)?, Box::new(raw)))
    }
}

impl RawMessage {
    /// Takes its size from `room` until it is dropped. `None` if it does not fit.
    pub(super) fn within(self, room: &Arc<Semaphore>) -> Option<Self> {
        let bytes = u32::try_from(self.message.length).ok()?;
        Some(Self {
            room: Some(room.clone().try_acquire_many_owned(bytes).ok()?),
            ..self
        })
    }

    fn read_headers(&mut self, head: &[u8]) {
        let mut lines = head
            .split(|byte| *byte == b'\n')
            .map(|line| line.strip_suffix(b"\r").unwrap_or(line))
            .peekable();
        if let Some(first) = lines.next_if(|first| first.starts_with(b"NATS/1.0")) {
            let text = String::from_utf8_lossy(first);
            let mut words = text.splitn(3, ' ').skip(1);
            self.message.status = words
                .next()
                .and_then(|status| status.parse::<StatusCode>().ok());
            self.message.description = words.next().map(str::to_owned);
        }
        let mut headers = HeaderMap::new();
        while let Some(line) = lines.next() {
            let mut line = line.to_vec();
            while let Some(more) =
                lines.next_if(|more| more.first().is_some_and(u8::is_ascii_whitespace))
            {
                line.extend_from_slice(more);
            }
            let start = line.trim_ascii_start().to_ascii_lowercase();
            // An id only has to be the same in a repetition.
            if start.starts_with(ID.as_bytes()) && from_utf8(&line).is_err() {
                line = line.escape_ascii().collect();
            }
            match header(&line) {
                Some((name, value)) => headers.append(name, value),
                None if USED
                    .iter()
                    .chain([&ID])
                    .any(|used| start.starts_with(used.as_bytes())) =>
                {
                    let why = format!(
                        "its header `{}` is not of the form `Name: value` in UTF-8",
                        line.escape_ascii()
                    );
                    self.unreadable.get_or_insert(why);
                }
                None if start.is_empty() => {}
                None => {
                    let name = start.split(|byte| *byte == b':').next().unwrap_or_default();
                    self.skipped
                        .push(name.trim_ascii().escape_ascii().to_string());
                }
            }
        }
        self.message.headers = Some(headers).filter(|headers| !headers.is_empty());
    }
}

fn header(line: &[u8]) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = from_utf8(line).ok()?.split_once(':')?;
    Some((name.parse().ok()?, value.trim().parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::headers_of;

    async fn read(subject: &[u8], head: &[u8]) -> RawMessage {
        let sizes = format!(" 7 reply {} {}\r\n", head.len(), head.len() + 4);
        let bytes = [
            b"HMSG ",
            subject,
            sizes.as_bytes(),
            head,
            b"data\r\nPING\r\n",
        ]
        .concat();
        let mut rest = &bytes[..];
        let Frame::Message(7, raw) = Frame::read(&mut rest, 1024).await.unwrap() else {
            panic!("no message");
        };
        assert_eq!(raw.message.payload, "data");
        assert_eq!(rest, b"PING\r\n");
        *raw
    }

    #[tokio::test]
    async fn a_message_waits_only_if_its_bytes_fit() {
        let room = Arc::new(Semaphore::new(9));
        let first = read(b"a", b"").await.within(&room).unwrap();
        assert!(read(b"a", b"").await.within(&room).is_none());
        drop(first);
        assert!(read(b"a", b"").await.within(&room).is_some());
    }

    #[tokio::test]
    async fn a_message_above_the_limit_is_not_read() {
        for (bytes_max, fits) in [(3, false), (4, true)] {
            let mut bytes = &b"MSG a 7 4\r\ndata\r\n"[..];
            assert_eq!(Frame::read(&mut bytes, bytes_max).await.is_ok(), fits);
        }
    }

    #[tokio::test]
    async fn any_subject_and_any_header_can_be_read() {
        for subject in [
            &b"in.m\xfcnchen"[..],
            "in.a\u{a0}b\u{3000}c".as_bytes(),
            b"in.a\x0bb",
        ] {
            for (head, is_unreadable) in [
                (
                    &b"NATS/1.0\r\nX-Name: M\xfcller\r\nce-id: 1\r\n\r\n"[..],
                    false,
                ),
                (
                    b"NATS/1.0\r\nmy header: a\r\nno colon\r\n: a\r\nce-id: 1\r\n\r\n",
                    false,
                ),
                (b"NATS/1.0 nonsense\r\nce-id:1", false),
                (b"ce-id: 1\n\xff\xfe", false),
                (b"NATS/1.0\r\nNats-Msg-Id: \xfc\r\nce-id: 1\r\n\r\n", false),
                (
                    b"NATS/1.0\r\nce-id: 1\r\nCe-Manesuser: M\xfcller\r\n\r\n",
                    true,
                ),
                (b"NATS/1.0\r\nce-id: 1\r\nce-manesuser : kim\r\n\r\n", true),
            ] {
                let raw = read(subject, head).await;
                assert_eq!(raw.unreadable.is_some(), is_unreadable, "{raw:?}");
                assert_eq!(headers_of(&raw.message)["ce-id"], "1");
            }
        }
    }
}
