//! Changes the components of a running host.

use crate::component::Component;
use crate::edition;
use crate::error::Error;
use crate::host::Host;
use manes_runtime::host::HostError;
use manes_runtime::manifest::{GivenComponents, Manifest};
use manes_runtime::opening::with_manifest_line;
use std::path::{Path, absolute};

impl Host {
    /// Loads the agent or capability `name` as the manifest's file describes it now, and builds it if its sources have changed. It replaces a
    /// loaded one, whose running attempts keep the old component.
    ///
    /// # Errors
    /// The manifest lacks the name, or the component is invalid or does not fit its users. The host then stays as it was.
    pub async fn load(&self, name: &str) -> Result<(), Error> {
        let given = self.given.lock().await;
        Box::pin(self.deploy(&given, name, None)).await
    }

    /// Like [`Host::load`], with the component in another file. The next start uses the manifest's file again.
    ///
    /// # Errors
    /// As for [`Host::load`].
    pub async fn swap(&self, name: &str, component: impl AsRef<Path>) -> Result<(), Error> {
        let component = absolute(component).map_err(Error::of)?;
        let given = self.given.lock().await;
        Box::pin(self.deploy(&given, name, Some(&component))).await
    }

    /// Loads a component from bytes. It replaces an earlier [`Component`] of that name, together with its grants. The next host
    /// knows it only if you pass it to [`Builder::component`](crate::Builder::component).
    ///
    /// # Errors
    /// The manifest's file has a section of that name, or the component or one of its grants is invalid, or it does not fit its users.
    /// The host then stays as it was.
    pub async fn load_component(&self, component: Component) -> Result<(), Error> {
        let (name, component) = component.into_given().map_err(Error::of)?;
        let mut given = self.given.lock().await;
        let mut next = given.clone();
        next.insert(name.clone(), component);
        Box::pin(self.deploy(&next, &name, None)).await?;
        *given = next;
        Ok(())
    }

    /// Unloads an agent or a capability. Its running attempts continue to their end, and [`Host::load`] loads it again.
    ///
    /// # Errors
    /// Nothing of that name is loaded, or other components use it. The host then stays as it was.
    pub async fn unload(&self, name: &str) -> Result<(), Error> {
        let unloaded = Box::pin(self.host.unload(name, false)).await;
        unloaded.map(drop).map_err(|error| match error {
            // The host's own text recommends an option of the command.
            HostError::InUse { name, by } => Error(format!(
                "cannot unload {name}; first unload its users: {by}"
            )),
            error => Error::of(error),
        })
    }

    async fn deploy(
        &self,
        given: &GivenComponents,
        name: &str,
        file: Option<&Path>,
    ) -> Result<(), Error> {
        let manifest = Manifest::read_with_given(self.host.manifest().file.as_deref(), given);
        let manifest = manifest.map_err(Error::of)?;
        let built = edition::build(&manifest, &self.home, file.is_none().then_some(name)).await;
        built.map_err(Error::of)?;
        let loaded = self.host.load(&manifest, name, file).await;
        loaded.map(drop).map_err(|error| match file {
            Some(_) => Error::of(error),
            None => Error::of(with_manifest_line(&manifest, error)),
        })
    }
}
