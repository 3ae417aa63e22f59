//! Who performs a step.

/// The beginning of targets that run an earlier step again.
pub(crate) const PROOF: &str = "proof/";

/// A target: an agent, a tool, people, or a proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target<'a> {
    /// The agents that subscribe to this topic.
    Topic(&'a str),
    /// A tool, as `SERVER/TOOL`. `people/GROUP` asks people.
    Tool(&'a str),
    /// The agents of an earlier step run again from their records, as `proof/STEP`.
    Proof(&'a str),
}

impl<'a> Target<'a> {
    /// Reads a target. Only topics have no slash.
    #[must_use]
    pub fn of(text: &'a str) -> Self {
        match text.strip_prefix(PROOF) {
            Some(step) => Self::Proof(step),
            None if text.contains('/') => Self::Tool(text),
            None => Self::Topic(text),
        }
    }
}
