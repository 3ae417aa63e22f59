//! Reads the rest of long queues from the ledger.

use super::{QueuePiece, READ_WINDOW, Router};
use crate::router::command::RouterError;
use manes_engine::scheduling::threads::AgentLoad;
use std::panic::{AssertUnwindSafe, catch_unwind};

impl Router {
    /// Starts to read further events for agents whose queue window has plenty of room. Old entries
    /// come from the disk, which must not delay the router. The task does not wait for a turn. Otherwise
    /// other agents could append faster than it reads.
    pub(super) fn read_long_queues(&mut self) {
        if !self.state.has_long_queues {
            return;
        }
        self.state.has_long_queues = false;
        for (name, agent) in &self.state.agents {
            self.state.has_long_queues |= agent.queue.is_long();
            let Some(from) = agent.queue.refill_position() else {
                continue;
            };
            if !self.refilling.insert(name.clone()) {
                continue;
            }
            let (ledger, pieces) = (self.context.ledger.clone(), self.pieces.clone());
            let agent = name.clone();
            self.context.threads.spawn(AgentLoad::Heavy, async move {
                let mut entries =
                    match catch_unwind(AssertUnwindSafe(|| ledger.read(from, READ_WINDOW))) {
                        Ok(read) => read.map_err(RouterError::from),
                        Err(_) => Err(RouterError::Panicked(
                            "it panicked while it read a queue".to_owned(),
                        )),
                    };
                // The queue needs only the envelopes, and many pieces can wait at the same time.
                for entry in entries.iter_mut().flatten() {
                    entry.body = None;
                }
                // The receiver is dropped only when the host has ended.
                let _ = pieces.send(QueuePiece {
                    agent,
                    from,
                    entries,
                });
            });
        }
    }

    /// Adds the events of a piece to the queue window of its agent.
    pub(super) fn refill(&mut self, piece: QueuePiece) -> Result<(), RouterError> {
        let (name, entries) = (piece.agent, piece.entries?);
        self.refilling.remove(&name);
        // The window may have moved while the entries were read.
        if let Some(agent) = self.state.agents.get_mut(&name)
            && agent.queue.wants_any() == Some(piece.from)
        {
            if !agent.queue.refill(&name, &entries) {
                return Err(RouterError::Backlog(name));
            }
            self.state.mark_busy(&name);
            self.check_refilled(&name, piece.from)?;
        }
        Ok(())
    }
}
