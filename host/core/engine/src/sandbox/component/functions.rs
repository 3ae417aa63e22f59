//! The exported functions of a component, as tools.

use super::comments::Comments;
use crate::content::tool_result;
use crate::interface::{Interface, InterfaceFunction};
use manes_format::value::{FunctionType, Shape, Value};
use manes_policy::function::{FunctionId, unversioned};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The export of a command-line program.
const COMMAND: &str = "wasi:cli/run";
/// The interface that componentize-py exports for itself.
const OF_PYTHON: &str = "exports";

/// True for a function with which a toolchain has prepared the component.
fn is_of_toolchain((name, signature): &(String, Result<FunctionType, String>)) -> bool {
    let first = signature
        .iter()
        .flat_map(|signature| signature.params.first())
        .map(|(name, _)| name.as_str())
        .next();
    matches!(
        (name.as_str(), first),
        ("wizer-initialize" | "component-init", None) | ("init", Some("shim"))
    )
}

/// A function that can be a tool.
#[derive(Debug, Clone)]
pub struct FunctionTool {
    /// Its interface is empty for a function outside any.
    pub function: InterfaceFunction,
    /// Its comment, if the component contains it.
    pub comment: Option<String>,
}

/// The functions that a component offers.
#[derive(Debug, Default)]
pub struct ExportedFunctions {
    /// By the name of the tool.
    pub tools: BTreeMap<String, FunctionTool>,
    /// The reason why each other function is no tool.
    pub unfit: BTreeMap<String, String>,
    /// All exports. The functions outside an interface are in one without a name.
    pub(crate) callable: Arc<BTreeMap<String, Interface>>,
}

impl ExportedFunctions {
    /// The tools as a toolbox lists them, with the descriptions of the manifest.
    pub(crate) fn listed(&self, given: &Comments) -> Vec<Value> {
        self.tools
            .iter()
            .map(|(name, tool)| {
                tool_result::tool(name, &tool.description(name, given), &tool.parameters())
            })
            .collect()
    }

    /// `bare` has the types of the functions outside an interface.
    pub(super) fn new(
        exports: &BTreeMap<String, Interface>,
        bare: Vec<(String, Result<FunctionType, String>)>,
        comments: &Comments,
    ) -> Self {
        let mut unfit = BTreeMap::new();
        let mut outside = Interface::default();
        for (name, signature) in bare
            .into_iter()
            .filter(|function| !is_of_toolchain(function))
        {
            match signature {
                Ok(signature) => drop(outside.functions.insert(
                    name.clone(),
                    InterfaceFunction {
                        id: FunctionId::new("", &name),
                        signature,
                    },
                )),
                Err(why) => drop(unfit.insert(name, why)),
            }
        }
        let mut callable = exports.clone();
        callable.insert(String::new(), outside);
        let is_offered = |name: &str| {
            name != OF_PYTHON
                && !["manes:agent/", "manes:program/", "manes:tools/"]
                    .iter()
                    .any(|own| name.starts_with(own))
        };
        let mut by_name = BTreeMap::<&str, Vec<&InterfaceFunction>>::new();
        for function in callable
            .values()
            .filter(|interface| is_offered(&interface.name))
            .flat_map(|interface| interface.functions.values())
        {
            by_name.entry(&function.id.name).or_default().push(function);
        }
        let mut tools = BTreeMap::new();
        for (name, functions) in by_name {
            for &function in &functions {
                let path = path(&function.id);
                // No name in WIT has an underscore.
                let name = if functions.len() == 1 {
                    name.to_owned()
                } else {
                    path.replace('.', "_")
                };
                let FunctionType { params, result } = &function.signature;
                let why = match params
                    .iter()
                    .map(|(_, shape)| shape)
                    .chain(result)
                    .try_for_each(|shape| schema(shape).map(drop))
                {
                    Err(why) => why,
                    Ok(()) if name.contains('[') => "it belongs to a resource".to_owned(),
                    Ok(()) if tools.contains_key(&name) => format!(
                        "another interface than {} already has the tool {name}",
                        function.id.interface
                    ),
                    Ok(()) => {
                        tools.insert(
                            name,
                            FunctionTool {
                                function: function.clone(),
                                comment: comments.get(&path).cloned(),
                            },
                        );
                        continue;
                    }
                };
                unfit.insert(path, why);
            }
        }
        Self {
            tools,
            unfit,
            callable: Arc::new(callable),
        }
    }
}

