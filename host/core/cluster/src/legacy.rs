//! Reads what earlier versions have stored on the server, and what their hosts announce.

use crate::archive::BlockRun;
use serde::{Deserialize, Serialize};

/// The protocol of version 0.6, whose hosts name it only to their leader.
const PROTOCOL_OF_0_6: u32 = 9;

/// What hosts up to version 0.6 announce instead of a protocol. A leader of 0.6 erases and deploys only if all others announce it too.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Abilities {
    erases: bool,
    decompresses: bool,
    /// Version 0.5 lacks this one.
    counts_sums: bool,
}

impl Abilities {
    pub(crate) const ALL: Self = Self {
        erases: true,
        decompresses: true,
        counts_sums: true,
    };

    /// The protocol of a host that has announced these abilities, and this number or none.
    pub(crate) const fn protocol(self, announced: u32) -> u32 {
        match announced {
            0 if self.counts_sums => PROTOCOL_OF_0_6,
            _ => announced,
        }
    }
}

/// The size of the frames of a run. Version 0.4.0 left it out, and compressed nothing.
pub(crate) fn frame_bytes(run: &BlockRun) -> usize {
    run.frame_bytes.unwrap_or(run.piece.bytes)
}
