//! The part of the machine that bubblewrap shows to all cells of a layout. Everything in it is read-only, except for granted folders.

use super::image;
use super::plan::{self, Files, Plan, Role};
use super::view::{self, COPY, SCRATCH};
use crate::attended::{HOME, WORKSPACE};
use crate::cell::{Layout, RUNNER};
use crate::confine::{Failure, needs};
use manes_connect::PrivateNetwork;
use manes_policy::grants::DirectoryAccess;
use manes_system::os;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::Write as _;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::{NamedTempFile, TempDir};

/// The place of this executable.
pub(super) const EXECUTABLE: &str = "/run/manes/runner";
const CODE: &str = "/run/manes/code";
const TEMPLATE: &str = "/run/manes/template";
const CERTIFICATES: &str = "/etc/ssl/certs/ca-certificates.crt";
/// The variables in which clients look for trusted certificates.
const TRUSTING: &str = "AWS_CA_BUNDLE CURL_CA_BUNDLE GIT_SSL_CAINFO NODE_EXTRA_CA_CERTS REQUESTS_CA_BUNDLE SSL_CERT_FILE";

const COMMON: &str = "--unshare-user --unshare-pid --unshare-net --unshare-ipc --unshare-uts --unshare-cgroup-try --hostname manes \
    --as-pid-1 --new-session --chdir / --cap-drop ALL --dev /dev --proc /proc";
/// The runner gives up these capabilities before it starts the command.
const OF_CELL: &str = "--cap-add CAP_SYS_ADMIN --cap-add CAP_NET_ADMIN --cap-add CAP_NET_BIND_SERVICE --remount-ro /proc";
const OF_ATTENDED: &str = "--cap-add CAP_SYS_ADMIN --cap-add CAP_NET_ADMIN --cap-add CAP_NET_BIND_SERVICE \
    --cap-add CAP_DAC_OVERRIDE --remount-ro /proc";
/// Linux lets a nested cell mount its own `/proc` only if its namespace contains a complete one. That one is covered, and it is
/// read-only, which then binds the new mount too.
const OF_PARENT: &str = "--ro-bind /proc/sys /proc/sys --ro-bind /proc /run/manes/covered/proc \
    --tmpfs /run/manes/covered --remount-ro /run/manes/covered";

pub(super) struct Bubblewrap {
    program: PathBuf,
    mounts: Vec<OsString>,
    plan: Plan,
    /// The files that replace those of the machine.
    own: TempDir,
}

impl Bubblewrap {
    pub(super) fn new(layout: &Layout, network: &PrivateNetwork) -> Result<Self, Failure> {
        let program = crate::path::executable("bwrap", Path::new("/"))
            .ok_or("bubblewrap is not installed")?;
        let (own, replaced) = (crate::installed::private_folder()?, replaced_files(layout));
        let is_replaced = |path: &Path| {
            ["/dev", "/proc"].iter().any(|own| path.starts_with(own))
                || replaced
                    .iter()
                    .any(|(own, _)| Path::new(own).starts_with(path))
        };
        let mut shown = Shown::default();
        for path in layout.readable.iter().filter(|path| !is_replaced(path)) {
            shown.add(path, false);
        }
        for grant in &layout.granted {
            shown.add(
                grant.host().as_ref(),
                grant.access() == DirectoryAccess::ReadWrite,
            );
        }

        let mut mounts = Vec::new();
        let mut mount = |option: &str, from: &Path, to: &Path| {
            mounts.extend([option.into(), from.into(), to.into()])
        };
        let copy = match &layout.attended {
            Some(own) if own.image.is_none() => &own.place,
            Some(_) => Path::new(WORKSPACE),
            None => Path::new(COPY),
        };
        let mut files = Files {
            template: TEMPLATE.into(),
            copy: copy.into(),
            ..Files::default()
        };
        let mut certificates = CERTIFICATES;
        if let Some(own) = &layout.attended {
            let layered =
                view::in_copy(layout, copy).filter(|(from, _)| own.layered.contains(from));
            files.layered.extend(layered.map(|(_, to)| to));
            if let Some(folder) = &own.image {
                mount("--ro-bind", folder, image::LOWER.as_ref());
                // Any folder will do as the place for a mount.
                mount("--ro-bind", &layout.template, image::ROOT.as_ref());
                files.carried = Some(carried(layout, &own.place));
                certificates = image::CERTIFICATES;
            }
        }
        mount("--ro-bind", &layout.code, CODE.as_ref());
        mount("--ro-bind", &layout.template, &files.template);
        for (path, is_writable) in shown.mounts() {
            mount(if is_writable { "--bind" } else { "--ro-bind" }, path, path);
            files
                .binds
                .extend(view::covers(copy, path).then(|| (path.clone(), path.clone())));
        }
        for (target, link) in shown.links() {
            mount("--symlink", target, link);
            files
                .links
                .extend(view::covers(copy, link).then(|| (target.clone(), link.clone())));
        }
        for (number, (path, text)) in replaced.iter().enumerate() {
            let file = own.path().join(number.to_string());
            std::fs::write(&file, text)?;
            mount("--ro-bind", &file, path.as_ref());
        }
        for (from, to) in view::in_copy(layout, copy).filter(|(from, to)| from != to) {
            // Node must find each package at one real path, whereas a walk through the project must enter a granted folder.
            match layout.readable.contains(&from) {
                true => files.links.push((from, to)),
                false => files.binds.push((from, to)),
            }
        }

        let mut plan = Plan::new(Role::Whole, layout, CODE.as_ref(), files);
        plan.ports.extend(network.ports());
        let fixed = TRUSTING
            .split(' ')
            .map(|name| (name, certificates))
            .chain([("HOME", HOME)]);
        plan.variables
            .extend(fixed.map(|(name, value)| (name.to_owned(), value.to_owned())));
        Ok(Self {
            program,
            mounts,
            plan,
            own,
        })
    }

