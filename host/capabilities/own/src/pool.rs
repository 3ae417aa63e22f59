//! The processes of one deployment. They start when calls need them, and the gate bounds their number.
//! Variables and temporary files outlive a call, so each process serves one [`Owner`].

use crate::process::{Owner, Process};
use manes_engine::content::own::BuiltProcess;
use manes_engine::deploy::VARIABLE_SETTINGS;
use manes_engine::provider::renewable::Renewable;
use manes_engine::scheduling::gate::Gate;
use manes_manifest::processes::{Agent, Machine};
use manes_manifest::{OutsideSection, SecretValue, outside_name};
use manes_process::{Confinement, Launch, Network, installed, unpack};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Once, Weak};
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

/// A process ends when it has had no call for this time, which also frees those of a replaced deployment.
const IDLE_MAX: Duration = Duration::from_secs(600);

/// The processes without a call, each with the end of its last one.
type Idle = Mutex<Vec<(Process, Instant)>>;

#[derive(Debug)]
pub(crate) struct Pool {
    pub(crate) gate: Gate,
    launch: Renewable<Launch>,
    files: BTreeMap<String, String>,
    timeout: Duration,
    memory_mib: u32,
    concurrency: usize,
    /// Each process holds a clone, so that they can be counted.
    living: Arc<()>,
    idle: Arc<Idle>,
    sweeping: Once,
}

impl Pool {
    pub(crate) fn new(
        agent: Agent<'_>,
        built: &BuiltProcess,
        section: &OutsideSection,
        Machine { manifest, home }: Machine<'_>,
    ) -> Result<Self, String> {
        let (name, folder) = (outside_name(agent.name), &manifest.folder);
        let (_, libraries) = installed("its outside code", (&built.command, &built.needs), folder)?;
        let confinement = Confinement::new(
            manifest,
            &name,
            (&built.command, folder),
            &libraries,
            Network::Only(section.connect.clone()),
            home,
        )?;
        let references = agent
            .config
            .iter()
            .filter(|(_, value)| value.starts_with("secret:"));
        let references = references
            .filter_map(|(key, value)| Some((key.strip_prefix(VARIABLE_SETTINGS)?, value.clone())));
        let variables = references.chain([("MANES_CONNECT", section.connect.join(","))]);
        let launch = Launch {
            name: name.clone(),
            command: built.command.clone(),
            folder: folder.clone(),
            project: folder.clone(),
            variables: variables
                .map(|(name, value)| (name.to_owned(), SecretValue::new(value)))
                .collect(),
            secrets: Vec::new(),
            confinement: Some(confinement),
        };
        let env = section.env.clone();
        let launch = manifest.renewable(move |manifest| {
            let mut launch = launch.clone();
            for (name, value) in &env {
                launch
                    .variables
                    .push((name.clone(), manifest.variable(value, &mut launch.secrets)?));
            }
            Ok(launch)
        })?;
        let timeout = Duration::from_secs(section.timeout_s);
        Ok(Self {
            gate: Gate::new(&name, section.concurrency, timeout),
            launch,
            files: built.files.clone(),
            timeout,
            memory_mib: section.memory_mib,
            concurrency: section.concurrency as usize,
            living: Arc::default(),
            idle: Arc::default(),
            sweeping: Once::new(),
        })
    }

    /// A process for a call that has passed the gate. One with an outdated credential is replaced.
    pub(crate) fn take(&self, owner: Owner) -> Result<Process, String> {
        let launch = self.launch.get();
        let (warm, counted) = {
            let mut idle = lock(&self.idle);
            idle.retain_mut(|(process, _)| process.launch == launch && process.is_waiting());
            let own = idle.iter().rposition(|(process, _)| process.owner == owner);
            // The process that has waited longest makes room. The pool's own clone stands for the new one.
            if own.is_none()
                && !idle.is_empty()
                && Arc::strong_count(&self.living) > self.concurrency
            {
                idle.remove(0);
            }
            (own.map(|place| idle.remove(place).0), self.living.clone())
        };
        let time = self.timeout * if warm.is_some() { 1 } else { 2 };
        let mut process = warm.map_or_else(
            || {
                let code = self
                    .unpack()
                    .map_err(|error| format!("cannot unpack its code: {error}"))?;
                Process::start(launch, code, self.memory_mib, (owner, counted))
            },
            Ok,
        )?;
        process.time_left = time;
        Ok(process)
    }

    /// Keeps a process whose call has ended.
    pub(crate) fn keep(&self, process: Process) {
        lock(&self.idle).push((process, Instant::now()));
        self.sweeping
            .call_once(|| drop(tokio::spawn(sweep(Arc::downgrade(&self.idle)))));
    }

    fn unpack(&self) -> io::Result<TempDir> {
        let code = tempfile::tempdir()?;
        for (name, text) in &self.files {
            unpack(code.path(), name, text.as_bytes(), false)?;
        }
        Ok(code)
    }
}

fn lock(idle: &Idle) -> MutexGuard<'_, Vec<(Process, Instant)>> {
    idle.lock()
}

async fn sweep(idle: Weak<Idle>) {
    loop {
        sleep(IDLE_MAX / 10).await;
        let Some(idle) = idle.upgrade() else { return };
        lock(&idle).retain(|(_, since)| since.elapsed() < IDLE_MAX);
    }
}
