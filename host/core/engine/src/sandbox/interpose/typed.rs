//! Typed adapters. Functions with common signatures pass their values without wasmtime's `Val`,
//! which takes 40 bytes and tens of nanoseconds for each byte of a list. An adapter only changes
//! the cost of a call. The call path, the values and the limits are the same. Signatures without an
//! adapter use `Val`.

mod request;

use super::convert::HandlePassing;
use manes_format::value::{FunctionType, Handle, Shape, Value};
use wasmtime::component::{ComponentNamedList, ComponentType, Lift, Lower, ResourceAny};
use wasmtime::{Result, bail, format_err};

/// Returns the handle for a resource that a call passes.
pub(super) type HandleNamer<'a> =
    dyn FnMut(&str, ResourceAny, HandlePassing) -> Result<Handle> + 'a;
/// Finds or creates the resource behind a handle.
pub(super) type HandleResolver<'a> = dyn FnMut(&Handle, HandlePassing) -> Result<ResourceAny> + 'a;

/// A Rust type for the values of one shape. The shape of a missing payload is `None`.
pub trait TypedValue: Sized + Send + Sync + 'static {
    /// True if this type can hold the values of `shape`.
    fn fits(shape: Option<&Shape>) -> bool;
    /// A shape that fits.
    #[cfg(test)]
    fn sample() -> Option<Shape>;
    /// Converts to a value; `None` for a missing payload.
    ///
    /// # Errors
    /// Fails if `name` fails for a resource.
    fn into_value(self, shape: Option<&Shape>, name: &mut HandleNamer<'_>)
    -> Result<Option<Value>>;
    /// Converts from a value.
    ///
    /// # Errors
    /// Fails if the value has another shape, or if `find` fails for a handle.
    fn from_value(
        value: Option<Value>,
        shape: Option<&Shape>,
        find: &mut HandleResolver<'_>,
    ) -> Result<Self>;
}

/// The parameter types of an adapter.
pub trait TypedParams: ComponentNamedList + Lift + Lower + Send + Sync + 'static {
    /// True if a function with this signature has these parameters.
    fn fits(signature: &FunctionType) -> bool;
    /// Shapes that fit.
    #[cfg(test)]
    fn samples() -> Vec<Shape>;
    /// Converts the arguments to values.
    ///
    /// # Errors
    /// Fails if `name` fails for a resource.
    fn into_values(
        self,
        signature: &FunctionType,
        name: &mut HandleNamer<'_>,
    ) -> Result<Vec<Value>>;
    /// Converts the arguments from values.
    ///
    /// # Errors
    /// Fails if a value has another shape, or if `find` fails for a handle.
    fn from_values(
        values: Vec<Value>,
        signature: &FunctionType,
        find: &mut HandleResolver<'_>,
    ) -> Result<Self>;
}

/// The result type of an adapter.
pub trait TypedResult: ComponentNamedList + Lift + Lower + Send + Sync + 'static {
    /// True if a function with this signature has this result.
    fn fits(signature: &FunctionType) -> bool;
    /// A shape that fits.
    #[cfg(test)]
    fn sample() -> Option<Shape>;
    /// Converts the result to a value.
    ///
    /// # Errors
    /// Fails if `name` fails for a resource.
    fn into_value(
        self,
        signature: &FunctionType,
        name: &mut HandleNamer<'_>,
    ) -> Result<Option<Value>>;
    /// Converts the result from a value.
    ///
    /// # Errors
    /// Fails if the value has another shape, or if `find` fails for a handle.
    fn from_value(
        value: Option<Value>,
        signature: &FunctionType,
        find: &mut HandleResolver<'_>,
    ) -> Result<Self>;
}

/// Receives the types of an adapter.
pub trait AdapterVisitor {
    /// The result of the visit.
    type Output;
    /// Is called with the parameter types and the result type of the adapter.
    fn visit<P: TypedParams, R: TypedResult>(self) -> Self::Output;
}

