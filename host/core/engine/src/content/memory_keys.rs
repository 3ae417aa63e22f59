//! The full keys of the entries that belong to a user, a thread or a flow.

use manes_format::ids::FlowId;
use manes_policy::percent;

/// Stands for the user of an event that has none.
const NOBODY: &str = "-";

/// The name of a user as one segment of a key.
#[must_use]
pub fn user_segment(user: Option<&str>) -> String {
    match user {
        None => NOBODY.to_owned(),
        Some(NOBODY) => "%2D".to_owned(),
        Some(name) => percent::encoded(name),
    }
}

/// True if a key or a rule, as agents write it, can mean the same entry for different users.
#[must_use]
pub fn is_shared(key: &str) -> bool {
    !matches!(key.split_once('/'), Some(("user" | "thread" | "flow", _)))
}

/// Turns `user/…` into `users/USER/…`, and `thread/…` into `threads/USER/THREAD/…`. Returns `None` for other keys, and an error if the
/// name is missing.
#[must_use]
pub fn of_audience(
    key: &str,
    user: Option<&str>,
    thread: Option<&str>,
) -> Option<Result<String, String>> {
    let (scope, rest) = key.split_once('/')?;
    let full = match scope {
        "user" => user.map(|_| format!("users/{}/{rest}", user_segment(user))),
        "thread" => thread.map(|name| {
            format!(
                "threads/{}/{}/{rest}",
                user_segment(user),
                percent::encoded(name)
            )
        }),
        _ => return None,
    };
    Some(full.ok_or_else(|| {
        format!("{key:?} needs an event with a {scope}, as in `manes run … --{scope} NAME`")
    }))
}

/// `schedules/AGENT/NAME`, or `schedules/AGENT:USER/NAME`.
#[must_use]
pub fn of_schedule(agent: &str, user: Option<&str>, name: &str) -> String {
    match user {
        Some(_) => format!("schedules/{agent}:{}/{name}", user_segment(user)),
        None => format!("schedules/{agent}/{name}"),
    }
}

/// The key of a member of a set.
#[must_use]
pub fn of_member(prefix: &str, member: &str) -> String {
    format!("{prefix}{}", percent::encoded(member))
}

/// The user or the flow with which an entry is erased.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Owner {
    User(String),
    Flow(FlowId),
}

/// The owner of the entry with this full key.
#[must_use]
pub fn owner(key: &str) -> Option<Owner> {
    let (scope, rest) = key.split_once('/')?;
    let (segment, _) = rest.split_once('/')?;
    let user = match scope {
        "flow" | "scores" => return segment.parse().ok().map(Owner::Flow),
        "users" | "threads" | "tokens" => segment,
        "schedules" => segment.split_once(':')?.1,
        _ => return None,
    };
    percent::decoded(user)
        .filter(|name| user_segment(Some(name)) == user)
        .map(Owner::User)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_leads_into_the_keys_of_another_name() {
        let names = [
            "a", "a/b", "a%2Fb", "A", "-", "%2D", "*", "a:b", "é", "..", "b",
        ];
        let mut prefixes = Vec::new();
        for user in names.map(Some).into_iter().chain([None]) {
            let threads = names.map(|thread| of_audience("thread/", user, Some(thread)));
            let keys = threads
                .into_iter()
                .chain([of_audience("user/", user, None)])
                .flatten()
                .flatten();
            for key in keys.chain([of_schedule("a", user, "")]) {
                assert_eq!(owner(&key), user.map(|name| Owner::User(name.to_owned())));
                prefixes.push(key);
            }
        }
        for prefix in &prefixes {
            assert_eq!(
                prefixes
                    .iter()
                    .filter(|other| other.starts_with(prefix))
                    .count(),
                1,
                "{prefix}"
            );
        }
    }
}
