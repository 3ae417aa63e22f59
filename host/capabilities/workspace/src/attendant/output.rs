//! Keeps the beginning and the end of a command's output.

use manes_policy::marks;
use std::collections::VecDeque;

const PART_BYTES: usize = 8 << 10;

#[derive(Debug, Default)]
pub(super) struct Output {
    first: Vec<u8>,
    last: VecDeque<u8>,
    pub(super) bytes: u64,
}

impl Output {
    pub(super) fn add(&mut self, piece: &[u8]) {
        self.bytes += piece.len() as u64;
        let (first, rest) = piece.split_at(piece.len().min(PART_BYTES - self.first.len()));
        self.first.extend(first);
        self.last.extend(rest);
        self.last
            .drain(..self.last.len().saturating_sub(PART_BYTES));
    }

    /// The text, and the number of bytes that it lacks.
    pub(super) fn finish(mut self) -> (String, u64) {
        let cut = self.bytes - (self.first.len() + self.last.len()) as u64;
        if cut > 0 {
            self.first
                .extend(format!("\n{}\n", marks::BYTES_CUT.around(cut)).bytes());
        }
        self.first.extend(self.last);
        (String::from_utf8_lossy(&self.first).into_owned(), cut)
    }
}
