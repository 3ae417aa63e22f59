//! The operations of web APIs as tools: `[openapi.NAME]`.
//!
//! | module | responsibility |
//! |---|---|
//! | `factory` | creates a capability for each section, with the operations that rules name |
//! | `spec` | reads the file, and names its operations |
//! | `operation`, `schema` | the arguments of one operation, and their schema |
//! | `request`, `routes` | turns arguments into a request |
//! | `client` | adds the credential, sends the request, and judges its response |
//!
//! Invariant: the manifest alone decides where a request goes. Neither the file nor an argument can change the server, and no
//! redirect is followed.

mod client;
mod factory;
mod operation;
mod request;
mod routes;
mod schema;
mod spec;
mod yaml;

pub use factory::OpenApiFactory;
pub use operation::Operation;
pub use spec::Spec;
