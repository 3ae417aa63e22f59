//! `[chat]`: settings for the customers of a project.

use schemars::JsonSchema;
use serde::Deserialize;

/// `[chat]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ChatSection {
    /// The agents whose events are the answer for a chat token. Without it, the results of the flow are.
    #[schemars(extend("examples" = [["support"]]))]
    pub answered_by: Vec<String>,
    /// The tools whose calls and results chat tokens see. `*` stands for any text.
    #[schemars(extend("examples" = [["shop/search_*"]]))]
    pub show_tools: Vec<String>,
    /// The keys of a graph's state that chat tokens see beside the messages. `"*"` shows all keys, and the chunks of the
    /// stream mode `custom`.
    #[schemars(extend("examples" = [["cart"]]))]
    pub show_state: Vec<String>,
    /// True if a new message in a thread cancels the same client's earlier turn that waits for an approval.
    pub withdraw: bool,
    /// True if closing the stream of a chat token's new turn cancels it, even if the client could resume that stream.
    pub cancel_on_close: bool,
}
