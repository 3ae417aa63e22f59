//! Reads the messages of a server line by line, and repairs them before they are parsed.

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use manes_engine::json_text::{protected, repaired};
use std::io;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, BufReader};

/// The longest line of a server.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// The lines, without broken characters. Long numbers in structured results are protected, so that they keep their digits.
pub(crate) fn lines(
    from: impl AsyncRead + Send + Unpin + 'static,
) -> BoxStream<'static, io::Result<Bytes>> {
    let lines = stream::try_unfold(BufReader::new(from), |mut from| async move {
        let mut line = Vec::new();
        match (&mut from)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .await? as u64
        {
            0 => return Ok(None),
            LINE_BYTES_MAX => return Err(io::Error::other("a message is larger than 64 MiB")),
            _ => {}
        }
        let line = repaired(&line);
        let line = match line.contains("\"structuredContent\"") {
            true => protected(&line).into_owned(),
            false => line.into_owned(),
        };
        Ok(Some((Bytes::from(line), from)))
    });
    lines.boxed()
}
