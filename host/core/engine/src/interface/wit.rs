//! Reads interfaces from WIT text, for built-in providers.

use super::{Interface, InterfaceFunction};
use manes_format::value::{FunctionType, Shape};
use manes_policy::function::{FunctionId, compatible};
use std::collections::BTreeMap;
use thiserror::Error;
use wit_parser::{Function, Handle, InterfaceId, Resolve, Type, TypeDefKind};

/// WIT text that a built-in provider cannot implement.
#[derive(Debug, Error)]
#[error("invalid WIT for a built-in provider: {0}")]
pub struct WitError(String);

/// The package that others may use.
const AGENT_WIT: &str = include_str!("../../../../../wit/agent.wit");

/// Reads all interfaces of a WIT package, by compatible name. The text may use the package `manes:agent`, and no others.
///
/// # Errors
/// The text is not valid WIT, or it uses a type that cannot be recorded.
pub fn parse_wit(text: &str) -> Result<BTreeMap<String, Interface>, WitError> {
    parse_packages(&[AGENT_WIT], text)
}

/// Like [`parse_wit`], for a text that uses the packages `used`.
pub(super) fn parse_packages(
    used: &[&str],
    text: &str,
) -> Result<BTreeMap<String, Interface>, WitError> {
    let invalid = |error| WitError(format!("{error:#}"));
    let mut resolve = Resolve::default();
    for package in used {
        resolve.push_str("used.wit", package).map_err(invalid)?;
    }
    let package = resolve.push_str("provider.wit", text).map_err(invalid)?;
    let mut interfaces = BTreeMap::new();
    let is_own = |interface: &wit_parser::Interface| interface.package == Some(package);
    let own = resolve
        .interfaces
        .iter()
        .filter(|(_, interface)| is_own(interface));
    for (id, _) in own {
        let interface = interface(&resolve, id)?;
        interfaces.insert(interface.id(), interface);
    }
    Ok(interfaces)
}

fn interface(resolve: &Resolve, id: InterfaceId) -> Result<Interface, WitError> {
    let name = resolve
        .id_of(id)
        .ok_or_else(|| WitError("an interface without a name".to_owned()))?;
    let mut interface = Interface {
        name: name.clone(),
        ..Interface::default()
    };
    let Some(definition) = resolve.interfaces.get(id) else {
        return Ok(interface);
    };
    for (item, ty) in &definition.types {
        if matches!(kind(resolve, *ty), Some(TypeDefKind::Resource)) {
            let full = format!("{}/{item}", compatible(&name));
            interface.resources.push((item.clone(), full.clone()));
            interface.defines.push(full);
        }
    }
    for (item, function) in &definition.functions {
        let function = InterfaceFunction {
            id: FunctionId::new(&name, item),
            signature: signature(resolve, function)?,
        };
        interface.functions.insert(item.clone(), function);
    }
    Ok(interface)
}

fn signature(resolve: &Resolve, function: &Function) -> Result<FunctionType, WitError> {
    let mut params = Vec::new();
    for param in &function.params {
        params.push((param.name.clone(), shape(resolve, &param.ty)?));
    }
    let result = function.result.map(|ty| shape(resolve, &ty)).transpose()?;
    Ok(FunctionType { params, result })
}

fn kind(resolve: &Resolve, id: wit_parser::TypeId) -> Option<&TypeDefKind> {
    resolve.types.get(id).map(|definition| &definition.kind)
}