    pub(super) fn plan(&self, role: Role) -> Plan {
        Plan {
            role,
            ..self.plan.clone()
        }
    }

    /// The command that starts a runner.
    pub(super) fn command(&self, role: Role) -> Result<Command, Failure> {
        // Libraries may write while a parent loads them. No cell sees these files.
        let (options, folder) = match role {
            Role::Parent => (OF_PARENT, "--tmpfs"),
            Role::Attended => (OF_ATTENDED, "--dir"),
            _ => (OF_CELL, "--dir"),
        };
        // Commands such as `tar` and servers such as nginx expect the privileges of root if they have its id.
        let user = self.plan.files.carried.as_ref().map_or("1000", |_| "0");
        let mut command = os::helper_command(&self.program);
        command
            .args(["--uid", user, "--gid", user])
            .args(COMMON.split(' ').chain(options.split(' ')))
            .args(
                view::fresh(&self.plan.files.copy)
                    .into_iter()
                    .flat_map(|path| [folder.as_ref(), path]),
            )
            .args(&self.mounts)
            .args(["--dir", SCRATCH, "--ro-bind"])
            .args([self.executable()?, EXECUTABLE.into()])
            .args([
                "--remount-ro",
                "/dev",
                "--remount-ro",
                "/",
                EXECUTABLE,
                RUNNER,
            ]);
        Ok(command)
    }

    /// The file of the running host, or a copy if an upgrade has replaced it.
    fn executable(&self) -> Result<PathBuf, Failure> {
        let running = os::own_executable()?;
        let file = running
            .canonicalize()
            .unwrap_or_else(|_| self.own.path().join("runner"));
        if !file.exists() {
            let partial = NamedTempFile::new_in(&self.own)?.into_temp_path();
            std::fs::copy(running, &partial)?;
            partial.persist(&file)?;
        }
        Ok(file)
    }
}

/// What a cell on an image keeps, each with its place there.
fn carried(layout: &Layout, place: &Path) -> Vec<(PathBuf, PathBuf)> {
    let own = ["/proc", "/dev", "/tmp", HOME, "/sys/devices/system/cpu"].map(PathBuf::from);
    let granted = layout
        .granted
        .iter()
        .map(|grant| PathBuf::from(grant.host()));
    let same = own
        .into_iter()
        .chain(granted)
        .filter(|path| path.exists() || path == HOME);
    let moved = [
        (WORKSPACE.into(), place.into()),
        (CERTIFICATES.into(), image::CERTIFICATES.into()),
    ];
    moved
        .into_iter()
        .chain(same.map(|path| (path.clone(), path)))
        .collect()
}

