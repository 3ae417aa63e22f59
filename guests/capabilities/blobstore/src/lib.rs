//! `wasi:blobstore` on the granted folder: a container is a folder in it, and an object is a file.
//!
//! An object is written into a draft, and renamed when its value is finished. So a reader never sees a part of it.

mod folder;
mod names;
mod values;

#[allow(missing_docs, clippy::all, reason = "generated code")]
mod bindings {
    wit_bindgen::generate!({
        path: ["../../../wit/agent.wit", "wit"],
        world: "wasi:blobstore/store",
        with: { "wasi:io/streams@0.2.1": wasip2::io::streams },
        generate_all,
    });
}

use bindings::exports::manes::agent::capability::{self, Effect};
use bindings::exports::wasi::blobstore::{blobstore, container, types};
use folder::Result;
use std::cell::RefCell;
use std::vec::IntoIter;
use values::{Incoming, Outgoing};

/// The functions that change no object.
const READS: [&str; 16] = [
    "blobstore.get-container",
    "blobstore.container-exists",
    "container.container.name",
    "container.container.info",
    "container.container.get-data",
    "container.container.list-objects",
    "container.container.has-object",
    "container.container.object-info",
    "container.container.write-data",
    "container.stream-object-names.read-stream-object-names",
    "container.stream-object-names.skip-stream-object-names",
    "types.outgoing-value.new-outgoing-value",
    "types.outgoing-value.outgoing-value-write-body",
    "types.incoming-value.incoming-value-consume-sync",
    "types.incoming-value.incoming-value-consume-async",
    "types.incoming-value.size",
];

struct Store;

impl capability::Guest for Store {
    fn effects() -> Vec<(String, Effect)> {
        READS.map(|name| (name.to_owned(), Effect::Read)).into()
    }
}

impl types::Guest for Store {
    type OutgoingValue = Outgoing;
    type IncomingValue = Incoming;
}

impl container::Guest for Store {
    type Container = Container;
    type StreamObjectNames = Names;
}

impl blobstore::Guest for Store {
    fn create_container(name: String) -> Result<container::Container> {
        folder::create(&names::container(&name)?)?;
        Self::get_container(name)
    }

    fn get_container(name: String) -> Result<container::Container> {
        Container::open(name).map(container::Container::new)
    }

    fn delete_container(name: String) -> Result<()> {
        let path = names::container(&name)?;
        folder::clear(&path)?;
        folder::remove_folder(&path)
    }

    fn container_exists(name: String) -> Result<bool> {
        Ok(folder::folder(&names::container(&name)?)?.is_some())
    }

    fn copy_object(src: types::ObjectId, dest: types::ObjectId) -> Result<()> {
        let target = Container::open(dest.container)?.path_of(&dest.object)?;
        let source = Container::open(src.container)?.path_of(&src.object)?;
        Incoming::open(&source, 0, u64::MAX)?
            .copy()?
            .publish(&target)
    }

    fn move_object(src: types::ObjectId, dest: types::ObjectId) -> Result<()> {
        let target = Container::open(dest.container)?.path_of(&dest.object)?;
        let source = Container::open(src.container)?.path_of(&src.object)?;
        folder::existing_file(&source)?;
        folder::rename(&source, &target)
    }
}

struct Container {
    name: String,
    path: String,
    changed_at: u64,
}

impl Container {
    fn open(name: String) -> Result<Self> {
        let path = names::container(&name)?;
        let found = folder::folder(&path)?;
        let found = found.ok_or_else(|| format!("the container {name:?} does not exist"))?;
        Ok(Self {
            name,
            path,
            changed_at: found.changed_at,
        })
    }

    fn path_of(&self, object: &str) -> Result<String> {
        Ok(format!("{}/{}", self.path, names::object(object)?))
    }
}

impl container::GuestContainer for Container {
    fn name(&self) -> Result<String> {
        Ok(self.name.clone())
    }

    fn info(&self) -> Result<types::ContainerMetadata> {
        Ok(types::ContainerMetadata {
            name: self.name.clone(),
            created_at: self.changed_at,
        })
    }

    fn get_data(&self, name: String, start: u64, end: u64) -> Result<types::IncomingValue> {
        Incoming::open(&self.path_of(&name)?, start, end).map(types::IncomingValue::new)
    }

    fn write_data(&self, name: String, data: types::OutgoingValueBorrow<'_>) -> Result<()> {
        data.get::<Outgoing>().add_target(self.path_of(&name)?);
        Ok(())
    }

    fn list_objects(&self) -> Result<container::StreamObjectNames> {
        let files = folder::files(&self.path)?;
        let mut all = Vec::from_iter(files.iter().map(|path| names::of_path(path)));
        all.sort();
        let names = Names(RefCell::new(all.into_iter()));
        Ok(container::StreamObjectNames::new(names))
    }

    fn delete_object(&self, name: String) -> Result<()> {
        folder::remove_file(&self.path_of(&name)?)
    }

    fn delete_objects(&self, names: Vec<String>) -> Result<()> {
        names
            .into_iter()
            .try_for_each(|name| self.delete_object(name))
    }

    fn has_object(&self, name: String) -> Result<bool> {
        Ok(folder::file(&self.path_of(&name)?)?.is_some())
    }

    fn object_info(&self, name: String) -> Result<types::ObjectMetadata> {
        let found = folder::existing_file(&self.path_of(&name)?)?;
        Ok(types::ObjectMetadata {
            name,
            container: self.name.clone(),
            created_at: found.changed_at,
            size: found.size,
        })
    }

    fn clear(&self) -> Result<()> {
        folder::clear(&self.path)
    }
}

struct Names(RefCell<IntoIter<String>>);

impl container::GuestStreamObjectNames for Names {
    fn read_stream_object_names(&self, len: u64) -> Result<(Vec<String>, bool)> {
        let mut left = self.0.borrow_mut();
        let count = usize::try_from(len).unwrap_or(usize::MAX);
        let names = left.by_ref().take(count).collect();
        Ok((names, left.len() == 0))
    }

    fn skip_stream_object_names(&self, num: u64) -> Result<(u64, bool)> {
        let (names, has_ended) = self.read_stream_object_names(num)?;
        Ok((names.len() as u64, has_ended))
    }
}

#[cfg(target_arch = "wasm32")]
bindings::export!(Store with_types_in bindings);
#[cfg(not(target_arch = "wasm32"))]
const _: Store = Store;