macro_rules! adapters {
    ($($params:ty => $result:ty),* $(,)?) => {
        /// Calls `visitor` with the types of the adapter for `signature`.
        ///
        /// # Errors
        /// Returns the visitor if the signature has no adapter. The function then has to use `Val`.
        pub fn adapter<V: AdapterVisitor>(signature: &FunctionType, visitor: V) -> std::result::Result<V::Output, V> {
            $(if <$params as TypedParams>::fits(signature) && <$result as TypedResult>::fits(signature) {
                return Ok(visitor.visit::<$params, $result>());
            })*
            Err(visitor)
        }

        /// One signature for each adapter.
        #[cfg(test)]
        fn signatures() -> Vec<FunctionType> {
            vec![$(FunctionType {
                params: <$params as TypedParams>::samples().into_iter().map(|shape| ("p".to_owned(), shape)).collect(),
                result: <$result as TypedResult>::sample(),
            }),*]
        }
    };
}

/// Results such as `result<list<u8>, string>`, which many interfaces return.
type TextResult<T> = std::result::Result<T, String>;
/// Results of the functions of WASI's streams.
type StreamResult<T> = std::result::Result<T, StreamError>;

adapters! {
    // input-stream read, output-stream write: files and HTTP bodies
    (ResourceAny, u64) => (StreamResult<Vec<u8>>,),
    (ResourceAny, Vec<u8>) => (StreamResult<()>,),
    // a started HTTP request
    (request::Request,) => (u64,),
    // random bytes
    (u64,) => (Vec<u8>,),
    // capabilities: text or bytes as arguments and result, with or without an error message
    (String,) => (String,),
    (String,) => (Vec<u8>,),
    (String,) => (TextResult<String>,),
    (String,) => (TextResult<Vec<u8>>,),
    (Vec<u8>,) => (Vec<u8>,),
    (Vec<u8>,) => (String,),
    (Vec<u8>,) => (TextResult<Vec<u8>>,),
    (Vec<u8>,) => (TextResult<String>,),
    (Vec<u8>,) => (TextResult<()>,),
    (String, Vec<u8>) => (TextResult<()>,),
    (String, Vec<u8>) => (TextResult<Vec<u8>>,),
    (String, String) => (TextResult<String>,),
    (String, String) => (TextResult<()>,),
    // the same as methods of a resource
    (ResourceAny,) => (Vec<u8>,),
    (ResourceAny,) => (String,),
    (ResourceAny,) => (TextResult<Vec<u8>>,),
    (ResourceAny,) => (TextResult<String>,),
    (ResourceAny, u64) => (TextResult<Vec<u8>>,),
    (ResourceAny, Vec<u8>) => (TextResult<()>,),
    (ResourceAny, String) => (TextResult<String>,),
}

/// `wasi:io/streams.stream-error`.
#[derive(Debug, ComponentType, Lift, Lower)]
#[component(variant)]
enum StreamError {
    /// The operation failed. The resource describes the error.
    #[component(name = "last-operation-failed")]
    LastOperationFailed(ResourceAny),
    /// The stream is closed.
    #[component(name = "closed")]
    Closed,
}

fn misfit(shape: Option<&Shape>) -> wasmtime::Error {
    match shape {
        Some(shape) => format_err!("a value does not fit its type {shape}"),
        None => format_err!("a value has a payload, but its type has none"),
    }
}

macro_rules! plain {
    ($($ty:ty: $shape:ident, $value:ident;)*) => {$(
        impl TypedValue for $ty {
            fn fits(shape: Option<&Shape>) -> bool {
                matches!(shape, Some(Shape::$shape))
            }
            #[cfg(test)]
            fn sample() -> Option<Shape> {
                Some(Shape::$shape)
            }
            fn into_value(self, _: Option<&Shape>, _: &mut HandleNamer<'_>) -> Result<Option<Value>> {
                Ok(Some(Value::$value(self)))
            }
            fn from_value(value: Option<Value>, shape: Option<&Shape>, _: &mut HandleResolver<'_>) -> Result<Self> {
                match value {
                    Some(Value::$value(value)) => Ok(value),
                    _ => Err(misfit(shape)),
                }
            }
        }
    )*};
}

