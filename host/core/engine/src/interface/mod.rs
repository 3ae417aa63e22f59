//! Interfaces as components import and export them, with the types of all functions.

mod started;
mod wit;

pub use started::offer_started;
pub(crate) use started::{CallForm, add_started};
pub use wit::{WitError, parse_wit};

use manes_format::ids::{Digest, hash};
use manes_format::value::{FunctionType, Shape, Value};
use manes_policy::function::{FunctionId, compatible};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// One function of an imported or exported interface.
#[derive(Debug, Clone)]
pub struct InterfaceFunction {
    /// The id that records use for this function.
    pub id: FunctionId,
    /// Its type. Resources are described by their names.
    pub signature: FunctionType,
}

/// An interface that a component imports or exports.
#[derive(Debug, Clone, Default)]
pub struct Interface {
    /// The full name with its version, as the component has it.
    pub name: String,
    /// Functions by their name.
    pub functions: BTreeMap<String, InterfaceFunction>,
    /// The resources that it defines or uses: the name in this interface, and the full name.
    pub resources: Vec<(String, String)>,
    /// The full names of the resources that it defines itself.
    pub defines: Vec<String>,
    /// The second type of each function that a built-in provider serves in two forms.
    pub variants: BTreeMap<String, FunctionType>,
}

impl Interface {
    /// The name with its compatible version.
    #[must_use]
    pub fn id(&self) -> String {
        compatible(&self.name)
    }

    /// A hash of the functions and their types. Interfaces with the same digest have the same
    /// contract.
    #[must_use]
    pub fn digest(&self) -> Digest {
        let lines: Vec<String> = self
            .functions
            .iter()
            .map(|(name, f)| format!("{name}: {}", f.signature))
            .collect();
        Digest(hash(
            "wit",
            &[self.id().as_bytes(), lines.join("\n").as_bytes()],
        ))
    }
}

/// The function with this id, which may also drop a resource.
#[must_use]
pub fn find_function(
    interfaces: &BTreeMap<String, Interface>,
    id: &FunctionId,
) -> Option<InterfaceFunction> {
    match id.name.strip_prefix("[resource-drop]") {
        Some(name) => Some(drop_function(&format!("{}/{name}", id.interface))),
        None => interfaces
            .get(&id.interface)
            .and_then(|interface| interface.functions.get(&id.name))
            // The host calls these for a snippet, whether its agent imports them or not.
            .or_else(|| tools_function(&id.name).filter(|function| function.id == *id))
            .cloned(),
    }
}

impl InterfaceFunction {
    /// Reads the answer that a person has chosen for a call of this function, in a fork.
    ///
    /// # Errors
    /// The answer has another type, or the function only handles a started call.
    pub fn chosen(&self, answer: &serde_json::Value) -> Result<Option<Value>, String> {
        if !matches!(CallForm::of(&self.id), CallForm::Blocking) {
            return Err(has_no_answer(&self.id));
        }
        let shape = self.signature.result.as_ref();
        let value = shape.map(|shape| Value::from_json(shape, answer));
        value
            .transpose()
            .map_err(|error| format!("the answer does not have the type of {}: {error}", self.id))
    }
}

/// Says that nobody can choose the answer of a function that handles a started call.
pub(crate) fn has_no_answer(function: &FunctionId) -> String {
    format!("{function} has no answer of its own; choose the answer of the call that was started")
}

/// The function that is recorded when the guest drops a resource.
pub(crate) fn drop_function(resource: &str) -> InterfaceFunction {
    let (interface, name) = resource.rsplit_once('/').unwrap_or(("", resource));
    InterfaceFunction {
        id: FunctionId {
            interface: interface.to_owned(),
            name: format!("[resource-drop]{name}"),
        },
        signature: FunctionType {
            params: vec![("self".into(), Shape::Own(resource.to_owned()))],
            result: None,
        },
    }
}

/// A function of `manes:tools/tools`.
pub(crate) fn tools_function(name: &str) -> Option<&'static InterfaceFunction> {
    static TOOLS: LazyLock<Option<Interface>> = LazyLock::new(|| {
        parse_wit(include_str!("../../../../../wit/tools/tools.wit"))
            .ok()?
            .remove("manes:tools/tools@0.1")
    });
    TOOLS.as_ref()?.functions.get(name)
}
