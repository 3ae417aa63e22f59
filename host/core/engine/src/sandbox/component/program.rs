//! The program of a component that is an interpreter: `wit/program/program.wit`.

use crate::content::native::{BuiltProgram, MARK};
use crate::content::own::{BuiltTools, SEPARATOR};
use crate::sandbox::engine::{Interpreter, LoadError, WasmEngine};
use crate::sandbox::start::Starts;
use manes_format::ids::Digest;
use manes_format::program::ProgramParts;
use std::sync::Arc;
use wasmtime::Store;
use wasmtime::component::{ComponentExportIndex, Instance};

const INTERFACE: &str = "manes:program/program@0.1.0";
const START: &str = "manes:program/start@0.1.0";

/// A program with its compiled interpreter.
pub(crate) struct Program {
    /// The digest of the whole component.
    pub(super) digest: Digest,
    pub(crate) interpreter: Arc<Interpreter>,
    text: String,
    pub(super) own: Option<Arc<BuiltTools>>,
    pub(super) native: Option<Arc<BuiltProgram>>,
    load: ComponentExportIndex,
    pub(crate) prepare: Option<ComponentExportIndex>,
    pub(crate) starts: Arc<Starts>,
}

impl Program {
    pub(super) fn compile(wasm: &WasmEngine, parts: ProgramParts<'_>) -> Result<Self, LoadError> {
        let digest = Digest::of(parts.interpreter);
        let interpreter = Interpreter::load(wasm, digest, parts.interpreter)?;
        let export = |interface, function| {
            let interface = interpreter.code.get_export_index(None, interface)?;
            interpreter
                .code
                .get_export_index(Some(&interface), function)
        };
        let prepare = export(START, "prepare").filter(|_| interpreter.memory.is_some());
        let load = export(INTERFACE, "load").ok_or_else(|| LoadError::Missing {
            missing: INTERFACE.to_owned(),
            help: "a component that ends with a program exports it",
        })?;
        let split = parts.text.rsplit_once(SEPARATOR);
        let (text, own) = split
            .and_then(|(text, own)| Some((text, Arc::new(serde_json::from_str(own).ok()?))))
            .unzip();
        let text = text.unwrap_or(parts.text);
        let native = text
            .strip_prefix(MARK)
            .map(serde_json::from_str)
            .transpose();
        let native =
            native.map_err(|why| LoadError::invalid(format!("its native program: {why}")))?;
        Ok(Self {
            digest: Digest::of(&parts.stub(&digest)),
            interpreter,
            text: if native.is_some() { "" } else { text }.to_owned(),
            native: native.map(Arc::new),
            own,
            load,
            prepare,
            starts: wasm.starts.clone(),
        })
    }

    /// Gives the program to a new instance. It is a part of the component, so this step needs no record.
    pub(crate) async fn load<T: Send>(
        &self,
        store: &mut Store<T>,
        instance: &Instance,
    ) -> wasmtime::Result<()> {
        let load = instance.get_typed_func::<(&str,), ()>(&mut *store, &self.load)?;
        load.call_async(store, (&self.text,)).await
    }
}
