//! Tools for agents, and toolboxes: components that provide tools.
//!
//! An agent calls the tools of all servers with [`available`] and [`call`]. The line `tools = ["files/*"]` in its
//! section grants them. A component provides tools with [`toolbox!`](crate::toolbox).

use crate::calls::Pending;
use crate::models::RETRY_MS;
use crate::{Failure, reject, retry};

pub use crate::bindings::tools_user::manes::tools::tool_types::{Error, Output, Tool};

crate::imports! {
    /// The functions of `manes:tools/tools`, with mocks for tests.
    pub mod host = crate::bindings::tools_user::manes::tools::tools, "manes:tools/tools" {
        /// Returns the tools that the agent has a grant for.
        pub fn available() -> Vec<Tool>;
        /// Calls a tool.
        pub fn call(name: &str, arguments: &str) -> Result<Output, Error>;
    }
}

/// Returns the tools that the agent has a grant for.
#[must_use]
pub fn available() -> Vec<Tool> {
    host::available()
}

/// Calls the tool `SERVER/TOOL`. `arguments` is the text of a JSON object.
///
/// # Errors
/// See [`Error`]. It converts into a [`Failure`], so `?` ends the handler.
pub fn call(name: &str, arguments: &str) -> Result<Output, Error> {
    host::call(name, arguments)
}

/// Starts [`call`], and does not wait for its result. See [`calls`](crate::calls).
pub fn start(name: &str, arguments: &str) -> Pending<Result<Output, Error>> {
    #[cfg(target_arch = "wasm32")]
    {
        use crate::bindings::calls::manes::calls::tool_calls;
        Pending::started(tool_calls::start(name, arguments), tool_calls::finish)
    }
    #[cfg(not(target_arch = "wasm32"))]
    Pending::ended(call(name, arguments))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Unavailable(why) => retry(why, RETRY_MS),
            Error::Failed(why) | Error::Invalid(why) | Error::Denied(why) | Error::Budget(why) => {
                reject(why)
            }
        }
    }
}

impl Error {
    /// The error as a text for a model.
    #[must_use]
    pub fn explanation(&self) -> String {
        match self {
            Self::Failed(why) => format!("failed: {why}"),
            Self::Invalid(why) => format!("invalid arguments: {why}"),
            Self::Denied(why) => format!("denied: {why}"),
            Self::Budget(why) => format!("refused: {why}"),
            Self::Unavailable(why) => format!("unavailable: {why}"),
        }
    }
}

/// A component that provides tools. [`toolbox!`](crate::toolbox) exports it.
///
/// ```
/// use manes_sdk::Effect;
/// use manes_sdk::tools::{Toolbox, ToolInfo};
/// use serde_json::{Value, json};
///
/// struct Bank;
/// impl Toolbox for Bank {
///     const TOOLS: &[ToolInfo] = &[ToolInfo {
///         name: "pay",
///         description: "Pays an amount in NOK.",
///         parameters: r#"{"type":"object","required":["amount"],"properties":{"amount":{"type":"number"}}}"#,
///         effect: Effect::Write,
///     }];
///     fn call(name: &str, arguments: &Value, _key: &str) -> Result<Value, String> {
///         Ok(json!({ "paid": arguments["amount"] }))
///     }
/// }
/// manes_sdk::toolbox!(Bank);
/// ```
pub trait Toolbox {
    /// The tools.
    const TOOLS: &'static [ToolInfo];

    /// Calls a tool. The host has checked the arguments against the schema. `key` is the same if the host
    /// repeats a call; the tool must then not repeat its effect. A result that is text goes to the model as it
    /// is, and every other result as JSON.
    ///
    /// # Errors
    /// Why the tool failed. A model can read this text.
    fn call(
        name: &str,
        arguments: &serde_json::Value,
        key: &str,
    ) -> Result<serde_json::Value, String>;
}

/// The description of a tool.
#[derive(Debug, Clone, Copy)]
pub struct ToolInfo {
    /// The name without the name of the server.
    pub name: &'static str,
    /// The purpose of the tool, for a model.
    pub description: &'static str,
    /// JSON schema of the arguments.
    pub parameters: &'static str,
    /// The effect of a call. The host repeats no write by accident.
    pub effect: crate::Effect,
}

/// Implements the exports of a toolbox.
#[doc(hidden)]
pub mod server {
    use super::{ToolInfo, Toolbox};
    use crate::Effect;
    use crate::bindings::tools_server::manes::tools::tool_types::{Error, Output, Tool};

    #[must_use]
    pub fn list<T: Toolbox>() -> Vec<Tool> {
        let tool = |tool: &ToolInfo| Tool {
            name: tool.name.to_owned(),
            description: tool.description.to_owned(),
            parameters: tool.parameters.to_owned(),
        };
        T::TOOLS.iter().map(tool).collect()
    }

    pub fn call<T: Toolbox>(name: &str, arguments: &str, key: &str) -> Result<Output, Error> {
        let arguments =
            serde_json::from_str(arguments).map_err(|error| Error::Invalid(error.to_string()))?;
        match T::call(name, &arguments, key) {
            Ok(serde_json::Value::String(text)) => Ok(Output { text, data: None }),
            Ok(data) => Ok(Output {
                text: data.to_string(),
                data: Some(data.to_string()),
            }),
            Err(why) => Err(Error::Failed(why)),
        }
    }

    #[must_use]
    pub fn effects<T: Toolbox>() -> Vec<(String, Effect)> {
        let effect = |tool: &ToolInfo| (format!("toolbox.{}", tool.name), tool.effect);
        T::TOOLS.iter().map(effect).collect()
    }
}

/// Exports `manes:tools/toolbox` for a type that implements [`Toolbox`](crate::tools::Toolbox).
///
/// Use it once per crate, instead of [`capability!`](crate::capability).
#[macro_export]
macro_rules! toolbox {
    ($toolbox:ty) => {
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            struct Component;

            impl $crate::bindings::tools_server::exports::manes::tools::toolbox::Guest for Component {
                fn list_tools() -> Vec<$crate::bindings::tools_server::manes::tools::tool_types::Tool> {
                    $crate::tools::server::list::<$toolbox>()
                }

                fn call_tool(
                    name: String,
                    arguments: String,
                    key: String,
                ) -> Result<
                    $crate::bindings::tools_server::manes::tools::tool_types::Output,
                    $crate::bindings::tools_server::manes::tools::tool_types::Error,
                > {
                    $crate::tools::server::call::<$toolbox>(&name, &arguments, &key)
                }
            }

            impl $crate::bindings::provider::exports::manes::agent::capability::Guest for Component {
                fn effects() -> Vec<(String, $crate::Effect)> {
                    $crate::tools::server::effects::<$toolbox>()
                }
            }

            $crate::bindings::tools_server::export_toolbox!(
                Component with_types_in $crate::bindings::tools_server
            );
            $crate::bindings::provider::export_provider!(
                Component with_types_in $crate::bindings::provider
            );
        };
    };
}
