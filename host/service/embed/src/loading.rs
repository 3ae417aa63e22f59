//! Changes the components of a running host.

use crate::component::Component;
use crate::edition;
use crate::error::Error;
use crate::host::Host;
use anyhow::bail;
use manes_runtime::host::{self as runtime, HostError, lacks};
use manes_runtime::manifest::{GivenComponent, GivenComponents, Manifest};
use manes_runtime::opening::with_manifest_line;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

impl Host {
    /// Loads the agent or capability `name` as the manifest's file describes it now, and builds it if its sources have changed. It replaces a
    /// loaded one, whose running attempts keep the old component.
    ///
    /// # Errors
    /// The manifest lacks the name, or the component is invalid or does not fit its users. The host then stays as it was.
    pub async fn load(&self, name: &str) -> Result<(), Error> {
        self.change(name, Change::Load(None)).await
    }

    /// Like [`Host::load`], with the component in another file. The next start uses the manifest's file again.
    ///
    /// # Errors
    /// As for [`Host::load`].
    pub async fn swap(&self, name: &str, component: impl AsRef<Path>) -> Result<(), Error> {
        let component = absolute(component).map_err(Error::of)?;
        self.change(name, Change::Load(Some(component))).await
    }

    /// Loads a component from bytes. It replaces an earlier [`Component`] of that name, together with its grants. The next host
    /// knows it only if you pass it to [`Builder::component`](crate::Builder::component).
    ///
    /// # Errors
    /// The manifest's file has a section of that name, a deployed version is active, the component or one of its grants is invalid, or it
    /// does not fit its users. The host then stays as it was.
    pub async fn load_component(&self, component: Component) -> Result<(), Error> {
        let (name, component) = component.into_given().map_err(Error::of)?;
        self.change(&name, Change::Give(component)).await
    }

    /// Unloads an agent or a capability. Its running attempts continue to their end. Its queued events wait for the next agent of that
    /// name, unless you [cancel](Host::cancel) their flows. Like [`Host::load`], this ends a version of `manes deploy`, so that the next
    /// host runs the project's files.
    ///
    /// # Errors
    /// Nothing of that name is loaded, or other components or a section of `[nats]` need it. The host then stays as it was.
    pub async fn unload(&self, name: &str) -> Result<(), Error> {
        self.change(name, Change::Unload).await
    }

    /// As a task, a change also finishes if the caller gives up. Otherwise the ledger could contain a change that the host has missed.
    async fn change(&self, name: &str, change: Change) -> Result<(), Error> {
        let mut given = self.given.clone().lock_owned().await;
        let (host, home, name) = (self.host.clone(), self.home.clone(), name.to_owned());
        let changing = self.runtime.spawn(async move {
            let mut next = given.clone();
            Box::pin(change.apply(&host, &home, &name, &mut next)).await?;
            *given = next;
            anyhow::Ok(())
        });
        changing.await.map_err(Error::of)?.map_err(Error::of)
    }
}

enum Change {
    /// Loads a section, with the component in another file if one is named.
    Load(Option<PathBuf>),
    Give(Arc<GivenComponent>),
    Unload,
}

impl Change {
    async fn apply(
        self,
        host: &runtime::Host,
        home: &Path,
        name: &str,
        given: &mut GivenComponents,
    ) -> anyhow::Result<()> {
        let file = match self {
            Self::Load(file) => file,
            Self::Give(component) => {
                if let Some(number) = host.version().await {
                    bail!(
                        "cannot load {name}, because that would end the deployed version {number}"
                    );
                }
                let kind = component.kind;
                let earlier = given.insert(name.to_owned(), component);
                if earlier.is_some_and(|earlier| earlier.kind != kind) {
                    bail!("{name} is loaded, and is no {kind}; unload it first");
                }
                None
            }
            Self::Unload => {
                given.remove(name);
                return unload(host, name).await;
            }
        };
        let active = host.manifest();
        let manifest = Manifest::read_with_given(active.file.as_deref(), &active.folder, given)?;
        edition::build(&manifest, home, file.is_none().then_some(name)).await?;
        let loaded = host.load(&manifest, name, file.as_deref()).await;
        loaded.map_err(|error| match file {
            Some(_) => error.into(),
            None => with_manifest_line(&manifest, error),
        })?;
        warn_of_waits(host, name).await;
        Ok(())
    }
}

async fn unload(host: &runtime::Host, name: &str) -> anyhow::Result<()> {
    match host.unload(name, false).await {
        // The host's own text recommends an option of the command.
        Err(HostError::InUse { by, .. }) => {
            bail!("cannot unload {name}; first unload its users: {by}")
        }
        unloaded => Ok(unloaded.map(drop)?),
    }
}

/// The events of such an agent wait without an end, unless the application loads what it lacks.
pub(crate) async fn warn_of_waits(host: &runtime::Host, name: &str) {
    let lacked = host.waits_for(name).await;
    if !lacked.is_empty() {
        tracing::warn!(
            "{name} waits for {}",
            lacks::explain(&lacked, &host.capabilities().await)
        );
    }
}
