//! The work for which every host starts its own executable again. Each of these processes reads a component under its own limits.

use manes_engine::sandbox::engine::{self, lines};
use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

/// Does the work of a helper, if the arguments of this process ask for that.
#[must_use]
pub fn run() -> Option<ExitCode> {
    let args: Vec<OsString> = std::env::args_os().skip(1).collect();
    let (command, args) = args.split_first()?;
    let number = |text: &OsString| text.to_str()?.parse::<usize>().ok();
    let text = |error: std::io::Error| error.to_string();
    let done = match (command.to_str()?, args) {
        ("compile", [cache, bytes]) => engine::serve(Path::new(cache), number(bytes)?, None),
        ("compile", [cache, bytes, whole]) => {
            engine::serve(Path::new(cache), number(bytes)?, Some(number(whole)?))
        }
        ("compose", [_, bytes]) => engine::serve_composing(number(bytes)?),
        (lines::COMMAND, addresses) => {
            lines::serve(&addresses.iter().map(number).collect::<Option<Vec<_>>>()?).map_err(text)
        }
        _ => return None,
    };
    Some(exit(done))
}

/// Reports the result of a helper to its host.
#[must_use]
pub fn exit(done: Result<(), String>) -> ExitCode {
    done.map_or_else(
        |why| {
            // The host reads this, unless it is gone.
            let _written = writeln!(std::io::stderr(), "{why}");
            ExitCode::FAILURE
        },
        |()| ExitCode::SUCCESS,
    )
}