fn replaced_files(layout: &Layout) -> [(&'static str, String); 7] {
    // Only a direct connection meets the certificate of a real server.
    let bundles = std::env::var("SSL_CERT_FILE").into_iter();
    let bundles =
        bundles.chain([CERTIFICATES, "/etc/pki/tls/certs/ca-bundle.crt"].map(str::to_owned));
    let real = bundles
        .filter(|_| !layout.connect.is_empty())
        .find_map(|file| manes_system::named_file::read_text(file).ok());
    [
        (
            "/etc/gitconfig",
            "[user]\nname = agent\nemail = agent@localhost\n".into(),
        ),
        ("/etc/group", "agent:x:0:\nagent:x:1000:\n".into()),
        ("/etc/hosts", "127.0.0.1 localhost manes\n".into()),
        (
            "/etc/nsswitch.conf",
            "passwd: files\ngroup: files\nhosts: files dns\n".into(),
        ),
        (
            "/etc/passwd",
            format!("agent:x:0:0::{HOME}:/bin/sh\nagent:x:1000:1000::{HOME}:/bin/sh\n"),
        ),
        ("/etc/resolv.conf", "nameserver 127.0.0.1\n".into()),
        (
            CERTIFICATES,
            layout.authority.clone() + &real.unwrap_or_default(),
        ),
    ]
}

/// Real paths of the machine, and the symbolic links that lead to them.
#[derive(Default)]
struct Shown {
    /// Whether each is writable.
    paths: BTreeMap<PathBuf, bool>,
    /// Pairs of target and link.
    links: BTreeSet<(PathBuf, PathBuf)>,
}

impl Shown {
    fn add(&mut self, path: &Path, is_writable: bool) {
        if let Ok(real) = path.canonicalize() {
            *self.paths.entry(real).or_default() |= is_writable;
            self.add_links(path);
        }
    }

    fn add_links(&mut self, path: &Path) {
        for step in path.ancestors() {
            if let (Ok(target), Some(Ok(folder)), Some(name)) = (
                step.read_link(),
                step.parent().map(Path::canonicalize),
                step.file_name(),
            ) && self.links.insert((target.clone(), folder.join(name)))
            {
                self.add_links(&folder.join(target));
            }
        }
    }

    /// The access to the closest path around this one.
    fn around(&self, path: &Path) -> Option<&bool> {
        path.ancestors()
            .skip(1)
            .find_map(|folder| self.paths.get(folder))
    }

    fn mounts(&self) -> impl Iterator<Item = (&PathBuf, bool)> {
        let all = self
            .paths
            .iter()
            .map(|(path, is_writable)| (path, *is_writable));
        all.filter(|(path, is_writable)| self.around(path) != Some(is_writable))
    }

    fn links(&self) -> impl Iterator<Item = &(PathBuf, PathBuf)> {
        self.links
            .iter()
            .filter(|(_, link)| self.around(link).is_none())
    }
}

/// Runs a command that does nothing in a complete cell.
pub(super) fn probe() -> Result<(), Failure> {
    let template = tempfile::tempdir()?;
    let layout = Layout {
        command: vec!["/bin/true".to_owned()],
        code: template.path().to_owned(),
        template: template.path().to_owned(),
        original: template.path().to_owned(),
        readable: needs::system().collect(),
        memory_bytes: 1 << 20,
        ..Layout::default()
    };
    let bubblewrap = Bubblewrap::new(&layout, &PrivateNetwork::new(&[])?)?;
    let ((mut control, theirs), (unused, _)) = (UnixStream::pair()?, UnixStream::pair()?);
    plan::send(&control, &[unused.as_fd()])?;
    control.write_all(&bubblewrap.plan.line()?)?;
    let ended = bubblewrap
        .command(Role::Whole)?
        .stdin(OwnedFd::from(theirs))
        .output()?;
    let said = String::from_utf8_lossy(&ended.stderr);
    match ended.status.success() {
        true => Ok(()),
        false => Err(format!("bubblewrap does not work here ({})", said.trim()).into()),
    }
}
