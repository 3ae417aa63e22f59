//! Compares the names in rules with the tools, functions and arguments that exist.

use super::{Line, Problem, ProblemKind};
use crate::did_you_mean::nearest;
use crate::function::unversioned;
use crate::grants::conditions::{Conditions, EVENT};
use crate::grants::once::Once;
use crate::grants::outline::{Catalog, at, field, fields, is_place, parts, takes_decimal_text};
use crate::grants::restriction::{RESTRICT, Restriction};
use crate::grants::set::Grants;
use crate::grants::target::Target;
use crate::wildcard::matches_text;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The most names that a correction lists.
const LISTED_MAX: usize = 12;

static REQUEST: LazyLock<Json> = LazyLock::new(
    || json!({ "properties": { "url": {}, "host": {}, "path": {}, "segment": {}, "query": {}, "body": {} } }),
);
static ENTRY: LazyLock<Json> = LazyLock::new(
    || json!({ "properties": { "access": { "enum": ["read", "write"] }, "segment": {}, "value": {} } }),
);

/// A wrong name, with its correction.
pub(super) struct Slip {
    pub(super) fault: String,
    pub(super) correction: String,
    /// True if the correction only lists what is possible.
    is_vague: bool,
}

impl Slip {
    const fn new(fault: String, correction: String) -> Self {
        Self {
            fault,
            correction,
            is_vague: false,
        }
    }

    /// The slip for a name that is not among the `known` ones.
    fn among(fault: String, wrong: &str, known: BTreeSet<&str>) -> Self {
        if let Some(name) = nearest(wrong, known.iter().copied()) {
            return Self::new(fault, format!("did you mean {name}?"));
        }
        if known.is_empty() {
            return Self::new(fault, "remove it".to_owned());
        }
        let more = if known.len() > LISTED_MAX {
            ", …"
        } else {
            ""
        };
        let listed = Vec::from_iter(known.into_iter().take(LISTED_MAX)).join(", ");
        Self {
            fault,
            correction: format!("there are: {listed}{more}"),
            is_vague: true,
        }
    }
}

pub(super) fn check(
    lines: &[Line],
    restrictions: &[Restriction],
    catalog: &Catalog,
) -> Vec<Problem> {
    let of_grants = lines.iter().filter_map(|line| {
        let slip = match line.target {
            Target::Request(_) if reads_body(&line.conditions) => Slip::new(
                "cannot see the body of a request".to_owned(),
                format!(
                    "move the condition to {RESTRICT} = [\"{} only if …\"]",
                    line.target
                ),
            ),
            _ => check_rule(&line.target, &line.conditions, line.once.as_ref(), catalog).err()?,
        };
        Some(line.problem(ProblemKind::Misleading, slip.fault, slip.correction))
    });
    let of_restrictions = restrictions.iter().filter_map(|restriction| {
        let conditions = restriction
            .conditions()
            .fold(Conditions::default(), Conditions::and);
        let (
            kind,
            Slip {
                fault, correction, ..
            },
        ) = match check_rule(
            &restriction.target,
            &conditions,
            restriction.once(),
            catalog,
        ) {
            Err(slip) => (ProblemKind::Misleading, slip),
            Ok(()) if let Some((fault, correction)) = restriction.when.foreign_pattern() => {
                (ProblemKind::Void, Slip::new(fault, correction))
            }
            Ok(()) => (
                ProblemKind::Misleading,
                bystander(restriction, &conditions, lines, restrictions, catalog)?,
            ),
        };
        Some(Problem {
            kind,
            key: RESTRICT,
            rule: restriction.to_string(),
            fault,
            correction,
        })
    });
    of_grants.chain(of_restrictions).collect()
}

fn reads_body(conditions: &Conditions) -> bool {
    let mut paths = conditions.paths().chain(conditions.right_paths());
    paths.any(|path| path.first().is_some_and(|name| name == "body"))
}

impl Grants {
    /// The restrictions on requests with an optional field that none of the covered operations has. They would never apply.
    #[must_use]
    pub fn misspelt_fields(&self, catalog: &Catalog) -> Vec<Problem> {
        let problem = |line: &Restriction| {
            let restricted = line.request()?;
            if self.http.iter().any(|own| own.is_near(restricted)) {
                return None;
            }
            let schemas = self.covered_schemas(line, catalog);
            let optional = line.conditions().flat_map(|all| all.paths_where(true));
            let mut in_body =
                optional.filter(|path| path.first().is_some_and(|name| name == "body"));
            let slip = in_body.find_map(|path| {
                let check =
                    |schema: &&Json| check_argument(schema, path, &Conditions::default()).err();
                schemas
                    .iter()
                    .map(check)
                    .collect::<Option<Vec<Slip>>>()?
                    .pop()
            })?;
            Some(Problem {
                kind: ProblemKind::Misleading,
                key: RESTRICT,
                rule: line.to_string(),
                fault: slip.fault,
                correction: slip.correction,
            })
        };
        self.restrictions().filter_map(problem).collect()
    }
}

