//! The stack of a guest at the moment when it trapped or was stopped.

use super::CompiledComponent;
use crate::sandbox::engine::lines::shortened;
use manes_policy::marks;
use manes_policy::stack::Frame;
use std::collections::HashMap;
use wasmtime::{FrameInfo, WasmBacktrace};

/// The most frames of a stack, including inlined functions.
const FRAMES_MAX: usize = 100;

/// The WebAssembly functions that were running, the innermost first.
#[derive(Debug, Default)]
pub(crate) struct Backtrace(Vec<RunningFunction>);

#[derive(Debug)]
struct RunningFunction {
    index: u32,
    name: Option<String>,
    /// The place of the instruction in the whole component.
    offset: Option<usize>,
}

impl Backtrace {
    pub(crate) fn of(error: &wasmtime::Error) -> Self {
        let frames = error
            .downcast_ref()
            .map(WasmBacktrace::frames)
            .unwrap_or_default();
        let function = |frame: &FrameInfo| RunningFunction {
            index: frame.func_index(),
            // Without the hash at the end of a Rust name.
            name: frame
                .func_name()
                .map(|name| shortened(&format!("{:#}", rustc_demangle::demangle(name)))),
            offset: frame.module_offset(),
        };
        Self(frames.iter().map(function).collect())
    }

    /// The names of the functions, or their numbers if the component was built without names.
    pub(crate) fn names(&self) -> Vec<String> {
        // The adapters between a component and its imports have no names.
        let has_names = self.0.iter().any(|function| function.name.is_some());
        let name = |function: &RunningFunction| {
            function.name.clone().or_else(|| {
                (!has_names).then(|| format!("{}{}", marks::UNNAMED_FUNCTION, function.index))
            })
        };
        self.0.iter().filter_map(name).collect()
    }

    /// The frames in terms of the sources. They are empty if the component contains neither names nor lines.
    pub(crate) async fn frames(&self, component: &CompiledComponent) -> Vec<Frame> {
        let offsets: Vec<usize> = self
            .0
            .iter()
            .filter_map(|function| function.offset)
            .collect();
        let mut places = HashMap::new();
        for module in &component.lines {
            places.extend(module.find(&offsets).await);
        }
        let frames = |function: &RunningFunction| {
            let mut frames: Vec<Frame> = function
                .offset
                .and_then(|offset| places.get(&offset).cloned())
                .unwrap_or_default();
            match (frames.last_mut(), function.name.clone()) {
                (Some(outermost), Some(name)) => outermost.function = name,
                (None, Some(name)) => frames.push(Frame::named(name)),
                (_, None) => {}
            }
            frames
        };
        self.0.iter().flat_map(frames).take(FRAMES_MAX).collect()
    }
}
