//! Flows with open work: how much work is open, and how many events each flow has had.

use manes_engine::shared::flow_events::FlowEvents;
use manes_format::ids::FlowId;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// The open flows.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct OpenFlows {
    open: HashMap<FlowId, OpenFlow>,
    /// Flows whose open work dropped to zero at some moment since the last call of
    /// [`OpenFlows::take_ended`].
    emptied: Vec<FlowId>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct OpenFlow {
    /// Number of activations that are queued, waiting or running, and of events that are about to
    /// be recorded as unrouted.
    left: u64,
    events: FlowEvents,
    /// Position of the event that started the flow. `None` if the flow had ended and continues.
    root: Option<u64>,
    has_user: bool,
    /// True once a workflow has begun in it.
    has_workflow: bool,
    /// True once it has begun a write other than a request to a model.
    has_written: bool,
    /// True once its response has begun to stream.
    has_streamed: bool,
    /// True if it began after a restore, and may also have run in the lost records.
    is_repeated: bool,
}

impl OpenFlows {
    /// Notes the position of the event that starts a flow, unless the flow had ended and continues.
    pub(super) fn begin(&mut self, flow: FlowId, root: Option<u64>, has_user: bool) {
        let open = self.open.entry(flow).or_default();
        open.root = open.root.or(root);
        open.has_user = has_user;
    }

    pub(super) fn has_user(&self, flow: &FlowId) -> bool {
        self.open.get(flow).is_some_and(|flow| flow.has_user)
    }

    pub(super) fn note_workflow(&mut self, flow: &FlowId) {
        if let Some(open) = self.open.get_mut(flow) {
            open.has_workflow = true;
        }
    }

    pub(super) fn note_write(&mut self, flow: &FlowId) {
        if let Some(open) = self.open.get_mut(flow) {
            open.has_written = true;
        }
    }

    pub(super) fn note_stream(&mut self, flow: &FlowId) {
        if let Some(open) = self.open.get_mut(flow) {
            open.has_streamed = true;
        }
    }

    pub(super) fn note_repetition(&mut self, flow: &FlowId) {
        if let Some(open) = self.open.get_mut(flow) {
            open.is_repeated = true;
        }
    }

    pub(super) fn is_repeated(&self, flow: &FlowId) -> bool {
        self.open.get(flow).is_some_and(|open| open.is_repeated)
    }

    pub(super) fn has_streamed(&self, flow: &FlowId) -> bool {
        self.open.get(flow).is_some_and(|open| open.has_streamed)
    }

    pub(super) fn has_written(&self, flow: &FlowId) -> bool {
        self.open.get(flow).is_some_and(|open| open.has_written)
    }

    /// True if the flow has a workflow, and any of its agents has written.
    pub(super) fn has_writing_workflow(&self, flow: &FlowId) -> bool {
        let open = self.open.get(flow);
        open.is_some_and(|open| open.has_workflow && open.has_written)
    }

    /// Position of the event that started a flow.
    pub(super) fn root(&self, flow: &FlowId) -> Option<u64> {
        self.open.get(flow)?.root
    }

    /// Counts an event that was not emitted by an attempt of this host.
    pub(super) fn count_event(&mut self, flow: FlowId) {
        self.open.entry(flow).or_default().events.add_one();
    }

    /// The event counter of a flow.
    pub(super) fn events(&self, flow: &FlowId) -> FlowEvents {
        self.open
            .get(flow)
            .map(|flow| flow.events.clone())
            .unwrap_or_default()
    }

    /// Adds work to a flow. A flow ends if it has no work after this call.
    pub(super) fn add(&mut self, flow: FlowId, work: u64) {
        let open = self.open.entry(flow).or_default();
        open.left += work;
        if open.left == 0 {
            self.emptied.push(flow);
        }
    }

    /// Removes one unit of work from a flow. Returns true if it was the last one.
    pub(super) fn settle(&mut self, flow: FlowId) -> bool {
        let Some(open) = self.open.get_mut(&flow) else {
            return false;
        };
        open.left = open.left.saturating_sub(1);
        if open.left == 0 {
            self.emptied.push(flow);
        }
        open.left == 0
    }

    /// True if the flow has open work, or ended since the last call of [`OpenFlows::take_ended`].
    pub(super) fn is_open(&self, flow: &FlowId) -> bool {
        self.open.contains_key(flow)
    }

    /// Lists the flows with open work.
    pub(super) fn with_work(&self) -> impl Iterator<Item = &FlowId> {
        self.open
            .iter()
            .filter(|(_, flow)| flow.left > 0)
            .map(|(id, _)| id)
    }

    /// The number of units of open work in a flow.
    pub(super) fn work(&self, flow: &FlowId) -> u64 {
        self.open.get(flow).map_or(0, |flow| flow.left)
    }

    /// True if the flow has open work.
    pub(super) fn has_work(&self, flow: &FlowId) -> bool {
        self.work(flow) > 0
    }

    /// Frees the room of the flows that were removed.
    pub(super) fn shrink(&mut self) {
        self.open.shrink_to_fit();
    }

    /// Removes the flows that have ended since the last call, and returns them.
    pub(super) fn take_ended(&mut self) -> Vec<FlowId> {
        let mut ended = std::mem::take(&mut self.emptied);
        ended.retain(|flow| {
            self.is_open(flow) && !self.has_work(flow) && self.open.remove(flow).is_some()
        });
        ended
    }
}
