//! Finds grants of folders and variables that the language of a component cannot use.

use crate::sources::targets;
use anyhow::{Result, bail};
use manes_engine::deploy::{VARIABLE_SETTINGS, revealed};
use manes_manifest::Manifest;

/// Refuses such a grant, because the code would take a file or a variable for missing, and go on with its default.
///
/// # Errors
/// A component has such a grant.
pub fn check(manifest: &Manifest) -> Result<()> {
    for target in targets(manifest) {
        let name = &target.name;
        let language = target.language().filter(|language| !language.has_files());
        let (Some(language), Some(grants)) = (language, manifest.grants(name)) else {
            continue;
        };
        if target.is_native || manifest.sandboxed_mcp.contains_key(name) {
            continue;
        }
        let title = language.title();
        if !grants.directories.is_empty() {
            bail!(
                "`directories` of {name} has no effect, because components in {title} see no files; remove it, and read the files through a tool"
            );
        }
        // The names in `reveal` are settings too.
        let real = manifest.settings_of(name).map(revealed).unwrap_or_default();
        // The variable of a granted secret has become a setting with its placeholder.
        let mut settings = manifest.settings_of(name).into_iter().flatten();
        let has_variables = grants.env.iter().any(|name| !real.contains_key(name))
            || settings.any(|(key, _)| key.starts_with(VARIABLE_SETTINGS));
        // The host hands the variables to an existing program itself.
        if has_variables && target.function.is_none() {
            bail!(
                "`env` of {name} has no effect, because components in {title} see no variables; remove it, and write the values into `config`"
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_is_refused_only_where_the_code_cannot_see_it() {
        let folder = tempfile::tempdir().unwrap();
        let files = "directories = [{ host = '.', guest = '/data', access = 'read' }]";
        for (source, grant, refused) in [
            ("a.go", "env = ['LIMIT']", Some("`env` of a")),
            (
                "a.go",
                "env = ['T']\nsecrets = ['t']\n[secret.t]\nenv = 'T'\nto = ['https://a.test/']",
                Some("`env` of a"),
            ),
            ("a.c", files, Some("`directories` of a")),
            ("a.ts", files, Some("`directories` of a")),
            ("a.js", "function = 'answer'\nenv = ['LIMIT']", None),
            ("a.py", "env = ['LIMIT']", None),
            ("a.py", files, None),
            ("a.zig", "", None),
        ] {
            let text = format!("[agent.a]\nsource = '{source}'\nsubscribe = ['t']\n{grant}");
            let manifest = Manifest::parse(&text, folder.path()).unwrap();
            let refusal = check(&manifest).err().map(|error| error.to_string());
            assert_eq!(refusal.is_some(), refused.is_some(), "{source} {grant}");
            assert!(refusal.is_none_or(|text| text.starts_with(refused.unwrap())));
        }
    }
}
