//! Separates the code of an interpreter from the content of its main memory, which is its largest one.
//!
//! Interpreters that have imported different libraries differ only in that content and its size. Without both they are equal, and so
//! are compiled once. No function changes, so a run takes the same fuel as with the whole component.

use super::MEMORY_BYTES_MAX;
use wasmparser::{
    Data, DataKind, DataSectionReader, Encoding, MemoryType, Operator, Parser, Payload, TypeRef,
};

/// The maximum by which the host recognises the main memory, in pages. It is the same limit as no maximum.
pub(super) const MARK: u64 = 1 << 16;
const PAGE_BYTES: usize = 1 << 16;
/// Each level copies what it contains.
const LEVELS_MAX: usize = 8;
/// The component is not validated yet, so these bound the lists of its segments, and of its modules and their memories.
const SEGMENTS_MAX: usize = 100_000;
const ITEMS_MAX: usize = 128;
/// Imports, functions and globals take memory in each instance, which only the pool limits. Python's largest module defines 11,000 functions.
const DEFINITIONS_MAX: u32 = 1 << 15;
/// The ids of the sections of a component.
const MODULE: u8 = 1;
const COMPONENT: u8 = 4;
/// Begins a data segment that only instructions can use.
const PASSIVE: u8 = 1;

/// A component in two parts.
pub(crate) struct Split<'a> {
    pub(crate) code: Vec<u8>,
    /// The size that `code` declares for the main memory, in bytes.
    pub(crate) declared: usize,
    /// Its real size, and its content at offsets.
    pub(crate) size: usize,
    pub(crate) content: Vec<(usize, &'a [u8])>,
    /// The number of memories that all modules define.
    pub(crate) memories: usize,
}

#[derive(Default)]
struct Module<'a> {
    defined: Vec<MemoryType>,
    imported: Vec<MemoryType>,
    data: Option<DataSectionReader<'a>>,
}

impl<'a> Split<'a> {
    /// `None` if the component is invalid, or differs from what toolchains emit.
    pub(crate) fn of(component: &'a [u8]) -> Option<Self> {
        let modules = modules(component)?;
        let defined = || modules.iter().flat_map(|module| &module.defined);
        let numbered = modules.iter().enumerate();
        let (number, main) = numbered
            .max_by_key(|(_, module)| module.defined.first().map(|memory| memory.initial))?;
        let ([memory], []) = (&main.defined[..], &main.imported[..]) else {
            return None;
        };
        let pages = usize::try_from(memory.initial).ok()?;
        let is_plain = !memory.memory64
            && !memory.shared
            && memory.page_size_log2.is_none()
            && memory.maximum.is_none();
        if !is_plain
            || !(1..=MEMORY_BYTES_MAX / PAGE_BYTES).contains(&pages)
            || defined().any(|other| other.maximum == Some(MARK))
        {
            return None;
        }
        let wanted = modules
            .iter()
            .flat_map(|module| &module.imported)
            .map(|import| import.initial)
            .max();
        let declared = usize::try_from(wanted.unwrap_or_default()).ok()?.min(pages);
        let size = pages * PAGE_BYTES;
        let (mut content, mut kept) = (Vec::new(), Vec::new());
        for (index, segment) in main.data.clone().into_iter().flatten().enumerate() {
            let segment = segment.ok().filter(|_| index < SEGMENTS_MAX)?;
            if let DataKind::Passive = segment.kind {
                // Instructions name segments by their index. An active one is empty once the instance exists.
                kept.resize(index, &[][..]);
                kept.push(segment.data);
            } else {
                content.push((
                    offset(&segment).filter(|at| at + segment.data.len() <= size)?,
                    segment.data,
                ));
            }
        }
        Some(Self {
            code: code(component, number, declared, &kept)?,
            declared: declared * PAGE_BYTES,
            size,
            content,
            memories: defined().count(),
        })
    }
}

