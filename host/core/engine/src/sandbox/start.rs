//! The images from which the instances of a program start, and what distinguishes them. [`preparation`](super::preparation) makes them.

use crate::provider::ComponentConfig;
use crate::sandbox::memory::Lanes;
use manes_format::ids::Digest;
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The images that an agent keeps, so that replays and the attempts of earlier versions can run beside new ones.
const KEPT: usize = 4;

/// Everything besides the component and the agent's name on which the top level of a program can depend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inputs {
    pub config: ComponentConfig,
    pub variables: Vec<(String, String)>,
    pub has_folders: bool,
    pub fuel: u64,
    pub memory_mib: u64,
}

/// An image with its lanes.
#[derive(Debug, Clone)]
pub struct Start {
    pub(super) lanes: Arc<Lanes>,
    /// True if the image contains the program, whose top level has run.
    pub(super) is_prepared: bool,
}

struct Kept {
    component: Digest,
    inputs: Option<Inputs>,
    start: Arc<OnceCell<Start>>,
}

/// The starts of each agent, the most recently used one first.
#[derive(Default)]
pub(crate) struct Starts(Mutex<HashMap<String, VecDeque<Kept>>>);

impl Starts {
    pub(super) fn of(
        &self,
        agent: &str,
        component: Digest,
        inputs: Option<&Inputs>,
    ) -> Arc<OnceCell<Start>> {
        let mut all = self.0.lock();
        let kept = all.entry(agent.to_owned()).or_default();
        let known = kept
            .iter()
            .position(|kept| kept.component == component && kept.inputs.as_ref() == inputs);
        let found = known.and_then(|place| kept.remove(place));
        let found = found.unwrap_or_else(|| Kept {
            component,
            inputs: inputs.cloned(),
            start: Arc::default(),
        });
        let start = found.start.clone();
        kept.push_front(found);
        kept.truncate(KEPT);
        start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_keeps_only_the_starts_of_its_recent_versions() {
        let starts = Starts::default();
        let of = |agent, version| Arc::downgrade(&starts.of(agent, Digest([version; 32]), None));
        let (other, used, old) = (of("b", 0), of("a", 0), of("a", 1));
        for version in 2..9 {
            of("a", version);
            assert!(of("a", 0).ptr_eq(&used));
        }
        assert_eq!((other.strong_count(), old.strong_count()), (1, 0));
    }

    #[test]
    fn other_variables_get_another_start() {
        let starts = Starts::default();
        let of = |value: &str| {
            let variables = vec![("A".to_owned(), value.to_owned())];
            let inputs = Inputs {
                config: Arc::default(),
                variables,
                has_folders: false,
                fuel: 1,
                memory_mib: 1,
            };
            starts.of("a", Digest::default(), Some(&inputs))
        };
        assert!(Arc::ptr_eq(&of("x"), &of("x")) && !Arc::ptr_eq(&of("x"), &of("y")));
    }
}
