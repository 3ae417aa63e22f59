//! Follows the files and streams that a guest has opened, so that the host knows where each write goes, and can look at that place.

use super::{WasiState, refuse_special_file};
use crate::provider::ProviderFailure;
use crate::provider::restore::FOLDERS;
use crate::providers::instance::ComponentInstance;
use manes_format::ids::Digest;
use manes_format::value::{Origin, Value};
use manes_policy::function::FunctionId;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

pub(super) type Wasi = ComponentInstance<WasiState>;

/// The numbers of the host's own calls, which no handle of the guest carries.
const OWN_FOLDERS: u64 = u64::MAX - 1;
const OWN_FILE: u64 = u64::MAX;

/// The path of a file or a folder.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Place {
    /// The index of the granted folder.
    folder: usize,
    path: String,
}

impl Place {
    pub(super) fn join(&self, below: &str) -> Self {
        Self {
            folder: self.folder,
            path: format!("{}/{below}", self.path),
        }
    }
}

/// A stream that writes to a file.
#[derive(Debug, Clone)]
pub(super) struct Stream {
    /// The handle of the descriptor.
    pub(super) file: Value,
    pub(super) place: Place,
    /// The position of its next byte. `None` if it appends.
    pub(super) offset: Option<u64>,
    /// True if a write was left out, so that wasmtime's stream has an earlier position.
    is_behind: bool,
}

/// What is known about a file to which an earlier attempt may have written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// This instance has emptied or created it, so nothing of the earlier writes is left.
    Emptied,
    /// The write with the record `about` has emptied it. The guest's own bytes reach up to `end`.
    Reopened { about: Digest, end: u64 },
    /// A person has decided that missing bytes are written again.
    Repeated,
    /// A person has decided that they are not.
    Confirmed,
}

/// The state of a file, by which the host sees whether it has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    /// Stands for the device and the inode.
    pub(super) id: String,
    pub(super) size: u64,
    /// In nanoseconds.
    modified: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct OpenFiles {
    descriptors: HashMap<Origin, Place>,
    streams: HashMap<Origin, Stream>,
    pub(super) standings: HashMap<Place, Standing>,
    /// The host's own handles of the granted folders.
    folders: Vec<Value>,
}

fn origin(value: Option<&Value>) -> Option<Origin> {
    Some(value?.as_handle()?.origin)
}

pub(super) const fn number(value: Option<&Value>) -> Option<u64> {
    match value {
        Some(Value::U64(number)) => Some(*number),
        _ => None,
    }
}

/// The value of an outcome that is a success.
fn success(outcome: Option<&Value>) -> Option<&Value> {
    match outcome? {
        Value::Result(Ok(value)) => value.as_deref(),
        _ => None,
    }
}

const fn has_succeeded(outcome: Option<&Value>) -> bool {
    matches!(outcome, Some(Value::Result(Ok(_))))
}

/// The handles in the outcome of `get-directories`.
fn folders(outcome: Option<&Value>) -> Vec<Value> {
    let mut found = Vec::new();
    if let Some(outcome) = outcome {
        outcome.handles(&mut |handle| found.push(Value::Handle(handle.clone())));
    }
    found
}

fn of_descriptor(method: &str) -> FunctionId {
    let name = format!("[method]descriptor.{method}");
    FunctionId::new("wasi:filesystem/types@0.2.0", &name)
}

/// True if the arguments of `open-at` have this flag for opening.
pub(super) fn has_flag(args: &[Value], name: &str) -> bool {
    matches!(args.get(3), Some(Value::Flags(flags)) if flags.iter().any(|flag| flag == name))
}

/// True if `open-at` succeeds only with an empty file.
pub(super) fn empties(args: &[Value]) -> bool {
    has_flag(args, "truncate") || has_flag(args, "exclusive")
}

/// The number of bytes that a write has in its arguments.
pub(super) fn length(args: &[Value]) -> Option<u64> {
    match args.get(1)? {
        Value::Bytes(bytes) => Some(bytes.len() as u64),
        zeroes => number(Some(zeroes)),
    }
}