fn shape(resolve: &Resolve, ty: &Type) -> Result<Shape, WitError> {
    let inner = |ty: &Type| shape(resolve, ty);
    let boxed = |ty: &Option<Type>| ty.as_ref().map(|ty| inner(ty).map(Box::new)).transpose();
    let id = match ty {
        Type::Bool => return Ok(Shape::Bool),
        Type::S8 => return Ok(Shape::S8),
        Type::U8 => return Ok(Shape::U8),
        Type::S16 => return Ok(Shape::S16),
        Type::U16 => return Ok(Shape::U16),
        Type::S32 => return Ok(Shape::S32),
        Type::U32 => return Ok(Shape::U32),
        Type::S64 => return Ok(Shape::S64),
        Type::U64 => return Ok(Shape::U64),
        Type::F32 => return Ok(Shape::F32),
        Type::F64 => return Ok(Shape::F64),
        Type::Char => return Ok(Shape::Char),
        Type::String => return Ok(Shape::String),
        Type::ErrorContext => return Err(unsupported("error-context")),
        Type::Id(id) => *id,
    };
    Ok(match kind(resolve, id) {
        Some(TypeDefKind::Type(ty)) => inner(ty)?,
        Some(TypeDefKind::List(Type::U8)) => Shape::Bytes,
        Some(TypeDefKind::List(item)) => Shape::List(Box::new(inner(item)?)),
        Some(TypeDefKind::Option(some)) => Shape::Option(Box::new(inner(some)?)),
        Some(TypeDefKind::Result(result)) => Shape::Result(boxed(&result.ok)?, boxed(&result.err)?),
        Some(TypeDefKind::Tuple(tuple)) => {
            Shape::Tuple(tuple.types.iter().map(inner).collect::<Result<_, _>>()?)
        }
        Some(TypeDefKind::Record(record)) => {
            let field = |field: &wit_parser::Field| Ok((field.name.clone(), inner(&field.ty)?));
            Shape::Record(record.fields.iter().map(field).collect::<Result<_, _>>()?)
        }
        Some(TypeDefKind::Variant(variant)) => {
            let case = |case: &wit_parser::Case| {
                let payload = case.ty.as_ref().map(inner).transpose()?;
                Ok((case.name.clone(), payload))
            };
            Shape::Variant(variant.cases.iter().map(case).collect::<Result<_, _>>()?)
        }
        Some(TypeDefKind::Enum(cases)) => {
            Shape::Enum(cases.cases.iter().map(|case| case.name.clone()).collect())
        }
        Some(TypeDefKind::Flags(flags)) => {
            Shape::Flags(flags.flags.iter().map(|flag| flag.name.clone()).collect())
        }
        Some(TypeDefKind::Handle(Handle::Own(id))) => Shape::Own(resource(resolve, *id)?),
        Some(TypeDefKind::Handle(Handle::Borrow(id))) => Shape::Borrow(resource(resolve, *id)?),
        Some(other) => return Err(unsupported(other.as_str())),
        None => return Err(unsupported("unknown type")),
    })
}

/// The full name of a resource, as records have it.
fn resource(resolve: &Resolve, id: wit_parser::TypeId) -> Result<String, WitError> {
    if let Some(TypeDefKind::Type(Type::Id(used))) = kind(resolve, id) {
        return resource(resolve, *used);
    }
    let definition = resolve.types.get(id);
    let owner = definition.and_then(|definition| match definition.owner {
        wit_parser::TypeOwner::Interface(owner) => resolve.id_of(owner),
        _ => None,
    });
    let name = definition.and_then(|definition| definition.name.as_deref());
    match (owner, name) {
        (Some(owner), Some(name)) => Ok(format!("{}/{name}", compatible(&owner))),
        _ => Err(unsupported("a resource without a name")),
    }
}

fn unsupported(what: &str) -> WitError {
    WitError(format!("{what} cannot be recorded"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn functions_have_the_types_that_components_declare() {
        let interfaces = parse_wit(
            "package my:shop@1.2.0;
             interface orders {
                 resource cart { add: func(item: string) -> result<u32, string>; }
                 open: func(id: u64, data: list<u8>) -> cart;
             }",
        )
        .unwrap();
        let orders = &interfaces["my:shop/orders@1"];
        assert_eq!(orders.defines, ["my:shop/orders@1/cart"]);
        let open = &orders.functions["open"];
        assert_eq!(open.signature.params[1].1, Shape::Bytes);
        assert_eq!(
            open.signature.result,
            Some(Shape::Own("my:shop/orders@1/cart".to_owned()))
        );
        let add = &orders.functions["[method]cart.add"];
        assert_eq!(
            add.signature.params[0].1,
            Shape::Borrow("my:shop/orders@1/cart".to_owned())
        );
        assert!(parse_wit("package a:b; interface c { d: func() -> stream<u8>; }").is_err());
    }
}
