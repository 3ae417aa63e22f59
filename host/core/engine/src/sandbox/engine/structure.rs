//! Refuses components that are too expensive to compile, by their structure.
//!
//! The bytes are read once, in order, before the component is compiled. The limits refuse
//! components that no toolchain produces. All other components are still compiled under limits of
//! memory and time ([`super::compile()`]).

use super::LoadError;
use wasmparser::{
    BinaryReaderError, ComponentAlias, ComponentExternalKind, ComponentInstance,
    ComponentOuterAliasKind, ComponentTypeRef, Encoding, FunctionBody, Operator, Parser, Payload,
};

/// An upper limit for one number in the structure of a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct StructureLimit {
    /// The things that are counted, for messages.
    what: &'static str,
    /// The maximum.
    max: u64,
    /// How to reduce the number.
    help: &'static str,
}

/// Levels of nested components and modules. Toolchains emit two or three levels, and each
/// composition adds one.
const LEVELS: StructureLimit = StructureLimit {
    what: "levels of components inside each other",
    max: 32,
    help: "use fewer levels of composition",
};
/// Instances of modules and components. A component that is used twice counts twice, with
/// everything inside it, so a few hundred bytes can ask for millions of instances. Python's runtime
/// has 68. A composition has the sum of its parts.
const INSTANCES: StructureLimit = StructureLimit {
    what: "instances, counted through all levels",
    max: 10_000,
    help: "create fewer instances of the components inside it",
};
/// Functions of all modules. The runtimes of Python and JavaScript have 13,000 and 20,000.
const FUNCTIONS: StructureLimit = StructureLimit {
    what: "functions",
    max: 200_000,
    help: "leave out unused code, or split it into several components",
};
/// The size of one function in bytes. The largest function found in practice has 427 KB. It is part
/// of Python's runtime.
const FUNCTION_BYTES: StructureLimit = StructureLimit {
    what: "bytes",
    max: 2 * 1024 * 1024,
    help: "split the function, or move its constants into data",
};
/// Local variables of one function. Optimised code has up to 500, and code without optimisation has
/// thousands.
const LOCALS: StructureLimit = StructureLimit {
    what: "local variables",
    max: 10_000,
    help: "build it with optimisation",
};
/// Loops of one function. The compiler's work grows at least with the square of this number. The
/// largest number found in practice is 421.
const LOOPS: StructureLimit = StructureLimit {
    what: "loops",
    max: 2_000,
    help: "split the function",
};

impl StructureLimit {
    fn check(self, found: u64, item: impl FnOnce() -> String) -> Result<(), LoadError> {
        if found <= self.max {
            return Ok(());
        }
        let Self { what, max, help } = self;
        Err(LoadError::Structure {
            item: item(),
            found,
            what,
            max,
            help,
        })
    }
}

/// Refuses a component whose structure exceeds a limit.
pub(crate) fn check(bytes: &[u8]) -> Result<(), LoadError> {
    let mut seen = StructureCounts::default();
    Parser::new(0)
        .parse_all(bytes)
        .try_for_each(|payload| seen.add(payload.map_err(invalid)?))
}

/// The number of component instances that instantiate a module, counted through all levels.
pub(crate) fn components_with_code(bytes: &[u8]) -> Result<u32, LoadError> {
    let mut seen = StructureCounts {
        only_components: true,
        ..StructureCounts::default()
    };
    let mut count = 0;
    for payload in Parser::new(0).parse_all(bytes) {
        seen.add(payload.map_err(invalid)?)?;
        count = seen
            .open
            .first()
            .map_or(count, |outermost| outermost.instances);
    }
    Ok(u32::try_from(count).unwrap_or(u32::MAX))
}

fn invalid(error: BinaryReaderError) -> LoadError {
    LoadError::invalid(error.to_string())
}

fn the_component() -> String {
    "the component".to_owned()
}

/// The counts for the part of the component that was already read.
#[derive(Default)]
struct StructureCounts {
    /// The components and modules whose end was not read yet, the outermost first.
    open: Vec<OpenSection>,
    functions: u64,
    bodies: u64,
    /// True if only components that instantiate a module count as instances.
    only_components: bool,
}

/// A component or a module whose end was not read yet.
struct OpenSection {
    encoding: Encoding,
    /// The number of instances that one instance of it creates, without itself.
    instances: u64,
    /// The same number for each component that it can use, by index.
    components: Vec<u64>,
    has_code: bool,
}

