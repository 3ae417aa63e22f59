//! The granted folder. All paths start there.

use std::fmt::Display;
use std::sync::LazyLock;
use wasip2::filesystem::preopens::get_directories;
use wasip2::filesystem::types::{
    Descriptor, DescriptorFlags, DescriptorType, ErrorCode, OpenFlags, PathFlags,
};

/// The folder for objects that are being written.
pub(crate) const DRAFTS: &str = ".drafts";

pub(crate) type Result<T> = std::result::Result<T, String>;

pub(crate) struct Found {
    pub(crate) size: u64,
    /// In seconds since 1970.
    pub(crate) changed_at: u64,
}

fn root() -> Result<&'static Descriptor> {
    static FOLDERS: LazyLock<Vec<(Descriptor, String)>> = LazyLock::new(get_directories);
    let first = FOLDERS.first().map(|(folder, _)| folder);
    first.ok_or_else(|| "the store has no folder; add one to `directories`".to_owned())
}

pub(crate) fn failed(action: &str, path: &str, why: impl Display) -> String {
    format!("cannot {action} {path:?}: {why}")
}

fn refused(action: &str, path: &str) -> impl Fn(ErrorCode) -> String {
    move |code| match code {
        ErrorCode::Access | ErrorCode::NotPermitted | ErrorCode::ReadOnly => {
            failed(action, path, "the grant of the folder does not allow that")
        }
        code => failed(action, path, code.name()),
    }
}

fn find(path: &str, wanted: DescriptorType) -> Result<Option<Found>> {
    match root()?.stat_at(PathFlags::SYMLINK_FOLLOW, path) {
        Ok(stat) => Ok((stat.type_ == wanted).then(|| Found {
            size: stat.size,
            changed_at: stat.data_modification_timestamp.map_or(0, |at| at.seconds),
        })),
        Err(ErrorCode::NoEntry | ErrorCode::NotDirectory) => Ok(None),
        Err(code) => Err(refused("read", path)(code)),
    }
}

pub(crate) fn folder(path: &str) -> Result<Option<Found>> {
    find(path, DescriptorType::Directory)
}

pub(crate) fn file(path: &str) -> Result<Option<Found>> {
    find(path, DescriptorType::RegularFile)
}

pub(crate) fn existing_file(path: &str) -> Result<Found> {
    file(path)?.ok_or_else(|| format!("the object {path:?} does not exist"))
}

pub(crate) fn open(path: &str) -> Result<Descriptor> {
    let (how, access) = (OpenFlags::empty(), DescriptorFlags::READ);
    let opened = root()?.open_at(PathFlags::SYMLINK_FOLLOW, path, how, access);
    opened.map_err(refused("open", path))
}

/// Creates a folder, unless it exists.
pub(crate) fn create(path: &str) -> Result<()> {
    if folder(path)?.is_some() {
        return Ok(());
    }
    match root()?.create_directory_at(path) {
        Ok(()) | Err(ErrorCode::Exist) => Ok(()),
        Err(code) => Err(refused("create", path)(code)),
    }
}

/// The folders between a container and one of its objects, the outermost first.
fn parents(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    let ends = Vec::from_iter(path.match_indices('/').skip(1));
    ends.into_iter().filter_map(|(end, _)| path.get(..end))
}

/// An empty folder would block the name of an object.
fn remove_empty_parents(path: &str) -> Result<()> {
    let root = root()?;
    let _has_content = parents(path)
        .rev()
        .try_for_each(|parent| root.remove_directory_at(parent));
    Ok(())
}

pub(crate) fn rename(from: &str, to: &str) -> Result<()> {
    parents(to).try_for_each(create)?;
    let renamed = root()?.rename_at(from, root()?, to);
    renamed.map_err(refused("write", to))?;
    let parent = to.rsplit_once('/').map_or(".", |(parent, _)| parent);
    open(parent)?.sync().map_err(refused("write", to))?;
    remove_empty_parents(from)
}

pub(crate) fn remove_file(path: &str) -> Result<()> {
    if file(path)?.is_some() {
        let removed = root()?.unlink_file_at(path);
        removed.map_err(refused("delete", path))?;
    }
    remove_empty_parents(path)
}

pub(crate) fn remove_folder(path: &str) -> Result<()> {
    let removed = root()?.remove_directory_at(path);
    removed.map_err(refused("delete", path))
}

/// The names in a folder, each with a flag that is true for another folder.
fn entries(path: &str) -> Result<Vec<(String, bool)>> {
    let folder = open(path)?;
    let entries = folder.read_directory().map_err(refused("list", path))?;
    let mut found = Vec::new();
    while let Some(entry) = entries
        .read_directory_entry()
        .map_err(refused("list", path))?
    {
        found.push((entry.name, entry.type_ == DescriptorType::Directory));
    }
    Ok(found)
}

/// The paths of the files below a folder, from that folder.
pub(crate) fn files(path: &str) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for (name, is_folder) in entries(path)? {
        if is_folder {
            let inner = files(&format!("{path}/{name}"))?;
            found.extend(inner.iter().map(|rest| format!("{name}/{rest}")));
        } else {
            found.push(name);
        }
    }
    Ok(found)
}

pub(crate) fn clear(path: &str) -> Result<()> {
    for (name, is_folder) in entries(path)? {
        let inner = format!("{path}/{name}");
        if is_folder {
            clear(&inner)?;
            remove_folder(&inner)?;
        } else {
            let removed = root()?.unlink_file_at(&inner);
            removed.map_err(refused("delete", &inner))?;
        }
    }
    Ok(())
}

/// A new file, which is deleted unless it becomes an object.
pub(crate) struct Draft {
    pub(crate) path: String,
    pub(crate) file: Descriptor,
    is_published: bool,
}

impl Draft {
    pub(crate) fn new() -> Result<Self> {
        create(DRAFTS)?;
        let path = format!("{DRAFTS}/{:016x}", wasip2::random::random::get_random_u64());
        let how = OpenFlags::CREATE | OpenFlags::EXCLUSIVE;
        let access = DescriptorFlags::READ | DescriptorFlags::WRITE;
        let file = root()?.open_at(PathFlags::empty(), &path, how, access);
        Ok(Self {
            file: file.map_err(refused("create", &path))?,
            path,
            is_published: false,
        })
    }

    pub(crate) fn publish(mut self, target: &str) -> Result<()> {
        self.file.sync_data().map_err(refused("write", target))?;
        rename(&self.path, target)?;
        self.is_published = true;
        Ok(())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if let (false, Ok(root)) = (self.is_published, root()) {
            let _stays = root.unlink_file_at(&self.path);
        }
    }
}
