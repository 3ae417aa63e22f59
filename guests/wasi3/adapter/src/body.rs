//! Copies bodies between the streams of 0.3 and those of 0.2.

use crate::bindings::exports::wasi::http0_3_0::types::{ErrorCode, Fields};
use crate::bindings::wasi::http0_2_12::types::{IncomingBody, OutgoingBody};
use crate::bindings::wasi::io::streams::{OutputStream, StreamError};
use crate::bindings::{wit_future, wit_stream};
use crate::convert::internal;
use crate::{CHUNK_BYTES, fields, reactor};
use futures_channel::oneshot;
use std::cell::RefCell;
use std::collections::BTreeMap;
use wit_bindgen::{FutureReader, StreamReader, StreamResult, StreamWriter};

pub(crate) type Trailers = Result<Option<Fields>, ErrorCode>;
pub(crate) type Outcome = Result<(), ErrorCode>;
pub(crate) type Parts = (StreamReader<u8>, FutureReader<Trailers>);

thread_local!(static AWAITED: RefCell<Awaited> = RefCell::default());

/// The trailers that the front awaits for the adapter.
#[derive(Default)]
struct Awaited {
    last_id: u32,
    untaken: Vec<(u32, FutureReader<Trailers>)>,
    answers: BTreeMap<u32, oneshot::Sender<Trailers>>,
}

pub(crate) fn take_trailers() -> Vec<(u32, FutureReader<Trailers>)> {
    AWAITED.with_borrow_mut(|awaited| std::mem::take(&mut awaited.untaken))
}

pub(crate) fn give_trailers(id: u32, trailers: Trailers) {
    if let Some(answer) = AWAITED.with_borrow_mut(|awaited| awaited.answers.remove(&id)) {
        drop(answer.send(trailers));
    }
}

fn through_front(trailers: FutureReader<Trailers>) -> oneshot::Receiver<Trailers> {
    let (answer, answered) = oneshot::channel();
    AWAITED.with_borrow_mut(|awaited| {
        awaited.last_id += 1;
        awaited.untaken.push((awaited.last_id, trailers));
        awaited.answers.insert(awaited.last_id, answer);
    });
    answered
}

pub(crate) enum Body {
    /// The server writes it, and learns through `sent` how its transmission has ended.
    Own {
        contents: Option<StreamReader<u8>>,
        trailers: FutureReader<Trailers>,
        sent: oneshot::Sender<Outcome>,
    },
    Incoming(IncomingBody),
}

impl Body {
    pub(crate) fn new(
        contents: Option<StreamReader<u8>>,
        trailers: FutureReader<Trailers>,
    ) -> (Self, FutureReader<Outcome>) {
        let unsent = || Err(internal("the message was not sent"));
        let (sent, heard) = oneshot::channel();
        let (writer, outcome) = wit_future::new(unsent);
        reactor::spawn(async move {
            drop(writer.write(heard.await.unwrap_or_else(|_| unsent())).await);
        });
        let body = Self::Own {
            contents,
            trailers,
            sent,
        };
        (body, outcome)
    }

    pub(crate) fn consume(self) -> Parts {
        match self {
            Self::Own {
                contents,
                trailers,
                sent,
            } => {
                drop(sent.send(Ok(())));
                (contents.unwrap_or_else(|| wit_stream::new().1), trailers)
            }
            Self::Incoming(body) => {
                let (bytes, contents) = wit_stream::new();
                let (end, trailers) = wit_future::new(|| Err(ErrorCode::ConnectionTerminated));
                reactor::spawn(async move { drop(end.write(receive(body, bytes).await).await) });
                (contents, trailers)
            }
        }
    }

    /// Copies the body in the background.
    pub(crate) fn send(self, to: OutgoingBody) {
        let (contents, trailers, sent) = match self {
            Self::Own {
                contents,
                trailers,
                sent,
            } => (contents, trailers, Some(sent)),
            incoming => {
                let (contents, trailers) = incoming.consume();
                (Some(contents), trailers, None)
            }
        };
        let trailers = through_front(trailers);
        let sending = async move {
            if let Some(contents) = contents {
                copy(contents, &to.write().map_err(taken)?).await?;
            }
            let trailers = trailers.await.map_err(|_| internal("no trailers"))??;
            let trailers = trailers.map(|own| fields::to_old(&fields::entries(own)));
            Ok(OutgoingBody::finish(to, trailers.transpose()?)?)
        };
        reactor::spawn(async move {
            let outcome = sending.await;
            drop(sent.map(|sent| sent.send(outcome)));
        });
    }
}

pub(crate) fn taken((): ()) -> ErrorCode {
    internal("the body was already taken")
}

async fn receive(body: IncomingBody, mut bytes: StreamWriter<u8>) -> Trailers {
    let input = body.stream().map_err(taken)?;
    loop {
        // An empty write ends when the server reads. So nothing is read or recorded ahead of the server.
        if bytes.write(Vec::new()).await.0 == StreamResult::Dropped {
            return Ok(None);
        }
        match input.read(CHUNK_BYTES as u64) {
            Ok(chunk) if chunk.is_empty() => reactor::ready_for_reader(input.subscribe()).await,
            Ok(chunk) => drop(bytes.write_all(chunk).await),
            Err(StreamError::Closed) => break,
            Err(error) => return Err(error.into()),
        }
    }
    drop((input, bytes));
    let future = IncomingBody::finish(body);
    loop {
        match future.get() {
            Some(got) => {
                let trailers = got.map_err(taken)??;
                return Ok(trailers.map(|trailers| fields::immutable(trailers.entries())));
            }
            None => reactor::ready(future.subscribe()).await,
        }
    }
}

/// Takes the next bytes only when the last ones are written, which slows the server down to the pace of its peer.
pub(crate) async fn copy(mut from: StreamReader<u8>, to: &OutputStream) -> Result<(), StreamError> {
    let mut buffer = Vec::with_capacity(CHUNK_BYTES);
    loop {
        let status;
        (status, buffer) = from.read(buffer).await;
        let mut rest = buffer.as_slice();
        while !rest.is_empty() {
            let room = usize::try_from(to.check_write()?).unwrap_or(usize::MAX);
            let now;
            (now, rest) = rest.split_at(room.min(rest.len()));
            match now {
                [] => reactor::ready(to.subscribe()).await,
                bytes => to.write(bytes)?,
            }
        }
        if status == StreamResult::Dropped {
            return Ok(());
        }
        buffer.clear();
    }
}
