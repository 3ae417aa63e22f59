//! `wasi:filesystem`: which directory and path a call touches, and which right it needs.
//!
//! The right of a call can be greater than its effect. A call that returns a writable handle needs
//! the right to write, but its effect is a write only if it creates or truncates a file. A call on
//! two descriptors needs the rights for both. A hard link needs the right to write, because the new
//! name is a second way to the existing content. The link must stay in one directory. Otherwise it
//! would lead from one grant into another, even after one of them was revoked.

use super::call::{
    ClassifiedCall, HandleUpdate, UNKNOWN_HANDLE, WRONG_ARGUMENT_TYPE, same_facts_for_handles,
};
use super::facts::{CallFacts, Classification, Effect, FileAccess};
use super::handle::{HandleFacts, RequestPart};
use super::path::join;
use manes_format::value::Value;

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    match (call.interface, call.name) {
        ("preopens", "get-directories") => Some(Classification {
            effect: Effect::Local,
            facts: CallFacts::Preopens,
        }),
        ("types", "filesystem-error-code") => Some(Classification::local()),
        ("types", "[method]directory-entry-stream.read-directory-entry") => {
            Some(call.classify_read(0))
        }
        ("types", name) => descriptor(call, name.strip_prefix("[method]descriptor.")?),
        _ => None,
    }
}

fn descriptor(call: &ClassifiedCall<'_>, method: &str) -> Option<Classification> {
    Some(match method {
        "read-via-stream" | "read" | "read-directory" | "get-flags" | "get-type" | "stat"
        | "metadata-hash" | "advise" | "sync" | "sync-data" => {
            on_descriptor(call, 0, Effect::Read, FileAccess::Read)
        }
        // These functions return a stream for writing. Each write to the stream is checked
        // separately.
        "write-via-stream" | "append-via-stream" => {
            on_descriptor(call, 0, Effect::Read, FileAccess::Write)
        }
        "write" | "set-size" | "set-times" => {
            on_descriptor(call, 0, Effect::Write, FileAccess::Write)
        }
        "is-same-object" => on_descriptor(call, 0, Effect::Read, FileAccess::Read)
            .and(on_descriptor(call, 1, Effect::Read, FileAccess::Read)),
        "readlink-at" => on_path(call, 0, 1, Effect::Read, FileAccess::Read),
        "stat-at" | "metadata-hash-at" => on_path(call, 0, 2, Effect::Read, FileAccess::Read),
        "create-directory-at" | "remove-directory-at" | "unlink-file-at" => {
            on_path(call, 0, 1, Effect::Write, FileAccess::Write)
        }
        "set-times-at" => on_path(call, 0, 2, Effect::Write, FileAccess::Write),
        "rename-at" => two_names(call, 1, 2),
        "link-at" => hard_link(call),
        "symlink-at" => symlink(call),
        "open-at" => open(call),
        _ => return None,
    })
}

/// Classifies a call on the descriptor at `place` itself.
fn on_descriptor(
    call: &ClassifiedCall<'_>,
    place: usize,
    effect: Effect,
    access: FileAccess,
) -> Classification {
    match descriptor_at(call, place) {
        Some((directory, path)) => Classification {
            effect,
            facts: CallFacts::File {
                directory: directory.to_owned(),
                path: path.to_owned(),
                access,
            },
        },
        None => Classification::refused(UNKNOWN_HANDLE),
    }
}

/// Classifies a call on the path argument at `path`, which starts at the descriptor at `place`.
fn on_path(
    call: &ClassifiedCall<'_>,
    place: usize,
    path: usize,
    effect: Effect,
    access: FileAccess,
) -> Classification {
    match path_at(call, place, path) {
        Ok((directory, path)) => Classification {
            effect,
            facts: CallFacts::File {
                directory: directory.to_owned(),
                path,
                access,
            },
        },
        Err(why) => Classification::refused(why),
    }
}

/// Classifies `rename-at` and `link-at`. The old path starts at the first descriptor, and the new
/// path at the descriptor at `new`.
fn two_names(call: &ClassifiedCall<'_>, old_path: usize, new: usize) -> Classification {
    let old = on_path(call, 0, old_path, Effect::Write, FileAccess::Write);
    old.and(on_path(
        call,
        new,
        new + 1,
        Effect::Write,
        FileAccess::Write,
    ))
}

