//! What an attached file is. Its content decides, because a browser takes the type from the programs on its machine.

use super::pictures::Picture;
pub use super::reading::Reading;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The size of the attachments of one event.
pub const FILES_MIB_MAX: usize = 20;
const ENDING_BYTES_MAX: usize = 8;
/// How ZIP archives, the older files of Office, and RTF begin in Base64.
const DOCUMENTS: [&str; 3] = ["UEsDB", "0M8R4KGx", "e1xydG"];
/// The same for files that providers read themselves.
const FOR_PROVIDERS: [(&str, &str); 3] = [
    ("JVBERi", "application/pdf"),
    ("iVBORw0K", "image/png"),
    ("/9j/", "image/jpeg"),
];

/// True if a media type stands for some kind of text.
#[must_use]
pub fn is_text_type(media_type: &str) -> bool {
    let kind = media_type.split(';').next().unwrap_or_default();
    kind.starts_with("text/")
        || ["json", "xml", "yaml", "toml", "javascript"]
            .iter()
            .any(|end| kind.ends_with(end))
}

impl Picture {
    /// Notes the ending of its name.
    #[must_use]
    pub fn with_name(mut self, name: &str) -> Self {
        let ending = name.rsplit_once('.').map(|(_, ending)| ending);
        self.ending = ending
            .filter(|ending| ending.len() <= ENDING_BYTES_MAX)
            .map(str::to_lowercase);
        self
    }

    /// The usual ending of its format, if a text with its name or type needs a parser.
    #[must_use]
    pub fn text_format(&self) -> Option<&'static str> {
        match self
            .ending
            .as_deref()
            .or_else(|| self.media_type.split(';').next())?
        {
            "csv" | "text/csv" | "application/csv" | "application/vnd.ms-excel" => Some("csv"),
            "tsv" | "text/tab-separated-values" => Some("tsv"),
            "html" | "htm" | "xhtml" | "text/html" | "application/xhtml+xml" => Some("html"),
            _ => None,
        }
    }

    /// The type with which it goes to a provider.
    #[must_use]
    pub fn real_type(&self) -> &str {
        let known = FOR_PROVIDERS
            .iter()
            .find(|(start, _)| self.data.starts_with(start));
        known.map_or(&self.media_type, |(_, kind)| kind)
    }

    /// `None` if the Base64 is invalid.
    #[must_use]
    pub fn bytes(&self) -> Option<Vec<u8>> {
        STANDARD.decode(&self.data).ok()
    }

    fn is_for_providers(&self) -> bool {
        let kind = self.real_type();
        !is_text_type(kind)
            && ["image/", "audio/", "application/pdf"]
                .iter()
                .any(|start| kind.starts_with(start))
    }

    /// Its content, if that is a text in UTF-8.
    #[must_use]
    pub fn plain_text(&self) -> Option<String> {
        (!self.is_for_providers()).then_some(())?;
        let text = String::from_utf8(self.bytes()?).ok()?;
        // A page that extracts text can leave a few zeros in it. UTF-16 has many.
        let zeros_max = if is_text_type(&self.media_type) {
            text.len() / 100
        } else {
            0
        };
        (text.matches('\0').count() <= zeros_max)
            .then(|| text.trim_start_matches('\u{feff}').to_owned())
    }

    /// True if it may be an office file, a table, a page, or a text in another encoding.
    #[must_use]
    pub fn needs_reader(&self) -> bool {
        // Browsers take TypeScript for a film, so a film can still be a plain text.
        let is_medium = self.is_for_providers() || self.media_type.starts_with("video/");
        DOCUMENTS.iter().any(|start| self.data.starts_with(start))
            || (!is_medium && (self.text_format().is_some() || self.plain_text().is_none()))
    }
}
