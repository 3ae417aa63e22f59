//! Keeps a message that cannot become an event, as a dead letter.
//!
//! Its record is an event for a recipient that no agent can be. So it is stored, listed, dismissed and erased like other events, and
//! no version of the router delivers it.

use super::submissions::Urgency;
use super::users::check_name;
use super::{Host, HostError, Submission, submissions};
use manes_engine::content::event::{KEPT, REASON, RECIPIENT, THREAD, USER};
use manes_engine::content::turn::TURN;
use manes_policy::topic::Topic;
use std::collections::BTreeMap;

/// The beginning of its topic, so that no program that follows the original topic takes it for an event.
const PREFIX: &str = "refused";
const TOPIC_BYTES: usize = 200;

impl Host {
    /// Keeps `message` with the reason why it is no event. Its topic may be any text. Returns the number of records that contain it.
    ///
    /// # Errors
    /// The ledger has failed.
    pub async fn keep_message(
        &self,
        mut message: Submission,
        reason: &str,
    ) -> Result<u64, HostError> {
        let extensions = &mut message.content.extensions;
        extensions.retain(|name, value| {
            name != THREAD && name != TURN && (name != USER || check_name(value).is_ok())
        });
        extensions.insert(RECIPIENT.to_owned(), KEPT.to_owned());
        extensions.insert(REASON.to_owned(), reason.to_owned());
        message.topic = kept_topic(&message.topic);
        match self
            .record_submission(message, None, BTreeMap::new(), Urgency::Durable)
            .await
        {
            Ok(receipt) => Ok(receipt.index + 1),
            // An earlier delivery was kept, for another reason or by another version.
            Err(HostError::Conflict { .. }) => Ok(0),
            Err(error) => Err(error),
        }
    }

    /// True if the ledger has an event with the id of `message`, whose content is erased. Nobody can tell then whether it is a repetition.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub async fn has_erased_namesake(&self, message: &Submission) -> Result<bool, HostError> {
        let position = submissions::position(&self.context, message).await?;
        let earlier = self.ledger().read_each(position.as_slice())?.pop();
        Ok(earlier.is_some_and(|earlier| earlier.body.is_none()))
    }
}

/// A valid topic that shows the beginning of any text.
fn kept_topic(text: &str) -> String {
    let mut escaped = String::new();
    for byte in text.bytes() {
        if escaped.len() >= TOPIC_BYTES {
            break;
        }
        match byte.is_ascii_graphic() && !b"*>%".contains(&byte) {
            true => escaped.push(byte.into()),
            false => escaped.push_str(&format!("%{byte:02X}")),
        }
    }
    let whole = format!("{PREFIX}.{escaped}");
    let flat = format!("{PREFIX}.{}", escaped.replace('.', "_"));
    let valid = [whole, flat]
        .into_iter()
        .find(|topic| topic.parse::<Topic>().is_ok());
    valid.unwrap_or_else(|| PREFIX.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_gives_a_valid_topic() {
        assert_eq!(kept_topic("order.münchen"), "refused.order.m%C3%BCnchen");
        for text in [
            "",
            ".",
            "a..b",
            "*.>",
            " ",
            &"a.".repeat(300),
            &"ü".repeat(300),
        ] {
            assert!(kept_topic(text).parse::<Topic>().is_ok(), "{text}");
        }
    }
}
