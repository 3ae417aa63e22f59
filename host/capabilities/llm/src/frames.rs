//! Divides the body of a response into JSON texts.
//!
//! A body is a stream of server-sent events, has one JSON text in each line, or is a single JSON text, because the
//! server cannot stream. Gateways often name the wrong content type, so only the content decides.

use manes_engine::content::json_text::repaired;
use serde::de::IgnoredAny;

/// The part of a body that is not yet a whole frame.
#[derive(Debug, Default)]
pub(crate) struct Frames {
    line: Vec<u8>,
    /// The earlier lines of the frame.
    frame: String,
}

impl Frames {
    /// The frames that end in this part of the body.
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Vec<String> {
        let mut frames = Vec::new();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                frames.extend(self.end_line());
            }
        }
        frames
    }

    /// The last frame, if the body ends without a line break.
    pub(crate) fn finish(mut self) -> Option<String> {
        self.end_line().or_else(|| self.take_if_whole())
    }

    pub(crate) fn bytes(&self) -> usize {
        self.line.len() + self.frame.len()
    }

    fn end_line(&mut self) -> Option<String> {
        let bytes = std::mem::take(&mut self.line);
        let line = repaired(&bytes);
        let line = line.trim_start_matches('\u{feff}').trim_end();
        if line.is_empty() {
            // An event that is not JSON is a frame too, so that its reader can refuse it.
            return Some(std::mem::take(&mut self.frame)).filter(|frame| !frame.is_empty());
        }
        let is_other_field = [":", "event:", "id:", "retry:"];
        if is_other_field.iter().any(|field| line.starts_with(field)) {
            return None;
        }
        let data = line.strip_prefix("data:");
        self.frame.push_str(data.map_or(line, str::trim_start));
        let may_end = data.is_some() || line.starts_with(['{', '}']);
        may_end.then(|| self.take_if_whole()).flatten()
    }

    fn take_if_whole(&mut self) -> Option<String> {
        let is_whole =
            self.frame == "[DONE]" || serde_json::from_str::<IgnoredAny>(&self.frame).is_ok();
        is_whole.then(|| std::mem::take(&mut self.frame))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::seeded())]

        #[test]
        fn frames_do_not_depend_on_packets(size in 1..40_usize, body in prop::sample::select(vec![
            ": ping\n\nevent: a\ndata: {\"a\":\"é\"}\n\ndata:{\"b\":1}\n\n",
            "\u{feff}data: {\"a\":\r\ndata: \"é\"}\r\n\r\ndata: {\"b\":1}",
            "data: {\"a\":\"é\"}\ndata: {\"b\":1}\n",
            "{\"a\":\"é\"}\n{\n\"b\":1\n}\n",
        ])) {
            let mut frames = Frames::default();
            let mut all: Vec<String> = body.as_bytes().chunks(size).flat_map(|bytes| frames.push(bytes)).collect();
            all.extend(frames.finish());
            prop_assert_eq!(all, ["{\"a\":\"é\"}", "{\"b\":1}"]);
        }
    }
}
