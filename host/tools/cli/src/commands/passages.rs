//! `manes passages`: prints a file as models get it.

use crate::args::{Global, PassagesArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::render;
use anyhow::{Context as _, Result, anyhow};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_documents::{Document, Passage};
use manes_engine::content::attached::{FILES_MIB_MAX, Reading};
use manes_engine::content::pictures::Picture;
use manes_system::named_file;
use serde_json::json;
use std::fs::File;
use std::path::Path;

/// Prints the passages of a file, and its warnings.
pub(crate) async fn passages(global: &Global, args: &PassagesArgs) -> Result<CommandExit> {
    let name = args.file.to_string_lossy();
    let shown = render::plain(&name);
    if !args.file.is_file() {
        return Err(usage(format!("{shown} is not a file; name one document")));
    }
    let file = File::open(&args.file).with_context(|| format!("cannot open {shown}"))?;
    let program = manes_system::os::own_executable()?;
    let read = match args.attached {
        true => attached(&name, file, &program).await,
        false => manes_documents::read(&name, file, &program),
    };
    let Document { passages, loss } = read.unwrap_or_else(|why| Document {
        passages: Vec::new(),
        loss: Some(why.to_string()),
    });
    if global.json {
        print_line!(
            "{}",
            json!({ "passages": passages, "warnings": loss.as_slice() })
        );
    } else {
        for passage in &passages {
            print_line!(
                "{}\n",
                render::lines(&passage.placed().replace("\r\n", "\n"))
            );
        }
        if let Some(loss) = loss {
            print_note!("warning: {shown}: {}", render::plain(&loss));
        }
    }
    Ok(if passages.is_empty() {
        CommandExit::Failed
    } else {
        CommandExit::Done
    })
}

/// An attachment is a single passage.
async fn attached(name: &str, file: File, program: &Path) -> Result<Document> {
    let bytes = named_file::read_opened(file, (FILES_MIB_MAX as u64) << 20)?;
    anyhow::ensure!(!bytes.is_empty(), "it is empty");
    let file = Picture::new("application/octet-stream", STANDARD.encode(bytes)).with_name(name);
    let reading = match file.needs_reader() {
        true => manes_documents::read_attachment(program, &file).await?,
        false => file.plain_text().map(|text| Reading {
            text,
            warning: None,
        }),
    };
    let Reading { text, warning } = reading.ok_or_else(|| {
        anyhow!("it is neither a text nor an office file, so the model's provider gets it unread")
    })?;
    let passage = (!text.is_empty()).then(|| Passage::from(text));
    Ok(Document {
        passages: Vec::from_iter(passage),
        loss: warning,
    })
}
