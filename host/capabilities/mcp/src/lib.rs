//! The Model Context Protocol: servers whose tools agents can use.
//!
//! | module | responsibility |
//! |---|---|
//! | `factory` | creates a capability for each `[mcp.NAME]` of a manifest |
//! | `capability` | answers the calls of `manes:tools/toolbox` |
//! | `address` | reads the credentials and the confinement of a server |
//! | `connection` | starts a server, or connects to one, and ends it |
//! | `client` | describes Manes to a server, and takes its requests |
//! | `dialog` | the rounds of a call whose server asks people |
//! | `elicitation` | the questions and answers in the form of the protocol |
//! | `held` | the calls that stay open while a person thinks |
//! | `users` | chooses the connection of a call: the shared one, or that of its user |
//! | `login` | OAuth |
//! | `accepted` | the tools that the operator has accepted |
//! | `server` | offers tools to another program |
//!
//! Invariant: an agent sees only accepted tools. A server that changes the description of a tool could give
//! orders to a model, so the operator has to accept the change first.

mod accepted;
mod address;
mod capability;
mod client;
mod connection;
mod dialog;
mod elicitation;
mod factory;
mod held;
mod http;
mod lines;
mod login;
mod result;
mod server;
mod users;

pub use accepted::{AcceptedTool, AcceptedTools, ToolChange};
pub use factory::McpFactory;
pub use server::{ServedTool, ToolServer, serve, serve_http};