/// The state of the file with the descriptor in `args`, or at the folder, the flags and the path in them. `None` if there is none.
pub(super) async fn stamp(
    wasi: &mut Wasi,
    args: Vec<Value>,
) -> Result<Option<Stamp>, ProviderFailure> {
    let (stat, hash) = match args.len() {
        1 => (of_descriptor("stat"), of_descriptor("metadata-hash")),
        _ => (of_descriptor("stat-at"), of_descriptor("metadata-hash-at")),
    };
    let stat = wasi.call(&stat, OWN_FILE, args.clone()).await?;
    let hash = wasi.call(&hash, OWN_FILE, args).await?;
    let read = || {
        let (stat, hash) = (success(stat.as_ref())?, success(hash.as_ref())?);
        let modified = match stat.field("data-modification-timestamp")? {
            Value::Option(Some(time)) => match (time.field("seconds")?, time.field("nanoseconds")?)
            {
                (Value::U64(seconds), Value::U32(rest)) => seconds
                    .checked_mul(1_000_000_000)
                    .and_then(|whole| whole.checked_add(u64::from(*rest))),
                _ => None,
            },
            _ => None,
        };
        Some(Stamp {
            id: format!("{:x}", number(hash.field("lower"))?),
            size: number(stat.field("size"))?,
            modified,
        })
    };
    Ok(read())
}

impl OpenFiles {
    pub(super) fn place(&self, descriptor: Option<&Value>) -> Option<&Place> {
        self.descriptors.get(&origin(descriptor)?)
    }

    pub(super) fn stream(&self, stream: Option<&Value>) -> Option<&Stream> {
        self.streams.get(&origin(stream)?)
    }

    /// Moves a stream behind bytes that are in its file already.
    pub(super) fn leave_out(&mut self, stream: Option<&Value>, bytes: u64) {
        if let Some(stream) = origin(stream).and_then(|stream| self.streams.get_mut(&stream)) {
            stream.is_behind = true;
            stream.offset = stream.offset.map(|offset| offset.saturating_add(bytes));
        }
    }

    /// Makes a call of the guest.
    pub(super) async fn call(
        &mut self,
        wasi: &mut Wasi,
        function: &FunctionId,
        call: u64,
        args: Vec<Value>,
    ) -> Result<Option<Value>, ProviderFailure> {
        let name = function.name.as_str();
        if name.starts_with("[resource-drop]") {
            return self.close(wasi, function, args).await;
        }
        if (name.contains("write") || name.ends_with("splice"))
            && !name.ends_with(".check-write")
            && let Some(stream) = self.stream(args.first()).cloned()
        {
            return self.write(wasi, (function, call), stream, args).await;
        }
        let opens = name.ends_with(".open-at") || name.ends_with("-via-stream");
        let kept = opens.then(|| args.clone());
        let outcome = wasi.call(function, call, args).await?;
        if name == FOLDERS {
            for (folder, handle) in folders(outcome.as_ref()).iter().enumerate() {
                let path = ".".to_owned();
                let known = origin(Some(handle)).map(|origin| (origin, Place { folder, path }));
                self.descriptors.extend(known);
            }
        } else if let Some(args) = kept {
            self.learn(name, &args, outcome.as_ref());
        }
        Ok(outcome)
    }

    /// Notes the descriptor or the stream that a call has opened.
    fn learn(&mut self, name: &str, args: &[Value], outcome: Option<&Value>) -> Option<()> {
        let (place, opened) = (self.place(args.first())?, origin(success(outcome))?);
        if name.ends_with(".open-at") {
            let place = place.join(args.get(2)?.as_str()?);
            if empties(args) {
                self.standings.insert(place.clone(), Standing::Emptied);
            }
            self.descriptors.insert(opened, place);
        } else if !name.ends_with(".read-via-stream") {
            let stream = Stream {
                file: args.first()?.clone(),
                place: place.clone(),
                offset: number(args.get(1)),
                is_behind: false,
            };
            self.streams.insert(opened, stream);
        }
        Some(())
    }

    /// Drops a handle. A descriptor stays until its last stream is gone, which keeps the file open anyway.
    async fn close(
        &mut self,
        wasi: &mut Wasi,
        function: &FunctionId,
        args: Vec<Value>,
    ) -> Result<Option<Value>, ProviderFailure> {
        let dropped = origin(args.first());
        let is_file = dropped.is_some_and(|file| self.descriptors.remove(&file).is_some());
        let stream = dropped.and_then(|stream| self.streams.remove(&stream));
        let has_stream = |file: Option<&Value>| {
            let mut streams = self.streams.values();
            streams.any(|stream| Some(&stream.file) == file)
        };
        if is_file && has_stream(args.first()) {
            return Ok(None);
        }
        let unused = stream
            .map(|stream| stream.file)
            .filter(|file| self.place(Some(file)).is_none() && !has_stream(Some(file)));
        let outcome = wasi.call(function, 0, args).await?;
        if let Some(file) = unused {
            wasi.drop_handle(&[file]).await?;
        }
        Ok(outcome)
    }

