//! Random tables with four questions each are compared with an independent computation, then
//! replayed.

use super::analyst::Analyst;
use super::{draw, oracle};
use manes_tests::Seed;

const QUESTIONS: usize = 4;
/// A long run has this number of groups of tables. A normal run has one group, which rotates with the commit.
const GROUPS: u64 = 24;
const TABLES_IN_A_GROUP: u64 = 15;

/// Asks about the tables of a group, compares the answers, and replays every flow.
fn answers_are_right(group: u64) {
    let first = 1_000 + group * TABLES_IN_A_GROUP;
    let seeds = first..first + TABLES_IN_A_GROUP;
    let analyst = Analyst::new();
    let question_count = QUESTIONS * seeds.clone().count();
    for number in seeds {
        let mut seed = Seed::new(number);
        let table = draw::table(&mut seed);
        let file = format!("table-{number}.csv");
        analyst.file(&file, draw::written(&mut seed, &table));
        for _ in 0..QUESTIONS {
            let (question, text) = draw::question(&mut seed);
            let expected = oracle::expected(&table, &question);
            let found = analyst.answered(&text, &file);
            let answer = &found["answer"];
            assert!(
                oracle::agree(answer, &expected.answer),
                "seed {number}, “{text}”:\n{answer}\nexpected\n{}",
                expected.answer
            );
            let rows = [
                &found["rows_read"],
                &found["rows_used"],
                &found["rows_skipped"],
            ]
            .map(|count| count.as_u64());
            let counted =
                [expected.read, expected.used, expected.skipped].map(|count| Some(count as u64));
            assert_eq!(
                rows, counted,
                "seed {number}, “{text}”: rows read, used, skipped"
            );
        }
    }
    assert_eq!(
        analyst.replayed(),
        6 * question_count,
        "every activation of every question is replayed"
    );
}

#[test]
fn seeded_tables_are_answered_as_an_independent_computation_answers_them() {
    answers_are_right(manes_tests::seed::rotation() % GROUPS);
}

#[test]
fn soak_many_seeded_tables() {
    if std::env::var_os("MANES_SOAK").is_none() {
        manes_tests::skipped::leave_to("soak");
        return;
    }
    (0..GROUPS).for_each(answers_are_right);
}
