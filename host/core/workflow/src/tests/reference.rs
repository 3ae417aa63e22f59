//! The meaning of a workflow without branches, as the manual gives it. Random workflows must have the same effects in both.

use super::{Table, sorted, workflow};
use crate::{Outcome, run};
use serde_json::{Map, Value as Json, json};
use std::cell::RefCell;
use std::rc::Rc;

const SEEDS: u64 = 5_000;
const TOOLS: [&str; 3] = ["t/a", "t/b", "t/undo"];
const AGENTS: [&str; 3] = ["a", "b", "c"];
const PEOPLE: &str = "people/p";
/// An agent that is sometimes too late, and one that is another workflow.
const SLOW: &str = "slow";
const INNER: &str = "inner";

#[derive(Clone)]
struct Dice(u64);

impl Dice {
    fn below(&mut self, count: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        (mixed >> 33) as usize % count
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }
}

fn generate(dice: &mut Dice, may_nest: bool) -> Vec<Json> {
    let (mut steps, mut numbers, mut main) = (Vec::<Json>::new(), Vec::new(), Vec::new());
    let mut alternative: Option<String> = None;
    // Half of the workflows begin and end with a step that a loop can use.
    let (last, has_ends) = (1 + dice.below(4), dice.below(2) == 0);
    for place in 0..=last {
        let is_end = has_ends && (place == 0 || place == last);
        let name = format!("s{place}");
        let (mut step, number) = match dice.below(if is_end { 2 } else { 9 }) {
            0 | 1 => (
                json!({ "do": dice.pick(&["a", "t/a"]) }),
                Some(format!("{name}.n")),
            ),
            2 | 3 => (json!({ "do": PEOPLE }), None),
            4 => (json!({ "do": SLOW, "within": "1s" }), None),
            5 if may_nest => (json!({ "do": INNER }), None),
            5 | 6 => (
                json!({ "do": [dice.pick(&[PEOPLE, "t/a"]), "t/b"], "take": dice.pick(&["all", "1"]) }),
                None,
            ),
            _ => (
                json!({ "do": AGENTS, "take": dice.pick(&["all", "sum n", "merge", "most n"]) }),
                None,
            ),
        };
        step["name"] = json!(name);
        if !numbers.is_empty() && dice.below(2) == 0 {
            step["if"] = json!(format!("{} > 0", dice.pick(&numbers)));
        }
        if dice.below(2) == 0 {
            step["undo"] = json!("t/undo");
        }
        main.push(name.clone());
        if number.is_some() && dice.below(2) == 0 {
            (step["until"], step["back"]) = (json!("n > 0"), json!(dice.pick(&main)));
            step["rounds"] = json!(dice.pick(&["keep", "undo"]));
        }
        numbers.extend(number);
        let earlier = alternative.take();
        alternative = (dice.below(4) == 0).then(|| format!("else{place}"));
        if let Some(name) = &alternative {
            step["else"] = json!(name);
        }
        steps.push(step);
        let next = alternative.take_if(|_| dice.below(2) == 0);
        steps.extend(
            earlier
                .into_iter()
                .chain(next)
                .map(|name| json!({ "name": name, "do": "t/b" })),
        );
    }
    steps.extend(alternative.map(|name| json!({ "name": name, "do": "t/b" })));
    steps
}

/// Parts answer, answer wrongly, fail, refuse or come late, in an order that only their effects decide.
#[derive(Clone)]
struct World {
    dice: Dice,
    effects: Vec<String>,
}

impl World {
    fn perform(&mut self, target: &str, input: &Json) -> Outcome {
        self.effects.push(format!("{target} {}", sorted(input)));
        match self.dice.below(8) {
            0 => Outcome::Failed("no".to_owned()),
            _ if target == PEOPLE => Outcome::Done(input.clone()),
            1 | 2 if target == SLOW => Outcome::Open,
            1 => Outcome::Done(json!({ "other": self.effects.len() })),
            _ => Outcome::Done(
                json!({ "n": self.dice.below(2), format!("id{}", self.effects.len()): 1 }),
            ),
        }
    }
}