    /// Writes to a stream, and waits for the end. So a recorded success means that the bytes have reached the file.
    async fn write(
        &mut self,
        wasi: &mut Wasi,
        (function, call): (&FunctionId, u64),
        stream: Stream,
        mut args: Vec<Value>,
    ) -> Result<Option<Value>, ProviderFailure> {
        let (guests, given) = (origin(args.first()), length(&args));
        let mut own = None;
        if let (true, Some(offset), Some(first)) =
            (stream.is_behind, stream.offset, args.first_mut())
        {
            let at = vec![stream.file, Value::U64(offset)];
            let opened = wasi
                .call(&of_descriptor("write-via-stream"), OWN_FILE, at)
                .await?;
            let lacking = || ProviderFailure::Trap("the file no longer takes writes".to_owned());
            *first = success(opened.as_ref()).ok_or_else(lacking)?.clone();
            own = Some(first.clone());
        }
        let target = Vec::from_iter(args.first().cloned());
        let mut outcome = wasi.call(function, call, args).await?;
        if has_succeeded(outcome.as_ref()) && !function.name.ends_with("-and-flush") {
            let flush = FunctionId {
                name: "[method]output-stream.blocking-flush".to_owned(),
                ..function.clone()
            };
            let flushed = wasi.call(&flush, call, target).await?;
            if !has_succeeded(flushed.as_ref()) {
                outcome = flushed;
            }
        }
        if let Some(own) = own {
            wasi.drop_handle(&[own]).await?;
        }
        let written = number(success(outcome.as_ref())).or(given);
        if let Some(written) = written.filter(|_| has_succeeded(outcome.as_ref()))
            && let Some(stream) = guests.and_then(|stream| self.streams.get_mut(&stream))
        {
            stream.offset = stream.offset.map(|offset| offset.saturating_add(written));
        }
        Ok(outcome)
    }

    /// Reads a part of a file, which is shorter if the file ends before it. `None` if the host cannot read the file.
    pub(super) async fn read(
        &mut self,
        wasi: &mut Wasi,
        place: &Place,
        (offset, length): (u64, u64),
    ) -> Result<Option<Vec<u8>>, ProviderFailure> {
        if self.folders.is_empty() {
            let list = FunctionId::new("wasi:filesystem/preopens@0.2.0", FOLDERS);
            self.folders = folders(wasi.call(&list, OWN_FOLDERS, Vec::new()).await?.as_ref());
        }
        let Some(folder) = self.folders.get(place.folder) else {
            return Ok(None);
        };
        let flag = |name: &str| Value::Flags(vec![name.to_owned()]);
        let args = vec![
            folder.clone(),
            flag("symlink-follow"),
            Value::String(place.path.clone()),
            Value::Flags(Vec::new()),
            flag("read"),
        ];
        let open = of_descriptor("open-at");
        if refuse_special_file(wasi, &open, &args).await?.is_some() {
            return Ok(None);
        }
        let opened = wasi.call(&open, OWN_FILE, args).await?;
        let Some(file) = success(opened.as_ref()) else {
            return Ok(None);
        };
        let mut all = Vec::new();
        let is_read = loop {
            let done = all.len() as u64;
            let args = vec![
                file.clone(),
                Value::U64(length.saturating_sub(done)),
                Value::U64(offset.saturating_add(done)),
            ];
            let piece = wasi.call(&of_descriptor("read"), 0, args).await?;
            let Some(Value::Tuple(piece)) = success(piece.as_ref()) else {
                break false;
            };
            match piece.first() {
                Some(Value::Bytes(bytes)) if bytes.is_empty() => break true,
                Some(Value::Bytes(bytes)) => all.extend_from_slice(bytes),
                _ => break false,
            }
        };
        wasi.drop_handle(std::slice::from_ref(file)).await?;
        Ok(is_read.then_some(all))
    }
}
