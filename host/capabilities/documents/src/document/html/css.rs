//! Reads the rules of a page's own style sheets that strike text or number lists.

use regex::Regex;
use std::collections::BTreeMap;

pub(super) const LINE: &str = "text-decoration";
pub(super) const LIST: &str = "list-style";

pub(super) struct Element {
    pub(super) name: String,
    pub(super) attributes: BTreeMap<String, String>,
}

impl Element {
    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.attributes.get(key).map(String::as_str)
    }

    pub(super) fn has_class(&self, name: &str) -> bool {
        self.get("class")
            .is_some_and(|all| all.split_whitespace().any(|class| class == name))
    }

    pub(super) fn style(&self, property: &str) -> Option<String> {
        declared(self.get("style")?, property)
    }

    /// Whether it passes tests such as `td`, `.old` and `[lang=en]`. Those that are not understood pass.
    fn passes(&self, tests: &[String]) -> bool {
        tests.iter().all(|test| match test.split_at_checked(1) {
            Some((".", class)) => self.has_class(class),
            Some(("#", id)) => self.get("id") == Some(id),
            Some(("[", inner)) => match inner.trim_end_matches(']').split_once('=') {
                Some((key, value)) => {
                    key.ends_with(['~', '|', '^', '$', '*'])
                        || self.get(key) == Some(value.trim_matches(['"', '\'']))
                }
                None => self.get(inner.trim_end_matches(']')).is_some(),
            },
            Some((":" | "*", _)) => true,
            _ => test.eq_ignore_ascii_case(&self.name),
        })
    }
}

/// The tests for one element of a selector.
#[derive(Default)]
struct Step {
    tests: Vec<String>,
    is_child: bool,
}

pub(super) struct Rule {
    steps: Vec<Step>,
    property: &'static str,
    pub(super) value: String,
    /// Otherwise the selector has conditions that are not checked.
    pub(super) is_certain: bool,
    rank: (bool, usize),
}

/// The rules, with the strongest last.
#[derive(Default)]
pub(super) struct Rules(Vec<Rule>);

impl Rules {
    pub(super) fn of(page: &str) -> Option<Self> {
        let sheets = Regex::new(r"(?is)<!--.*?-->|<style[^>]*>(.*?)</style").ok()?;
        let unused =
            Regex::new(r"(?s)/\*.*?\*/|<!--|-->|<!\[CDATA\[|@media +print *\{([^{}]*\{[^{}]*\})*")
                .ok()?;
        let words = Regex::new(
            r"\[[^\]]*\]|:+[-a-zA-Z]+(\([^)]*\))?|\s*[>+~]\s*|\s+|[.#]?(\\.|[^\s.#:\[>+~])+",
        )
        .ok()?;
        let mut rules = Vec::new();
        for sheet in sheets.captures_iter(page).filter_map(|found| found.get(1)) {
            for (head, block) in unused
                .replace_all(sheet.as_str(), "")
                .split('}')
                .filter_map(|rule| rule.rsplit_once('{'))
            {
                for property in [LINE, LIST, "content"] {
                    let Some(value) = declared(block, property)
                        .filter(|value| property != "content" || value.contains("counter"))
                    else {
                        continue;
                    };
                    let selectors = head.rsplit(['{', ';']).next()?.split(',');
                    let at_rest = selectors.filter(|selector| {
                        ![":hover", ":focus", ":active", ":visited"]
                            .iter()
                            .any(|state| selector.contains(state))
                    });
                    rules.extend(at_rest.filter_map(|selector| {
                        Rule::new(
                            words
                                .find_iter(selector.trim())
                                .map(|word| word.as_str().trim()),
                            property,
                            &value,
                        )
                    }));
                }
            }
        }
        rules.sort_by_key(|rule| rule.rank);
        Some(Self(rules))
    }

    /// The rules for the last element of a path, the strongest first.
    pub(super) fn matching(&self, path: &[Element], property: &str) -> impl Iterator<Item = &Rule> {
        self.0
            .iter()
            .rev()
            .filter(move |rule| rule.property == property && fits(&rule.steps, path) == Some(true))
    }

    pub(super) fn value(&self, path: &[Element], property: &str) -> Option<String> {
        let rule = self.matching(path, property).find(|rule| rule.is_certain);
        let own = path
            .last()?
            .style(property)
            .filter(|_| !rule.is_some_and(|rule| rule.rank.0));
        own.or_else(|| Some(rule?.value.clone()))
    }
}

impl Rule {
    fn new<'a>(
        words: impl Iterator<Item = &'a str>,
        property: &'static str,
        value: &str,
    ) -> Option<Self> {
        let (mut steps, mut is_certain, mut weight) = (vec![Step::default()], true, 0);
        for word in words {
            match word {
                "" | ">" => steps.push(Step {
                    tests: Vec::new(),
                    is_child: word == ">",
                }),
                "+" | "~" => {
                    steps.last_mut()?.tests.clear();
                    is_certain = false;
                }
                _ => {
                    is_certain &= !(word.starts_with(':')
                        || (word.starts_with('[') && word.contains(['~', '|', '^', '$', '*'])));
                    weight += match word.chars().next()? {
                        '#' => 10_000,
                        '.' | '[' => 100,
                        '*' => 0,
                        _ => 1,
                    };
                    steps.last_mut()?.tests.push(word.replace('\\', ""));
                }
            }
        }
        (!steps.last()?.tests.is_empty()).then(|| Self {
            steps,
            property,
            value: value.to_owned(),
            is_certain,
            rank: (value.contains("!important"), weight),
        })
    }
}

/// `None` means that no shorter path fits either, which keeps the search short.
fn fits(steps: &[Step], path: &[Element]) -> Option<bool> {
    let ((step, earlier), (element, mut outer)) = (steps.split_last()?, path.split_last()?);
    let passes = element.passes(&step.tests);
    if !passes || earlier.is_empty() {
        return Some(passes);
    }
    while !fits(earlier, outer)? {
        if step.is_child {
            return Some(false);
        }
        outer = outer.split_last()?.1;
    }
    Some(true)
}

fn declared(block: &str, property: &str) -> Option<String> {
    block.rsplit(';').find_map(|declaration| {
        let (name, value) = declaration.split_once(':')?;
        matches!(
            name.trim().to_ascii_lowercase().strip_prefix(property)?,
            "" | "-line" | "-type"
        )
        .then(|| value.trim().to_ascii_lowercase())
    })
}
