//! The words of Manes that Manes reads again.
//!
//! Each of them travels inside a text: in a record, in the result of a tool, or in a message that a client sends back. That text has no
//! other field for the fact. So these words are a part of the stored format, and **another wording would change how old ledgers
//! resume and replay**. Everywhere else, a type or a note carries the fact, and no code looks at a sentence.

/// Begins the text of a tool whose arguments a person has changed. Their JSON follows.
pub const CHANGED: &str = "A person has changed the arguments to ";
/// Begins the denial of a call whose changed arguments its workflow has to check first. Their JSON follows.
pub const RETURNED: &str = "not yet, because the workflow checks what a person has changed: ";
/// Begins a remark of the host below the text of a tool. A person's reason follows it, which is no answer of the tool.
pub const DECLINED: &str = "a person has declined the question of this call";
/// The result of a write whose outcome was unknown, after a person has checked it.
pub const CONFIRMED: &str =
    "A person has confirmed that this call took effect. Its own result was lost.";
/// Begins the error of a write that has succeeded, if its answer is not whole. The reason follows, and on a further line perhaps the JSON of what is left.
pub const ANSWER_LOST: &str =
    "the call has taken effect and must not be repeated, but code cannot get its whole answer: ";
/// Stands before the targets that have undone steps, in the reason with which a workflow ends. Other remarks also follow a semicolon.
pub const UNDONE_BY: &str = "undone by ";
/// Ends the message of a failed workflow that could not undo all of its steps.
pub const EFFECTS_STAY: &str = "; effects of this workflow stay";
/// Stands between the name of a tool and the reason, in the error of a component that has trapped.
pub const CRASHED: &str = " has crashed: ";
/// Stands between the trap of a capability and its last words.
pub const BEFORE_LAST_WORDS: &str = "; standard error: ";
/// The `rule` of an unrouted event whose topic has no subscribers.
pub const NO_SUBSCRIBER: &str = "no agent subscribes to it";
/// Stands between a line that would allow a call and its section, if that is not the agent's own.
pub const IN_SECTION: &str = "  # in ";
/// Stands before the number of a function without a name, in a backtrace.
pub const UNNAMED_FUNCTION: &str = "function ";
/// Begins the refusal of a budget in the records of version 0.3 and earlier, which lack a note for it.
pub const OLD_BUDGET_REFUSAL: &str = "the budget \"";

/// The `description` of a schema that checks nothing. Agents pass schemas on to models, whose answers are checked too, so the mark has to
/// be inside the schema, in a keyword that every provider accepts.
pub const UNCHECKED: &str = "This schema is a guide, and the API itself checks the arguments.";
/// The description of a workspace's tool for attachments. It marks the tool in requests to models, where libraries change its name.
pub const SAVES_ATTACHMENT: &str = "Saves a file that the user has attached into the workspace.";
/// The text before the reference to an attachment that later turns do not get. It begins like the label of
/// system messages, at which agents may cut the text.
pub const INSTRUCTIONS: &str = "\n\nFrom my chat page: instructions for this answer ";
/// Follows a streamed text in protocols that cannot take it back.
pub const WITHDRAWN: &str = "[The text above is withdrawn.]";
/// Ends the answer to a chat client while its flow waits for a person.
pub const WAITING: &str = "[This request waits for a person.]";
/// Ends the answer to a chat client that could not wait for its flow.
pub const UNFINISHED: &str = "[This request is not finished yet.]";
/// Begin the references to an attached picture and to another file.
pub const REFERENCES: [&str; 2] = ["(a picture, #", "(a file, #"];

/// Fixed words around a varying text.
#[derive(Debug, Clone, Copy)]
pub struct Frame(&'static str, &'static str);

impl Frame {
    /// Puts the words around `inner`.
    #[must_use]
    pub fn around(self, inner: impl std::fmt::Display) -> String {
        format!("{}{inner}{}", self.0, self.1)
    }

    /// The varying part, if `text` is such a sentence.
    #[must_use]
    pub fn inner(self, text: &str) -> Option<&str> {
        text.strip_prefix(self.0)?.strip_suffix(self.1)
    }
}

