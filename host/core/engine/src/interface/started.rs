//! `manes:calls`: the functions that start the call of another function, and take its result.

use super::wit::parse_packages;
use super::{Interface, InterfaceFunction};
use manes_format::value::FunctionType;
use manes_policy::classifier::{MODELS, RELAY, REQUESTS, TOOLS};
use manes_policy::function::FunctionId;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The beginning of the names of its interfaces.
const PACKAGE: &str = "manes:calls/";
/// Each interface with `start`, and the function whose call it starts. The records name that function, so grants, replays
/// and readers need not know how a call was made.
const STARTED: [(&str, &str, &str); 4] = [
    ("manes:calls/tool-calls@0.1", TOOLS, "call"),
    ("manes:calls/model-calls@0.1", MODELS, "complete"),
    ("manes:calls/relay-calls@0.1", MODELS, RELAY),
    ("manes:calls/http-calls@0.1", REQUESTS, "send"),
];

#[derive(Default)]
struct Contract {
    interfaces: BTreeMap<String, Interface>,
    /// The started function of each interface that has one.
    started: BTreeMap<&'static str, InterfaceFunction>,
}

/// Empty if the WIT of the host is invalid. Then no component that imports the package is loaded.
static CONTRACT: LazyLock<Contract> = LazyLock::new(|| {
    let used = [
        include_str!("../../../../../wit/llm/llm.wit"),
        include_str!("../../../../../wit/tools/tools.wit"),
    ];
    let interfaces = parse_packages(&used, include_str!("../../../../../wit/calls/calls.wit"));
    let interfaces = interfaces.unwrap_or_default();
    let started = |(starter, interface, name): (&'static str, &str, &str)| {
        let functions = &interfaces.get(starter)?.functions;
        let function = InterfaceFunction {
            id: FunctionId::new(&format!("{interface}@0.1.0"), name),
            signature: FunctionType {
                params: functions.get("start")?.signature.params.clone(),
                result: functions.get("finish")?.signature.result.clone(),
            },
        };
        Some((starter, function))
    };
    Contract {
        started: STARTED.into_iter().filter_map(started).collect(),
        interfaces,
    }
});

/// Adds to the interfaces of a provider the functions that can only be started, and so are not in their WIT.
pub fn offer_started(offered: &mut BTreeMap<String, Interface>) {
    for started in CONTRACT.started.values() {
        if let Some(interface) = offered.get_mut(&started.id.interface) {
            interface
                .functions
                .entry(started.id.name.clone())
                .or_insert_with(|| started.clone());
        }
    }
}

/// The way in which an imported function takes part in a call.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CallForm {
    /// It is the whole call.
    Blocking,
    /// It starts a call of this function.
    Start(&'static InterfaceFunction),
    /// It takes the result of a call of this function.
    Finish(&'static InterfaceFunction),
    /// It takes a piece of that result.
    Read(&'static InterfaceFunction),
    Next,
    Cancel,
}

impl CallForm {
    pub(crate) fn of(function: &FunctionId) -> Self {
        if !function.interface.starts_with(PACKAGE) {
            return Self::Blocking;
        }
        let started = CONTRACT.started.get(function.interface.as_str());
        match (function.name.as_str(), started) {
            ("start", Some(started)) => Self::Start(started),
            ("finish", Some(started)) => Self::Finish(started),
            ("read", Some(started)) => Self::Read(started),
            ("next", None) => Self::Next,
            ("cancel", None) => Self::Cancel,
            _ => Self::Blocking,
        }
    }
}

/// Checks the imports from `manes:calls`, and adds the functions whose calls they start. So the component gets the
/// providers of these functions, and its records can be read with its imports.
///
/// # Errors
/// The name of a function that the host does not have with this type.
pub(crate) fn add_started(imports: &mut BTreeMap<String, Interface>) -> Result<(), String> {
    let mut started = Vec::new();
    for (id, interface) in imports.iter().filter(|(id, _)| id.starts_with(PACKAGE)) {
        for (name, function) in &interface.functions {
            let known = CONTRACT.interfaces.get(id);
            let known = known.and_then(|known| known.functions.get(name));
            if known.is_none_or(|known| known.signature != function.signature) {
                return Err(format!("{}#{name}", interface.name));
            }
        }
        started.extend(CONTRACT.started.get(id.as_str()));
    }
    for function in started {
        let FunctionId { interface, name } = &function.id;
        let imported = imports
            .entry(interface.clone())
            .or_insert_with(|| Interface {
                name: format!("{interface}.0"),
                functions: BTreeMap::new(),
                ..Interface::default()
            });
        imported
            .functions
            .entry(name.clone())
            .or_insert_with(|| function.clone());
    }
    Ok(())
}