fn modules(component: &[u8]) -> Option<Vec<Module<'_>>> {
    let mut modules = Vec::<Module<'_>>::new();
    for payload in Parser::new(0).parse_all(component) {
        match payload.ok().filter(|_| modules.len() <= ITEMS_MAX)? {
            Payload::Version {
                encoding: Encoding::Module,
                ..
            } => modules.push(Module::default()),
            Payload::ImportSection(all) if all.count() > DEFINITIONS_MAX => return None,
            Payload::FunctionSection(all) if all.count() > DEFINITIONS_MAX => return None,
            Payload::GlobalSection(all) if all.count() > DEFINITIONS_MAX => return None,
            Payload::ImportSection(imports) => {
                let imported = &mut modules.last_mut()?.imported;
                for import in imports.into_imports() {
                    if let TypeRef::Memory(memory) =
                        import.ok().filter(|_| imported.len() <= ITEMS_MAX)?.ty
                    {
                        imported.push(memory);
                    }
                }
            }
            Payload::MemorySection(memories) => {
                modules.last_mut()?.defined = memories
                    .into_iter()
                    .take(ITEMS_MAX)
                    .collect::<Result<_, _>>()
                    .ok()?;
            }
            Payload::DataSection(data) => modules.last_mut()?.data = Some(data),
            _ => {}
        }
    }
    Some(modules)
}

/// The address of an active segment, if it is a constant.
fn offset(segment: &Data<'_>) -> Option<usize> {
    let DataKind::Active {
        memory_index: 0,
        offset_expr,
    } = &segment.kind
    else {
        return None;
    };
    let mut operators = offset_expr.get_operators_reader();
    match (operators.read().ok()?, operators.read().ok()?) {
        (Operator::I32Const { value }, Operator::End) => value.try_into().ok(),
        _ => None,
    }
}

/// Copies a component. The module with the number `main` gets a marked memory of `pages`, and only these passive segments.
fn code(component: &[u8], main: usize, pages: usize, segments: &[&[u8]]) -> Option<Vec<u8>> {
    let (mut open, mut modules) = (Vec::<(u8, Vec<u8>)>::new(), 0);
    for payload in Parser::new(0).parse_all(component) {
        let payload = payload.ok().filter(|_| open.len() <= LEVELS_MAX)?;
        let is_main = modules == main + 1;
        let (id, content) = match (&payload, payload.as_section()) {
            (
                Payload::Version {
                    encoding, range, ..
                },
                _,
            ) => {
                let id = if *encoding == Encoding::Module {
                    MODULE
                } else {
                    COMPONENT
                };
                modules += usize::from(id == MODULE);
                open.push((id, component.get(range.clone())?.to_vec()));
                continue;
            }
            (Payload::End(_), _) => open.pop()?,
            (Payload::ModuleSection { .. } | Payload::ComponentSection { .. }, _) | (_, None) => {
                continue;
            }
            // One memory, with a maximum.
            (Payload::MemorySection(_), Some((id, _))) if is_main => {
                (id, [1, 1, pages, MARK as usize].map(number).concat())
            }
            (Payload::DataCountSection { .. }, Some((id, _))) if is_main => {
                (id, number(segments.len()))
            }
            (Payload::DataSection(_), Some((id, _))) if is_main => {
                let mut content = number(segments.len());
                segments
                    .iter()
                    .for_each(|segment| append(&mut content, PASSIVE, segment));
                (id, content)
            }
            (_, Some((id, range))) => (id, component.get(range)?.to_vec()),
        };
        match open.last_mut() {
            Some((_, parent)) => append(parent, id, &content),
            None => return Some(content),
        }
    }
    None
}

fn append(to: &mut Vec<u8>, id: u8, content: &[u8]) {
    to.push(id);
    to.extend(number(content.len()));
    to.extend_from_slice(content);
}

/// Encodes a number as LEB128.
fn number(value: usize) -> Vec<u8> {
    let [low, ..] = value.to_le_bytes();
    match value >> 7 {
        0 => vec![low],
        rest => [vec![low | 0x80], number(rest)].concat(),
    }
}
