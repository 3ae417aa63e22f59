//! Keeps the permissions of a file that a rename replaces.
//!
//! Programs edit a file by writing a new one and renaming it. WASI has no permissions, so a guest cannot copy them itself, and a
//! private file would become readable for others.

use super::{WasiState, refuse_special_file};
use crate::provider::ProviderFailure;
use crate::providers::instance::ComponentInstance;
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::sync::Arc;
use wasmtime_wasi::filesystem::Descriptor;

type Wasi = ComponentInstance<WasiState>;

/// If the call renames a file onto another, gives it that file's permissions first. Nobody gains the right to read or write it.
/// Returns the call's outcome if it must not be made.
pub(super) async fn keep_permissions(
    wasi: &mut Wasi,
    function: &FunctionId,
    number: u64,
    args: &[Value],
) -> Result<Option<Value>, ProviderFailure> {
    let ("[method]descriptor.rename-at", [old_folder, old, new_folder, new]) =
        (&*function.name, args)
    else {
        return Ok(None);
    };
    let Some(replaced) = open(wasi, function, number, [new_folder, new]).await? else {
        return Ok(None);
    };
    let Some(source) = open(wasi, function, number, [old_folder, old]).await? else {
        return Ok(None);
    };
    let copied = tokio::task::spawn_blocking(move || copy(&replaced, &source)).await;
    let refusal = Value::err(Some(Value::Enum("not-permitted".to_owned())));
    Ok((!matches!(copied, Ok(Ok(())))).then_some(refusal))
}

fn copy(replaced: &File, source: &File) -> io::Result<()> {
    let wanted = replaced.metadata()?.permissions().mode();
    let own = source.metadata()?.permissions().mode() & 0o777;
    match wanted & (own | 0o111) {
        mode if mode == own => Ok(()),
        mode => source.set_permissions(Permissions::from_mode(mode)),
    }
}

/// Opens a regular file as the guest would, so that no path leads out of its folder. `None` for anything else, and in a folder
/// that the guest may only read.
async fn open(
    wasi: &mut Wasi,
    rename: &FunctionId,
    number: u64,
    [folder, path]: [&Value; 2],
) -> Result<Option<Arc<File>>, ProviderFailure> {
    let function = FunctionId {
        name: "[method]descriptor.open-at".to_owned(),
        ..rename.clone()
    };
    let (none, read) = (Value::Flags(Vec::new()), vec!["read".to_owned()]);
    let args = vec![
        folder.clone(),
        none.clone(),
        path.clone(),
        none,
        Value::Flags(read),
    ];
    if refuse_special_file(wasi, &function, &args).await?.is_some() {
        return Ok(None);
    }
    let Some(Value::Result(Ok(Some(opened)))) = wasi.call(&function, number, args).await? else {
        return Ok(None);
    };
    let Some(handle) = opened.as_handle() else {
        return Ok(None);
    };
    let resource = wasi.take_resource::<Descriptor>(handle)?;
    let descriptor = wasi.data_mut().table.delete(resource);
    Ok(match descriptor.map_err(wasmtime::Error::from)? {
        Descriptor::File(file) if !file.perms.write_not_permitted() => Some(file.file),
        _ => None,
    })
}
