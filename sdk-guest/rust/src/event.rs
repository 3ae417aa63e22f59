//! Decodes the payload of an event into a typed value.
//!
//! Invariant: a payload of the wrong type is an error of the sender, and a retry would not help. So
//! decoding fails with [`Failure::Reject`] and a message that names the topic, the type and the
//! position in the text.

use serde::de::value::{Error as TextError, StrDeserializer};
use serde::de::{DeserializeOwned, IntoDeserializer as _};

use crate::{Event, Failure, Payload, reject};

/// The input of a handler, decoded from an event.
///
/// It is implemented for every type that serde can deserialise, and for [`Event`] itself.
/// [`topics!`](crate::topics!) implements it for an enum with one variant per topic.
pub trait Input: Sized {
    /// Decodes the payload of the event.
    ///
    /// # Errors
    ///
    /// [`Failure::Reject`] if the payload does not have this type.
    fn from_event(event: &Event) -> Result<Self, Failure>;
}

impl<T: DeserializeOwned> Input for T {
    fn from_event(event: &Event) -> Result<Self, Failure> {
        event.json()
    }
}

impl Input for Event {
    fn from_event(event: &Event) -> Result<Self, Failure> {
        Ok(event.clone())
    }
}

impl Event {
    /// The name of the user for whom the flow runs. Agents cannot change it.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        self.extension("manesuser")
    }

    /// The name of the event's thread.
    #[must_use]
    pub fn thread(&self) -> Option<&str> {
        self.extension("partitionkey")
    }

    /// Returns the bytes of the payload, for text and for binary payloads.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        match &self.data {
            Payload::Text(text) => text.as_bytes(),
            Payload::Binary(bytes) => bytes,
        }
    }

    /// Returns the payload as text.
    ///
    /// # Errors
    ///
    /// [`Failure::Reject`] if the payload is binary and not valid UTF-8.
    pub fn text(&self) -> Result<&str, Failure> {
        match &self.data {
            Payload::Text(text) => Ok(text),
            Payload::Binary(bytes) => str::from_utf8(bytes).map_err(|error| {
                reject(format!(
                    "payload of `{}` is not UTF-8 text: {error}",
                    self.topic
                ))
            }),
        }
    }

    /// Decodes the payload from JSON. A `String` can also be plain text.
    ///
    /// # Errors
    ///
    /// [`Failure::Reject`] if the payload is not JSON of this type. The message names the type, the
    /// problem and its position.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Failure> {
        serde_json::from_slice(self.bytes())
            .or_else(|error| {
                // Only a type that is a text accepts this.
                let text = str::from_utf8(self.bytes()).ok();
                let plain = text.and_then(|text| {
                    let text: StrDeserializer<'_, TextError> = text.into_deserializer();
                    T::deserialize(text).ok()
                });
                plain.ok_or(error)
            })
            .map_err(|error: serde_json::Error| {
                let expected = short_name(core::any::type_name::<T>());
                reject(format!(
                    "payload of `{}` is not a JSON {expected}: {error}",
                    self.topic
                ))
            })
    }

    /// Returns a CloudEvents extension attribute by name.
    #[must_use]
    pub fn extension(&self, name: &str) -> Option<&str> {
        self.extensions
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }
}

/// Shortens `my::module::Ask` to `Ask`, for messages. Generic types keep their full name.
fn short_name(path: &str) -> &str {
    if path.contains('<') {
        path
    } else {
        path.rsplit("::").next().unwrap_or(path)
    }
}

/// Declares an enum with one variant per topic, as the [`Input`](crate::Input) of an agent that
/// handles several payload types.
///
/// An event on a topic that is not listed is rejected.
///
/// ```
/// use manes_sdk::prelude::*;
///
/// #[derive(Deserialize)]
/// pub struct Order { item: String }
/// #[derive(Deserialize)]
/// pub struct Cancel { reason: String }
///
/// manes_sdk::topics! {
///     /// The events that the shop handles.
///     pub enum Work {
///         "shop.ordered" => Ordered(Order),
///         "shop.cancelled" => Cancelled(Cancel),
///     }
/// }
/// # let event = manes_sdk::testing::event("shop.cancelled", &serde_json::json!({ "reason": "late" }));
/// # assert!(matches!(Work::from_event(&event), Ok(Work::Cancelled(cancel)) if cancel.reason == "late"));
/// # let other = manes_sdk::testing::event("shop.closed", &serde_json::json!({}));
/// # assert!(matches!(Work::from_event(&other), Err(Failure::Reject(_))));
/// ```
#[macro_export]
macro_rules! topics {
    ($(#[$meta:meta])* $vis:vis enum $name:ident { $($topic:literal => $variant:ident($payload:ty)),+ $(,)? }) => {
        $(#[$meta])*
        $vis enum $name {
            $(#[doc = concat!("An event on `", $topic, "`.")] $variant($payload)),+
        }

        impl $crate::Input for $name {
            fn from_event(event: &$crate::Event) -> ::core::result::Result<Self, $crate::Failure> {
                match event.topic.as_str() {
                    $($topic => event.json::<$payload>().map(Self::$variant),)+
                    other => Err($crate::reject(format!(
                        "no handler for topic `{other}`; this agent handles {}",
                        [$(concat!("`", $topic, "`")),+].join(", "),
                    ))),
                }
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    #[test]
    fn binary_json_decodes_like_text() {
        let mut event = testing::event("a.b", &[1, 2]);
        event.data = Payload::Binary(b"[3]".to_vec());
        assert_eq!(event.json::<Vec<u8>>().unwrap(), [3]);
    }

    #[test]
    fn only_a_string_can_be_plain_text() {
        let mut event = testing::event("a.b", &());
        event.data = Payload::Text("Pay the bill".to_owned());
        assert_eq!(event.json::<String>().unwrap(), "Pay the bill");
        assert!(event.json::<Vec<u8>>().is_err() && event.json::<u8>().is_err());
    }

    #[test]
    fn text_that_is_not_utf8_is_rejected() {
        let mut event = testing::event("a.b", &());
        event.data = Payload::Binary(vec![0xff]);
        assert!(
            matches!(event.text(), Err(Failure::Reject(reason)) if reason.contains("not UTF-8"))
        );
    }

    #[test]
    fn a_raw_event_is_an_input() {
        let mut event = testing::event("a.b", &());
        event.extensions = vec![("k".to_owned(), "v".to_owned())];
        let raw = Event::from_event(&event).unwrap();
        assert_eq!(
            (raw.topic.as_str(), raw.extension("k"), raw.extension("x")),
            ("a.b", Some("v"), None)
        );
    }
}
