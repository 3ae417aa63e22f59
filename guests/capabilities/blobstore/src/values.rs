//! The content of objects, on its way into the store and out of it.

use crate::bindings::exports::wasi::blobstore::types;
use crate::folder::{self, Draft, Result, failed};
use std::cell::RefCell;
use std::ops::Range;
use wasip2::filesystem::types::Descriptor;
use wasip2::io::streams::{InputStream, OutputStream};

/// The most bytes that one call reads.
const PIECE_BYTES: u64 = 1 << 20;

/// A part of a file as it was when it was opened.
pub(crate) struct Incoming {
    path: String,
    file: Descriptor,
    range: Range<u64>,
    size: u64,
}

impl Incoming {
    /// The byte at `last` belongs to the part.
    pub(crate) fn open(path: &str, start: u64, last: u64) -> Result<Self> {
        folder::existing_file(path)?;
        let file = folder::open(path)?;
        let stat = file.stat();
        let size = stat.map_err(|code| failed("read", path, code.name()))?.size;
        let end = last.saturating_add(1).min(size);
        if start > end {
            let why = format!("it has {size} bytes, so none from {start} to {last}");
            return Err(failed("read", path, why));
        }
        Ok(Self {
            path: path.to_owned(),
            file,
            range: start..end,
            size,
        })
    }

    fn each_piece(&self, mut take: impl FnMut(Vec<u8>) -> Result<()>) -> Result<()> {
        let mut at = self.range.start;
        while at < self.range.end {
            let read = self.file.read(PIECE_BYTES.min(self.range.end - at), at);
            let (piece, _) = read.map_err(|code| failed("read", &self.path, code.name()))?;
            if piece.is_empty() {
                return Err(failed("read", &self.path, "it has become shorter"));
            }
            at += piece.len() as u64;
            take(piece)?;
        }
        Ok(())
    }

    pub(crate) fn copy(&self) -> Result<Draft> {
        let (draft, mut at) = (Draft::new()?, 0);
        self.each_piece(|piece| {
            let mut rest = piece.as_slice();
            while !rest.is_empty() {
                let written = draft.file.write(rest, at);
                let written = written.map_err(|code| failed("copy", &self.path, code.name()))?;
                at += written;
                rest = rest.get(written as usize..).unwrap_or_default();
            }
            Ok(())
        })?;
        Ok(draft)
    }
}

impl types::GuestIncomingValue for Incoming {
    fn incoming_value_consume_sync(this: types::IncomingValue) -> Result<Vec<u8>> {
        let mut whole = Vec::new();
        this.get::<Self>().each_piece(|piece| {
            whole.extend(piece);
            Ok(())
        })?;
        Ok(whole)
    }

    fn incoming_value_consume_async(this: types::IncomingValue) -> Result<InputStream> {
        let this = this.get::<Self>();
        // The stream of a file ends only with that file.
        let stream = match this.range.end == this.size {
            true => this.file.read_via_stream(this.range.start),
            false => this.copy()?.file.read_via_stream(0),
        };
        stream.map_err(|code| failed("read", &this.path, code.name()))
    }

    fn size(&self) -> u64 {
        self.range.end - self.range.start
    }
}

#[derive(Default)]
pub(crate) struct Outgoing {
    draft: RefCell<Option<Draft>>,
    /// The paths that get the value when it is finished.
    targets: RefCell<Vec<String>>,
}

impl Outgoing {
    pub(crate) fn add_target(&self, path: String) {
        self.targets.borrow_mut().push(path);
    }
}

impl types::GuestOutgoingValue for Outgoing {
    fn new_outgoing_value() -> types::OutgoingValue {
        types::OutgoingValue::new(Self::default())
    }

    fn outgoing_value_write_body(&self) -> std::result::Result<OutputStream, ()> {
        let mut draft = self.draft.borrow_mut();
        if draft.is_some() {
            return Err(());
        }
        // This error has no room for a reason.
        let new = Draft::new().map_err(|why| eprintln!("{why}"))?;
        draft.insert(new).file.write_via_stream(0).map_err(drop)
    }

    fn finish(this: types::OutgoingValue) -> Result<()> {
        let this = this.get::<Self>();
        let mut targets = this.targets.take();
        let last = targets.pop();
        let last = last.ok_or("the value has no name; pass it to `write-data` before `finish`")?;
        let draft = this.draft.take().map_or_else(Draft::new, Ok)?;
        for target in targets {
            let whole = Incoming::open(&draft.path, 0, u64::MAX)?;
            whole.copy()?.publish(&target)?;
        }
        draft.publish(&last)
    }
}

impl Drop for Outgoing {
    fn drop(&mut self) {
        for target in self.targets.get_mut() {
            eprintln!("{target:?} is not written, because its value was dropped without `finish`");
        }
    }
}
