//! Replaces the root of a prepared cell with an image. No command has run yet, and the machine's files are read-only or out of reach.

use super::{kernel, view};
use libc::{MS_BIND, MS_REC};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The place of the image, and that of its writable view.
pub(super) const LOWER: &str = "/run/manes/image";
pub(super) const ROOT: &str = "/run/manes/root";
/// The image keeps its own list of certificates, which its packages rewrite.
pub(super) const CERTIFICATES: &str = "/run/manes/certificates.crt";
/// The earlier root, until all that is needed from it has its new place.
const BEFORE: &str = "/.manes-before";
/// apt would give up its rights for downloads, and then notice that it has not.
const APT: (&str, &str) = (
    "/etc/apt/apt.conf.d/manes",
    "APT::Sandbox::User \"root\";\n",
);

fn before(path: &Path) -> String {
    format!("{BEFORE}{}", path.display())
}

pub(super) fn enter(carried: &[(PathBuf, PathBuf)]) -> io::Result<()> {
    view::layer("image", LOWER, ROOT.as_ref()).map_err(|why| {
        io::Error::other(format!("this machine cannot put a writable layer over the image ({why}); that needs Linux 6.6 with overlayfs, and an image without mounts inside"))
    })?;
    let old = format!("{ROOT}{BEFORE}");
    fs::create_dir(&old)?;
    rustix::process::pivot_root(ROOT, &old)?;
    // From here on, each link of the image resolves inside of it.
    std::env::set_current_dir("/")?;
    for (from, to) in carried {
        let from = before(from);
        let made = match Path::new(&from).is_dir() {
            true => fs::create_dir_all(to),
            false => replace(to, b""),
        };
        made.map_err(|why| {
            io::Error::other(format!(
                "cannot create {} in the image: {why}",
                to.display()
            ))
        })?;
        kernel::mount(&from, to, MS_BIND | MS_REC, "")?;
    }
    for (file, replaces) in [
        ("/etc/hosts", true),
        ("/etc/resolv.conf", true),
        ("/etc/gitconfig", false),
    ] {
        let file = Path::new(file);
        if replaces || !file.exists() {
            replace(file, &manes_system::named_file::read(before(file))?)?;
        }
    }
    let _may_lack_apt = fs::write(APT.0, APT.1);
    kernel::detach(BEFORE)?;
    fs::remove_dir(BEFORE)
}

/// In many images, such a file is a link to something that does not exist.
fn replace(file: &Path, content: &[u8]) -> io::Result<()> {
    view::create_parent(file)?;
    let _may_be_missing = fs::remove_file(file);
    fs::write(file, content)
}
