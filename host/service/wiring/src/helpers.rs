//! The work for which a host starts its own executable again. Each of these processes reads untrusted input under its own limits, or
//! confines a program.

use manes_runtime::opening::helpers;
use std::ffi::OsString;
use std::process::ExitCode;

/// Does the work of a helper, if the arguments of this process ask for that.
#[must_use]
pub fn run() -> Option<ExitCode> {
    let args: Vec<OsString> = std::env::args_os().skip(1).collect();
    let (command, args) = args.split_first()?;
    let text = |error: std::io::Error| error.to_string();
    let done = match (command.to_str()?, args) {
        (manes_process::RUNNER, []) => {
            return Some(manes_process::run_cell(manes_workspace::attend));
        }
        ("read-attachment", [ending]) => {
            manes_documents::serve_attachment_reader(ending.to_str()?).map_err(text)
        }
        ("read-document" | "read-pdf", []) => manes_documents::serve_reader("pdf").map_err(text),
        ("read-document" | "read-pdf", [ending]) => {
            manes_documents::serve_reader(ending.to_str()?).map_err(text)
        }
        _ => return helpers::run(),
    };
    Some(helpers::exit(done))
}