/// A granted tool that the wildcard of a restriction covers, and that lacks one of its arguments.
fn bystander(
    restriction: &Restriction,
    conditions: &Conditions,
    lines: &[Line],
    all: &[Restriction],
    catalog: &Catalog,
) -> Option<Slip> {
    let (server, _) = place(&restriction.target)?;
    catalog.get(server)?.keys().find_map(|name| {
        let one = Target::in_catalog(server, name);
        let is_reached = restriction.target.restricts_all(&one)
            && lines.iter().any(|line| one.part_of(&line.target).is_some())
            && !all
                .iter()
                .any(|other| other.is_total() && other.target.restricts_all(&one));
        let mut needed = conditions
            .paths_where(false)
            .chain(restriction.once().into_iter().flat_map(Once::paths));
        let missing = needed
            .find(|path| is_reached && lacks_argument(&one, path, catalog))?
            .join(".");
        Some(Slip::new(
            format!("also stops {one}, which takes no {missing}"),
            format!("name the calls that it is meant for, or write `{missing}?` in a condition"),
        ))
    })
}

/// True if the schema of a target is known, and lacks this argument.
pub(super) fn lacks_argument(target: &Target, path: &[String], catalog: &Catalog) -> bool {
    let schema = place(target).and_then(|(server, name)| catalog.get(server)?.get(name));
    schema.is_some_and(|schema| check_argument(schema, path, &Conditions::default()).is_err())
}

fn check_rule(
    target: &Target,
    conditions: &Conditions,
    once: Option<&Once>,
    catalog: &Catalog,
) -> Result<(), Slip> {
    if let Some((fault, correction)) = conditions.odd_value() {
        return Err(Slip::new(fault, correction));
    }
    let schemas = match target {
        Target::Request(_) => vec![&*REQUEST],
        Target::Memory(_) => vec![&*ENTRY],
        _ => schemas(target, catalog)?,
    };
    check_words(conditions, &schemas)?;
    for source in conditions.source_tools() {
        self::schemas(&Target::Tool(source.to_owned()), catalog)?;
    }
    // Behind a wildcard, one tool with the argument is enough.
    let check_path = |path: &[String]| {
        let slips = schemas
            .iter()
            .map(|schema| check_argument(schema, path, conditions).err());
        slips
            .collect::<Option<Vec<Slip>>>()
            .and_then(|slips| slips.into_iter().min_by_key(|slip| slip.is_vague))
            .map_or(Ok(()), Err)
    };
    conditions
        .paths()
        .chain(conditions.right_paths())
        .try_for_each(check_path)?;
    once.into_iter().flat_map(Once::paths).try_for_each(|path| {
        check_path(path).map_err(|slip| {
            let period = match path.join(".").as_str() {
                "user" => "user per month".to_owned(),
                period @ ("flow" | "hour" | "day" | "month") => period.to_owned(),
                _ => return slip,
            };
            Slip { correction: format!("`once per` takes an argument, so count calls with budget = [\"1 call of {target} per {period}\"]"), ..slip }
        })
    })
}

/// Refuses a word that looks like the path of an argument, unless a schema lists it as a value.
fn check_words(conditions: &Conditions, schemas: &[&Json]) -> Result<(), Slip> {
    if let Some(path) = conditions.right_paths().find(|path| {
        let is_argument =
            |schema: &&Json| !at(schema, path.get(..1).unwrap_or_default()).is_empty();
        path.first().is_some_and(|name| name == EVENT) && !schemas.iter().any(is_argument)
    }) {
        let path = path.join(".");
        let fault =
            format!("compares with ${path}, but a rule sees only the arguments of its call");
        return Err(Slip::new(fault, format!("write `from {path}`")));
    }
    let is_name = |first: &str, left: &[String], word: &str| {
        let is_listed = |schema: &&Json| {
            let lists = at(schema, left)
                .into_iter()
                .filter_map(|part| part.get("enum")?.as_array());
            lists.flatten().any(|value| value == word)
        };
        let has_it = |schema: &&Json| !at(schema, &[first.to_owned()]).is_empty();
        (schemas.iter().any(has_it) || conditions.argument_names().any(|name| name == first))
            && !schemas.iter().any(is_listed)
    };
    conditions
        .unmarked_path(is_name)
        .map_or(Ok(()), |(fault, correction)| {
            Err(Slip::new(fault, correction))
        })
}

/// The server or interface of a target, and its name there.
pub(super) fn place(target: &Target) -> Option<(&str, &str)> {
    match target {
        Target::Tool(name) => name.split_once('/'),
        Target::Function { interface, name } => Some((unversioned(interface), name)),
        _ => None,
    }
}

