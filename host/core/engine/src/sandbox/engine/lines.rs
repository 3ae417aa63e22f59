//! Finds the files and lines of instructions in the DWARF sections of a component.
//!
//! A guest writes these sections, and reading them can take any amount of time, memory and stack. So a separate process with limits
//! reads them, as for compiling. wasmtime's own support would read them in the host, and would change the engine's fingerprint.

use super::Compiler;
use addr2line::gimli::{self, Dwarf, EndianSlice, LittleEndian};
use manes_format::cbor::{CborReader, CborWriter};
use manes_policy::stack::Frame;
use manes_system::os;
use rustix::process::{Resource, Rlimit, setrlimit};
use std::collections::HashMap;
use std::io::{self, Read as _, Write as _};
use std::ops::Range;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use tokio::sync::Mutex;
use wasmparser::{Parser, Payload};

/// The first argument of the process that has to call [`serve`].
pub const COMMAND: &str = "find-lines";
const LIMITS: [(Resource, u64); 2] = [(Resource::Cpu, 10), (Resource::Core, 0)];
const MEMORY_BYTES_MAX: u64 = 1 << 30;
/// The sections that describe variables and indexes, which a stack does not need.
const UNUSED: [&str; 3] = [".debug_loc", ".debug_pub", ".debug_mac"];
/// The most functions that are shown for one instruction.
const INLINED_MAX: usize = 24;
/// The most instructions whose places a module remembers.
const KNOWN_MAX: usize = 1024;
/// The longest name of a function or a file.
const TEXT_BYTES_MAX: usize = 300;

/// For each instruction, the functions that were inlined there, the innermost first.
type Places = HashMap<usize, Vec<Frame>>;

/// The debug information of one core module.
#[derive(Debug)]
pub(crate) struct ModuleLines {
    /// The place of its code section in the component. DWARF counts from the start of this section.
    code: Range<usize>,
    /// The name and the content of each section, as a sequence of CBOR items.
    sections: Arc<[u8]>,
    reader: Compiler,
    /// `None` after the sections have turned out to be unreadable.
    known: Mutex<Option<Places>>,
}

impl ModuleLines {
    /// The modules of a component that contain debug information.
    pub(crate) fn of(component: &[u8], reader: &Compiler) -> Vec<Self> {
        let (mut modules, mut code, mut sections) = (Vec::new(), None, CborWriter::new());
        let is_needed = |name: &str| {
            name.starts_with(".debug_") && !UNUSED.iter().any(|unused| name.starts_with(unused))
        };
        for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
            match payload {
                Payload::CodeSectionStart { range, .. } => code = Some(range),
                Payload::CustomSection(section) if is_needed(section.name()) => {
                    sections.text(section.name());
                    sections.bytes(section.data());
                }
                Payload::End(_) => {
                    let sections = std::mem::replace(&mut sections, CborWriter::new()).finish();
                    if let Some(code) = code.take().filter(|_| !sections.is_empty()) {
                        modules.push(Self {
                            code,
                            sections: sections.into(),
                            reader: reader.clone(),
                            known: Mutex::new(Some(Places::new())),
                        });
                    }
                }
                _ => {}
            }
        }
        modules
    }

    /// The places of those `offsets` in the component that belong to this module.
    pub(crate) async fn find(&self, offsets: &[usize]) -> Places {
        let own = || {
            offsets
                .iter()
                .filter(|offset| self.code.contains(offset))
                .map(|offset| offset - self.code.start)
        };
        let mut state = self.known.lock().await;
        let Some(known) = &mut *state else {
            return Places::new();
        };
        if known.len() > KNOWN_MAX {
            known.clear();
        }
        let new: Vec<usize> = own()
            .filter(|address| !known.contains_key(address))
            .collect();
        match self.read(new).await {
            Ok(found) => known.extend(found),
            Err(error) => {
                tracing::warn!("the stack of a component lacks its lines: {error}");
                state.take_if(|_| error.kind() == io::ErrorKind::InvalidData);
                return Places::new();
            }
        }
        own()
            .filter_map(|address| Some((address + self.code.start, known.get(&address)?.clone())))
            .collect()
    }

    async fn read(&self, addresses: Vec<usize>) -> io::Result<Places> {
        if addresses.is_empty() {
            return Ok(Places::new());
        }
        let Some(program) = self.reader.program().map(Path::to_owned) else {
            return look_up(&self.sections, &addresses).map_err(|_| unreadable());
        };
        let sections = self.sections.clone();
        tokio::task::spawn_blocking(move || ask(&program, &sections, &addresses)).await?
    }
}

fn unreadable() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "its debug information is damaged or too complex",
    )
}

fn ask(program: &Path, sections: &[u8], addresses: &[usize]) -> io::Result<Places> {
    let mut process = os::helper_command(program)
        .arg(COMMAND)
        .args(addresses.iter().map(usize::to_string))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    // If the process ends early, its output is missing too.
    let _written = process
        .stdin
        .take()
        .map(|mut input| input.write_all(sections));
    serde_json::from_slice(&process.wait_with_output()?.stdout).map_err(|_| unreadable())
}

/// Limits this process, and prints the places of `addresses` according to the sections on its standard input.
///
/// # Errors
/// The limits cannot be set, or the sections are damaged.
pub fn serve(addresses: &[usize]) -> io::Result<()> {
    os::limit_own_memory(MEMORY_BYTES_MAX)?;
    for (resource, most) in LIMITS {
        setrlimit(
            resource,
            Rlimit {
                current: Some(most),
                maximum: Some(most),
            },
        )?;
    }
    let mut sections = Vec::new();
    io::stdin().read_to_end(&mut sections)?;
    serde_json::to_writer(
        io::stdout(),
        &look_up(&sections, addresses).map_err(|_| unreadable())?,
    )?;
    io::stdout().flush()
}

fn look_up(sections: &[u8], addresses: &[usize]) -> gimli::Result<Places> {
    let mut reader = CborReader::new(sections);
    let sections: HashMap<&str, &[u8]> =
        std::iter::from_fn(|| reader.text().ok().zip(reader.bytes().ok())).collect();
    let dwarf = Dwarf::load(|id| {
        gimli::Result::Ok(EndianSlice::new(
            sections.get(id.name()).copied().unwrap_or_default(),
            LittleEndian,
        ))
    })?;
    let context = addr2line::Context::from_dwarf(dwarf)?;
    let mut places = Places::new();
    for &address in addresses {
        let mut frames = context.find_frames(address as u64).skip_all_loads()?;
        let mut found = Vec::new();
        while let Some(frame) = frames.next()? {
            let function = frame
                .function
                .as_ref()
                .and_then(|name| name.demangle().ok());
            let (file, line) = frame
                .location
                .map_or((None, None), |place| (place.file, place.line));
            // The outermost function always stays.
            found.truncate(INLINED_MAX - 1);
            found.push(Frame {
                function: shortened(&function.unwrap_or_default()),
                file: file.map(|file| shortened(file.trim_start_matches("./"))),
                line,
            });
        }
        places.insert(address, found);
    }
    Ok(places)
}

/// The beginning of a name that a guest has chosen.
pub(crate) fn shortened(name: &str) -> String {
    name.get(..name.floor_char_boundary(TEXT_BYTES_MAX))
        .unwrap_or_default()
        .to_owned()
}
