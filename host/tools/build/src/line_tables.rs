//! Reduces the debug information of a component to what names the place of a failure: functions, files and lines.
//!
//! Compilers also describe types and unused code, and write absolute paths. The ledger and each exported flow contain the
//! component, so it has to be small, and equal sources should make equal components in every folder.

use anyhow::Result;
use gimli::write::{self, Address, AttributeValue as Written, FileId, LineString, UnitEntryId};
use gimli::{AttributeValue, EndianSlice, LittleEndian};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wasmparser::{BinaryReader, Parser};

type Bytes<'a> = EndianSlice<'a, LittleEndian>;
type Unit<'a> = gimli::Unit<Bytes<'a>>;
type Entry<'a> = gimli::DebuggingInformationEntry<Bytes<'a>>;

/// Length of the magic number and the version.
const HEADER: usize = 8;
const CUSTOM_SECTION: u8 = 0;
/// The sections of a component that contain a module or another component.
const NESTED_SECTIONS: [u8; 2] = [1, 4];
/// The linker gives other addresses to the code that it has removed.
const LINKED: std::ops::Range<u64> = 1..0xffff_fffe;
/// An inlined call refers to its function, which can refer to its declaration.
const REFERENCES_MAX: u8 = 4;

/// Rewrites the debug sections of a module, or of all modules in a component. The code stays as it is. Paths become
/// relative to `project`, and those of libraries begin with `/.../`.
///
/// # Errors
/// The WebAssembly or its debug information is invalid.
pub(crate) fn reduce(wasm: &[u8], project: &Path) -> Result<Vec<u8>> {
    let mut reader = BinaryReader::new(wasm, 0);
    let mut kept = reader.read_bytes(HEADER)?.to_vec();
    let mut debug = BTreeMap::new();
    while !reader.eof() {
        let id = reader.read_u8()?;
        let size = reader.read_var_u32()? as usize;
        let content = reader.read_bytes(size)?;
        let mut custom = BinaryReader::new(content, 0);
        if id == CUSTOM_SECTION
            && let name = custom.read_string()?
            && name.starts_with(".debug_")
        {
            debug.insert(name, custom.read_bytes(custom.bytes_remaining())?);
        } else if Parser::is_component(wasm) && NESTED_SECTIONS.contains(&id) {
            kept.push(id);
            kept.extend(with_length(&reduce(content, project)?)?);
        } else {
            kept.push(id);
            kept.extend(with_length(content)?);
        }
    }
    if !debug.is_empty() {
        rewrite(&debug, &project.canonicalize()?)?.for_each(|id, data| {
            if !data.slice().is_empty() {
                let name = with_length(id.name().as_bytes())?;
                kept.push(CUSTOM_SECTION);
                kept.extend(with_length(&[&name, data.slice()].concat())?);
            }
            anyhow::Ok(())
        })?;
    }
    Ok(kept)
}

fn with_length(content: &[u8]) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    gimli::leb128::write::unsigned(&mut bytes, content.len() as u64)?;
    bytes.extend_from_slice(content);
    Ok(bytes)
}

/// Copies the lines and functions of all units into one.
fn rewrite(
    sections: &BTreeMap<&str, &[u8]>,
    project: &Path,
) -> Result<write::Sections<write::EndianVec<LittleEndian>>> {
    let dwarf = gimli::Dwarf::load(|id| {
        let section = sections.get(id.name()).copied().unwrap_or_default();
        anyhow::Ok(Bytes::new(section, LittleEndian))
    })?;
    let units = dwarf.units().map(|header| dwarf.unit(header?));
    let units = units.collect::<gimli::Result<Vec<_>>>()?;
    let encoding = gimli::Encoding {
        format: gimli::Format::Dwarf32,
        version: 4,
        address_size: 4,
    };
    let mut output = write::DwarfUnit::new(encoding);
    let here = LineString::String(b".".to_vec());
    let lines = gimli::LineEncoding::default();
    output.unit.line_program =
        write::LineProgram::new(encoding, lines, here.clone(), None, here, None);
    let mut copy = Copier {
        dwarf: &dwarf,
        units: &units,
        project,
        files: BTreeMap::new(),
        output,
    };
    let mut code = Vec::new();
    for unit in &units {
        copy.files.clear();
        code.extend(copy.lines(unit)?);
        copy.functions(unit)?;
    }
    copy.set_ranges(copy.output.unit.root(), &code);
    let mut written = write::Sections::new(write::EndianVec::new(LittleEndian));
    copy.output.write(&mut written)?;
    Ok(written)
}

