//! Finds the files to which the messages of a request refer.

use crate::types::{Attachment, FileContent, Message, Request, UserFile};
use manes_engine::content::attached::is_text_type;
use manes_engine::content::pictures::{Picture, Pictures, references};
use manes_policy::marks::SAVES_ATTACHMENT;
use std::collections::HashSet;
use std::sync::Arc;

const GONE: &str = "it is no longer stored";
/// A model with a workspace reads a longer text there, and gets only its beginning in the conversation.
const WHOLE_BYTES_MAX: usize = 32 << 10;
const BEGINNING_BYTES: usize = 2 << 10;

/// Adds the files of the user, and the pictures of tools.
pub(crate) fn add(request: &mut Request, known: &Pictures) {
    let find = |id: &str| known.in_text(&format!("(a file, #{id})")).pop();
    let can_save = request
        .tools
        .iter()
        .any(|tool| tool.description.contains(SAVES_ATTACHMENT));
    let mut seen = HashSet::new();
    let texts = request
        .messages
        .iter()
        .rev()
        .filter_map(|message| match message {
            Message::User(text) => Some(text),
            _ => None,
        });
    for (age, text) in texts.enumerate() {
        for id in references(text)
            .into_iter()
            .filter(|id| is_id(id) && seen.insert((*id).to_owned()))
        {
            let file = find(id);
            let warning = file
                .as_ref()
                .and_then(|file| file.reading.as_ref()?.warning.clone());
            let content = file.map_or(FileContent::Missing(GONE), |file| content(file, can_save));
            request.files.insert(
                id.to_owned(),
                UserFile {
                    age,
                    content,
                    warning,
                },
            );
        }
    }
    for message in &mut request.messages {
        let Message::Tool(result) = message else {
            continue;
        };
        let mut notes = String::new();
        // A tool may repeat the words of the user.
        for id in references(&result.text)
            .into_iter()
            .filter(|id| is_id(id) && !seen.contains(*id))
        {
            match find(id) {
                Some(file) => result
                    .pictures
                    .extend(Some(binary(file)).filter(Attachment::is_picture)),
                None => notes += &missing(id, GONE),
            }
        }
        result.text += &notes;
    }
}

/// What the reader has left out of the files of a request, for the operator.
pub(crate) fn warning(request: &Request) -> Option<String> {
    let warnings = request
        .files
        .iter()
        .filter_map(|(id, file)| Some(format!("Attachment #{id}: {}.", file.warning.as_ref()?)));
    warnings.reduce(|all, next| all + " " + &next)
}

fn binary(file: Picture) -> Attachment {
    Attachment {
        media_type: file.real_type().to_owned(),
        data: file.data,
    }
}

fn content(mut file: Picture, can_save: bool) -> FileContent {
    let reading = file.reading.take();
    let is_converted = reading.is_some();
    // Without a reading, the source of a text is better than nothing.
    let source = || {
        let claimed = || is_text_type(&file.media_type).then(|| binary(file.clone()).text())?;
        file.plain_text()
            .or_else(|| claimed().filter(|text| !is_converted || !text.contains('\0')))
    };
    let text = match reading {
        Some(mut reading) => {
            if reading.text.is_empty() {
                reading.text = source().unwrap_or_default();
            }
            Some(reading.for_model())
        }
        None => source(),
    };
    let file = binary(file);
    let note = can_save.then(|| for_workspace(&file, text.as_deref(), is_converted));
    note.flatten().or(text).map_or_else(
        || FileContent::Binary(Arc::new(file)),
        |text| FileContent::Text(text.into()),
    )
}

/// The text in the place of a file that servers would refuse, or that would use up a context or a budget.
fn for_workspace(file: &Attachment, text: Option<&str>, is_converted: bool) -> Option<String> {
    let bytes = file.data.trim_end_matches('=').len() * 3 / 4;
    let advice = format!(
        "The file has {bytes} bytes. Save it with your tool for attachments to work with it."
    );
    match text {
        Some(text) if is_converted && text.len() <= WHOLE_BYTES_MAX => {
            Some(format!("{text}\n[{advice}]"))
        }
        Some(text) => (text.len() > WHOLE_BYTES_MAX).then(|| {
            let (beginning, _) = text.split_at(text.floor_char_boundary(BEGINNING_BYTES));
            format!("{beginning}\n[This is only the beginning. {advice}]")
        }),
        None if ["image/", "audio/", "application/pdf"]
            .iter()
            .any(|kind| file.media_type.starts_with(kind)) =>
        {
            None
        }
        None => Some(format!(
            "[Content of the type {} is not shown. {advice}]",
            file.media_type
        )),
    }
}

/// People can write "(a picture, #2)" too.
fn is_id(id: &str) -> bool {
    id.len() == 16 && id.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The note for the model in the place of a file.
pub(crate) fn missing(id: &str, why: &str) -> String {
    format!("\n\n[You cannot see the attachment #{id}, because {why}.]")
}