struct Reference<'a> {
    steps: &'a [Json],
    inner: &'a [Json],
    world: &'a mut World,
    event: Json,
    answers: Map<String, Json>,
    /// Each with its step, and the loop that has kept it.
    undo: Vec<(usize, Option<usize>, Json)>,
}

fn interpret(steps: &[Json], inner: &[Json], event: Json, world: &mut World) -> Option<Json> {
    let mut reference = Reference {
        steps,
        inner,
        world,
        event,
        answers: Map::new(),
        undo: Vec::new(),
    };
    let answer = reference.steps();
    if answer.is_none() {
        reference.undo(|_, _| true);
    }
    answer
}

impl Reference<'_> {
    fn name(&self, place: usize) -> String {
        self.steps[place]["name"].as_str().unwrap().to_owned()
    }

    fn place(&self, name: &Json) -> Option<usize> {
        self.steps.iter().position(|step| step["name"] == *name)
    }

    fn is_main(&self, place: usize) -> bool {
        self.name(place).starts_with('s')
    }

    fn steps(&mut self) -> Option<Json> {
        let (mut place, mut rounds) = (0, vec![0; self.steps.len()]);
        while let Some(step) = self.steps.get(place) {
            let mut next = place + 1;
            if self.is_main(place) {
                let earlier = (0..place).rev().filter(|place| self.is_main(*place));
                let mut answers = earlier.filter_map(|place| self.answers.get(&self.name(place)));
                let input = answers.next().unwrap_or(&self.event).clone();
                let is_wanted = self.is_wanted(step)?;
                self.clear(place);
                let answer = if is_wanted {
                    self.perform(place, &input)
                } else {
                    None
                };
                if step["until"].is_string() {
                    answer
                        .as_ref()
                        .map_or(Some(0), |answer| answer["n"].as_u64())?;
                }
                let goes_back = answer
                    .as_ref()
                    .is_some_and(|answer| step["until"].is_string() && answer["n"] != 1);
                rounds[place] += usize::from(goes_back);
                let other = self.place(&step["else"]);
                let is_end = other.is_some_and(|other| {
                    (other..self.steps.len()).all(|later| !self.is_main(later))
                });
                if goes_back && (rounds[place] < 3 || (is_end && step["rounds"] == "undo")) {
                    self.reject_round(place)?;
                }
                match answer.filter(|_| !goes_back || rounds[place] < 3) {
                    _ if !is_wanted => {}
                    Some(answer) => {
                        self.answers.insert(self.name(place), answer);
                        next = self
                            .place(&step["back"])
                            .filter(|_| goes_back)
                            .unwrap_or(next);
                    }
                    None => {
                        let other = other?;
                        self.undo(|own, kept| own == place && kept.is_none())
                            .then_some(())?;
                        let answer = self.perform(other, &input)?;
                        for between in place + 1..other {
                            if self.is_main(between) {
                                self.clear(between);
                            }
                        }
                        self.answers
                            .extend([place, other].map(|own| (self.name(own), answer.clone())));
                        next = other;
                    }
                }
            }
            place = next;
        }
        let mut answers = (0..place)
            .rev()
            .filter_map(|place| self.answers.get(&self.name(place)));
        Some(answers.next().cloned().unwrap_or_default())
    }

    fn reject_round(&mut self, place: usize) -> Option<()> {
        let steps = Vec::from_iter(
            (self.place(&self.steps[place]["back"])?..=place).filter(|one| self.is_main(*one)),
        );
        let is_meant = |own, kept: Option<usize>| {
            steps.contains(&own) && kept.is_none_or(|kept| steps.contains(&kept))
        };
        if self.steps[place]["rounds"] == "undo" {
            return self.undo(is_meant).then_some(());
        }
        let own = self
            .undo
            .iter_mut()
            .filter(|(own, kept, _)| is_meant(*own, *kept));
        own.for_each(|(_, kept, _)| *kept = Some(place));
        Some(())
    }

    fn clear(&mut self, place: usize) {
        self.answers.retain(|name, _| {
            self.steps[place]["name"] != **name && self.steps[place]["else"] != **name
        });
    }

    /// `None` if the workflow fails.
    fn is_wanted(&self, step: &Json) -> Option<bool> {
        let Some((source, _)) = step["if"].as_str().and_then(|test| test.split_once('.')) else {
            return Some(true);
        };
        match self.answers.get(source).map(|answer| &answer["n"]) {
            Some(Json::Null) => None,
            number => Some(number == Some(&json!(1))),
        }
    }

    fn perform(&mut self, place: usize, input: &Json) -> Option<Json> {
        let step = &self.steps[place];
        let targets = step["do"]
            .as_array()
            .cloned()
            .unwrap_or_else(|| vec![step["do"].clone()]);
        let (take, mut answers) = (step["take"].as_str().unwrap_or("one"), Vec::new());
        for target in targets.iter().filter_map(Json::as_str) {
            let answer = match target {
                INNER => interpret(self.inner, &[], input.clone(), self.world),
                _ => match self.world.perform(target, input) {
                    Outcome::Done(answer) => Some(answer),
                    _ => None,
                },
            };
            let (is_agent, is_done) = (!target.contains('/'), answer.is_some());
            if step["undo"].is_string() && (is_agent || is_done) {
                self.undo.push((place, None, input.clone()));
            }
            answers.extend(answer);
            if !is_agent
                && if is_done {
                    take == "1"
                } else {
                    take != "1" || target == PEOPLE
                }
            {
                break;
            }
        }
        let is_whole = answers.len() == targets.len();
        let votes = |number: &Json| {
            answers
                .iter()
                .filter(|answer| answer["n"] == *number)
                .count()
        };
        match take {
            "one" => answers.pop(),
            "1" => (answers.len() == 1).then(|| json!(answers)),
            // Of three votes, two equal ones decide.
            "most n" => answers
                .iter()
                .find(|answer| answer["n"].is_number() && votes(&answer["n"]) > 1)
                .cloned(),
            _ if !is_whole => None,
            "sum n" => answers
                .iter()
                .map(|answer| answer["n"].as_u64())
                .sum::<Option<u64>>()
                .map(Json::from),
            "merge" => {
                let fields = Vec::from_iter(
                    answers
                        .iter()
                        .flat_map(|answer| answer.as_object().unwrap().clone()),
                );
                let merged = Json::from_iter(fields.clone());
                fields
                    .iter()
                    .all(|(name, value)| merged[name] == *value)
                    .then_some(merged)
            }
            _ => Some(json!(answers)),
        }
    }

    fn undo(&mut self, is_meant: impl Fn(usize, Option<usize>) -> bool) -> bool {
        let meant = Vec::from_iter(
            self.undo
                .extract_if(.., |(place, kept, _)| is_meant(*place, *kept)),
        );
        let outcomes = meant
            .iter()
            .rev()
            .map(|(.., input)| self.world.perform("t/undo", input));
        outcomes
            .filter(|outcome| matches!(outcome, Outcome::Failed(_)))
            .count()
            == 0
    }
}

