//! What a snippet has printed. The host keeps it, so that it outlives an instance that reaches a limit.

use manes_policy::marks::PRINTED_CUT;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;

/// A long output keeps this many bytes of each end. With the note between them, it fits into 32 KiB.
const END_BYTES: usize = (16 << 10) - 64;

/// The beginning and the end of the output, because the result or the error comes last.
#[derive(Debug, Clone, Default)]
pub(crate) struct Printed(Arc<Mutex<Ends>>);

#[derive(Debug, Clone, Default)]
struct Ends {
    head: Vec<u8>,
    tail: VecDeque<u8>,
    /// The number of bytes between them.
    cut: usize,
}

impl Ends {
    fn write(&mut self, text: &str) {
        let room = text.len().min(END_BYTES - self.head.len());
        let (head, tail) = text.as_bytes().split_at(room);
        self.head.extend(head);
        self.tail.extend(tail);
        let over = self.tail.len().saturating_sub(END_BYTES);
        self.tail.drain(..over);
        self.cut += over;
    }
}

impl Printed {
    pub(crate) fn write(&self, text: &str) {
        let mut ends = self.0.lock();
        ends.write(text);
    }

    /// The output, with `last` in a line of its own.
    pub(crate) fn followed_by(&self, last: &str) -> String {
        let mut ends = Ends::clone(&self.0.lock());
        let end = ends.tail.back().or(ends.head.last());
        if end.is_some_and(|byte| *byte != b'\n') {
            ends.write("\n");
        }
        ends.write(last);
        let mut all = ends.head;
        if ends.cut > 0 {
            all.extend(format!("\n{}\n", PRINTED_CUT.around(ends.cut)).bytes());
        }
        all.extend(ends.tail);
        all.pop_if(|byte| *byte == b'\n');
        all.utf8_chunks().map(|chunk| chunk.valid()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_output_keeps_both_ends() {
        let printed = Printed::default();
        assert_eq!(printed.followed_by("last"), "last");
        printed.write("first");
        assert_eq!(printed.followed_by(""), "first");
        printed.write(&"€".repeat(99_999));
        let text = printed.followed_by("last");
        assert!(text.len() <= 32 << 10);
        assert_eq!(
            text.replace('€', ""),
            "first\n[267367 bytes were cut here; print less]\n\nlast"
        );
    }
}
