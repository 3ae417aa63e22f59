//! The paths of containers and objects. A slash in the name of an object leads into a folder.

use crate::folder::{DRAFTS, Result};

/// The parts that a path cannot contain get this character in front, and so do those that look as if they had got it.
const ESCAPE: char = '%';

fn needs_escape(part: &str) -> bool {
    matches!(part.trim_start_matches(ESCAPE), "" | "." | "..")
}

pub(crate) fn container(name: &str) -> Result<String> {
    match name.contains('/') || name == DRAFTS {
        true => Err(format!("a container cannot have the name {name:?}")),
        false => object(name),
    }
}

pub(crate) fn object(name: &str) -> Result<String> {
    if name.contains('\0') {
        return Err(format!("the name {name:?} contains a null character"));
    }
    let parts = name.split('/').map(|part| match needs_escape(part) {
        true => format!("{ESCAPE}{part}"),
        false => part.to_owned(),
    });
    Ok(Vec::from_iter(parts).join("/"))
}

/// The name of the object at a path in its container.
pub(crate) fn of_path(path: &str) -> String {
    let parts = path.split('/').map(|part| {
        let plain = part.strip_prefix(ESCAPE);
        plain.filter(|_| needs_escape(part)).unwrap_or(part)
    });
    Vec::from_iter(parts).join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_has_a_path_of_its_own_inside_the_container() {
        for name in ["a/b.txt", "100%", "", "/a", "a//", "../b", "%", "%../%%."] {
            let path = object(name).unwrap_or_default();
            assert!(!path.split('/').any(|part| ["", ".", ".."].contains(&part)));
            assert_eq!(of_path(&path), name);
        }
        assert_eq!(object("a/100%.txt").as_deref(), Ok("a/100%.txt"));
    }
}