struct Copier<'a> {
    dwarf: &'a gimli::Dwarf<Bytes<'a>>,
    units: &'a [Unit<'a>],
    project: &'a Path,
    /// The copied files of the current unit, by their numbers there.
    files: BTreeMap<u64, FileId>,
    output: write::DwarfUnit,
}

impl<'a> Copier<'a> {
    /// Copies the table of lines, and returns the code that it covers.
    fn lines(&mut self, unit: &Unit<'a>) -> Result<Vec<gimli::Range>> {
        let mut code = Vec::new();
        let Some(program) = unit.line_program.clone() else {
            return Ok(code);
        };
        let mut rows = program.rows();
        let mut sequence: Vec<gimli::LineRow> = Vec::new();
        while let Some((_, row)) = rows.next_row()? {
            if !row.end_sequence() {
                sequence.push(*row);
                continue;
            }
            let sequence = std::mem::take(&mut sequence);
            let begin = sequence.first().map_or(0, gimli::LineRow::address);
            let range = gimli::Range {
                begin,
                end: row.address(),
            };
            if !is_linked(&range) {
                continue;
            }
            let start = Some(Address::Constant(begin));
            self.output.unit.line_program.begin_sequence(start);
            for row in sequence {
                let file = self.file(unit, row.file_index())?;
                let copied = self.output.unit.line_program.row();
                copied.address_offset = row.address().saturating_sub(begin);
                copied.file = file;
                copied.line = row.line().map_or(0, u64::from);
                self.output.unit.line_program.generate_row();
            }
            self.output
                .unit
                .line_program
                .end_sequence(range.end - begin);
            code.push(range);
        }
        Ok(code)
    }

    /// Copies the functions with the calls that were inlined into them. An author's handler is usually such a call.
    fn functions(&mut self, unit: &Unit<'a>) -> Result<()> {
        let mut callers: Vec<(isize, UnitEntryId)> = Vec::new();
        let mut entries = unit.entries();
        while let Some(entry) = entries.next_dfs()? {
            callers.retain(|(depth, _)| *depth < entry.depth());
            let parent = match (entry.tag(), callers.last()) {
                (gimli::DW_TAG_subprogram, _) => self.output.unit.root(),
                (gimli::DW_TAG_inlined_subroutine, Some((_, caller))) => *caller,
                _ => continue,
            };
            let ranges = self.dwarf.die_ranges(unit, entry)?;
            let mut ranges = ranges.collect::<gimli::Result<Vec<_>>>()?;
            ranges.retain(is_linked);
            if ranges.is_empty() {
                continue;
            }
            let id = self.output.unit.add(parent, entry.tag());
            callers.push((entry.depth(), id));
            self.set_ranges(id, &ranges);
            if let Some((key, name)) = self.name(unit, entry, REFERENCES_MAX) {
                let name = Written::StringRef(self.output.strings.add(name.slice()));
                self.output.unit.get_mut(id).set(key, name);
            }
            let number = |key| entry.attr(key)?.udata_value();
            if let Some((file, line)) =
                number(gimli::DW_AT_call_file).zip(number(gimli::DW_AT_call_line))
            {
                let file = self.file(unit, file)?;
                let call = self.output.unit.get_mut(id);
                call.set(gimli::DW_AT_call_file, Written::FileIndex(Some(file)));
                call.set(gimli::DW_AT_call_line, Written::Udata(line));
            }
        }
        Ok(())
    }

    fn set_ranges(&mut self, id: UnitEntryId, ranges: &[gimli::Range]) {
        let ranges = ranges.iter().map(|range| write::Range::StartEnd {
            begin: Address::Constant(range.begin),
            end: Address::Constant(range.end),
        });
        let unit = &mut self.output.unit;
        let list = Written::RangeListRef(unit.ranges.add(write::RangeList(ranges.collect())));
        unit.get_mut(id).set(gimli::DW_AT_ranges, list);
    }

