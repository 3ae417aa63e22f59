//! Lets a client of HTTP/1.0, such as nginx with its defaults, tell a broken answer from a whole one.
//!
//! There a streamed body ends with its connection. So the operating system is told to reset that connection when it is closed,
//! which it also does for a killed process. Only an orderly end takes that back.

use rustix::net::sockopt::set_socket_linger;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// A connection that is reset unless it is shut down.
pub(super) struct Resetting {
    stream: TcpStream,
    /// True once a request of HTTP/1.0 has arrived.
    is_wanted: Arc<AtomicBool>,
    resets: bool,
}

impl Resetting {
    pub(super) const fn new(stream: TcpStream, is_wanted: Arc<AtomicBool>) -> Self {
        Self {
            stream,
            is_wanted,
            resets: false,
        }
    }

    fn for_writing(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        if !self.resets && self.is_wanted.load(Ordering::Relaxed) {
            set_socket_linger(&self.stream, Some(Duration::ZERO))?;
            self.resets = true;
        }
        Ok(Pin::new(&mut self.stream))
    }
}

impl AsyncRead for Resetting {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Resetting {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.for_writing()?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.for_writing()?.poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.resets {
            set_socket_linger(&self.stream, None)?;
        }
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
