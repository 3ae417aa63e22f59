//! The operations of web APIs as tools: `[openapi.NAME]`.
//!
//! | module | responsibility |
//! |---|---|
//! | `factory` | creates a capability for each section, with the operations that rules name |
//! | `spec` | follows the references of the description, and names its operations |
//! | `operation`, `schema`, `swagger` | the arguments of one operation, and their schema |
//! | `notes` | names what the tools lack |
//! | `request`, `routes` | turns arguments into a request |
//! | `client` | adds the credential, sends the request, and judges its response |
//! | `answer`, `charset` | the headers and the text of a result |
//!
//! Invariant: the manifest alone decides where a request goes. Neither the file nor an argument can change the server, and no
//! redirect is followed.

mod answer;
mod charset;
mod client;
mod factory;
mod notes;
mod operation;
mod request;
mod routes;
mod schema;
mod spec;
mod swagger;

pub use factory::OpenApiFactory;
pub use notes::notes;
pub use operation::Operation;
pub use spec::Spec;
