//! Skills as the Agent Skills specification defines them. Each role with `skills` gets a tool `ROLE-skills/read`, whose description lists them.

mod catalog;
mod folder;
mod header;
mod tool;

pub use tool::{SkillTool, SkillsFactory};
