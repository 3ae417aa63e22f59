//! `up --watch`: rebuilds changed sources and applies the changes to the running host.
//!
//! The operating system reports changes, so an idle project costs no time. A report only leads to a
//! check: the modification times of the files decide whether anything is built and applied.

use crate::args::Global;
use crate::client::HostClient;
use crate::output::print_note;
use crate::{build, context, render};
use manes_api::ApplyReply;
use manes_build::sources::{self, Sources};
use manes_runtime::host::Host;
use manes_runtime::manifest::Manifest;
use manes_system::os;
use notify::{Config, Event, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher as _};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::sync::Notify;

/// Changes are applied when the files have not changed for this time. Another program may still be
/// writing.
const QUIET: Duration = Duration::from_millis(150);
/// Maximum number of such pauses, for a project whose files change all the time.
const PAUSES_MAX: u32 = 20;
/// If files change during a reload, another reload follows. This is the maximum number of these:
/// some `build` commands write sources themselves, and must not run forever.
const REPEATS_MAX: u32 = 3;
/// Time between two checks of the files, if the operating system does not report changes.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// The components of a manifest, with their modification times.
type ComponentTimes = BTreeMap<PathBuf, Option<SystemTime>>;

/// The files that matter, with their modification times. The time of a missing file is `None`.
#[derive(Debug, PartialEq, Eq)]
struct ProjectState {
    manifest: Option<SystemTime>,
    components: ComponentTimes,
    sources: Sources,
}

impl ProjectState {
    fn of(manifest: &Manifest) -> Self {
        Self {
            manifest: manifest.file.as_deref().and_then(sources::modified),
            components: components(manifest),
            sources: build::sources(manifest),
        }
    }

    /// The state after the last of several changes.
    async fn settled(manifest: &Manifest) -> Self {
        let mut state = Self::of(manifest);
        for _ in 0..PAUSES_MAX {
            tokio::time::sleep(QUIET).await;
            let now = Self::of(manifest);
            if now == state {
                break;
            }
            state = now;
        }
        state
    }

    /// True if a file changed. A new folder alone is not a change.
    fn differs(&self, other: &Self) -> bool {
        self.manifest != other.manifest
            || self.components != other.components
            || self.sources.files != other.sources.files
    }
}

/// The files from which a host starts. A start can take minutes, and nothing watches them in that time.
pub(crate) struct StartingFiles {
    manifest: Manifest,
    state: ProjectState,
}

impl StartingFiles {
    /// Notes the state of the files, and builds the outdated components.
    pub(crate) async fn build(manifest: Manifest) -> anyhow::Result<Self> {
        let mut state = ProjectState::of(&manifest);
        build::refresh(&manifest).await?;
        state.components = components(&manifest);
        Ok(Self { manifest, state })
    }

    fn have_changed(self) -> bool {
        ProjectState::of(&self.manifest).differs(&self.state)
    }
}

fn components(manifest: &Manifest) -> ComponentTimes {
    manifest
        .components()
        .map(|files| manifest.resolve(files.component))
        .map(|path| (path.clone(), sources::modified(&path)))
        .collect()
}

/// Waits for reports of the operating system about the files that matter.
struct ChangeWatcher {
    changed: Arc<Notify>,
    /// Dropping it ends the reports.
    _watcher: RecommendedWatcher,
}