impl StructureCounts {
    fn add(&mut self, payload: Payload<'_>) -> Result<(), LoadError> {
        match payload {
            Payload::Version { encoding, .. } => {
                self.open.push(OpenSection {
                    encoding,
                    instances: 0,
                    components: Vec::new(),
                    has_code: false,
                });
                LEVELS.check(self.open.len() as u64, the_component)
            }
            Payload::End(_) => {
                self.close();
                Ok(())
            }
            Payload::InstanceSection(_) if self.only_components => {
                let level = self.open.last_mut();
                let is_first =
                    level.is_some_and(|level| !std::mem::replace(&mut level.has_code, true));
                self.instances(is_first.into())
            }
            Payload::CodeSectionEntry(_) if self.only_components => Ok(()),
            Payload::InstanceSection(section) => self.instances(u64::from(section.count())),
            Payload::ComponentInstanceSection(section) => {
                section.into_iter().try_for_each(|instance| {
                    let inside = match instance.map_err(invalid)? {
                        ComponentInstance::Instantiate {
                            component_index, ..
                        } => self.component(0, component_index),
                        ComponentInstance::FromExports(_) => 0,
                    };
                    self.instances(inside + u64::from(!self.only_components))
                })
            }
            Payload::ComponentAliasSection(section) => section
                .into_iter()
                .try_for_each(|alias| self.alias(&alias.map_err(invalid)?)),
            Payload::ComponentImportSection(section) => {
                section.into_iter().try_for_each(|import| {
                    let import = import.map_err(invalid)?;
                    match import.ty {
                        ComponentTypeRef::Component(_) => Err(handed_over(import.name.name)),
                        _ => Ok(()),
                    }
                })
            }
            Payload::ComponentExportSection(section) => {
                section.into_iter().try_for_each(|export| {
                    let export = export.map_err(invalid)?;
                    if export.kind == ComponentExternalKind::Component {
                        self.define(self.component(0, export.index));
                    }
                    Ok(())
                })
            }
            Payload::CodeSectionStart { count, .. } => {
                self.functions += u64::from(count);
                FUNCTIONS.check(self.functions, the_component)
            }
            Payload::CodeSectionEntry(body) => self.function(&body),
            _ => Ok(()),
        }
    }

    /// Ends a component or a module. Its parent can use it from here on.
    fn close(&mut self) {
        if let Some(OpenSection {
            encoding: Encoding::Component,
            instances,
            ..
        }) = self.open.pop()
        {
            self.define(instances);
        }
    }

    /// Assigns the next index to a component.
    fn define(&mut self, instances: u64) {
        if let Some(level) = self.open.last_mut() {
            level.components.push(instances);
        }
    }

    /// The number of instances that one instance of a component creates. An invalid index counts as
    /// 0, because the compiler refuses it later.
    fn component(&self, levels_up: u32, index: u32) -> u64 {
        let level = self.open.iter().rev().nth(levels_up as usize);
        level
            .and_then(|level| level.components.get(index as usize))
            .copied()
            .unwrap_or_default()
    }

    fn instances(&mut self, more: u64) -> Result<(), LoadError> {
        let Some(level) = self.open.last_mut() else {
            return Ok(());
        };
        level.instances += more;
        INSTANCES.check(level.instances, the_component)
    }

    fn alias(&mut self, alias: &ComponentAlias<'_>) -> Result<(), LoadError> {
        match alias {
            ComponentAlias::Outer {
                kind: ComponentOuterAliasKind::Component,
                count,
                index,
            } => {
                self.define(self.component(*count, *index));
            }
            ComponentAlias::InstanceExport {
                kind: ComponentExternalKind::Component,
                name,
                ..
            } => {
                return Err(handed_over(name));
            }
            _ => {}
        }
        Ok(())
    }

    fn function(&mut self, body: &FunctionBody<'_>) -> Result<(), LoadError> {
        self.bodies += 1;
        let number = self.bodies;
        let item = || format!("function {number} of the component");
        FUNCTION_BYTES.check(body.range().len() as u64, item)?;
        let groups = body.get_locals_reader().map_err(invalid)?;
        let count = groups.into_iter().try_fold(0, |sum, group| {
            Ok(sum + u64::from(group.map_err(invalid)?.0))
        })?;
        LOCALS.check(count, item)?;
        let mut loops = 0;
        for operator in body.get_operators_reader().map_err(invalid)? {
            loops += u64::from(matches!(operator.map_err(invalid)?, Operator::Loop { .. }));
        }
        LOOPS.check(loops, item)
    }
}

/// Refuses a component that is passed from another place. Its cost depends on the code that uses
/// it, so it cannot be counted where it is read.
fn handed_over(name: &str) -> LoadError {
    let reason = "importing a component, or taking it out of an instance, is not supported; define it \
                  where it is used";
    LoadError::Unsupported {
        item: name.chars().take(60).collect(),
        reason: reason.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_components_that_instantiate_a_module_can_block_on_a_stack() {
        let code = "(component (core module) (core instance (instantiate 0)) (core instance (instantiate 0)))";
        let twice =
            format!("(component {code} (instance (instantiate 0)) (instance (instantiate 0)))");
        let text = format!(
            "(component {twice} (component) (instance (instantiate 0)) (instance (instantiate 0)) (instance (instantiate 1)))"
        );
        assert_eq!(
            super::components_with_code(&wat::parse_str(text).unwrap()).unwrap(),
            4
        );
    }
}
