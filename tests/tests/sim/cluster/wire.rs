//! A connection between two hosts, whose messages the simulation delivers one by one. Dropping it loses those on their way.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use tokio::io::{AsyncReadExt as _, AsyncWrite as _, DuplexStream, duplex};

pub(super) struct Wire {
    ends: [DuplexStream; 2],
    /// The bytes from each end that are on their way.
    sent: [Vec<u8>; 2],
}

impl Wire {
    /// A wire, and the streams of its two hosts.
    pub(super) fn new() -> (Self, DuplexStream, DuplexStream) {
        let ((first, near), (second, far)) = (duplex(usize::MAX), duplex(usize::MAX));
        (
            Self {
                ends: [first, second],
                sent: Default::default(),
            },
            near,
            far,
        )
    }

    /// Delivers the next message from one end, and returns whether there was one. `None` if that end has closed.
    pub(super) fn deliver(&mut self, from: usize) -> Option<bool> {
        let mut context = Context::from_waker(Waker::noop());
        let sent = &mut self.sent[from];
        loop {
            let length = sent
                .first_chunk()
                .map(|head| 4 + u32::from_le_bytes(*head) as usize);
            if let Some(length) = length.filter(|length| *length <= sent.len()) {
                let _may_be_closed =
                    Pin::new(&mut self.ends[1 - from]).poll_write(&mut context, &sent[..length]);
                sent.drain(..length);
                return Some(true);
            }
            match pin!(self.ends[from].read_buf(sent)).poll(&mut context) {
                Poll::Ready(Ok(1..)) => {}
                Poll::Ready(_) => return None,
                Poll::Pending => return Some(false),
            }
        }
    }
}
