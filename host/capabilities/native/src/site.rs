//! A program that is unpacked on this machine. Deployments, tests and evaluations of the same program share it, and with it the
//! parent that has loaded its libraries.

use crate::authority::Authority;
use crate::spare::Spare;
use manes_engine::content::native::BuiltProgram;
use manes_format::ids::Digest;
use manes_process::{Cells, Layout, unpack};
use parking_lot::{Mutex, MutexGuard};
use std::error::Error;
use std::num::NonZero;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Once};
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::Semaphore;

/// A site is removed when it has had no turn for this many minutes, which also frees that of a replaced deployment.
const IDLE_MINUTES_MAX: u32 = 10;
/// The most versions of one program that stay ready.
const VERSIONS_MAX: usize = 3;
/// The memory that the host reserves for a turn until it has measured one.
const FIRST_ESTIMATE_BYTES: u64 = 128 << 20;

static SITES: Mutex<Vec<Known>> = Mutex::new(Vec::new());

struct Known {
    key: (Digest, Layout),
    site: Arc<Site>,
    idle_minutes: u32,
}

pub(crate) struct Site {
    pub(crate) spare: Spare,
    pub(crate) cells: Cells,
    pub(crate) authority: Arc<Authority>,
    /// Bounds the processes that are starting. If all started at once, each would miss its deadline.
    pub(crate) starting: Arc<Semaphore>,
    usual_bytes: AtomicU64,
    _files: TempDir,
}

impl Site {
    /// The site of the program with this digest.
    pub(crate) fn of(
        digest: Digest,
        built: &BuiltProgram,
        layout: Layout,
    ) -> Result<Arc<Self>, String> {
        static SWEEPING: Once = Once::new();
        SWEEPING.call_once(|| drop(std::thread::spawn(sweep)));
        let (mut sites, key) = (sites(), (digest, layout));
        if let Some(known) = sites.iter_mut().find(|known| known.key == key) {
            known.idle_minutes = 0;
            return Ok(known.site.clone());
        }
        let site = Arc::new(Self::new(built, key.1.clone()).map_err(|why| why.to_string())?);
        // With `--watch`, each edit brings another version.
        let is_version = |known: &&Known| {
            (&known.key.1.name, &known.key.1.original) == (&key.1.name, &key.1.original)
        };
        let versions = sites
            .iter()
            .enumerate()
            .rev()
            .filter(|(_, known)| is_version(known));
        if let Some(oldest) = versions.map(|(place, _)| place).nth(VERSIONS_MAX - 1) {
            sites.remove(oldest);
        }
        sites.push(Known {
            key,
            site: site.clone(),
            idle_minutes: 0,
        });
        Ok(site)
    }

    fn new(built: &BuiltProgram, layout: Layout) -> Result<Self, Box<dyn Error>> {
        let (folder, authority) = (manes_process::private_folder()?, Authority::new()?);
        let [code, template] = ["code", "files"].map(|name| folder.path().join(name));
        for (folder, files) in [(&code, &built.code), (&template, &built.files)] {
            std::fs::create_dir(folder)?;
            for (name, file) in files {
                unpack(
                    folder,
                    name,
                    &file.content.decode().ok_or("a file is not in Base64")?,
                    file.executable,
                )?;
            }
        }
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Ok(Self {
            spare: Spare::default(),
            cells: Cells::new(Layout {
                code,
                template,
                authority: authority.pem(),
                ..layout
            })?,
            authority: Arc::new(authority),
            starting: Arc::new(Semaphore::new(2 * cores)),
            usual_bytes: FIRST_ESTIMATE_BYTES.into(),
            _files: folder,
        })
    }

    /// The memory that a new turn will probably take.
    pub(crate) fn usual_bytes(&self) -> u64 {
        self.usual_bytes.load(Ordering::Relaxed)
    }

    /// Learns the most memory that a turn has taken.
    pub(crate) fn learn(&self, peak_bytes: u64) {
        self.usual_bytes
            .store((3 * self.usual_bytes() + peak_bytes) / 4, Ordering::Relaxed);
    }
}

fn sites() -> MutexGuard<'static, Vec<Known>> {
    SITES.lock()
}

fn sweep() {
    loop {
        std::thread::sleep(Duration::from_secs(60));
        sites().retain_mut(|known| {
            known.idle_minutes += u32::from(Arc::strong_count(&known.site) == 1);
            known.idle_minutes < IDLE_MINUTES_MAX
        });
    }
}

/// Removes the unpacked programs. Call it before the process exits.
pub fn close() {
    sites().clear();
}
