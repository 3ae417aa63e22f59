//! The subjects on which the server has forbidden a section to publish.
//!
//! Such a message gets no answer. The server only names its subject in an error on the side.

use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::watch;

/// The subjects that were refused since the last [`Self::clear`].
#[derive(Debug, Clone)]
pub(crate) struct ForbiddenSubjects(Arc<watch::Sender<BTreeSet<String>>>);

/// The server escapes quotes in a subject, and the raw connection does so again.
fn plain(text: &str) -> String {
    text.replace('\\', "")
}

impl ForbiddenSubjects {
    pub(crate) fn new() -> Self {
        Self(Arc::new(watch::channel(BTreeSet::new()).0))
    }

    /// Returns false if this error of the server is about something else, such as a request to JetStream.
    pub(crate) fn note(&self, error: &str) -> bool {
        let error = plain(error);
        let rest = error.split_once("Permissions Violation for Publish to \"");
        match rest.and_then(|(_, rest)| rest.rsplit_once('"')) {
            Some((subject, _)) if !subject.starts_with("$JS.") => {
                self.0
                    .send_if_modified(|all| all.insert(subject.to_owned()));
                true
            }
            _ => false,
        }
    }

    pub(crate) fn has(&self, subject: &str) -> bool {
        let all = self.0.borrow();
        !all.is_empty() && all.contains(&plain(subject))
    }

    /// Resolves when the server has refused this subject.
    pub(crate) async fn wait_for(&self, subject: &str) {
        let (subject, mut changes) = (plain(subject), self.0.subscribe());
        let _is_open = changes.wait_for(|all| all.contains(&subject)).await.is_ok();
    }

    /// An operator may allow the subjects at any time.
    pub(crate) fn clear(&self) {
        self.0.send_modify(BTreeSet::clear);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_subject_of_a_refused_message_is_noted() {
        let forbidden = ForbiddenSubjects::new();
        assert!(forbidden.note(r#"Permissions Violation for Publish to "a.\"x""#));
        assert!(forbidden.note(r#"-ERR 'Permissions Violation for Publish to \"a.y\"'"#));
        assert!(!forbidden.note(r#"Permissions Violation for Publish to "$JS.API.INFO""#));
        assert!(!forbidden.note(r#"Permissions Violation for Subscription to "a.z""#));
        assert!(forbidden.has("a.\"x") && forbidden.has("a.y") && !forbidden.has("a.z"));
    }
}