fn execute(
    steps: &[Json],
    inner: &[Json],
    event: Json,
    world: &Rc<RefCell<World>>,
) -> Option<Json> {
    let mut table = Table::default();
    for target in TOOLS.into_iter().chain(AGENTS).chain([PEOPLE, SLOW]) {
        let world = world.clone();
        table = table.with(target, move |input| {
            world.borrow_mut().perform(target, input)
        });
    }
    let (inner, world) = (inner.to_vec(), world.clone());
    let mut table = table.with(INNER, move |input| {
        execute(&inner, &[], input.clone(), &world)
            .map_or(Outcome::Failed("no".to_owned()), Outcome::Done)
    });
    run(&workflow(&json!(steps)), event, &mut table).ok()
}

#[test]
fn random_workflows_have_the_effects_that_the_manual_describes() {
    for seed in 0..SEEDS {
        let mut dice = Dice(seed);
        let (steps, inner) = (generate(&mut dice, true), generate(&mut dice, false));
        let mut expected = World {
            dice,
            effects: Vec::new(),
        };
        let world = Rc::new(RefCell::new(expected.clone()));
        let answer = interpret(&steps, &inner, json!("event"), &mut expected);
        let found = execute(&steps, &inner, json!("event"), &world);
        assert_eq!(
            (found, &world.borrow().effects),
            (answer, &expected.effects),
            "seed {seed}: {} around {}",
            json!(steps),
            json!(inner)
        );
    }
}