plain! {
    u64: U64, U64;
    String: String, String;
    Vec<u8>: Bytes, Bytes;
}

impl TypedValue for () {
    fn fits(shape: Option<&Shape>) -> bool {
        shape.is_none()
    }
    #[cfg(test)]
    fn sample() -> Option<Shape> {
        None
    }
    fn into_value(self, _: Option<&Shape>, _: &mut HandleNamer<'_>) -> Result<Option<Value>> {
        Ok(None)
    }
    fn from_value(
        value: Option<Value>,
        shape: Option<&Shape>,
        _: &mut HandleResolver<'_>,
    ) -> Result<Self> {
        match value {
            None => Ok(()),
            Some(_) => Err(misfit(shape)),
        }
    }
}

impl TypedValue for ResourceAny {
    fn fits(shape: Option<&Shape>) -> bool {
        matches!(shape, Some(Shape::Own(_) | Shape::Borrow(_)))
    }
    #[cfg(test)]
    fn sample() -> Option<Shape> {
        Some(Shape::Borrow(tests::RESOURCE.into()))
    }
    fn into_value(
        self,
        shape: Option<&Shape>,
        name: &mut HandleNamer<'_>,
    ) -> Result<Option<Value>> {
        let handle = match shape {
            Some(Shape::Own(resource)) => name(resource, self, HandlePassing::Own)?,
            Some(Shape::Borrow(resource)) => name(resource, self, HandlePassing::Borrow)?,
            _ => return Err(misfit(shape)),
        };
        Ok(Some(Value::Handle(handle)))
    }
    fn from_value(
        value: Option<Value>,
        shape: Option<&Shape>,
        find: &mut HandleResolver<'_>,
    ) -> Result<Self> {
        match (shape, value) {
            (Some(Shape::Own(_)), Some(Value::Handle(handle))) => find(&handle, HandlePassing::Own),
            (Some(Shape::Borrow(_)), Some(Value::Handle(handle))) => {
                find(&handle, HandlePassing::Borrow)
            }
            _ => Err(misfit(shape)),
        }
    }
}

const FAILED: &str = "last-operation-failed";
const CLOSED: &str = "closed";

impl StreamError {
    /// The shape of the error resource, if `shape` is a stream error.
    fn failed(shape: Option<&Shape>) -> Option<&Shape> {
        match shape {
            Some(Shape::Variant(cases)) => match cases.as_slice() {
                [(failed, Some(error @ Shape::Own(_))), (closed, None)]
                    if failed == FAILED && closed == CLOSED =>
                {
                    Some(error)
                }
                _ => None,
            },
            _ => None,
        }
    }
}

impl TypedValue for StreamError {
    fn fits(shape: Option<&Shape>) -> bool {
        Self::failed(shape).is_some()
    }
    #[cfg(test)]
    fn sample() -> Option<Shape> {
        let error = Shape::Own(tests::RESOURCE.into());
        Some(Shape::Variant(vec![
            (FAILED.into(), Some(error)),
            (CLOSED.into(), None),
        ]))
    }
    fn into_value(
        self,
        shape: Option<&Shape>,
        name: &mut HandleNamer<'_>,
    ) -> Result<Option<Value>> {
        Ok(Some(match self {
            Self::Closed => Value::Variant(CLOSED.into(), None),
            Self::LastOperationFailed(error) => Value::Variant(
                FAILED.into(),
                error.into_value(Self::failed(shape), name)?.map(Box::new),
            ),
        }))
    }
    fn from_value(
        value: Option<Value>,
        shape: Option<&Shape>,
        find: &mut HandleResolver<'_>,
    ) -> Result<Self> {
        match value {
            Some(Value::Variant(case, None)) if case == CLOSED => Ok(Self::Closed),
            Some(Value::Variant(case, Some(error))) if case == FAILED => {
                ResourceAny::from_value(Some(*error), Self::failed(shape), find)
                    .map(Self::LastOperationFailed)
            }
            _ => Err(misfit(shape)),
        }
    }
}

