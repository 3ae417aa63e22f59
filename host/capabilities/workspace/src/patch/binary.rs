//! The content of a file in a binary patch: compressed with zlib, in lines of Base85.

use super::blob::Blob;
use crate::error::Result;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use manes_ledger::records::Records;
use std::io::Write;

const DIGITS: &[u8; 85] =
    b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz!#$%&()*+-;<=>?@^_`{|}~";
const LINE_BYTES: usize = 52;

pub(super) fn write(blob: &Blob<'_, impl Records>, out: &mut dyn Write) -> Result<()> {
    writeln!(out, "literal {}", blob.size())?;
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
    blob.read(|piece| {
        encoder.write_all(piece)?;
        let packed = encoder.get_mut();
        let whole = packed.len() / LINE_BYTES * LINE_BYTES;
        out.write_all(&lines(packed.drain(..whole).as_slice()))
    })?;
    out.write_all(&lines(&encoder.finish()?))?;
    Ok(writeln!(out)?)
}

fn lines(packed: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    for line in packed.chunks(LINE_BYTES) {
        // The letters stand for the lengths from 1 to 52.
        text.extend(DIGITS.get(9 + line.len()));
        for group in line.chunks(4) {
            let number = u32::from_be_bytes(std::array::from_fn(|place| {
                group.get(place).copied().unwrap_or(0)
            }));
            text.extend(
                (0..5)
                    .rev()
                    .filter_map(|place| DIGITS.get((number / 85_u32.pow(place) % 85) as usize)),
            );
        }
        text.push(b'\n');
    }
    text
}
