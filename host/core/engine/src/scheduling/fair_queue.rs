//! A queue in which agents take turns, so that a long line of one agent does not delay the others.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use tokio::sync::oneshot;

/// The tasks that wait for a `T`, by agent.
#[derive(Debug)]
pub(crate) struct FairQueue<T> {
    /// The agents that have a line, in the order of their turns.
    turns: VecDeque<Arc<str>>,
    lines: HashMap<Arc<str>, VecDeque<oneshot::Sender<T>>>,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self {
            turns: VecDeque::new(),
            lines: HashMap::new(),
        }
    }
}

impl<T> FairQueue<T> {
    /// Joins the end of an agent's line. A task leaves the line by dropping the result.
    pub(crate) fn join(&mut self, agent: &Arc<str>) -> oneshot::Receiver<T> {
        let (sender, receiver) = oneshot::channel();
        let line = self.lines.entry(agent.clone()).or_insert_with(|| {
            self.turns.push_back(agent.clone());
            VecDeque::new()
        });
        line.push_back(sender);
        receiver
    }

    /// Removes the first task of the next agent that `may_go`.
    pub(crate) fn next(
        &mut self,
        may_go: impl Fn(&str) -> bool,
    ) -> Option<(Arc<str>, oneshot::Sender<T>)> {
        loop {
            let place = self.turns.iter().position(|agent| may_go(agent))?;
            let agent = self.turns.remove(place)?;
            let line = self.lines.get_mut(&agent)?;
            let first = std::iter::from_fn(|| line.pop_front()).find(|task| !task.is_closed());
            match line.is_empty() {
                true => drop(self.lines.remove(&agent)),
                false => self.turns.push_back(agent.clone()),
            }
            if let Some(first) = first {
                return Some((agent, first));
            }
        }
    }
}
