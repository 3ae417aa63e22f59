//! The images from which the instances of a program start, and what distinguishes them. [`preparation`](super::preparation) makes them.

use crate::limits::Limits;
use crate::provider::ComponentConfig;
use crate::sandbox::memory::Lanes;
use manes_policy::grants::Grants;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;

/// The images that an agent keeps, so that attempts of an earlier deployment can run beside new ones.
const KEPT: usize = 3;

/// Everything besides the component on which the top level of a program can depend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inputs {
    pub(super) agent: String,
    pub(super) config: ComponentConfig,
    pub(super) variables: Vec<(String, String)>,
    pub(super) has_folders: bool,
    pub(super) limits: Limits,
}

impl Inputs {
    #[must_use]
    pub fn new(
        agent: &str,
        config: &ComponentConfig,
        variables: Vec<(String, String)>,
        grants: &Grants,
        limits: &Limits,
    ) -> Self {
        Self {
            agent: agent.to_owned(),
            config: config.clone(),
            variables,
            has_folders: !grants.directories.is_empty(),
            limits: limits.clone(),
        }
    }
}

/// An image with its lanes.
#[derive(Debug, Clone)]
pub struct Start {
    pub(super) lanes: Arc<Lanes>,
    /// True if the image contains the program, whose top level has run.
    pub(super) is_prepared: bool,
}

type Kept = VecDeque<(Option<Inputs>, Arc<OnceCell<Start>>)>;

/// The starts of one program for each of its agents, the most recently used one first.
#[derive(Default)]
pub(crate) struct Starts(Mutex<HashMap<String, Kept>>);

impl Starts {
    pub(super) fn of(&self, inputs: Option<&Inputs>) -> Arc<OnceCell<Start>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let kept = all
            .entry(
                inputs
                    .map(|inputs| inputs.agent.clone())
                    .unwrap_or_default(),
            )
            .or_default();
        let known = kept.iter().position(|(other, _)| other.as_ref() == inputs);
        let (inputs, start) = known
            .and_then(|place| kept.remove(place))
            .unwrap_or_else(|| (inputs.cloned(), Arc::default()));
        kept.push_front((inputs, start.clone()));
        kept.truncate(KEPT);
        start
    }
}
