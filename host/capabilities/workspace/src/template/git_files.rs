//! Takes the logins out of the files in `.git`. A token can hide in any setting, so a copy gets only those that describe the repository.

use crate::scan::Rewrite;
use std::path::Path;

/// The sections that keep all their keys.
const SECTIONS: &str = "advice am apply author branch checkout color commit committer extensions feature fetch gc index init log pack pull push rebase status tag";
/// Other sections, with the keys that they keep.
const KEYS: [(&str, &str); 6] = [
    (
        "core",
        "abbrev autocrlf bare eol filemode hookspath ignorecase logallrefupdates precomposeunicode quotepath repositoryformatversion \
         safecrlf sparsecheckout sparsecheckoutcone splitindex symlinks untrackedcache whitespace worktree",
    ),
    ("diff", "algorithm renames"),
    ("merge", "conflictstyle ff"),
    (
        "remote",
        "fetch mirror partialclonefilter promisor push pushdefault pushurl tagopt url",
    ),
    ("submodule", "active branch ignore recurse url"),
    ("user", "email name"),
];

/// How a file of a template has to change. `own` is its path in the template, and `real` that on this machine.
pub(super) fn rewrite_of(own: &Path, real: &Path) -> Option<Rewrite> {
    own.parent()?.iter().find(|name| *name == ".git")?;
    let git = real
        .ancestors()
        .skip(1)
        .find(|folder| is_git_folder(folder))?;
    let below = real.strip_prefix(git).ok()?;
    match below.to_str().unwrap_or_default() {
        "config" | "config.worktree" => Some(settings),
        name if name == "index" || name.starts_with("sharedindex.") => None,
        _ if below.starts_with("logs") || real.parent() == Some(git) => Some(without_logins),
        _ => None,
    }
}

/// True also for the folder of a submodule or a worktree below `.git`.
fn is_git_folder(folder: &Path) -> bool {
    let has = |name: &str| folder.join(name).exists();
    folder.ends_with(".git") || (has("HEAD") && (has("objects") || has("commondir")))
}

fn settings(real: &[u8]) -> Vec<u8> {
    let (mut kept, mut section, mut header) = (Vec::new(), String::new(), None);
    // A value goes on in the next line after a backslash.
    let real = String::from_utf8_lossy(real)
        .replace("\r\n", "\n")
        .replace("\\\n", "");
    for mut line in real.trim_start_matches('\u{feff}').lines().map(str::trim) {
        if line.starts_with('[') {
            let end = line
                .find("\"]")
                .filter(|_| is_quoted(line))
                .map(|at| at + 2);
            let end = end.or_else(|| line.find(']').map(|at| at + 1));
            let (own, rest) = line.split_at(end.unwrap_or(line.len()));
            section = word(own.trim_start_matches('['));
            (header, line) = (Some(own), rest.trim());
        }
        let key = word(line);
        let has = |names: &str, name: &str| names.split(' ').any(|known| known == name);
        let is_listed = |(own, keys): &(&str, &str)| *own == section && has(keys, &key);
        if !key.is_empty() && (has(SECTIONS, &section) || KEYS.iter().any(is_listed)) {
            kept.extend(header.take().map(|header| format!("{header}\n")));
            kept.push(format!("\t{}\n", without_comment(line)));
        }
    }
    without_logins(kept.concat().as_bytes())
}

/// True if a header has a name in quotes, as in `[remote "origin"]`.
fn is_quoted(line: &str) -> bool {
    line.split(']').next().is_some_and(|own| own.contains('"'))
}

/// The name of a section or a key at the beginning of a text.
fn word(text: &str) -> String {
    let signs = text
        .chars()
        .take_while(|sign| sign.is_ascii_alphanumeric() || *sign == '-');
    String::from_iter(signs).to_ascii_lowercase()
}

fn without_comment(line: &str) -> &str {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let end = line.find(|sign: char| {
        is_quoted ^= sign == '"' && !is_escaped;
        is_escaped = sign == '\\' && !is_escaped;
        !is_quoted && matches!(sign, '#' | ';')
    });
    line.split_at(end.unwrap_or(line.len())).0.trim_end()
}

/// Removes the login and the query of each address. SSH keeps the name of its user, which is no token.
fn without_logins(real: &[u8]) -> Vec<u8> {
    let (mut clean, mut rest) = (Vec::new(), real);
    while let Some(at) = memchr::memmem::find(rest, b"://") {
        let (before, after) = rest.split_at(at + 3);
        let ends = |byte: &u8| byte.is_ascii_whitespace() || *byte == b'"';
        let (address, later) = after.split_at(after.iter().position(ends).unwrap_or(after.len()));
        let login = address.iter().rposition(|byte| *byte == b'@');
        let (login, place) = address.split_at(login.map_or(0, |at| at + 1));
        // An `@` in the path ends no login, but people write a slash in a password without escaping it.
        let is_path = login.contains(&b'/') && !login.contains(&b':');
        let is_name = before.ends_with(b"ssh://") && !login.contains(&b':');
        let own = if is_path || is_name { address } else { place };
        clean.extend_from_slice(before);
        clean.extend(own.iter().take_while(|byte| **byte != b'?'));
        rest = later;
    }
    clean.extend_from_slice(rest);
    clean
}

#[cfg(test)]
mod tests {
    use super::settings;

    #[test]
    fn a_copy_has_the_repository_without_its_logins() {
        let real = "# url = canary\n[core]\n\tfilemode = true ; canary\n\tsshCommand = sshpass -p canary ssh\n\
                    [remote \"origin\"]\n\turl = https://ci:can\\\nary@git.invalid/a.git\n\tpushurl = ssh://git@git.invalid/a.git\n\
                    [remote \"b\"] url = https://canary@git.invalid/b?token=canary\n\
                    [http \"https://git.invalid/\"]\n\textraheader = AUTHORIZATION: basic canary\n\
                    [url \"https://canary@git.invalid/\"]\n\tinsteadOf = https://git.invalid/\n[user]\n\tname = \"A # B\"\n";
        assert_eq!(
            String::from_utf8(settings(real.as_bytes())).unwrap(),
            "[core]\n\tfilemode = true\n[remote \"origin\"]\n\turl = https://git.invalid/a.git\n\
             \tpushurl = ssh://git@git.invalid/a.git\n[remote \"b\"]\n\turl = https://git.invalid/b\n[user]\n\tname = \"A # B\"\n"
        );
    }
}
