use super::*;
use manes_policy::grants::Functions;
use serde_json::json;
use std::path::Path;

const SECTIONS: &str = "
[role.reader]
prompt = 'p'
answer = { amount = 'number', ok = 'bool', note = 'text', risk = ['low', 'high'], items = [{ name = 'text' }] }
[role.pay]
prompt = 'p'
tools = ['shop/buy']
[role.sorry]
prompt = 'p'
[role.log]
prompt = 'p'
[people.boss]
[people.board]
[mcp.shop]
command = ['shop']
[workflow.inner]
steps = [{ do = 'pay', undo = 'sorry' }]
[workflow.polite]
steps = [{ do = 'people/boss', else = 'sorry' }, { do = 'sorry' }]
";

fn problems(steps: &str) -> Vec<String> {
    let text =
        format!("{SECTIONS}[workflow.bill]\nbudget = ['9 events per flow']\nsteps = [{steps}]");
    let buy = json!({ "properties": { "amount": { "type": "number" }, "note": { "type": "integer" }, "risk": { "enum": ["a", "b"] } } });
    let book = json!({ "properties": { "room": { "type": "string" } }, "required": ["room"] });
    let tools = Functions::from([("buy".to_owned(), buy), ("book".to_owned(), book)]);
    let manifest = Manifest::parse(&text, Path::new("/")).expect(steps);
    let problems = manifest.rule_problems(&Catalog::from([("shop".to_owned(), tools.into())]));
    problems.iter().map(ToString::to_string).collect()
}

/// Each line has steps, and after `=>` a part of their only problem.
#[track_caller]
fn refuses(lines: &str) {
    for (steps, words) in lines.lines().filter_map(|line| line.split_once(" => ")) {
        let found = problems(steps);
        assert!(
            found.len() == 1 && found.concat().contains(words),
            "{steps}: {found:?}"
        );
    }
}

#[test]
fn a_path_names_an_answer_that_is_there() {
    refuses(
        r#"
        { do = 'log', with = 'raeder.ok' }, { do = 'reader' } => did you mean reader?
        { do = 'log', if = 'amount? > 5' } => as in event.amount
        { do = 'log', with = ['reader'] }, { do = 'reader' } => has not ended by then
        { do = 'reader', if = 'reader.ok = true' } => has not ended by then
        { do = 'reader' }, { do = 'log', after = [] }, { do = 'people/boss', if = 'reader.risk = high' } => after = ["log", "reader"]
        { do = 'reader' }, { do = 'log', after = [] }, { do = 'pay', unless = 'event.a > $reader.amount' } => may still be running
        { do = 'reader' }, { do = 'log', after = [], each = 'reader.items' } => may still be running
        { do = 'log', else = 'sorry' }, { do = 'reader' }, { do = 'sorry' }, { do = 'pay', after = 'sorry', with = 'reader' } => may still be running
        { do = 'log' }, { do = 'reader' }, { do = 'sorry', after = 'log', with = 'reader' }, { do = 'pay', after = ['reader', 'sorry'], until = 'ok = true', back = 'log' } => may still be running
        { do = 'reader' }, { do = 'log', until = 'ok = true', back = 'reader' }, { do = 'people/boss', after = 'reader' } => a later round of log
        { do = 'reader' }, { do = 'log', after = [], until = 'ok = true', back = 'reader' } => does not lead to it
        "#,
    );
}