    /// The fullest name of a function, and the attribute that holds it.
    fn name(
        &self,
        unit: &Unit<'a>,
        entry: &Entry<'a>,
        references: u8,
    ) -> Option<(gimli::DwAt, Bytes<'a>)> {
        for key in [gimli::DW_AT_linkage_name, gimli::DW_AT_name] {
            if let Some(name) = entry.attr_value(key) {
                return Some((key, self.dwarf.attr_string(unit, name).ok()?));
            }
        }
        let origin = entry.attr_value(gimli::DW_AT_abstract_origin);
        let (unit, offset) =
            match origin.or_else(|| entry.attr_value(gimli::DW_AT_specification))? {
                AttributeValue::UnitRef(offset) => (unit, offset),
                AttributeValue::DebugInfoRef(offset) => {
                    let mut units = self.units.iter();
                    units.find_map(|unit| Some((unit, offset.to_unit_offset(&unit.header)?)))?
                }
                _ => return None,
            };
        self.name(unit, &unit.entry(offset).ok()?, references.checked_sub(1)?)
    }

    fn file(&mut self, unit: &Unit<'a>, number: u64) -> Result<FileId> {
        if let Some(id) = self.files.get(&number) {
            return Ok(*id);
        }
        let mut parts = Vec::from_iter(unit.comp_dir);
        if let Some(program) = &unit.line_program
            && let Some(file) = program.header().file(number)
        {
            let folder = file.directory(program.header());
            for part in folder.into_iter().chain([file.path_name()]) {
                parts.push(self.dwarf.attr_string(unit, part)?);
            }
        }
        let parts = parts.iter().map(|part| part.to_string_lossy().into_owned());
        let path = portable(&parts.collect::<PathBuf>(), self.project);
        let path = LineString::String(path.into_os_string().into_encoded_bytes());
        let program = &mut self.output.unit.line_program;
        let id = program.add_file(path, program.default_directory(), None);
        self.files.insert(number, id);
        Ok(id)
    }
}

fn is_linked(range: &gimli::Range) -> bool {
    LINKED.contains(&range.begin) && LINKED.contains(&range.end) && range.begin < range.end
}

/// A path that is equal on all machines. That of a library starts at its package, as in `/.../core/src/option.rs`.
fn portable(path: &Path, project: &Path) -> PathBuf {
    let full = project.join(path);
    let parts: Vec<_> = full.iter().skip(1).collect();
    let last = |name: &str| parts.iter().rposition(|part| *part == name);
    let from = |start: usize| parts.iter().skip(start).collect::<PathBuf>();
    if let Ok(own) = full.strip_prefix(project)
        && full.is_file()
    {
        return own.iter().collect();
    }
    // The SDK is beside the manifest, which can be above the project.
    if let Some(sdk) = last(".manes").map(from)
        && sdk.starts_with(crate::sdk::FOLDER)
    {
        return sdk;
    }
    let parts: Vec<_> = path.iter().filter(|part| *part != "/").collect();
    let sources = parts.iter().rposition(|part| *part == "src");
    let below = sources.unwrap_or_else(|| parts.len().saturating_sub(1));
    Path::new("/...").join(
        parts
            .iter()
            .skip(below.saturating_sub(1))
            .collect::<PathBuf>(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_do_not_depend_on_the_machine() {
        let project = &std::env::current_dir().unwrap();
        let own = project.join("src/lib.rs");
        for (path, expected) in [
            (own.to_str().unwrap(), "src/lib.rs"),
            ("././src/lib.rs", "src/lib.rs"),
            (
                "/home/ada/shop/.manes/sdk/c/manes.c",
                ".manes/sdk/c/manes.c",
            ),
            (
                "/home/ada/.cargo/registry/src/index/serde-1/src/de/mod.rs",
                "/.../serde-1/src/de/mod.rs",
            ),
            (
                "/home/ada/.manes/tools/zig/lib/std/mem.zig",
                "/.../std/mem.zig",
            ),
            ("musl/src/abort.c", "/.../musl/src/abort.c"),
        ] {
            assert_eq!(portable(Path::new(path), project).to_str(), Some(expected));
        }
    }

    #[test]
    fn a_component_without_debug_information_stays_as_it_is() {
        let component = wat::parse_str("(component (core module (func $f)))").unwrap();
        assert_eq!(reduce(&component, Path::new(".")).unwrap(), component);
    }
}
