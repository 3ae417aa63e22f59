//! The world is so small that every random policy is tried on every call. `MANES_ROTATION` is the seed.

use super::*;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use std::cell::Cell;
use std::collections::BTreeSet;

/// A call of the first or the second function, with two arguments that may be missing.
type Call = (usize, [Option<u8>; 2]);
/// `None` is a denial. Otherwise these groups are asked.
type Outcome = Option<BTreeSet<String>>;
/// The argument, whether it is optional, the comparison, and the number.
type Test = (usize, bool, &'static str, u8);

/// For each kind of call: its list, the prefix of its arguments, and the targets for each of two functions and for both.
const KINDS: [(&str, &str, [&str; 3]); 3] = [
    ("tools", "", ["s/f0", "s/f1", "s/*"]),
    (
        "http",
        "query.",
        ["POST a.example/f0", "POST a.example/f1", "* a.example/"],
    ),
    ("capabilities", "", ["a:b/c#f0", "a:b/c#f1", "a:b/c"]),
];

#[derive(Debug, Clone)]
struct Line {
    target: usize,
    when: Vec<Test>,
    /// Only restrictions use it.
    unless: Vec<Test>,
    group: Option<&'static str>,
}

fn lines() -> impl Strategy<Value = Vec<Line>> {
    let tests = || {
        vec(
            (
                0..2_usize,
                any::<bool>(),
                select(vec!["<", "<=", "=", ">=", ">"]),
                1..4_u8,
            ),
            0..3,
        )
    };
    let line = (
        0..3_usize,
        tests(),
        tests(),
        option::of(select(vec!["g", "h"])),
    );
    vec(
        line.prop_map(|(target, when, unless, group)| Line {
            target,
            when,
            unless,
            group,
        }),
        0..4,
    )
}

fn calls() -> impl Iterator<Item = Call> {
    let value = |digit: u8| (digit < 5).then_some(digit);
    (0..72_u8).map(move |n| (usize::from(n / 36), [value(n % 6), value(n / 6 % 6)]))
}

fn oracle(grants: &[Line], restrictions: &[Line], (function, arguments): Call) -> Outcome {
    let hold = |tests: &[Test], in_doubt: bool| {
        tests.iter().all(
            |(argument, is_optional, symbol, limit)| match arguments[*argument] {
                None => *is_optional != in_doubt,
                Some(value) => {
                    symbol.contains(["<", "=", ">"][(value.cmp(limit) as i8 + 1) as usize])
                }
            },
        )
    };
    let covers = |line: &&Line| line.target == function || line.target == 2;
    let granted = grants
        .iter()
        .filter(covers)
        .filter(|line| hold(&line.when, false));
    let mut groups = Vec::from_iter(granted.min_by_key(|line| line.group.is_some())?.group);
    for line in restrictions.iter().filter(covers) {
        if hold(&line.when, true) && (line.unless.is_empty() || !hold(&line.unless, false)) {
            groups.push(line.group?);
        }
    }
    Some(groups.into_iter().map(str::to_owned).collect())
}

fn written(kind: usize, granted: &[Line], restrictions: &[Line]) -> Grants {
    let (key, prefix, targets) = KINDS[kind];
    let after = |word: &str, tests: &[Test]| -> String {
        let text = |(place, (argument, is_optional, symbol, limit)): (usize, &Test)| {
            format!(
                " {} {prefix}n{argument}{} {symbol} {limit}",
                if place == 0 { word } else { "and" },
                if *is_optional { "?" } else { "" }
            )
        };
        tests.iter().enumerate().map(text).collect()
    };
    let ask = |line: &Line, otherwise: &str| {
        line.group
            .map_or(otherwise.to_owned(), |group| format!(" ask {group}"))
    };
    let granted = granted.iter().map(|line| {
        [
            targets[line.target],
            &after("if", &line.when),
            &ask(line, ""),
        ]
        .concat()
    });
    let restrict = restrictions.iter().map(|line| {
        [
            targets[line.target],
            &ask(line, " never"),
            &after("if", &line.when),
            &after("unless", &line.unless),
        ]
        .concat()
    });
    grants(json!({ key: Vec::from_iter(granted), "restrict": Vec::from_iter(restrict) }))
}

fn outcomes(kind: usize, grants: &Grants) -> Vec<Outcome> {
    let outcome = |(function, values): Call| {
        let arguments = json!({ "n0": values[0], "n1": values[1] });
        let query: String = (0..2)
            .filter_map(|place| Some(format!("n{place}={}&", values[place]?)))
            .collect();
        let facts = match kind {
            0 => tool(&format!("s/f{function}"), arguments),
            1 => request_facts(
                "POST",
                None,
                Some("a.example"),
                Some(&format!("/f{function}?{query}")),
            ),
            _ => CallFacts::Capability {
                interface: "a:b/c@1".into(),
                function: format!("f{function}"),
                arguments,
            },
        };
        let decision = decide(grants, facts);
        decision
            .is_allowed()
            .then(|| decision.approvers().cloned().unwrap_or_default())
    };
    calls().map(outcome).collect()
}

fn allows_more(new: &[Outcome], old: &[Outcome]) -> bool {
    new.iter().zip(old).any(|(new, old)| {
        new.as_ref()
            .is_some_and(|new| old.as_ref().is_none_or(|old| !old.is_subset(new)))
    })
}

/// `check` returns whether a case has put its property to the test, which many have to do.
fn for_all<S: Strategy>(cases: u32, values: S, check: impl Fn(S::Value) -> bool) {
    let seed = std::env::var("MANES_ROTATION").map_or(0, |seed| seed.parse().unwrap());
    let mut runner = TestRunner::new(Config {
        cases,
        rng_seed: RngSeed::Fixed(seed),
        failure_persistence: None,
        ..Config::default()
    });
    let telling = Cell::new(0);
    let count = |value| {
        telling.set(telling.get() + u32::from(check(value)));
        Ok(())
    };
    runner.run(&values, count).unwrap();
    assert!(telling.get() > cases / 50, "only {telling:?} cases");
}

#[test]
fn restrictions_decide_like_the_oracle_in_any_order_and_only_take_away() {
    let shuffled = lines().prop_flat_map(|lines| (Just(lines.clone()), Just(lines).prop_shuffle()));
    for_all(
        500,
        (0..3_usize, lines(), shuffled),
        |(kind, grants, (restrictions, shuffled))| {
            let under =
                |restrictions: &[Line]| outcomes(kind, &written(kind, &grants, restrictions));
            let (decided, with_fewer) = (
                under(&restrictions),
                under(restrictions.get(1..).unwrap_or_default()),
            );
            assert_eq!(
                decided,
                Vec::from_iter(calls().map(|call| oracle(&grants, &restrictions, call)))
            );
            assert_eq!(decided, under(&shuffled));
            assert!(!allows_more(&decided, &with_fewer));
            decided != with_fewer
        },
    );
}

#[test]
fn a_rule_that_is_reported_as_void_changes_no_decision() {
    for_all(
        1000,
        (0..3_usize, lines(), lines()),
        |(kind, granted, restrictions)| {
            let all = written(kind, &granted, &restrictions);
            let mut void = all.problems(&Catalog::new());
            void.retain(|problem| problem.kind == ProblemKind::Void);
            for problem in &void {
                let mut lists = json!(all);
                let list = lists[problem.key].as_array_mut().unwrap();
                list.remove(list.iter().rposition(|rule| *rule == problem.rule).unwrap());
                assert!(
                    outcomes(kind, &grants(lists)) == outcomes(kind, &all),
                    "{problem}"
                );
            }
            void.iter().any(|problem| problem.fault.contains("because"))
        },
    );
}

#[test]
fn every_change_that_allows_more_is_reported() {
    for_all(
        3000,
        (0..3_usize, [lines(), lines()], lines(), 0..2_usize),
        |(kind, old, other, changed)| {
            let mut new = old.clone();
            new[changed] = other;
            let [before, after] = [&old, &new].map(|[grants, restrictions]| {
                Vec::from_iter(calls().map(|call| oracle(grants, restrictions, call)))
            });
            let [old, new] =
                [old, new].map(|[grants, restrictions]| written(kind, &grants, &restrictions));
            let catalog = Catalog::new();
            let widenings = |new| policy(new, &catalog).widenings(&policy(&old, &catalog));
            assert_eq!(widenings(&old), [""; 0]);
            let is_wider = allows_more(&after, &before);
            assert!(
                !is_wider || !widenings(&new).is_empty(),
                "{} {}",
                json!(old),
                json!(new)
            );
            is_wider
        },
    );
}