/// `link-at(old-path-flags, old-path, new-descriptor, new-path)`.
fn hard_link(call: &ClassifiedCall<'_>) -> Classification {
    match (descriptor_at(call, 0), descriptor_at(call, 3)) {
        (Some((old, _)), Some((new, _))) if old != new => Classification::refused(
            "a hard link cannot lead from one granted directory into another; copy the file",
        ),
        _ => two_names(call, 2, 3),
    }
}

/// `symlink-at(content, new-path)`. The sandbox follows no link out of its directory, but other
/// programs on the host may. The target of a relative link depends on the place of the link, and
/// the link can be moved. Only a link that leads downwards stays inside its directory at every
/// place.
fn symlink(call: &ClassifiedCall<'_>) -> Classification {
    let Some(content) = call.text(1) else {
        return Classification::refused(WRONG_ARGUMENT_TYPE);
    };
    if content.starts_with('/') || content.split('/').any(|segment| segment == "..") {
        return Classification::refused(
            "a symbolic link that starts with / or contains .. could lead out of its directory",
        );
    }
    on_path(call, 0, 2, Effect::Write, FileAccess::Write)
}

/// `open-at(path-flags, path, open-flags, flags)`.
fn open(call: &ClassifiedCall<'_>) -> Classification {
    let Some(open_flags) = call.flags(3) else {
        return Classification::refused(WRONG_ARGUMENT_TYPE);
    };
    let Some(rights) = call.flags(4) else {
        return Classification::refused(WRONG_ARGUMENT_TYPE);
    };
    let has = |set: &[String], name: &str| set.iter().any(|flag| flag == name);
    let changes = has(open_flags, "create") || has(open_flags, "truncate");
    let can_change = has(rights, "write") || has(rights, "mutate-directory");
    let effect = if changes { Effect::Write } else { Effect::Read };
    let access = if changes || can_change {
        FileAccess::Write
    } else {
        FileAccess::Read
    };
    on_path(call, 0, 2, effect, access)
}

/// Directory and path of the descriptor at `place`.
fn descriptor_at<'a>(call: &ClassifiedCall<'a>, place: usize) -> Option<(&'a str, &'a str)> {
    match call.facts(place)? {
        HandleFacts::Descriptor { directory, path } => Some((directory, path)),
        HandleFacts::Request(_)
        | HandleFacts::Response { .. }
        | HandleFacts::Input { .. }
        | HandleFacts::Output { .. } => None,
    }
}

/// Directory and normalised path of the path argument at `path`, which starts at the descriptor at
/// `place`.
fn path_at<'a>(
    call: &ClassifiedCall<'a>,
    place: usize,
    path: usize,
) -> RequestPart<(&'a str, String)> {
    let (directory, base) = descriptor_at(call, place).ok_or(UNKNOWN_HANDLE)?;
    Ok((
        directory,
        join(base, call.text(path).ok_or(WRONG_ARGUMENT_TYPE)?)?,
    ))
}

/// Tracks descriptors and streams. The preopens name the directories, and all other handles come
/// from one of these directories.
pub(super) fn handle_updates(call: &ClassifiedCall<'_>, outcome: &Value) -> Vec<HandleUpdate> {
    let file = |access| {
        descriptor_at(call, 0).map(|(directory, path)| CallFacts::File {
            directory: directory.to_owned(),
            path: path.to_owned(),
            access,
        })
    };
    let facts = match (call.interface, call.name) {
        ("preopens", "get-directories") => return preopens(outcome),
        ("types", "[method]descriptor.read-via-stream" | "[method]descriptor.read-directory") => {
            file(FileAccess::Read).map(|from| HandleFacts::Input { from })
        }
        (
            "types",
            "[method]descriptor.write-via-stream" | "[method]descriptor.append-via-stream",
        ) => file(FileAccess::Write).map(|to| HandleFacts::Output { to }),
        ("types", "[method]descriptor.open-at") => {
            path_at(call, 0, 2)
                .ok()
                .map(|(directory, path)| HandleFacts::Descriptor {
                    directory: directory.to_owned(),
                    path,
                })
        }
        _ => None,
    };
    facts
        .map(|facts| same_facts_for_handles(outcome, &facts))
        .unwrap_or_default()
}

