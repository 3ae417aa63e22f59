//! The reasons why a component cannot be used.

use std::path::PathBuf;
use thiserror::Error;

/// The maximum size of a component in bytes. The time and memory for compiling grow with the size.
pub const COMPONENT_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The maximum length of the name of an interface, a function or a resource, in bytes. Each record
/// of a call repeats the name. The longest name in WASI has 60 bytes.
pub const NAME_BYTES_MAX: usize = 256;

/// Why a component cannot be used. None of its code has run.
#[derive(Debug, Error)]
pub enum LoadError {
    /// The component is larger than [`COMPONENT_BYTES_MAX`].
    #[error(
        "the component is too large: it has {bytes} bytes, and the maximum is {COMPONENT_BYTES_MAX}"
    )]
    Size {
        /// The size of the component.
        bytes: usize,
    },
    /// The file is a core module and not a component.
    #[error(
        "this is a core WebAssembly module, not a component; build it for wasm32-wasip2, or encode it \
         with an adapter"
    )]
    CoreModule,
    /// wasmtime refuses the component.
    #[error("not a usable component: {0}")]
    Invalid(String),
    /// The structure of the component exceeds a limit.
    #[error("{item} has {found} {what}, and the maximum is {max}; {help}")]
    Structure {
        /// The component or one of its functions.
        item: String,
        /// The number in the component.
        found: u64,
        /// The things that were counted.
        what: &'static str,
        /// The maximum.
        max: u64,
        /// How to reduce the number.
        help: &'static str,
    },
    /// A name is longer than [`NAME_BYTES_MAX`].
    #[error(
        "the name {begin:?}… is too long: it has {bytes} bytes, and at most {NAME_BYTES_MAX} are \
         allowed"
    )]
    Name {
        /// The beginning of the name.
        begin: String,
        /// The length of the name.
        bytes: usize,
    },
    /// Compiling the component takes too much memory.
    #[error(
        "the component needs more than {memory_mib} MiB of memory to compile; build it with optimisation, split its \
         largest functions, or split it into several components"
    )]
    Memory {
        /// The maximum.
        memory_mib: u64,
    },
    /// Compiling the component takes too much computing time.
    #[error(
        "the component needs more than {seconds} s of computing time to compile; build it with optimisation, split its \
         largest functions, or split it into several components"
    )]
    Time {
        /// The maximum.
        seconds: u64,
    },
    /// The machine was too busy to compile the component in time.
    #[error(
        "the component was not compiled within {seconds} s; retry when this machine is less busy"
    )]
    Late {
        /// The time that the host waited.
        seconds: u64,
    },
    /// The compiler ended without a result and without an error message.
    #[error("the compiler crashed on the component: {said}")]
    Crashed {
        /// The end of its output.
        said: String,
    },
    /// The process that compiles components cannot be started.
    #[error("cannot start the process that compiles components: {0}")]
    NoCompiler(std::io::Error),
    /// The compiled code cannot be written.
    #[error(
        "cannot store the compiled component in {cache}; free disk space, or make the folder writable"
    )]
    NotCached {
        /// The folder for compiled code.
        cache: PathBuf,
    },
    /// The memory of an interpreter fits neither on the disk nor into memory.
    #[error("cannot store the interpreter's memory: {0}")]
    NoImage(std::io::Error),
    /// The component uses a feature that the host cannot record.
    #[error("{item}: {reason}")]
    Unsupported {
        /// The import or export.
        item: String,
        reason: String,
    },
    /// The component was built for WASI 0.3, and is no server.
    #[error(
        "the component uses the async ABI of WASI 0.3, which Manes runs only in servers that export wasi:http/handler. Build an agent or a \
         capability against WASI 0.2, without `async func`, `stream` and `future`. In Rust, use the target wasm32-wasip2 with the crate \
         wasip2 or wstd instead of wasip3; in JavaScript, use `componentize-qjs --sync` or `jco componentize`"
    )]
    NewerWasi,
    /// The component lacks an export that every agent or capability needs.
    #[error("it does not export {missing}; {help}")]
    Missing {
        /// The interface.
        missing: String,
        /// How to add the export.
        help: &'static str,
    },
}

impl LoadError {
    /// The error for this message of wasmtime.
    pub(crate) fn invalid(message: String) -> Self {
        if message.contains("component model async") {
            return Self::NewerWasi;
        }
        Self::Invalid(message)
    }
}
