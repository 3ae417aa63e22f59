//! Messages on a stream: a length, then a value in the format of `postcard`.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::{self, ErrorKind};
use tokio::io::{
    AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader, BufWriter, ReadHalf,
    WriteHalf,
};
use tokio::sync::mpsc;

/// Largest message: an attempt with all of its records.
const MESSAGE_BYTES_MAX: u32 = 1 << 30;
/// Number of messages that may wait to be handled.
const WAITING_MAX: usize = 64;
const BUFFER_BYTES: usize = 64 << 10;

/// The incoming messages of a connection. They end when the connection ends.
pub(super) type Incoming<T> = mpsc::Receiver<T>;

/// Sends messages over a connection, until one of its clones closes it.
#[derive(Debug)]
pub(super) struct Outgoing<T>(mpsc::UnboundedSender<Option<T>>);

impl<T> Clone for Outgoing<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Outgoing<T> {
    /// Sends a message. If the connection has ended, the message is lost. The receiver of incoming
    /// messages reports that end.
    pub(super) fn send(&self, message: T) {
        let _ = self.0.send(Some(message));
    }

    /// Closes the connection after the messages that were sent before.
    pub(super) fn close(&self) {
        let _ = self.0.send(None);
    }
}

/// Starts the tasks that read and write a connection.
pub(super) fn open<I, O>(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
) -> (Incoming<I>, Outgoing<O>)
where
    I: DeserializeOwned + Send + 'static,
    O: Serialize + Send + 'static,
{
    let (from, to) = tokio::io::split(stream);
    let (received, incoming) = mpsc::channel(WAITING_MAX);
    let (outgoing, sending) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        if let Err(error) = receive(BufReader::new(from), received).await {
            tracing::debug!(%error, "a connection between hosts has ended");
        }
    });
    tokio::spawn(async move {
        if let Err(error) = send(BufWriter::with_capacity(BUFFER_BYTES, to), sending).await {
            tracing::debug!(%error, "a connection between hosts has ended");
        }
    });
    (incoming, Outgoing(outgoing))
}

async fn receive<T: DeserializeOwned>(
    mut from: BufReader<ReadHalf<impl AsyncRead>>,
    received: mpsc::Sender<T>,
) -> io::Result<()> {
    loop {
        let length = tokio::select! {
            biased;
            length = from.read_u32_le() => length?,
            () = received.closed() => return Ok(()),
        };
        if length > MESSAGE_BYTES_MAX {
            return Err(ErrorKind::InvalidData.into());
        }
        let mut message = vec![0; length as usize];
        from.read_exact(&mut message).await?;
        let message = postcard::from_bytes(&message).map_err(io::Error::other)?;
        if received.send(message).await.is_err() {
            return Ok(());
        }
    }
}

async fn send<T: Serialize>(
    mut to: BufWriter<WriteHalf<impl AsyncWrite>>,
    mut sending: mpsc::UnboundedReceiver<Option<T>>,
) -> io::Result<()> {
    while let Some(Some(message)) = sending.recv().await {
        let message = postcard::to_allocvec(&message).map_err(io::Error::other)?;
        let length = u32::try_from(message.len()).map_err(io::Error::other)?;
        to.write_u32_le(length).await?;
        to.write_all(&message).await?;
        if sending.is_empty() {
            to.flush().await?;
        }
    }
    to.shutdown().await
}
