//! How each language imports the interface of a capability.

use crate::language::Language;
use std::collections::BTreeSet;
use wit_bindgen_rust::to_rust_ident;

/// An interface of a capability, such as `local:words/api`.
#[derive(Debug, Clone, Copy)]
pub struct InterfaceName<'a> {
    /// `local`.
    pub namespace: &'a str,
    /// `words`.
    pub package: &'a str,
    /// `api`.
    pub interface: &'a str,
}

/// The names that WIT allows, and that a language cannot declare.
const fn reserved(language: Language) -> &'static str {
    match language {
        Language::Python => {
            "and as assert async await break class continue def del elif else except finally for from global if \
             import in is lambda nonlocal not or pass raise return try while with yield"
        }
        Language::JavaScript | Language::TypeScript => {
            "arguments await break case catch class const continue debugger default delete do else enum eval export \
             extends false finally for function if implements import in instanceof interface let new null package \
             private protected public return static super switch this throw true try typeof var void while with yield"
        }
        Language::Go => {
            "break case chan const continue default defer else fallthrough for func go goto if import init interface \
             main map package range return select struct switch type var"
        }
        Language::Zig => {
            "addrspace align allowzero and anyframe anytype asm bool break callconv catch comptime const continue \
             defer else enum errdefer error export extern false fn for if inline linksection noalias noinline \
             nosuspend null opaque or orelse packed pub resume return struct suspend switch test threadlocal true try \
             type undefined union unreachable var void volatile while"
        }
        Language::Rust | Language::C | Language::Cpp => "",
    }
}

/// The imports of one source file. No two of them declare the same name.
#[derive(Debug)]
pub struct ImportLines {
    language: Language,
    declared: BTreeSet<String>,
}

impl ImportLines {
    /// Starts a file in this language.
    #[must_use]
    pub const fn new(language: Language) -> Self {
        Self {
            language,
            declared: BTreeSet::new(),
        }
    }

    /// The line that makes an interface usable. `functions` are the names in WIT, such as `[method]cart.add`.
    pub fn line(&mut self, name: InterfaceName<'_>, functions: &[String]) -> String {
        let InterfaceName {
            namespace,
            package,
            interface,
        } = name;
        let parts = [namespace, package, interface].map(|part| self.identifier(part));
        let [first, second, last] = &parts;
        match self.language {
            Language::Rust => format!("use bindings::{first}::{second}::{};", self.item(last)),
            Language::Python => format!(
                "from capabilities.{first}.{second} import {}",
                self.item(last)
            ),
            Language::JavaScript | Language::TypeScript => {
                let mut seen = BTreeSet::new();
                let exports = functions.iter().map(|name| javascript_export(name));
                let exports = exports.filter(|name| seen.insert(name.clone()));
                let items = Vec::from_iter(exports.map(|name| self.item(&name))).join(", ");
                format!("import {{ {items} }} from 'manes/wit/{namespace}/{package}/{interface}';")
            }
            Language::Go => {
                let alias = self.alias(last).map(|name| name + " ").unwrap_or_default();
                format!("import {alias}\"manes/wit/{namespace}/{package}/{last}\"")
            }
            Language::C | Language::Cpp => "#include <wit.h>".to_owned(),
            Language::Zig => {
                let name = package.replace('-', "_");
                let name = self.alias(&name).unwrap_or(name);
                format!("const {name} = @import(\"wit\").{};", parts.join("."))
            }
        }
    }

    /// A name of WIT as the bindings of the language spell it.
    fn identifier(&self, name: &str) -> String {
        let name = match self.language {
            Language::Rust => to_rust_ident(name),
            Language::Go => name.replace('-', ""),
            _ => name.replace('-', "_"),
        };
        match (self.is_reserved(&name), self.language) {
            (false, _) => name,
            (true, Language::Zig) => format!("@\"{name}\""),
            (true, _) => name + "_",
        }
    }

    fn is_reserved(&self, name: &str) -> bool {
        reserved(self.language).split(' ').any(|word| word == name)
    }

    /// Declares a name. If that is not possible, returns the one that takes its place.
    fn alias(&mut self, name: &str) -> Option<String> {
        let mut free = name.to_owned();
        while self.is_reserved(&free) || !self.declared.insert(free.clone()) {
            free.push('_');
        }
        (free != name).then_some(free)
    }

    fn item(&mut self, name: &str) -> String {
        let alias = self.alias(name);
        alias.map_or_else(|| name.to_owned(), |alias| format!("{name} as {alias}"))
    }
}

/// `word-count` as `wordCount`, and `[method]cart.add` as its class `Cart`.
fn javascript_export(function: &str) -> String {
    let name = match function.split([']', '.']).nth(1) {
        Some(resource) => format!("-{resource}"),
        None => function.to_owned(),
    };
    let name = name.to_lowercase();
    let mut words = name.split('-');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| {
        let mut letters = word.chars();
        let initial = letters.next().map(|letter| letter.to_ascii_uppercase());
        name + &initial.into_iter().chain(letters).collect::<String>()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(interface: &str) -> InterfaceName<'_> {
        InterfaceName {
            namespace: "local",
            package: "word-count",
            interface,
        }
    }

    #[test]
    fn names_follow_the_rules_of_the_language() {
        for (language, interface, expected) in [
            (
                Language::Python,
                "api",
                "from capabilities.local.word_count import api",
            ),
            (
                Language::Python,
                "global",
                "from capabilities.local.word_count import global_",
            ),
            (
                Language::Rust,
                "match",
                "use bindings::local::word_count::match_;",
            ),
            (
                Language::Go,
                "by-line",
                "import \"manes/wit/local/word-count/byline\"",
            ),
            (
                Language::Go,
                "select",
                "import \"manes/wit/local/word-count/select_\"",
            ),
            (
                Language::Zig,
                "test",
                "const word_count = @import(\"wit\").local.word_count.@\"test\";",
            ),
        ] {
            assert_eq!(
                ImportLines::new(language).line(name(interface), &[]),
                expected
            );
        }
    }

    #[test]
    fn javascript_imports_classes_and_declares_each_name_once() {
        let functions = [
            "[constructor]word-list",
            "[method]word-list.add",
            "count-URL",
            "delete",
        ]
        .map(String::from);
        let mut lines = ImportLines::new(Language::TypeScript);
        assert_eq!(
            lines.line(name("api"), &functions),
            "import { WordList, countUrl, delete as delete_ } from 'manes/wit/local/word-count/api';"
        );
        assert_eq!(
            lines.line(name("more"), &functions[2..3]),
            "import { countUrl as countUrl_ } from 'manes/wit/local/word-count/more';"
        );
    }
}