impl<T: TypedValue, E: TypedValue> TypedValue for std::result::Result<T, E> {
    fn fits(shape: Option<&Shape>) -> bool {
        matches!(shape, Some(Shape::Result(ok, err)) if T::fits(ok.as_deref()) && E::fits(err.as_deref()))
    }
    #[cfg(test)]
    fn sample() -> Option<Shape> {
        Some(Shape::Result(
            T::sample().map(Box::new),
            E::sample().map(Box::new),
        ))
    }
    fn into_value(
        self,
        shape: Option<&Shape>,
        name: &mut HandleNamer<'_>,
    ) -> Result<Option<Value>> {
        let Some(Shape::Result(ok, err)) = shape else {
            return Err(misfit(shape));
        };
        Ok(Some(Value::Result(match self {
            Ok(value) => Ok(value.into_value(ok.as_deref(), name)?.map(Box::new)),
            Err(value) => Err(value.into_value(err.as_deref(), name)?.map(Box::new)),
        })))
    }
    fn from_value(
        value: Option<Value>,
        shape: Option<&Shape>,
        find: &mut HandleResolver<'_>,
    ) -> Result<Self> {
        match (shape, value) {
            (Some(Shape::Result(ok, _)), Some(Value::Result(Ok(value)))) => {
                T::from_value(value.map(|v| *v), ok.as_deref(), find).map(Ok)
            }
            (Some(Shape::Result(_, err)), Some(Value::Result(Err(value)))) => {
                E::from_value(value.map(|v| *v), err.as_deref(), find).map(Err)
            }
            _ => Err(misfit(shape)),
        }
    }
}

macro_rules! params {
    ($(($($ty:ident $place:tt),+);)*) => {$(
        impl<$($ty),+> TypedParams for ($($ty,)+)
        where
            $($ty: TypedValue + ComponentType + Lift + Lower,)+
        {
            fn fits(signature: &FunctionType) -> bool {
                const COUNT: usize = [$($place),+].len();
                signature.params.len() == COUNT $(&& $ty::fits(param(signature, $place)))+
            }
            #[cfg(test)]
            fn samples() -> Vec<Shape> {
                [$($ty::sample()),+].into_iter().flatten().collect()
            }
            fn into_values(self, signature: &FunctionType, name: &mut HandleNamer<'_>) -> Result<Vec<Value>> {
                let values = [$(self.$place.into_value(param(signature, $place), name)?),+];
                Ok(values.into_iter().flatten().collect())
            }
            fn from_values(values: Vec<Value>, signature: &FunctionType, find: &mut HandleResolver<'_>) -> Result<Self> {
                let mut values = values.into_iter();
                let typed = ($($ty::from_value(values.next(), param(signature, $place), find)?,)+);
                match values.next() {
                    None => Ok(typed),
                    Some(_) => bail!("more arguments than parameters"),
                }
            }
        }
    )*};
}

params! {
    (A 0);
    (A 0, B 1);
}

fn param(signature: &FunctionType, place: usize) -> Option<&Shape> {
    signature.params.get(place).map(|(_, shape)| shape)
}

impl<T: TypedValue + ComponentType + Lift + Lower> TypedResult for (T,) {
    fn fits(signature: &FunctionType) -> bool {
        signature.result.is_some() && T::fits(signature.result.as_ref())
    }
    #[cfg(test)]
    fn sample() -> Option<Shape> {
        T::sample()
    }
    fn into_value(
        self,
        signature: &FunctionType,
        name: &mut HandleNamer<'_>,
    ) -> Result<Option<Value>> {
        self.0.into_value(signature.result.as_ref(), name)
    }
    fn from_value(
        value: Option<Value>,
        signature: &FunctionType,
        find: &mut HandleResolver<'_>,
    ) -> Result<Self> {
        T::from_value(value, signature.result.as_ref(), find).map(|value| (value,))
    }
}

#[cfg(test)]
mod tests;