/// `INTERFACE.FUNCTION` without the package, or `FUNCTION` outside an interface.
pub(super) fn path(function: &FunctionId) -> String {
    match unversioned(&function.interface)
        .rsplit('/')
        .next()
        .unwrap_or_default()
    {
        "" => function.name.clone(),
        interface => format!("{interface}.{}", function.name),
    }
}

impl FunctionTool {
    /// True for a whole program, which has a command line and standard streams.
    #[must_use]
    pub fn is_command(&self) -> bool {
        self.function.id.unversioned() == COMMAND
    }

    /// The description of the tool `name`. `given` comes from the manifest, and has names of tools or [`Comments`].
    #[must_use]
    pub fn description(&self, name: &str, given: &Comments) -> String {
        let known = given
            .get(name)
            .or_else(|| given.get(&path(&self.function.id)))
            .or(self.comment.as_ref());
        known.cloned().unwrap_or_else(|| match self.is_command() {
            true => "Runs the program with the arguments `args` and the standard input `input`, and returns its output.".to_owned(),
            false => self.function.signature.to_string(),
        })
    }

    /// The JSON schema of its arguments.
    #[must_use]
    pub fn parameters(&self) -> Json {
        let optional = |name: &str, shape| (name.to_owned(), Shape::Option(Box::new(shape)));
        match self.is_command() {
            true => object(&[
                optional("args", Shape::List(Box::new(Shape::String))),
                optional("input", Shape::String),
            ]),
            false => object(&self.function.signature.params),
        }
        .unwrap_or_default()
    }
}

/// The schema of the JSON that `Value::from_json` reads as this type, or the reason why there is none.
fn schema(shape: &Shape) -> Result<Json, String> {
    let integer = |minimum: i64, maximum: i64| json!({ "type": "integer", "minimum": minimum, "maximum": maximum });
    let one_of = |names: &[String]| json!({ "type": "string", "enum": names });
    let case = |name: &str, payload: Option<&Shape>| -> Result<Json, String> {
        Ok(match payload {
            None => one_of(&[name.to_owned()]),
            Some(shape) => {
                json!({ "type": "object", "properties": { name: schema(shape)? }, "required": [name], "additionalProperties": false })
            }
        })
    };
    Ok(match shape {
        Shape::Bool => json!({ "type": "boolean" }),
        Shape::S8 => integer(i8::MIN.into(), i8::MAX.into()),
        Shape::U8 => integer(0, u8::MAX.into()),
        Shape::S16 => integer(i16::MIN.into(), i16::MAX.into()),
        Shape::U16 => integer(0, u16::MAX.into()),
        // Larger bounds would only cost tokens. The conversion checks them.
        Shape::S32 | Shape::S64 => json!({ "type": "integer" }),
        Shape::U32 | Shape::U64 => json!({ "type": "integer", "minimum": 0 }),
        Shape::F32 | Shape::F64 => json!({ "type": "number" }),
        Shape::Char => json!({ "type": "string", "minLength": 1, "maxLength": 1 }),
        Shape::String => json!({ "type": "string" }),
        Shape::Bytes => json!({ "type": "array", "items": schema(&Shape::U8)? }),
        Shape::List(item) => json!({ "type": "array", "items": schema(item)? }),
        Shape::Tuple(shapes) => {
            let items = shapes.iter().map(schema).collect::<Result<Vec<_>, _>>()?;
            json!({ "type": "array", "prefixItems": items, "minItems": items.len(), "maxItems": items.len() })
        }
        Shape::Record(fields) => object(fields)?,
        Shape::Variant(cases) => {
            json!({ "anyOf": cases.iter().map(|(name, payload)| case(name, payload.as_ref())).collect::<Result<Json, _>>()? })
        }
        Shape::Result(ok, err) => {
            json!({ "anyOf": [case("ok", ok.as_deref())?, case("err", err.as_deref())?] })
        }
        Shape::Enum(names) => one_of(names),
        Shape::Flags(names) => json!({ "type": "array", "items": one_of(names) }),
        Shape::Option(some) => json!({ "anyOf": [schema(some)?, { "type": "null" }] }),
        Shape::Own(resource) | Shape::Borrow(resource) => {
            return Err(format!(
                "it passes the resource {resource}, which has no form in JSON"
            ));
        }
    })
}

fn object(fields: &[(String, Shape)]) -> Result<Json, String> {
    let properties = fields
        .iter()
        .map(|(name, shape)| Ok((name.clone(), schema(shape)?)))
        .collect::<Result<Map<_, _>, String>>()?;
    let required: Vec<_> = fields
        .iter()
        .filter(|(_, shape)| !matches!(shape, Shape::Option(_)))
        .map(|(name, _)| name)
        .collect();
    Ok(
        json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false }),
    )
}
