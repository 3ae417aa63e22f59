//! The protocols of other parties. Each reads a client's request, and writes the parts of its run in that client's format.

pub(crate) mod ag_ui;
pub(crate) mod langgraph;
pub(crate) mod mcp;
pub(crate) mod openai;
pub(crate) mod responses;
pub(crate) mod use_chat;
