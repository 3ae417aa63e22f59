//! What agents, tools and models exchange, in the forms that the host reads and writes. Nothing here does I/O.

pub mod attached;
pub mod event;
pub mod header;
pub mod http;
pub mod inquiry;
pub mod json_text;
pub mod memory_keys;
pub mod messaging;
pub mod native;
pub mod own;
pub mod partial;
pub mod pictures;
pub(crate) mod printed;
mod reading;
pub mod shares;
pub(crate) mod shown_request;
pub mod snippet;
pub mod thoughts;
pub mod time;
pub mod tool_result;
pub mod tool_schema;
pub mod trace;
pub mod turn;

/// The setting of an agent or capability that comes from another kind of section: `role`, `workflow`, `mcp` or `code`.
pub const SECTION_SETTING: &str = "manes.section";
/// The setting that tells the SDK how to call an existing program.
pub const PROGRAM_SETTING: &str = "manes.program";
/// The setting of a workflow whose code knows that a write with a lost answer has taken effect.
pub const LOST_ANSWERS_SETTING: &str = "manes.lost_answers";
/// The setting with the arguments of each tool that a workflow has checked, or `*`. A call in which people change one of them is not
/// made, but [returned](manes_policy::marks::RETURNED) to the workflow.
pub const CHECKED_SETTING: &str = "manes.checked";
