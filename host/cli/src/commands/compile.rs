//! `manes compile`: the process that a host starts to compile a component.

use crate::args::CompileArgs;
use crate::exit::CommandExit;
use crate::output::print_note;

/// Compiles the component on standard input. Only a host starts this, and it reads standard error.
pub(crate) fn compile(args: &CompileArgs) -> CommandExit {
    match manes_engine::sandbox::engine::serve(&args.cache, args.bytes) {
        Ok(()) => CommandExit::Done,
        Err(error) => {
            print_note!("{error}");
            CommandExit::Failed
        }
    }
}
