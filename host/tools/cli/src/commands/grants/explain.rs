//! `manes grants explain`: why the manifest allows or denies a call.

use crate::args::{ExplainArgs, Global};
use crate::client::warn_of;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, render};
use manes_policy::classifier::{CallFacts, Classification, FileAccess, request_facts};
use manes_policy::did_you_mean::suggest;
use manes_policy::function::{plain_name, unversioned};
use manes_policy::grants::{CapabilityGrant, Catalog, Decision, Evidence, Grants};
use serde_json::Value as Json;

/// Prints whether a call is allowed, and the rule that decides.
pub(super) async fn explain(global: &Global, args: &ExplainArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    let name = &args.name;
    let mut grants = super::grants_of(&manifest, name)?;
    let seen = Classification {
        facts: facts_of(&grants, &args.call)?,
        ..Classification::local()
    };
    if let Some((owner, called)) = callee(&seen.facts) {
        let catalog = crate::commands::tools::schemas(global, &manifest).await?;
        warn_of(unknown_name(&catalog, owner, called).as_slice());
        grants = manifest.with_declared(grants, &catalog);
    }
    let evidence = Evidence::new(args.event.as_deref().unwrap_or_default());
    let evidence = evidence
        .with_topic(args.topic.as_deref().unwrap_or_default())
        .with_user(args.user.clone());
    let (what, mut decision) = (seen.facts.to_string(), grants.decide(&seen, &evidence));
    // A capability answers calls. It cannot emit events, so no grant can allow this.
    if let (false, Decision::Deny { action: what, .. }) =
        (manifest.agent.contains_key(name), &decision)
        && args
            .call
            .first()
            .is_some_and(|word| word.split_whitespace().next() == Some("publish"))
    {
        decision = Decision::Deny {
            rule: "never".into(),
            action: what.clone(),
            allow_with: None,
        };
    }
    let allowed = decision.is_allowed();
    let rule = decision.rule();
    let allow_with = match &decision {
        Decision::Deny { allow_with, .. } => allow_with.clone(),
        Decision::Allow { .. } => None,
    };
    if global.json {
        let mut shape = serde_json::json!({
            "name": name, "what": what, "allowed": allowed, "rule": rule, "allow_with": allow_with,
        });
        if let (Some(fields), Some(groups)) = (shape.as_object_mut(), decision.approvers()) {
            fields.insert("asks".to_owned(), serde_json::json!(groups));
        }
        print_line!("{shape}");
    } else {
        let style = render::Style::stdout();
        let word = if allowed {
            style.good("allowed")
        } else {
            style.bad("denied")
        };
        let help = match (&allow_with, allowed) {
            (Some(line), _) => format!("\nin its section, allow with: {line}"),
            (None, false) if rule == "never" => "\nno grant could allow it".to_owned(),
            (None, false) => String::new(),
            (None, true) => match decision.approvers() {
                Some(groups) if groups.is_empty() => {
                    "\nonly after the approval of a person".to_owned()
                }
                Some(groups) => format!(
                    "\nonly after the approval of {}",
                    Vec::from_iter(groups.clone()).join(" and ")
                ),
                None => String::new(),
            },
        };
        let by = if rule == "never" {
            String::new()
        } else {
            format!(" by {}", render::plain(rule))
        };
        // The action of a denial can have the reason.
        let what = match &decision {
            Decision::Deny { action, .. } if rule != "never" => action,
            _ => &what,
        };
        print_line!("{word}: {}{by}{help}", render::plain(what));
        if !allowed && args.user.is_none() && rule.contains("= user") {
            print_note!("the rule refers to the user of the flow; name one with --user NAME");
        }
        if !allowed && args.event.is_none() && rule.contains(" from event") {
            print_note!(
                "the rule refers to the event that started the flow; give its data with --event TEXT"
            );
        }
    }
    Ok(if allowed {
        CommandExit::Done
    } else {
        CommandExit::Rejected
    })
}

/// The server and the tool, or the interface and the function. The function is empty if the call names none.
fn callee(facts: &CallFacts) -> Option<(&str, &str)> {
    match facts {
        CallFacts::Tool { name, .. } => name.split_once('/'),
        CallFacts::Capability {
            interface,
            function,
            ..
        } => Some((unversioned(interface), plain_name(function))),
        _ => None,
    }
}

/// A misspelt call would escape the rules that name the right one.
fn unknown_name(catalog: &Catalog, owner: &str, name: &str) -> Option<String> {
    let offered = catalog.get(owner)?;
    (!name.is_empty() && !offered.contains_key(name)).then(|| {
        let hint = suggest(name, offered.keys().map(String::as_str));
        format!("{owner} does not offer {name}{hint}")
    })
}