#[test]
fn fields_types_and_words_fit_the_answer() {
    refuses(
        "
        { do = 'reader' }, { do = 'people/boss', if = 'reader.total > 9' } => reader.total, which does not exist
        { do = 'reader' }, { do = 'people/boss', if = 'reader.amont? > 9' } => did you mean amount?
        { do = 'reader' }, { do = 'people/boss' }, { do = 'pay', if = 'boss.amont > 9' } => did you mean amount?
        { do = 'reader' }, { do = 'pay', with = 'reader.items.0.nam' } => did you mean name?
        { do = 'reader' }, { do = 'pay', with = 'reader.items.name' } => as in reader.items.0.name
        { do = 'reader' }, { do = 'pay', each = 'reader.note' } => no list
        { do = 'reader', each = 'event', take = 'sum price' } => price, which does not exist
        { do = 'reader', each = 'event', take = 'max note' } => it is a text
        { do = 'reader', each = 'event', take = '2 of ok = yes' } => write true or false
        { do = 'reader', until = 'amount.cents = 0' } => amount.cents, which does not exist
        { do = 'reader' }, { do = 'people/boss', if = 'reader.risk = High' } => did you mean high?
        { do = 'reader' }, { do = 'people/boss', if = 'reader.risk in low, medium' } => the value medium
        { do = 'reader' }, { do = 'people/boss', if = 'reader.risk > 80' } => it is a text
        { do = 'reader' }, { do = 'people/boss', if = 'reader.note = 5' } => a text in quotes
        { do = 'reader' }, { do = 'people/boss', if = 'reader.amount = high' } => a plain number
        { do = 'reader' }, { do = 'people/boss', if = 'reader = high' } => one of its fields
        { do = 'reader' }, { do = 'people/boss', if = 'event.limit < $reader.note' } => it is a text
        { do = 'reader' }, { do = 'people/boss', if = 'reader.amount = $reader.note' } => another type
        ",
    );
}

