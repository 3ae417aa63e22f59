//! What is known about the answers of a workflow's steps, as JSON schemas, and the paths and arguments that do not fit them.

use crate::Manifest;
use manes_policy::grants::{Catalog, Conditions, PEOPLE, answer_slip, input_slip, list_place};
use manes_workflow::{AnswerShape, Names, SimpleShape, Step, Take, Target, Test, Workflow};
use serde_json::{Map, Value as Json, json};

/// A fault and its correction.
type Finding = (String, String);

pub(super) struct Shapes<'a> {
    workflow: &'a Workflow,
    /// The answer of each part of a step, and that of the whole step.
    parts: Vec<Json>,
    answers: Vec<Json>,
    /// An object with the answers under the names of their steps.
    named: Json,
}

fn unknown() -> Json {
    json!({ "additionalProperties": true })
}

fn object(fields: Map<String, Json>) -> Json {
    json!({ "type": "object", "properties": fields, "additionalProperties": false })
}

fn list(item: &Json) -> Json {
    json!({ "type": "array", "items": item })
}

/// A value without fields.
fn simple(kind: &str) -> Json {
    json!({ "type": kind, "additionalProperties": false })
}

fn any_of(all: impl IntoIterator<Item = Json>) -> Json {
    let mut all = Vec::from_iter(all);
    all.dedup();
    match all.as_slice() {
        _ if all.is_empty() || all.contains(&unknown()) => unknown(),
        [one] => one.clone(),
        _ => json!({ "anyOf": all }),
    }
}

fn of_shape(shape: &AnswerShape) -> Json {
    match shape {
        AnswerShape::List([item]) => list(&of_shape(item)),
        AnswerShape::Object(fields) => object(
            fields
                .iter()
                .map(|(name, shape)| (name.clone(), of_shape(shape)))
                .collect(),
        ),
        AnswerShape::Simple(_) | AnswerShape::Words(_) => {
            with(shape.schema(), "additionalProperties", false.into())
        }
    }
}

fn of_value(value: &Json) -> Json {
    match value {
        Json::Object(fields) => object(
            fields
                .iter()
                .map(|(name, value)| (name.clone(), of_value(value)))
                .collect(),
        ),
        Json::Array(items) => list(&any_of(items.iter().map(of_value))),
        Json::String(_) => with(simple("string"), "enum", json!([value])),
        Json::Number(_) => simple("number"),
        Json::Bool(_) => simple("boolean"),
        Json::Null => unknown(),
    }
}

fn with(mut object: Json, key: &str, value: Json) -> Json {
    if let Json::Object(fields) = &mut object {
        fields.insert(key.to_owned(), value);
    }
    object
}

/// The same form with a further field, if it is an object.
fn with_field(schema: Json, name: &str, field: Json) -> Json {
    match schema.get("properties").cloned() {
        Some(fields) => with(schema, "properties", with(fields, name, field)),
        None => schema,
    }
}

/// The form of the single value at a path.
///
/// # Errors
/// The path leads into a list without a place. This is the path with one.
fn at(schema: &Json, path: &str) -> Result<Json, String> {
    let (mut here, names) = (schema, Vec::from_iter(path.split('.')));
    for (index, name) in names.iter().enumerate() {
        let inner = match (here.get("items"), list_place(name)) {
            (Some(_), None) => {
                let (outer, rest) = names.split_at(index);
                return Err([outer, &["0"], rest].concat().join("."));
            }
            (Some(item), Some(_)) => Some(item),
            (None, _) => here.get("properties").and_then(|fields| fields.get(name)),
        };
        match inner {
            Some(inner) => here = inner,
            None => return Ok(unknown()),
        }
    }
    Ok(here.clone())
}

fn names(path: &str) -> Vec<String> {
    path.split('.').map(str::to_owned).collect()
}

