//! The contract of `wasmcloud:messaging`, whose messages are events.

use crate::interface::{Interface, InterfaceFunction, parse_wit};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The interface with which a component sends messages.
pub const CONSUMER: &str = "wasmcloud:messaging/consumer@0.2";
/// The interface that a component exports to get messages.
pub const HANDLER: &str = "wasmcloud:messaging/handler@0.2";
/// The setting of an agent whose messages are events.
pub const SETTING: &str = "manes.messaging";
/// The extension attribute with the subject on which the sender of a message wants an answer.
pub(crate) const REPLY_TO: &str = "replyto";
/// The end of the topics of answers.
pub(crate) const DONE: &str = ".done";

const TASKS: &str = "manes:flow/tasks@0.1";
const WIT: &str = "package wasmcloud:messaging@0.2.0;
    interface types {
        record broker-message { subject: string, body: list<u8>, reply-to: option<string> }
    }
    interface handler {
        use types.{broker-message};
        handle-message: func(msg: broker-message) -> result<_, string>;
    }
    interface consumer {
        use types.{broker-message};
        request: func(subject: string, body: list<u8>, timeout-ms: u32) -> result<broker-message, string>;
        publish: func(msg: broker-message) -> result<_, string>;
    }";

static CONTRACT: LazyLock<BTreeMap<String, Interface>> = LazyLock::new(|| {
    let packages = [WIT, include_str!("../../../../../wit/flow/flow.wit")];
    packages.into_iter().flat_map(parse_wit).flatten().collect()
});

/// The topic on which an agent answers a message whose sender has named none.
#[must_use]
pub fn reply_topic(agent: &str) -> String {
    format!("{agent}{DONE}")
}

/// A function of `manes:flow/tasks`.
pub(crate) fn task_function(name: &str) -> Option<&'static InterfaceFunction> {
    CONTRACT.get(TASKS)?.functions.get(name)
}

/// A request is a task. So a component that can make one needs the provider of tasks, as if it imported that interface.
pub(crate) fn add_tasks(imports: &mut BTreeMap<String, Interface>) {
    let consumer = imports.get(CONSUMER);
    if consumer.is_some_and(|consumer| consumer.functions.contains_key("request"))
        && let Some(tasks) = CONTRACT.get(TASKS)
    {
        let imported = imports.entry(TASKS.to_owned());
        let functions = &mut imported.or_insert_with(|| tasks.clone()).functions;
        for (name, function) in &tasks.functions {
            let known = functions.entry(name.clone());
            known.or_insert_with(|| function.clone());
        }
    }
}

/// Checks the imports and exports of a component against the contract. The error names an item, and says what is wrong with it.
pub(crate) fn check<'a>(
    interfaces: impl Iterator<Item = &'a Interface>,
) -> Result<(), (String, String)> {
    let used = interfaces.filter(|interface| interface.name.starts_with("wasmcloud:messaging/"));
    let functions = Vec::from_iter(used.flat_map(|interface| interface.functions.values()));
    for InterfaceFunction { id, signature } in &functions {
        let interface = CONTRACT.get(&id.interface);
        let known = interface.and_then(|interface| interface.functions.get(&id.name));
        if known.is_none_or(|known| known.signature != *signature) {
            let reason = "`messaging` supports only the functions of wasmcloud:messaging@0.2.0; provide others with a capability";
            return Err((id.to_string(), reason.to_owned()));
        }
    }
    if functions.is_empty() {
        let reason = "the component does not use wasmcloud:messaging; remove that line";
        return Err(("`messaging = true`".to_owned(), reason.to_owned()));
    }
    Ok(())
}