impl ChangeWatcher {
    /// Watches folders, not files: editors replace a file instead of writing to it. Each folder is
    /// watched alone, because the folders below it can hold builds or data.
    fn new(manifest: &Manifest, state: &ProjectState) -> notify::Result<Self> {
        let files = manifest.file.iter().chain(state.components.keys());
        let link_targets = files.clone().filter_map(|file| file.canonicalize().ok());
        let files: BTreeSet<PathBuf> = files.cloned().chain(link_targets).collect();
        // If the folder of a file is missing, its creation must be noticed.
        let closest = |file: &PathBuf| {
            let mut folders = file.ancestors().skip(1);
            folders.find(|folder| folder.is_dir()).map(Path::to_owned)
        };
        let sources = state.sources.folders.clone();
        let mut folders = sources.clone();
        folders.extend(files.iter().filter_map(closest));
        let watched_files = files.clone();
        let matters = move |path: &PathBuf| {
            let is_in_sources = || path.parent().is_some_and(|folder| sources.contains(folder));
            watched_files.iter().any(|file| file.starts_with(path))
                || is_in_sources() && sources::can_be_source(path)
        };
        let changed = Arc::new(Notify::new());
        let reported = changed.clone();
        let report = move |event: notify::Result<Event>| {
            // An error, or a request to scan again, means that reports were lost.
            if event.map_or(true, |event| {
                event.need_rescan() || event.paths.iter().any(&matters)
            }) {
                reported.notify_one();
            }
        };
        // Reading a file is not a change.
        let kinds = EventKindMask::CORE | EventKindMask::ACCESS_CLOSE;
        let config = Config::default().with_event_kinds(kinds);
        let mut watcher = RecommendedWatcher::new(report, config)?;
        for folder in &folders {
            match watcher.watch(folder, RecursiveMode::NonRecursive) {
                Err(error) if !is_inaccessible(&error) => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        // A folder that was created or removed in the meantime needs a new watcher.
        if !files
            .iter()
            .filter_map(closest)
            .all(|folder| folders.contains(&folder))
        {
            changed.notify_one();
        }
        Ok(Self {
            changed,
            _watcher: watcher,
        })
    }
}

/// True if a folder was removed since it was found, or cannot be read.
fn is_inaccessible(error: &notify::Error) -> bool {
    match &error.kind {
        notify::ErrorKind::PathNotFound => true,
        notify::ErrorKind::Io(error) => error.kind() == std::io::ErrorKind::PermissionDenied,
        _ => false,
    }
}

/// The reason why the operating system does not report changes, and how to correct it.
fn reason(error: &notify::Error) -> String {
    let limit = |what: &str, setting: &str| {
        format!("{what}; raise the limit with `sudo sysctl fs.inotify.{setting}` and restart")
    };
    match &error.kind {
        notify::ErrorKind::MaxFilesWatch => {
            limit("too many watched folders", "max_user_watches=1048576")
        }
        notify::ErrorKind::Io(error)
            if error.raw_os_error() == Some(rustix::io::Errno::MFILE.raw_os_error()) =>
        {
            limit("too many programs watch files", "max_user_instances=1024")
        }
        _ => error.to_string(),
    }
}

/// Watches until it is dropped. After an error it prints the reason, and the active deployment
/// stays. If the `starting` files have changed already, it begins with a reload.
pub(crate) async fn watch(
    global: &Global,
    host: &Host,
    client: &HostClient,
    starting: Option<StartingFiles>,
) {
    let mut manifest = host.manifest();
    let mut state = ProjectState::of(&manifest);
    let mut is_behind = starting.is_some_and(StartingFiles::have_changed);
    let scan =
        |why: &str| print_note!("cannot watch files: {why}. The host checks them once per second");
    let is_shared = os::is_shared_file_system(&manifest.folder);
    // On macOS, a watched folder does not report a file that is saved in place.
    let mut has_reports = os::is_linux() && !is_shared;
    if is_shared {
        scan("the project is on a shared file system, which does not report all changes");
    }
    // True if the last reload failed.
    let mut is_failed = false;
    // Number of reloads since the files were last unchanged.
    let mut repeats = 0;
    loop {
        // The watcher starts before the files are checked, so that no change is missed. Each change
        // needs a new one, because it does not follow folders that were removed and created again.
        let watcher = has_reports.then(|| ChangeWatcher::new(&manifest, &state));
        let watcher = watcher.transpose().unwrap_or_else(|error| {
            scan(&reason(&error));
            has_reports = false;
            None
        });
        if !is_behind && ProjectState::of(&manifest) == state {
            repeats = 0;
            let Some(watcher) = &watcher else {
                tokio::time::sleep(SCAN_INTERVAL).await;
                continue;
            };
            watcher.changed.notified().await;
        }
        let now = ProjectState::settled(&manifest).await;
        let is_changed = std::mem::take(&mut is_behind) || now.differs(&state);
        state = now;
        if !is_changed {
            continue;
        }
        match reload(global, client, &mut manifest, &mut state).await {
            Ok(ApplyReply {
                changed,
                removed,
                waiting,
                settings,
            }) => {
                let print = |label: &str, names: &[String]| {
                    if !names.is_empty() {
                        print_note!("{label}: {}", names.join(", "));
                    }
                };
                if is_failed && changed.is_empty() && removed.is_empty() && settings.is_empty() {
                    print_note!("the host is up to date");
                }
                is_failed = false;
                print("loaded", &changed);
                print("removed", &removed);
                print("waiting", &waiting);
                print("changed settings", &settings);
            }
            Err(error) => {
                is_failed = true;
                print_note!("nothing changed: {}", render::error(&error));
            }
        }
        repeats += 1;
        if repeats > REPEATS_MAX {
            state = ProjectState::of(&manifest);
        }
    }
}

/// Reads the manifest, builds the outdated components, and applies the result.
///
/// Afterwards `manifest` is the last valid manifest, even if it was not applied: one of its
/// components may appear later. `state` contains the built components, but no other change since
/// the start of this call.
async fn reload(
    global: &Global,
    client: &HostClient,
    manifest: &mut Arc<Manifest>,
    state: &mut ProjectState,
) -> anyhow::Result<ApplyReply> {
    *manifest = Arc::new(context::manifest(global)?);
    state.sources = build::sources(manifest);
    let built = build::refresh(manifest).await;
    state.components = components(manifest);
    built?;
    client.apply().await
}
