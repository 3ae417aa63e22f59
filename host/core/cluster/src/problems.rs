//! The states of a host that need a person. `manes hosts`, `manes doctor` and the metrics all show this one list.

/// The kind of such a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Problem {
    /// The host's copy lacks records.
    MissingRecords,
    Fork,
    /// Another ledger has the same name.
    Rival,
    /// The host cannot use its server.
    Server,
    /// The leader cannot write.
    Stuck,
    /// A stream is nearly full, or loses messages that nobody has read.
    Space,
    Incoming,
    Outgoing,
    /// An erasure has failed halfway.
    Erasure,
    /// The partition takes no new work.
    Partition,
    /// The daily verification has failed.
    Verification,
    /// A section of `[nats]` exchanges no events.
    Subjects,
}

impl Problem {
    pub const ALL: [Self; 12] = [
        Self::MissingRecords,
        Self::Fork,
        Self::Rival,
        Self::Server,
        Self::Stuck,
        Self::Space,
        Self::Incoming,
        Self::Outgoing,
        Self::Erasure,
        Self::Partition,
        Self::Verification,
        Self::Subjects,
    ];

    /// Its name in JSON and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::MissingRecords => "missing_records",
            Self::Fork => "fork",
            Self::Rival => "rival",
            Self::Server => "server",
            Self::Stuck => "stuck",
            Self::Space => "space",
            Self::Incoming => "incoming",
            Self::Outgoing => "outgoing",
            Self::Erasure => "erasure",
            Self::Partition => "partition",
            Self::Verification => "verification",
            Self::Subjects => "subjects",
        }
    }
}
