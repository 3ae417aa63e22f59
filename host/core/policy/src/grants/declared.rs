//! What the schemas of tools declare about the arguments that rules and approvers read.
//!
//! A host collects these facts when it deploys an agent. They are a part of the recorded grants, so a replay decides alike
//! after a server has changed its schemas.

use super::conditions::{Conditions, Form, list_place, plain_file};
use super::decision::Decision;
use super::evidence::Evidence;
use super::outline::{self, Catalog};
use super::set::Grants;
use super::target::Target;
use crate::classifier::CallFacts;
use crate::function::unversioned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Approvers see the defaults up to this depth, because a schema may refer to itself.
const SHOWN_DEPTH: usize = 3;

/// The arguments that mean more than a call says, by `SERVER/TOOL` or `INTERFACE#FUNCTION`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declared(BTreeMap<String, Vec<Field>>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Field {
    path: Vec<String>,
    form: Form,
    /// As JSON texts, which a record keeps unchanged. The alternatives of a schema can have different ones.
    defaults: BTreeSet<String>,
    /// True if the tool uses a default only when the call contains the object or the list around it.
    needs_outer: bool,
}

/// A rule or a budget that reads the arguments of calls.
pub(super) struct Reader {
    pub(super) target: Target,
    /// Each path, and whether it is read as a number.
    pub(super) paths: Vec<(Vec<String>, bool)>,
    pub(super) asks: bool,
}

impl Declared {
    /// True if each argument means what it says.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn of(&self, facts: &CallFacts) -> &[Field] {
        let fields = match facts {
            _ if self.is_empty() => None,
            CallFacts::Tool { name, .. } => self.0.get(name),
            CallFacts::Capability {
                interface,
                function,
                ..
            } => self
                .0
                .get(&format!("{}#{function}", unversioned(interface))),
            _ => None,
        };
        fields.map_or(&[], Vec::as_slice)
    }

    /// True if a rule checks the file that this call names.
    #[must_use]
    pub fn checks_file(&self, facts: &CallFacts) -> bool {
        self.of(facts)
            .iter()
            .any(|field| field.form.place().is_some())
    }

    pub(super) fn form(&self, facts: &CallFacts, path: &[String]) -> Form {
        let field = self.of(facts).iter().find(|field| field.path == path);
        field.map_or(Form::Plain, |field| field.form.clone())
    }

    /// The arguments that a tool will use, for a person. They still fit its schema.
    #[must_use]
    pub fn shown(&self, facts: &CallFacts, arguments: &Json) -> Json {
        let mut shown = self.with_plain_files(facts, arguments);
        for field in self.of(facts) {
            if field.defaults.len() == 1 {
                fill(&mut shown, &field.path, &field.default(), [false; 2]);
            }
        }
        shown
    }

    pub(super) fn with_plain_files(&self, facts: &CallFacts, arguments: &Json) -> Json {
        let mut plain = arguments.clone();
        for field in self.of(facts) {
            if let Some(place) = field.form.place()
                && let Some(file) = field.path.first().and_then(|name| plain.get_mut(name))
                && let Some(usual) = file.as_str().and_then(|path| plain_file(place, path))
            {
                *file = usual.into();
            }
        }
        plain
    }

    /// The arguments with every default that the tool may use.
    pub(super) fn with_defaults(&self, facts: &CallFacts, arguments: &Json) -> Json {
        let mut filled = arguments.clone();
        for field in self.of(facts).iter().filter(|one| !one.defaults.is_empty()) {
            let in_doubt = [true, !field.needs_outer];
            fill(&mut filled, &field.path, &field.default(), in_doubt);
        }
        filled
    }
}

impl Field {
    /// `None` if the schema adds nothing to the argument.
    fn new(schema: &Json, path: &[String], is_number: bool, place: Option<&str>) -> Option<Self> {
        let parts = outline::at(schema, path);
        // An empty default says that nothing is given.
        let is_empty =
            |value: &Json| [json!(null), json!(""), json!([]), json!({})].contains(value);
        let defaults = parts.iter().filter_map(|part| part.get("default"));
        let defaults = defaults.filter(|value| !is_empty(value));
        let form = if let Some(place) = place {
            Form::file(place)
        } else if is_number && parts.iter().copied().any(outline::takes_decimal_text) {
            Form::Decimal
        } else {
            Form::Plain
        };
        let field = Self {
            path: path.to_vec(),
            form,
            defaults: defaults.map(Json::to_string).collect(),
            needs_outer: (1..path.len()).any(|length| {
                let outer = outline::at(schema, path.get(..length).unwrap_or_default());
                let is_optional = |part: &Json| {
                    part.get("default") == Some(&Json::Null) || part.get("items").is_some()
                };
                outer.into_iter().any(is_optional)
            }),
        };
        (field.form != Form::Plain || !field.defaults.is_empty()).then_some(field)
    }

    /// Several defaults are a list, of which a condition checks each item.
    fn default(&self) -> Json {
        let read = |text: &String| serde_json::from_str(text).unwrap_or_default();
        match self.defaults.first() {
            Some(only) if self.defaults.len() == 1 => read(only),
            _ => self.defaults.iter().map(read).collect(),
        }
    }
}

