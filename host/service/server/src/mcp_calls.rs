//! The open calls of MCP clients, so that a notification can cancel one.

use manes_format::ids::FlowId;
use manes_runtime::host::{Host, SubmissionReceipt};
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::Arc;

/// For each flow, the client and the id of its request.
#[derive(Debug, Clone, Default)]
pub(crate) struct McpCalls(Arc<Mutex<HashMap<FlowId, String>>>);

impl McpCalls {
    fn locked(&self) -> MutexGuard<'_, HashMap<FlowId, String>> {
        self.0.lock()
    }

    /// Keeps a call until its flow ends, because a client may close the response before it sends the notification.
    pub(crate) fn add(&self, name: String, host: Arc<Host>, receipt: SubmissionReceipt) {
        self.locked().insert(receipt.flow, name);
        let calls = self.clone();
        tokio::spawn(async move {
            let _has_stopped = host.flow_ended(&receipt).await;
            calls.locked().remove(&receipt.flow);
        });
    }

    /// The only flow with this name. Without sessions, two programs that share a token can choose the same id.
    pub(crate) fn only(&self, name: &str) -> Option<FlowId> {
        let calls = self.locked();
        let mut found = calls.iter().filter(|(_, known)| *known == name);
        let (flow, _) = found.next()?;
        if found.next().is_some() {
            tracing::warn!(
                "an MCP client has cancelled an id that several calls use, so all go on; give each client its own token"
            );
            return None;
        }
        Some(*flow)
    }
}
