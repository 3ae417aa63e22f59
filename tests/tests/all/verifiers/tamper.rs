//! Ledger folders in memory, and the frames in their segments.

use manes_format::packed::unpack_in;
use manes_format::segment::{FRAME_HEAD_BYTES, Frames, SEGMENT_HEAD, frame};
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

/// The only segment of a small ledger.
pub(crate) const SEGMENT: &str = "segments/00000000.seg";

/// The files of a folder, by their relative path.
pub(crate) type Image = BTreeMap<String, Rc<[u8]>>;

/// The sorted relative paths of all files in a folder, with `/` as separator.
pub(crate) fn files(folder: &Path) -> Vec<String> {
    let mut found = Vec::new();
    collect(folder, "", &mut found);
    found.sort();
    found
}

fn collect(folder: &Path, before: &str, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let entry = entry.expect("an entry");
        let name = format!("{before}{}", entry.file_name().to_string_lossy());
        if entry.file_type().expect("a type").is_dir() {
            collect(&entry.path(), &format!("{name}/"), found);
        } else {
            found.push(name);
        }
    }
}

/// Reads all files of a folder.
pub(crate) fn read(folder: &Path) -> Image {
    let content = |file: String| {
        let bytes = std::fs::read(folder.join(&file)).expect("a file");
        (file, bytes.into())
    };
    files(folder).into_iter().map(content).collect()
}

/// The length of a file without its padding: a segment may have zeros after its last frame.
pub(crate) fn used(bytes: &[u8]) -> usize {
    if !bytes.starts_with(&SEGMENT_HEAD) {
        return bytes.len();
    }
    let last = Frames::new(bytes)
        .expect("a segment")
        .map(|frame| frame.expect("a whole frame"))
        .last();
    last.map_or(SEGMENT_HEAD.len(), |frame| {
        frame.at + FRAME_HEAD_BYTES + frame.payload.len()
    })
}

/// The unpacked payloads of a segment's frames.
pub(crate) fn payloads(bytes: &[u8]) -> Vec<Vec<u8>> {
    Frames::new(bytes)
        .expect("a segment")
        .map(|frame| {
            unpack_in(bytes, frame.expect("a whole frame"))
                .expect("a block")
                .into_owned()
        })
        .collect()
}

/// A segment with these payloads and valid checksums.
pub(crate) fn segment<'a>(payloads: impl IntoIterator<Item = &'a Vec<u8>>) -> Rc<[u8]> {
    let mut bytes = SEGMENT_HEAD.to_vec();
    for payload in payloads {
        bytes.extend(frame(payload).expect("a block of a small ledger"));
    }
    bytes.into()
}