/// Sets a missing argument. Some tools also set one that is null, or whose object is missing.
fn fill(value: &mut Json, path: &[String], default: &Json, in_doubt: [bool; 2]) {
    let [sets_null, adds_outer] = in_doubt;
    match (value, path.split_first()) {
        (Json::Array(items), Some((name, rest))) if let Some(place) = list_place(name) => {
            if let Some(item) = items.get_mut(place) {
                fill(item, rest, default, in_doubt);
            }
        }
        (Json::Array(items), _) => items
            .iter_mut()
            .for_each(|item| fill(item, path, default, in_doubt)),
        (Json::Object(fields), Some((name, rest))) => {
            let is_missing = fields
                .get(name)
                .is_none_or(|given| sets_null && given.is_null());
            if is_missing && rest.is_empty() {
                fields.insert(name.clone(), default.clone());
                return;
            }
            if is_missing && adds_outer {
                fields.insert(name.clone(), json!({}));
            }
            if let Some(inner) = fields.get_mut(name) {
                fill(inner, rest, default, in_doubt);
            }
        }
        _ => {}
    }
}

/// The paths of all arguments that an approver sees.
fn shown_paths(schema: &Json) -> Vec<Vec<String>> {
    let (mut all, mut open) = (Vec::new(), vec![(Vec::new(), outline::at(schema, &[]))]);
    while let Some((outer, parts)) = open.pop() {
        let names = outline::fields(&parts).into_iter().map(|(name, _)| name);
        for name in BTreeSet::from_iter(names) {
            let path = [outer.clone(), vec![name.to_owned()]].concat();
            if path.len() < SHOWN_DEPTH {
                open.push((path.clone(), outline::field(schema, &parts, name)));
            }
            all.push(path);
        }
    }
    all
}

fn fields(schema: &Json, readers: &[&Reader], place: Option<&str>) -> Vec<Field> {
    let mut paths: BTreeMap<Vec<String>, bool> = BTreeMap::new();
    for (path, is_number) in readers.iter().flat_map(|reader| &reader.paths) {
        // The default of an object contains its fields.
        for length in 1..path.len() {
            let outer = path.iter().take(length).cloned().collect();
            paths.entry(outer).or_default();
        }
        *paths.entry(path.clone()).or_default() |= is_number;
    }
    if readers.iter().any(|reader| reader.asks) {
        for path in shown_paths(schema) {
            paths.entry(path).or_default();
        }
    }
    let field = |(path, is_number): (&Vec<String>, &bool)| {
        Field::new(
            schema,
            path,
            *is_number,
            place.filter(|_| path == &["path"]),
        )
    };
    paths.iter().filter_map(field).collect()
}

impl Grants {
    /// These grants with what the schemas in `catalog` declare about the arguments that they read. `place_of` knows the servers that are workspaces.
    #[must_use]
    pub fn with_declared<'a>(
        mut self,
        catalog: &Catalog,
        place_of: impl Fn(&str) -> Option<&'a str>,
    ) -> Self {
        self.add_routes(catalog);
        self.declared = Declared::default();
        let readers = self.readers();
        if readers.is_empty() {
            return self;
        }
        let granted = self.targets();
        for (server, functions) in catalog {
            for (name, schema) in functions.iter() {
                let one = Target::in_catalog(server, name);
                let covers = |reader: &&Reader| reader.target.part_of(&one).is_some();
                let covering = Vec::from_iter(readers.iter().filter(covers));
                if covering.is_empty() || granted.iter().all(|own| one.part_of(own).is_none()) {
                    continue;
                }
                let fields = fields(schema, &covering, place_of(server));
                let entry = (!fields.is_empty()).then(|| (one.to_string(), fields));
                self.declared.0.extend(entry);
            }
        }
        self
    }

    /// Decides about a call as it is written, and again with the defaults of its tool. So a default never lifts a rule.
    pub(super) fn decide_declared(&self, facts: &CallFacts, evidence: &Evidence) -> Decision {
        let mut grants = Cow::Borrowed(self);
        let fields = self.declared.of(facts);
        for field in fields.iter().filter(|field| field.form != Form::Plain) {
            let read_as =
                |conditions: &mut Conditions| conditions.read_as(&field.path, &field.form);
            grants.to_mut().change_conditions(&read_as);
        }
        let written = grants.decide_written(facts, evidence);
        let CallFacts::Tool { name, arguments } = facts else {
            return written;
        };
        if !written.is_allowed() || fields.iter().all(|field| field.defaults.is_empty()) {
            return written;
        }
        let filled = CallFacts::Tool {
            name: name.clone(),
            arguments: self.declared.with_defaults(facts, arguments),
        };
        match grants.decide_written(&filled, evidence) {
            Decision::Deny { rule, action, .. } => Decision::Deny {
                rule,
                action: format!("{action}; the tool uses its default for a missing argument"),
                allow_with: None,
            },
            same if same.approvers() == written.approvers() => written,
            asked if written.approvers().is_none() => asked,
            asked => written.and(asked),
        }
    }
}
