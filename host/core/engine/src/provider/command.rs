//! The command line and the standard streams of a program that runs as a tool.

use manes_policy::marks;
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::sync::Arc;

/// The most output that a model gets.
const OUTPUT_BYTES_MAX: usize = 256 << 10;

/// One run of a program. The base world shares it with the tool.
#[derive(Debug, Clone, Default)]
pub struct CommandRun(Arc<Mutex<CommandState>>);

#[derive(Debug, Default)]
pub(crate) struct CommandState {
    pub(crate) args: Vec<String>,
    pub(crate) input: VecDeque<u8>,
    pub(crate) exit_code: Option<u8>,
    output: Vec<u8>,
    /// The number of bytes that `output` lacks.
    cut: usize,
}

impl CommandRun {
    pub(crate) fn new(args: Vec<String>, input: String) -> Self {
        Self(Arc::new(Mutex::new(CommandState {
            args,
            input: input.into_bytes().into(),
            ..CommandState::default()
        })))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, CommandState> {
        self.0.lock()
    }
}

impl CommandState {
    /// Takes up to `bytes` of the input. `None` at its end.
    pub(crate) fn read(&mut self, bytes: u64) -> Option<Vec<u8>> {
        let count = self
            .input
            .len()
            .min(usize::try_from(bytes).unwrap_or(usize::MAX));
        (!self.input.is_empty()).then(|| self.input.drain(..count).collect())
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) {
        let (kept, cut) = bytes.split_at(bytes.len().min(OUTPUT_BYTES_MAX - self.output.len()));
        self.output.extend(kept);
        self.cut += cut.len();
    }

    pub(crate) fn output(&self) -> String {
        let text = String::from_utf8_lossy(&self.output);
        match self.cut {
            0 => text.into_owned(),
            cut => format!("{text}\n{}", marks::BYTES_CUT.around(cut)),
        }
    }
}