#[test]
fn a_value_that_looks_like_something_else_needs_a_mark() {
    refuses(
        r#"
        { do = 'reader' }, { do = 'people/boss', if = 'event.who = reader.note' } => write $reader.note to compare two values, or 'reader.note' for the text
        { do = 'log' }, { do = 'people/boss', if = 'event.who = log' } => write $log
        { do = 'people/boss', if = 'event.payer in a, event.payee' } => write $event.payee
        { do = 'reader', until = 'note = risk' } => or $reader.risk
        { do = 'people/boss', if = 'event.sql like %DROP%' } => literally '%DROP%'
        { do = 'people/boss', if = 'event.to in [a, b]' } => takes [a literally
        "#,
    );
}

#[test]
fn arguments_fit_their_tool() {
    refuses(
        r#"
        { do = 'shop/buy', input = { amout = 1 } } => did you mean amount?
        { do = 'shop/buy', input = { amount = '1' } } => a text as amount
        { do = 'shop/buy', input = { risk = 'c' } } => write one of "a", "b"
        { do = 'pay', undo = 'shop/buy', undo_with = ['event.amout'] } => did you mean amount?
        { do = 'shop/buy', with = 'event.amount' } => write ["event.amount"]
        { do = 'pay', undo = 'shop/book', undo_with = 'pay.room' } => write ["pay.room"]
        { do = 'reader' }, { do = 'shop/buy', with = 'reader.ok' } => write ["reader.ok"]
        { do = 'reader' }, { do = 'shop/buy', with = ['reader.note'] } => a text as note
        { do = 'reader' }, { do = 'shop/buy', with = ['reader.risk'] } => write one of "a", "b"
        { do = 'reader' }, { do = 'shop/book' } => no room, which it requires
        { do = 'reader' }, { do = 'shop/book', each = 'reader.items' } => no room, which it requires
        "#,
    );
}

#[test]
fn no_effect_follows_a_refusal_or_stays_by_accident() {
    refuses(
        "
        { do = 'people/boss', else = 'sorry' }, { do = 'sorry' }, { do = 'pay' } => still does pay
        { do = 'people/boss', else = 'sorry' }, { do = 'sorry' }, { do = 'pay', if = 'boss.amount > 0' } => still does pay
        { do = 'people/boss', else = 'sorry' }, { do = 'log' }, { do = 'sorry' }, { do = 'pay' } => still does pay
        { do = 'people/boss', else = 'sorry' }, { do = 'shop/book' }, { do = 'sorry' }, { do = 'pay', after = 'boss' } => still does pay
        { do = 'people/boss', else = 'sorry' }, { do = 'shop/book' }, { do = 'sorry' }, { do = 'pay', undo = 'log' } => still does pay
        { do = 'people/boss', else = 'sorry' }, { do = 'sorry' }, { do = 'people/board', if = 'event.a > 1' }, { do = 'pay' } => still does pay
        { do = 'people/boss', else = 'board' }, { do = 'people/board', else = 'sorry' }, { do = 'sorry' }, { do = 'pay' } => still does pay
        { do = 'reader', each = 'event', take = '2 of ok = true', else = 'sorry' }, { do = 'sorry' }, { do = 'pay' } => still does pay
        { do = 'log', else = 'sorry' }, { do = 'people/boss' }, { do = 'sorry' }, { do = 'pay' } => without asking if log fails
        { do = 'people/boss', each = 'event.all', partial = true }, { do = 'pay', each = 'event.all' } => give pay each
        { name = 'both', do = ['people/boss', 'people/board'], partial = true } => outweighs all refusals
        { do = 'inner', each = 'event', else = 'pay' }, { do = 'pay' } => nothing undoes that
        { do = 'polite' }, { do = 'pay' } => polite has an `else`
        { do = 'inner', within = '2s', else = 'pay' }, { do = 'pay' } => nothing undoes that
        { do = 'pay', undo = 'sorry' }, { do = 'reader', until = 'ok = true', back = 'pay' } => add rounds
        { do = 'inner', until = 'ok = true' } => add rounds
        { do = 'inner', until = 'ok = true', rounds = 'undo' } => nothing undoes inner
        { do = 'pay', until = 'ok = true', rounds = 'undo' } => nothing undoes its steps
        { do = 'people/boss' }, { do = 'pay', after = [], within = '2s' } => a budget counts events
        ",
    );
}

#[test]
fn ordinary_workflows_have_no_problem() {
    let lines = "
        { do = 'reader', to = 'best' }, { do = 'people/boss', if = 'reader.items.name = a', else = 'sorry' }, { do = 'pay', with = ['reader.by', 'reader.amount'] }, { do = 'sorry' }
        { do = 'people/boss', else = 'sorry' }, { do = 'pay' }, { do = 'sorry' }, { do = 'shop/book', with = 'event' }
        { do = 'people/boss', else = 'sorry' }, { do = 'sorry' }, { do = 'pay', after = 'sorry' }
        { do = 'people/boss', else = 'board' }, { do = 'people/board' }, { do = 'pay' }
        { do = 'log', else = 'sorry' }, { do = 'sorry', with = ['log'] }, { do = 'pay', with = ['log', 'sorry'] }
        { do = 'log', else = 'sorry' }, { do = 'reader', else = 'sorry' }, { do = 'sorry', with = ['log', 'reader'] }
        { do = 'log', with = ['event', 'reader.note', 'log'] }, { do = 'reader', until = 'amount <= $event.limit', back = 'log' }
        { do = 'reader' }, { do = 'pay', if = 'event.kind in pay, sorry and reader.risk = high and reader.items.0.name like a*' }, { do = 'sorry' }
        { do = 'reader' }, { do = 'log', after = [] }, { do = 'shop/buy', after = ['reader', 'log'], with = ['reader.amount'], unless = 'reader.note = null' }
        { do = 'pay', undo = 'sorry', until = 'ok = true', times = 1 }, { do = 'inner', until = 'ok = true', rounds = 'keep' }
        { name = 'all', do = ['reader', 'log'], take = 'merge' }, { do = 'shop/book', with = ['all.room'], if = 'all.other = 1' }
        { do = 'reader', each = 'event', take = 'sum amount' }, { do = 'people/boss', if = 'reader > 9' }, { do = 'shop/buy', with = 'event.order' }
        { do = 'reader', each = 'event' }, { do = 'pay', with = 'reader.0.note', if = 'reader.ok = true' }
        { name = 'both', do = ['people/boss', 'shop/book'], with = ['event.room', 'event.why'], undo = 'shop/buy' }
        { do = 'log', else = 'sorry' }, { do = 'people/boss' }, { do = 'pay' }, { do = 'sorry' }
        { do = 'people/boss', each = 'event.all', partial = true }, { do = 'pay', each = 'boss' }
        { do = 'polite' }, { do = 'pay', if = 'polite.amount > 0' }";
    for steps in lines.lines().skip(1) {
        assert_eq!(problems(steps), [""; 0], "{steps}");
    }
}