/// The schemas of all that a target names. Empty if its server is not known.
pub(super) fn schemas<'a>(target: &Target, catalog: &'a Catalog) -> Result<Vec<&'a Json>, Slip> {
    let Some((server, name, known)) =
        place(target).and_then(|(server, name)| Some((server, name, catalog.get(server)?)))
    else {
        return Ok(Vec::new());
    };
    let found: Vec<&Json> = known
        .iter()
        .filter(|(own, _)| matches_text(name, own))
        .map(|(_, schema)| schema)
        .collect();
    if found.is_empty() && name != "*" {
        let fault = format!("names {name}, which {server} does not offer");
        return Err(Slip::among(
            fault,
            name,
            known.keys().map(String::as_str).collect(),
        ));
    }
    Ok(found)
}

pub(super) fn check_argument(
    root: &Json,
    path: &[String],
    conditions: &Conditions,
) -> Result<(), Slip> {
    let here = find(root, path, "argument")?;
    check_values(here, path, conditions, false)
}

/// The fault and its correction, if the answers that `root` describes lack a path, or cannot have the values that the conditions of a
/// step compare it with.
#[must_use]
pub fn answer_slip(
    root: &Json,
    path: &[String],
    conditions: &Conditions,
) -> Option<(String, String)> {
    let slip =
        find(root, path, "field").and_then(|here| check_values(here, path, conditions, true));
    slip.err().map(|slip| (slip.fault, slip.correction))
}

/// The schemas at a path. Empty if nothing is known about it.
fn find<'a>(root: &'a Json, path: &[String], noun: &str) -> Result<Vec<&'a Json>, Slip> {
    let name = path.join(".");
    let mut here = parts(root, [root]);
    for step in path {
        if is_place(&here, step) {
            continue;
        }
        let fields = fields(&here);
        let is_open = |part: &&Json| {
            part.get("patternProperties")
                .or(part.get("additionalProperties"))
                .is_some_and(|further| further != false)
        };
        if !fields.iter().any(|(field, _)| field == step) {
            let is_closed = here
                .iter()
                .any(|part| part.get("additionalProperties").is_some());
            if (fields.is_empty() && !is_closed) || here.iter().any(is_open) {
                return Ok(Vec::new());
            }
            let contains_it = |schema| {
                self::fields(&parts(root, [schema]))
                    .iter()
                    .any(|(field, _)| field == step)
            };
            let fault = format!("names the {noun} {name}, which does not exist");
            return Err(
                match fields.iter().find(|(_, schema)| contains_it(*schema)) {
                    Some((outer, _)) => Slip::new(fault, format!("write {outer}.{step}")),
                    None => Slip::among(
                        fault,
                        step,
                        fields.iter().map(|(field, _)| *field).collect(),
                    ),
                },
            );
        }
        here = field(root, &here, step);
    }
    Ok(here)
}

/// With `is_exact`, a text is never a number or a flag.
fn check_values(
    mut here: Vec<&Json>,
    path: &[String],
    conditions: &Conditions,
    is_exact: bool,
) -> Result<(), Slip> {
    let name = path.join(".");
    here.retain(|part| {
        part.get("enum")
            .or(part.get("type"))
            .is_some_and(|kind| kind != "null" && kind != "array")
    });
    let has_type = |kinds: &[&str]| {
        !here.is_empty()
            && here.iter().all(|part| {
                part.get("type")
                    .and_then(Json::as_str)
                    .is_some_and(|kind| kinds.contains(&kind))
            })
    };
    for (kinds, example, form) in [
        (&["boolean"][..], json!(true), "true or false"),
        (&["number", "integer"], json!(0), "a plain number"),
        (&["string"], json!(""), "a text in quotes"),
        (&["object"], json!({}), "the path of one of its fields"),
    ] {
        if let Some(value) = conditions
            .mistyped_value(path, &example, is_exact)
            .filter(|_| has_type(kinds) && (is_exact || !example.is_object()))
        {
            return Err(Slip::new(
                format!("names the value {value}, which {name} cannot have"),
                format!("write {form}"),
            ));
        }
    }
    if conditions.limit(path)
        && ((has_type(&["string"]) && (is_exact || !here.iter().copied().any(takes_decimal_text)))
            || has_type(&["boolean", "object"]))
    {
        let kind = if has_type(&["string"]) {
            "a text"
        } else {
            "none"
        };
        return Err(Slip::new(
            format!("compares {name} with a number, but it is {kind}"),
            "list its values with `in`".to_owned(),
        ));
    }
    let lists: Option<Vec<_>> = here
        .iter()
        .map(|part| part.get("enum")?.as_array())
        .collect();
    let possible: Vec<&Json> = lists.into_iter().flatten().flatten().collect();
    match conditions.impossible_value(path, &possible) {
        Some(value) if possible.iter().any(|value| value.is_string()) => Err(Slip::among(
            format!("names the value {value}, which {name} cannot have"),
            value,
            possible.iter().filter_map(|value| value.as_str()).collect(),
        )),
        _ => Ok(()),
    }
}