/// The function that a call names. It may be left out only if no rule depends on it.
fn function_of(grants: &Grants, called: &CapabilityGrant) -> anyhow::Result<String> {
    let interface = unversioned(called.interface());
    let mut rules = grants
        .capabilities
        .iter()
        .map(ToString::to_string)
        .chain(grants.restrictions().map(ToString::to_string));
    let names_function = |rule: String| {
        rule.split(' ')
            .next()
            .is_some_and(|target| target.starts_with(interface) && target.contains('#'))
    };
    match called.function() {
        "*" if rules.any(names_function) => Err(usage(format!(
            "the rules differ between the functions; name one, as in {interface}#FUNCTION"
        ))),
        "*" => Ok(String::new()),
        name => Ok(name.to_owned()),
    }
}

/// Reads the arguments of a call.
fn json(call: &str, text: &str) -> anyhow::Result<Json> {
    let text = if text.trim().is_empty() { "{}" } else { text };
    serde_json::from_str(text)
        .map_err(|error| usage(format!("the arguments of {call} are not JSON: {error}")))
}

/// Reads a call, given as words: `GET https://…`, `read /data`, `publish a.b`, an interface, or a tool.
#[expect(clippy::too_many_lines, reason = "split it before it grows")]
fn facts_of(grants: &Grants, words: &[String]) -> anyhow::Result<CallFacts> {
    let invalid = || {
        usage(
            "a call is one of: GET https://example.com/path, read /data, write /data, \
             write memory KEY [VALUE], model NAME, \
             and with arguments as JSON: publish some.topic, manes:table/table, SERVER/TOOL",
        )
    };
    let all = words.join(" ");
    let (first, rest) = all.split_once(' ').unwrap_or((&all, ""));
    let is_tool = first.contains('/') && !first.contains(':') && !first.starts_with('/');
    let words: Vec<&str> = words
        .iter()
        .flat_map(|words| words.split_whitespace())
        .collect();
    let arguments = || json(first, rest);
    let facts = match words.as_slice() {
        ["model", name, ..] => CallFacts::Model {
            name: (*name).to_owned(),
            arguments: json(name, rest.strip_prefix(name).unwrap_or_default())?,
        },
        [access @ ("read" | "write"), "memory", key, value @ ..] => CallFacts::Memory {
            key: (*key).to_owned(),
            access: match *access {
                "read" => FileAccess::Read,
                _ => FileAccess::Write,
            },
            value: (!value.is_empty()).then(|| value.join(" ")),
        },
        _ if is_tool => CallFacts::Tool {
            name: first.to_owned(),
            arguments: arguments()?,
        },
        ["publish", topic, ..] => {
            let data = rest.strip_prefix(topic).unwrap_or_default().trim();
            let data = if data.is_empty() { "{}" } else { data };
            CallFacts::event(topic, data.as_bytes())
        }
        [access @ ("read" | "write"), path] if path.starts_with('/') => {
            if path
                .split('/')
                .skip(1)
                .any(|part| part == "." || part == "..")
            {
                return Err(usage(format!(
                    "invalid path {path:?}: write it as the agent sees it, without . and .."
                )));
            }
            // A grant covers the directory and everything in it. If several match, the deepest one
            // counts, as in libc.
            let under = |guest: &&str| {
                let rest = path.strip_prefix(guest.trim_end_matches('/'));
                rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            };
            let guests = grants
                .directories
                .iter()
                .map(|grant| grant.guest())
                .filter(under);
            let directory = guests.max_by_key(|guest| guest.len()).unwrap_or(path);
            let access = if *access == "read" {
                FileAccess::Read
            } else {
                FileAccess::Write
            };
            let inside = path
                .strip_prefix(directory)
                .unwrap_or_default()
                .trim_start_matches('/')
                .to_owned();
            CallFacts::File {
                directory: directory.to_owned(),
                path: inside,
                access,
            }
        }
        [interface, ..]
            if interface.contains(':') && interface.contains('/') && !interface.contains("://") =>
        {
            if interface.starts_with("wasi:sockets/") {
                CallFacts::Socket {
                    operation: (*interface).to_owned(),
                }
            } else {
                let grant: CapabilityGrant = interface
                    .parse()
                    .map_err(|error| usage(format!("{error}")))?;
                CallFacts::Capability {
                    interface: grant.interface().to_owned(),
                    function: function_of(grants, &grant)?,
                    arguments: arguments()?,
                }
            }
        }
        [method, url, body @ ..]
            if !method.contains('.') && (body.is_empty() || url.contains("://")) =>
        {
            let given = rest
                .trim_start()
                .strip_prefix(url)
                .unwrap_or_default()
                .trim();
            let (scheme, rest) = url.split_once("://").ok_or_else(|| {
                usage(format!(
                    "write the URL with its scheme, as in {method} https://{url}"
                ))
            })?;
            let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
            if authority.contains('@') {
                return Err(usage(format!(
                    "invalid URL {url:?}: a request must not contain a user; remove the text \
                     before the @"
                )));
            }
            let path = if path.is_empty() { "/" } else { path };
            let mut facts = request_facts(
                &method.to_ascii_uppercase(),
                Some(scheme),
                Some(authority),
                Some(path),
            );
            if let CallFacts::Http { body, .. } = &mut facts {
                *body = Some(Box::new(json(url, given)?));
            }
            facts
        }
        _ => return Err(invalid()),
    };
    Ok(facts)
}
