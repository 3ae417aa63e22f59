//! Derives the description of a route from the types of its function, so that the two cannot differ.

use crate::error::RouteError;
use crate::handlers::stream::Events;
use crate::json::{Json, Query};
use crate::openapi::Operation;
use crate::parameters::Parameters;
use crate::principal::Principal;
use axum::Extension;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use http::{HeaderMap, StatusCode};
use schemars::JsonSchema;
use serde_json::Value;

/// A parameter of a route's function.
pub(crate) trait Input {
    fn describe(_operation: &mut Operation<'_>) {}
}

impl<S> Input for State<S> {}
impl<T> Input for Option<Extension<T>> {}
impl<T> Input for Path<T> {}
impl Input for Principal {}
impl Input for HeaderMap {}

impl<T: JsonSchema> Input for Query<T> {
    fn describe(operation: &mut Operation<'_>) {
        operation.query::<T>();
    }
}

impl<T: JsonSchema> Input for Parameters<T> {
    fn describe(operation: &mut Operation<'_>) {
        operation.query::<T>();
    }
}

impl<T: JsonSchema> Input for Json<T> {
    fn describe(operation: &mut Operation<'_>) {
        operation.body::<T>();
    }
}

/// A body in the protocol of another party.
impl Input for Request {
    fn describe(operation: &mut Operation<'_>) {
        operation.body::<Value>();
    }
}

/// The result of a route's function.
pub(crate) trait Output {
    fn describe(operation: &mut Operation<'_>);
}

impl<T: Output> Output for Result<T, RouteError> {
    fn describe(operation: &mut Operation<'_>) {
        T::describe(operation);
    }
}

impl<T: JsonSchema> Output for Json<T> {
    fn describe(operation: &mut Operation<'_>) {
        operation.reply::<T>("200", "The answer.", "application/json");
    }
}

impl<T: JsonSchema> Output for (StatusCode, Json<T>) {
    fn describe(operation: &mut Operation<'_>) {
        operation.reply::<T>("201", "The event is new.", "application/json");
        operation.reply::<T>("200", "The event was submitted before.", "application/json");
    }
}

impl<T: Output> Output for (HeaderMap, T) {
    fn describe(operation: &mut Operation<'_>) {
        T::describe(operation);
    }
}

impl Output for StatusCode {
    fn describe(operation: &mut Operation<'_>) {
        operation.no_reply();
    }
}

impl<T: JsonSchema> Output for Events<T> {
    fn describe(operation: &mut Operation<'_>) {
        operation.events::<T>();
    }
}

/// An answer in the protocol of another party.
impl Output for Response {
    fn describe(operation: &mut Operation<'_>) {
        operation.reply::<Value>(
            "2XX",
            "The answer, as JSON or as server-sent events.",
            "*/*",
        );
    }
}

/// The function of a route, with the parameters `Inputs`.
pub(crate) trait Described<Inputs> {
    fn describe(operation: &mut Operation<'_>);
}

macro_rules! described {
    ($($input:ident)*) => {
        impl<F, R, $($input: Input),*> Described<($($input,)*)> for F
        where
            F: FnOnce($($input),*) -> R,
            R: Future<Output: Output>,
        {
            fn describe(operation: &mut Operation<'_>) {
                $($input::describe(operation);)*
                <R::Output as Output>::describe(operation);
            }
        }
    };
}

described!();
described!(A);
described!(A B);
described!(A B C);
described!(A B C D);
described!(A B C D E);