fn preopens(outcome: &Value) -> Vec<HandleUpdate> {
    let Value::List(entries) = outcome else {
        return Vec::new();
    };
    let descriptor = |entry: &Value| match entry {
        Value::Tuple(pair) => match pair.as_slice() {
            [Value::Handle(handle), Value::String(name)] => {
                let facts = HandleFacts::Descriptor {
                    directory: name.clone(),
                    path: String::new(),
                };
                Some((handle.clone(), Some(facts)))
            }
            _ => None,
        },
        _ => None,
    };
    entries.iter().filter_map(descriptor).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::script::{Guest, flags, handle, text};

    const TYPES: &str = "wasi:filesystem/types";
    const STREAMS: &str = "wasi:io/streams";

    /// A guest with two preopened directories.
    fn guest() -> (Guest, Value, Value) {
        let mut guest = Guest::default();
        let data = handle("descriptor", 901);
        let out = handle("descriptor", 902);
        let entry = |handle: &Value, name| Value::Tuple(vec![handle.clone(), text(name)]);
        let list = Value::List(vec![entry(&data, "/data"), entry(&out, "/out")]);
        let classification = guest.call(
            "wasi:filesystem/preopens",
            "get-directories",
            &[],
            Some(list),
        );
        assert_eq!(
            classification,
            Classification {
                effect: Effect::Local,
                facts: CallFacts::Preopens
            }
        );
        (guest, data, out)
    }

    fn file(effect: Effect, directory: &str, path: &str, access: FileAccess) -> Classification {
        Classification {
            effect,
            facts: CallFacts::File {
                directory: directory.into(),
                path: path.into(),
                access,
            },
        }
    }

    fn open_args(at: &Value, path: &str, open: &[&str], rights: &[&str]) -> Vec<Value> {
        vec![
            at.clone(),
            flags(&["symlink-follow"]),
            text(path),
            flags(open),
            flags(rights),
        ]
    }

    #[test]
    fn opening_needs_the_right_that_the_handle_will_have() {
        let (mut guest, data, _) = guest();
        let mut open = |open: &[&str], rights: &[&str]| {
            guest
                .ok(
                    TYPES,
                    "[method]descriptor.open-at",
                    &open_args(&data, "a/../b.csv", open, rights),
                )
                .0
        };
        assert_eq!(
            open(&[], &["read"]),
            file(Effect::Read, "/data", "b.csv", FileAccess::Read)
        );
        assert_eq!(
            open(&["directory"], &[]),
            file(Effect::Read, "/data", "b.csv", FileAccess::Read)
        );
        assert_eq!(
            open(&[], &["read", "write"]),
            file(Effect::Read, "/data", "b.csv", FileAccess::Write)
        );
        assert_eq!(
            open(&["directory"], &["mutate-directory"]),
            file(Effect::Read, "/data", "b.csv", FileAccess::Write)
        );
        assert_eq!(
            open(&["create"], &["read"]),
            file(Effect::Write, "/data", "b.csv", FileAccess::Write)
        );
        assert_eq!(
            open(&["truncate"], &["write"]),
            file(Effect::Write, "/data", "b.csv", FileAccess::Write)
        );
    }

    #[test]
    fn a_stream_is_the_file_it_leads_to() {
        let (mut guest, data, _) = guest();
        let (_, sub) = guest.ok(
            TYPES,
            "[method]descriptor.open-at",
            &open_args(&data, "sub", &["directory"], &["read"]),
        );
        let (_, opened) = guest.ok(
            TYPES,
            "[method]descriptor.open-at",
            &open_args(&sub, "x.csv", &[], &["read", "write"]),
        );
        let (classification, input) = guest.ok(
            TYPES,
            "[method]descriptor.read-via-stream",
            &[opened.clone(), Value::U64(0)],
        );
        assert_eq!(
            classification,
            file(Effect::Read, "/data", "sub/x.csv", FileAccess::Read)
        );
        let (classification, output) =
            guest.ok(TYPES, "[method]descriptor.append-via-stream", &[opened]);
        assert_eq!(
            classification,
            file(Effect::Read, "/data", "sub/x.csv", FileAccess::Write)
        );

        let bytes = Value::Bytes(vec![1]);
        let classification = guest.call(
            STREAMS,
            "[method]input-stream.blocking-read",
            &[input.clone(), Value::U64(9)],
            Some(Value::ok(Some(bytes.clone()))),
        );
        assert_eq!(
            classification,
            file(Effect::Read, "/data", "sub/x.csv", FileAccess::Read)
        );
        let classification = guest.call(
            STREAMS,
            "[method]output-stream.write",
            &[output.clone(), bytes],
            Some(Value::ok(None)),
        );
        assert_eq!(
            classification,
            file(Effect::Write, "/data", "sub/x.csv", FileAccess::Write)
        );
        for name in ["check-write", "flush", "blocking-flush", "subscribe"] {
            assert_eq!(
                guest.call(
                    STREAMS,
                    &format!("[method]output-stream.{name}"),
                    std::slice::from_ref(&output),
                    None
                ),
                Classification::local()
            );
        }
        let classification = guest.call(
            STREAMS,
            "[method]output-stream.splice",
            &[output, input, Value::U64(9)],
            None,
        );
        assert_eq!(classification.effect, Effect::Write);
        assert!(matches!(classification.facts, CallFacts::Many(all) if all.len() == 2));
    }

    #[test]
    fn two_descriptors_are_two_facts() {
        let (mut guest, data, out) = guest();
        let rename = [data.clone(), text("a"), out.clone(), text("b")];
        let classification = guest.call(TYPES, "[method]descriptor.rename-at", &rename, None);
        let both = file(Effect::Write, "/data", "a", FileAccess::Write).and(file(
            Effect::Write,
            "/out",
            "b",
            FileAccess::Write,
        ));
        assert_eq!(classification, both);
        let (_, sub) = guest.ok(
            TYPES,
            "[method]descriptor.open-at",
            &open_args(&data, "sub", &["directory"], &["read"]),
        );
        let mut link = |new: &Value| {
            let link = [data.clone(), flags(&[]), text("a"), new.clone(), text("b")];
            guest.call(TYPES, "[method]descriptor.link-at", &link, None)
        };
        let both = file(Effect::Write, "/data", "a", FileAccess::Write).and(file(
            Effect::Write,
            "/data",
            "sub/b",
            FileAccess::Write,
        ));
        assert_eq!(link(&sub), both);
        assert!(
            matches!(link(&out).facts, CallFacts::Refused { .. }),
            "the link leads from one directory into another"
        );
    }

    #[test]
    fn paths_that_escape_are_refused_and_so_are_links_that_would() {
        let (mut guest, data, _) = guest();
        let mut refused = |name: &str, args: &[Value]| {
            matches!(
                guest.call(TYPES, name, args, None).facts,
                CallFacts::Refused { .. }
            )
        };
        for path in ["..", "../x", "a/../../x", "/etc/passwd"] {
            assert!(
                refused(
                    "[method]descriptor.unlink-file-at",
                    &[data.clone(), text(path)]
                ),
                "{path}"
            );
            assert!(
                refused(
                    "[method]descriptor.open-at",
                    &open_args(&data, path, &[], &["read"])
                ),
                "{path}"
            );
        }
        for (content, is_refused) in [
            ("../../etc", true),
            ("/etc", true),
            ("../b", true),
            ("b/../c", true),
            ("..", true),
            ("b/..c", false),
        ] {
            let link = [data.clone(), text(content), text("a/link")];
            assert_eq!(
                refused("[method]descriptor.symlink-at", &link),
                is_refused,
                "{content}"
            );
        }
        assert!(refused(
            "[method]descriptor.stat",
            &[handle("descriptor", 77)]
        ));
        assert!(refused(
            "[method]descriptor.open-at",
            &[data, flags(&[]), text("a")]
        ));
    }

    #[test]
    fn a_denied_open_teaches_nothing() {
        let (mut guest, data, _) = guest();
        let before = guest.lens.clone();
        let denied = Value::err(Some(Value::Enum("not-permitted".into())));
        guest.call(
            TYPES,
            "[method]descriptor.open-at",
            &open_args(&data, "x", &[], &["read"]),
            Some(denied),
        );
        assert_eq!(guest.lens, before);
    }
}