fn last_name(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

fn kind(schema: &Json) -> Option<&str> {
    schema.get("type")?.as_str()
}

/// The first misfit of a path that has to lead to a number.
fn number_slip(root: &Json, path: &[String]) -> Option<Finding> {
    let limit = format!("{} > 0", path.join("."))
        .parse()
        .unwrap_or_default();
    answer_slip(root, path, &limit)
}

impl<'a> Shapes<'a> {
    pub(super) fn of(manifest: &Manifest, workflow: &'a Workflow) -> Self {
        let mut shapes = Self {
            workflow,
            parts: Vec::new(),
            answers: Vec::new(),
            named: unknown(),
        };
        for (place, step) in workflow.steps.iter().enumerate() {
            let targets = step
                .targets
                .iter()
                .map(|target| shapes.of_target(manifest, place, step, target));
            let part = any_of(targets);
            shapes.answers.push(match &step.take {
                _ if step.plan.is_some() => unknown(),
                Some(Take::Merge) if part.get("anyOf").is_some() => unknown(),
                Some(Take::Sum(_)) => simple("number"),
                None | Some(Take::All | Take::First(_) | Take::Agree(..)) if step.has_several() => {
                    list(&part)
                }
                _ => part.clone(),
            });
            shapes.parts.push(part);
            shapes.name(place);
        }
        // Only now are the alternatives known.
        (0..workflow.steps.len()).for_each(|place| shapes.name(place));
        shapes
    }

    fn name(&mut self, place: usize) {
        let all = self.workflow.with_alternatives(place);
        let answer = any_of(all.map(|one| self.answers.get(one).cloned().unwrap_or_else(unknown)));
        let name = self.workflow.steps.get(place).map_or("", Step::name);
        if let Json::Object(root) = &mut self.named
            && let Json::Object(fields) = root.entry("properties").or_insert_with(|| json!({}))
        {
            fields.insert(name.to_owned(), answer);
        }
    }

    fn of_target(&self, manifest: &Manifest, place: usize, step: &Step, target: &str) -> Json {
        let of_role = |name: &str| match manifest
            .role
            .get(name)
            .and_then(|role| role.answer.as_ref())
        {
            // A whole text can be JSON, or a number.
            None | Some(AnswerShape::Simple(SimpleShape::Text)) => unknown(),
            Some(shape) if step.to.is_some() => with_field(of_shape(shape), "by", simple("string")),
            Some(shape) => of_shape(shape),
        };
        match Target::of(target) {
            Target::Topic(topic) if !manifest.workflow.contains_key(topic) => {
                any_of(manifest.takers(topic).map(of_role))
            }
            // People may change a fixed input.
            Target::Tool(tool) if tool.starts_with(PEOPLE) && step.input.is_none() => {
                self.input(place, step)
            }
            Target::Proof(other) => self.at(other),
            _ => unknown(),
        }
    }

    fn at(&self, path: &str) -> Json {
        at(&self.named, path).unwrap_or_else(|_| unknown())
    }

    fn selected(root: &Json, paths: &Names) -> Json {
        let at = |path: &str| at(root, path).unwrap_or_else(|_| unknown());
        match paths {
            Names::One(path) => at(path),
            Names::Many(paths) => object(
                paths
                    .iter()
                    .map(|path| (last_name(path).to_owned(), at(path)))
                    .collect(),
            ),
        }
    }

    /// What each part of a step gets.
    fn input(&self, place: usize, step: &Step) -> Json {
        let given = step
            .with
            .as_ref()
            .map(|paths| Self::selected(&self.named, paths));
        let given = given.or_else(|| step.input.as_ref().map(of_value));
        let item = step.each.as_ref().map(|each| self.at(&format!("{each}.0")));
        match (given, item) {
            (Some(given), Some(item)) if kind(&given) == Some("object") => {
                with_field(given, "item", item)
            }
            (Some(_), Some(_)) => unknown(),
            (Some(one), None) | (None, Some(one)) => one,
            (None, None) => {
                // A step that may be skipped or left out stands for those before it.
                let is_sure = |before: usize| {
                    let mut earlier = self.workflow.steps.iter().take(place);
                    earlier.all(|step| step.otherwise.is_none())
                        && self
                            .workflow
                            .steps
                            .get(before)
                            .is_some_and(|step| step.guards().next().is_none())
                };
                match *self.workflow.before(place) {
                    [before] if is_sure(before) => {
                        self.answers.get(before).cloned().unwrap_or_else(unknown)
                    }
                    _ => unknown(),
                }
            }
        }
    }

    /// The answers as `undo_with` sees them: the step's own name stands for one part.
    fn after_part(&self, place: usize, step: &Step) -> Json {
        let part = self.parts.get(place).cloned().unwrap_or_else(unknown);
        with_field(self.named.clone(), step.name(), part)
    }

    /// The first path of a step that no answer can have, or whose values cannot be what the step compares them with.
    pub(super) fn wrong_path(&self, place: usize) -> Option<Finding> {
        let (step, part) = (self.workflow.steps.get(place)?, self.parts.get(place)?);
        let single = |root: &Json, path: &String| {
            answer_slip(root, &names(path), &Conditions::default()).or_else(|| {
                let placed = at(root, path).err()?;
                Some((
                    format!("reads {path}, which leads into a list"),
                    format!("name a place in it, as in {placed}"),
                ))
            })
        };
        let each = step
            .each
            .as_ref()
            .filter(|each| kind(&self.at(each)).is_some_and(|kind| kind != "array"));
        let each = each.map(|each| {
            (
                format!("walks through {each}, which is no list"),
                "name a list in `each`".to_owned(),
            )
        });
        let taken = match &step.take {
            Some(Take::Most(path)) => single(part, path),
            Some(Take::Least(path) | Take::Greatest(path) | Take::Sum(path)) => {
                single(part, path).or_else(|| number_slip(part, &names(path)))
            }
            _ => None,
        };
        let own = [
            (step.until.as_ref(), self.answers.get(place)?),
            (step.vote(), part),
        ];
        (step
            .guards()
            .find_map(|test| self.wrong_test(test, &self.named)))
        .or_else(|| {
            own.into_iter()
                .find_map(|(test, root)| self.wrong_own_test(step, test?, root))
        })
        .or_else(|| {
            step.input_paths()
                .find_map(|path| single(&self.named, path))
        })
        .or_else(|| {
            let (paths, root) = (step.undo_with.as_ref()?, self.after_part(place, step));
            paths.iter().find_map(|path| single(&root, path))
        })
        .or(each)
        .or(taken)
    }

    fn wrong_own_test(&self, step: &Step, test: &Test, own: &Json) -> Option<Finding> {
        let mut words = test.conditions().words();
        let is_field = |word: &&str| {
            own.get("properties")
                .is_some_and(|fields| fields.get(word.split('.').next().unwrap_or(word)).is_some())
        };
        let unmarked = words.find(is_field).map(|word| {
            let text = format!("write '{word}' for the text");
            // A vote cannot compare two fields of one answer.
            let correction = match step.until.as_ref() == Some(test) {
                true => format!("{text}, or ${}.{word} to compare two values", step.name()),
                false => text,
            };
            (
                format!("takes {word} for a text, although it looks like a field"),
                correction,
            )
        });
        unmarked.or_else(|| self.wrong_test(test, own))
    }

    /// The paths on the left side of the test lead into `left`.
    fn wrong_test(&self, test: &Test, left: &Json) -> Option<Finding> {
        let conditions = test.conditions();
        let pair = |(own, other, is_limit): (&[String], &[String], bool)| match is_limit {
            true => number_slip(&self.named, other),
            false => answer_slip(&self.named, other, &Conditions::default()).or_else(|| {
                let (own, other) = (own.join("."), other.join("."));
                let (one, two) = (at(left, &own).ok()?, self.at(&other));
                let kinds = [kind(&one)?, kind(&two)?];
                (kind(&one) != kind(&two) && !kinds.contains(&"array")).then(|| {
                    (
                        format!("compares {own} with {other}, which has another type"),
                        "compare values of the same type".to_owned(),
                    )
                })
            }),
        };
        (conditions
            .paths()
            .find_map(|path| answer_slip(left, path, conditions)))
        .or_else(|| conditions.pairs().find_map(pair))
    }

    /// The first argument that a tool of a step requires in vain, does not take, or takes in another type.
    pub(super) fn wrong_arguments(&self, place: usize, catalog: &Catalog) -> Option<Finding> {
        let step = self.workflow.steps.get(place)?;
        let check = |tool: &String, paths: Option<&Names>| {
            let (server, name) = tool.split_once('/').filter(|_| !tool.starts_with(PEOPLE))?;
            let wanted = catalog.get(server)?.get(name)?;
            let given = paths.map_or_else(
                || self.input(place, step),
                |paths| Self::selected(&self.after_part(place, step), paths),
            );
            let with = paths.or(step.with.as_ref().filter(|_| step.each.is_none()));
            if let Some(Names::One(path)) = with
                && let Some(found) = nameless(tool, wanted, path, &given)
            {
                return Some(found);
            }
            // Other targets may need the further fields.
            let is_own = paths.is_some()
                || (step.targets.iter().count() == 1
                    && step.targets.iter().any(|target| target == tool));
            let is_listed = is_own
                && match paths.or(step.with.as_ref()) {
                    Some(paths) => matches!(paths, Names::Many(_)),
                    None => step.input.as_ref().is_some_and(Json::is_object),
                };
            let given = match kind(&given)? {
                "object" => given,
                // The workflow turns a whole text into a number if the tool needs one.
                _ => object(Map::from_iter([("input".to_owned(), unknown())])),
            };
            let (fault, correction) = input_slip(&given, wanted, is_listed)?;
            let is_undo = paths.is_none() && step.targets.iter().all(|target| target != tool);
            let correction = if is_undo {
                "name its arguments in `undo_with`".to_owned()
            } else {
                correction
            };
            Some((format!("gives {tool} {fault}"), correction))
        };
        (step.targets.iter().find_map(|tool| check(tool, None)))
            .or_else(|| check(step.undo.as_ref()?, step.undo_with.as_ref()))
    }
}

/// A single value that a tool would get as `input`, although it has no such argument.
fn nameless(tool: &str, wanted: &Json, path: &str, given: &Json) -> Option<Finding> {
    let arguments = wanted.get("properties")?.as_object()?;
    let is_single = match kind(given) {
        Some(kind) => kind != "object",
        None => {
            path.contains('.')
                && arguments
                    .get(last_name(path))
                    .and_then(kind)
                    .is_some_and(|kind| kind != "object")
        }
    };
    (is_single && !arguments.is_empty() && !arguments.contains_key("input")).then(|| {
        (
            format!("gives {tool} the value of {path} without its name"),
            format!("write [{path:?}]"),
        )
    })
}
