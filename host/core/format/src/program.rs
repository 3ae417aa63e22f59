//! Components that consist of an interpreter and a program (FORMAT.md, "Programs").
//!
//! An interpreter with its libraries can have 100 MiB, and stays the same while its program changes. So a ledger stores
//! such a component as two artifacts: the interpreter, and a *stub* with the interpreter's digest and the program. The
//! digest of the stub names the whole component.

use crate::ids::Digest;
use std::borrow::Cow;

/// The first bytes of a component.
const HEADER: &[u8] = b"\0asm\x0d\0\x01\0";
/// The name of the custom section with the program, after its length.
const SECTION_NAME: &[u8] = b"\x0dmanes:program";
/// The bytes of a stub before the digest: the header, and the beginning of a custom section.
const STUB: &[u8] = b"\0asm\x0d\0\x01\0\0\x32\x11manes:interpreter";

/// The parts of a component that ends with a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProgramParts<'a> {
    /// The component without its last section.
    pub interpreter: &'a [u8],
    /// The text of the program.
    pub text: &'a str,
    section: &'a [u8],
}

impl<'a> ProgramParts<'a> {
    /// The parts of a component. `None` if it has no program, or is a stub.
    #[must_use]
    pub fn of(component: &'a [u8]) -> Option<Self> {
        Self::split(component).filter(|parts| parts.named_interpreter().is_none())
    }

    fn split(component: &'a [u8]) -> Option<Self> {
        let mut section = component.strip_prefix(HEADER)?;
        loop {
            let (&id, rest) = section.split_first()?;
            let (size, rest) = read_size(rest)?;
            let (content, rest) = rest.split_at_checked(size)?;
            if rest.is_empty() {
                let text = content.strip_prefix(SECTION_NAME).filter(|_| id == 0)?;
                return Some(Self {
                    interpreter: component.get(..component.len() - section.len())?,
                    text: str::from_utf8(text).ok()?,
                    section,
                });
            }
            section = rest;
        }
    }

    fn named_interpreter(&self) -> Option<Digest> {
        let digest = self.interpreter.strip_prefix(STUB)?;
        digest.try_into().ok().map(Digest)
    }

    /// The stub, if the interpreter has this digest.
    #[must_use]
    pub fn stub(&self, interpreter: &Digest) -> Vec<u8> {
        [STUB, &interpreter.0, self.section].concat()
    }
}

/// Reads an unsigned LEB128 number of at most five bytes.
fn read_size(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let last = bytes.iter().take(5).position(|byte| *byte < 0x80)?;
    let (digits, rest) = bytes.split_at_checked(last + 1)?;
    let size = digits
        .iter()
        .rev()
        .fold(0, |size: u64, digit| size << 7 | u64::from(digit & 0x7f));
    Some((size.try_into().ok()?, rest))
}

/// Adds a program to an interpreter.
pub fn append(interpreter: &mut Vec<u8>, text: &str) {
    interpreter.push(0);
    let mut size = SECTION_NAME.len() + text.len();
    while size > 0 {
        let [digit, ..] = size.to_le_bytes();
        size >>= 7;
        interpreter.push(if size > 0 { digit | 0x80 } else { digit });
    }
    interpreter.extend_from_slice(SECTION_NAME);
    interpreter.extend_from_slice(text.as_bytes());
}

/// The artifacts of any component, in the order in which they are stored. The last one names the component.
#[must_use]
pub fn artifacts(component: &[u8]) -> Vec<Cow<'_, [u8]>> {
    match ProgramParts::of(component) {
        Some(parts) => vec![
            parts.interpreter.into(),
            parts.stub(&Digest::of(parts.interpreter)).into(),
        ],
        None => vec![component.into()],
    }
}

/// The digest by which records name any component.
#[must_use]
pub fn component_digest(component: &[u8]) -> Digest {
    Digest::of(&artifacts(component).pop().unwrap_or_default())
}

/// The interpreter that an artifact needs, if it is a stub.
#[must_use]
pub fn interpreter_of(artifact: &[u8]) -> Option<Digest> {
    ProgramParts::split(artifact)?.named_interpreter()
}

/// The component that consists of an interpreter and the program in a stub.
#[must_use]
pub fn join(interpreter: &[u8], stub: &[u8]) -> Vec<u8> {
    let section = ProgramParts::split(stub).map(|parts| parts.section);
    [interpreter, section.unwrap_or_default()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERPRETER: &[u8] = b"\0asm\x0d\0\x01\0\0\x03\x01ab";

    fn component(text: &str) -> Vec<u8> {
        let mut component = INTERPRETER.to_vec();
        append(&mut component, text);
        component
    }

    #[test]
    fn the_artifacts_of_a_component_give_it_back() {
        for size in [0, 113, 114, 115, 16_370, 3 << 20] {
            let whole = component(&"x".repeat(size));
            let [interpreter, stub] = &artifacts(&whole)[..] else {
                panic!("{size}")
            };
            assert_eq!(**interpreter, *INTERPRETER);
            assert_eq!(interpreter_of(stub), Some(Digest::of(INTERPRETER)));
            assert_eq!(join(interpreter, stub), whole);
            assert_eq!(component_digest(&whole), Digest::of(stub));
            assert_eq!(component_digest(stub), Digest::of(stub));
        }
    }

    #[test]
    fn other_bytes_are_one_artifact() {
        let whole = component("print(1)");
        let cut = (0..whole.len()).map(|length| whole[..length].to_vec());
        let not_last = [&whole, &b"\0\x02\x01a"[..]].concat();
        for bytes in cut.chain([not_last]) {
            assert_eq!(component_digest(&bytes), Digest::of(&bytes));
            assert_eq!(interpreter_of(&bytes), None);
        }
    }
}