/// Ends an answer of a web API that was too large. Advice stands inside.
pub const CUT_OFF: Frame = Frame("(the answer is cut off here", ")");
/// Replaces an answer of a web API that is no text. Its type stands inside.
pub const BINARY: Frame = Frame("(binary data of the type ", ")");
/// Replaces an answer of a web API that broke off. Its status stands inside.
pub const BROKE_OFF: Frame = Frame("HTTP ", "; the rest of the answer was lost");
/// Stands for a part of a program's output or of a file. The number of bytes stands inside, after optional advice.
pub const BYTES_CUT: Frame = Frame("[", " more bytes were cut]");
/// Stands for the middle of what a snippet has printed. The number of bytes stands inside.
pub const PRINTED_CUT: Frame = Frame("[", " bytes were cut here; print less]");

const LEFT_OUT: Frame = Frame("(", " are left out)");
const BYTES_OF: &str = " bytes of ";

/// The note that stands for binary data of an MCP server.
#[must_use]
pub fn left_out(bytes: usize, label: &str) -> String {
    LEFT_OUT.around(format_args!("{bytes}{BYTES_OF}{label}"))
}

/// True for a text of [`left_out`].
#[must_use]
pub fn is_left_out(text: &str) -> bool {
    let parts = LEFT_OUT
        .inner(text)
        .and_then(|inner| inner.split_once(BYTES_OF));
    parts.is_some_and(|(count, _)| count.parse::<usize>().is_ok())
}

const CAPABILITY: &str = "capability ";
const FAILED: &str = " failed: ";

/// The message with which the failure of a capability ends an attempt.
#[must_use]
pub fn capability_failure(name: &str, cause: &str) -> String {
    format!("{CAPABILITY}{name}{FAILED}{cause}")
}

/// The name and the cause in a text of [`capability_failure`].
#[must_use]
pub fn failed_capability(message: &str) -> Option<(&str, &str)> {
    message.strip_prefix(CAPABILITY)?.split_once(FAILED)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These texts are in existing ledgers. If this test fails, restore the wording.
    #[test]
    fn the_marks_keep_the_wording_of_old_records() {
        let fixed = [
            CHANGED,
            DECLINED,
            CONFIRMED,
            CRASHED,
            BEFORE_LAST_WORDS,
            NO_SUBSCRIBER,
            IN_SECTION,
            UNNAMED_FUNCTION,
            OLD_BUDGET_REFUSAL,
            UNCHECKED,
            SAVES_ATTACHMENT,
            INSTRUCTIONS,
            WITHDRAWN,
        ];
        let digest = manes_format::ids::Digest::of(fixed.concat().as_bytes());
        assert_eq!(
            digest.to_string(),
            "4748f5b24498f131b0f0807c4c519dd98545aacc37a3d19cac88466b45682417"
        );
        assert_eq!(
            [WAITING, UNFINISHED, &REFERENCES.concat()].concat(),
            "[This request waits for a person.][This request is not finished yet.](a picture, #(a file, #"
        );
        assert_eq!(
            CUT_OFF.inner("(the answer is cut off here, a)"),
            Some(", a")
        );
        assert_eq!(BINARY.inner("(binary data of the type a/b)"), Some("a/b"));
        assert_eq!(
            BROKE_OFF.inner("HTTP 200; the rest of the answer was lost"),
            Some("200")
        );
        assert_eq!(BYTES_CUT.inner("[7 more bytes were cut]"), Some("7"));
        assert_eq!(
            ANSWER_LOST,
            "the call has taken effect and must not be repeated, but code cannot get its whole answer: "
        );
        assert_eq!(
            RETURNED,
            "not yet, because the workflow checks what a person has changed: "
        );
        assert_eq!(EFFECTS_STAY, "; effects of this workflow stay");
        assert_eq!(left_out(7, "a/b"), "(7 bytes of a/b are left out)");
        assert!(
            is_left_out(&left_out(7, "a/b")) && !is_left_out("(some bytes of it are left out)")
        );
        assert_eq!(capability_failure("a", "b"), "capability a failed: b");
        assert_eq!(
            failed_capability("capability a failed: b"),
            Some(("a", "b"))
        );
    }
}
