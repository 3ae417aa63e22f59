//! Clocks, random numbers, the environment and the standard streams.

use crate::bindings::exports::wasi::cli0_3_0::types::ErrorCode;
use crate::bindings::exports::wasi::{
    cli0_3_0 as cli, clocks0_3_0 as clocks, random0_3_0 as random,
};
use crate::bindings::wasi::cli0_2_12::{environment, exit, stderr, stdout};
use crate::bindings::wasi::clocks0_2_12::{monotonic_clock, wall_clock};
use crate::bindings::wasi::io::streams::OutputStream;
use crate::bindings::wasi::random0_2_12::insecure_seed::insecure_seed;
use crate::bindings::wasi::random0_2_12::random::{get_random_bytes, get_random_u64};
use crate::bindings::{wit_future, wit_stream};
use crate::{Adapter, CHUNK_BYTES, body, reactor};
use wit_bindgen::{FutureReader, StreamReader};

type Outcome = FutureReader<Result<(), ErrorCode>>;

impl clocks::monotonic_clock::Guest for Adapter {
    fn now() -> u64 {
        monotonic_clock::now()
    }

    fn get_resolution() -> u64 {
        monotonic_clock::resolution()
    }

    async fn wait_until(when: u64) {
        reactor::ready(monotonic_clock::subscribe_instant(when)).await;
    }

    async fn wait_for(how_long: u64) {
        reactor::ready(monotonic_clock::subscribe_duration(how_long)).await;
    }
}

impl clocks::system_clock::Guest for Adapter {
    fn now() -> clocks::system_clock::Instant {
        let now = wall_clock::now();
        clocks::system_clock::Instant {
            seconds: now.seconds.cast_signed(),
            nanoseconds: now.nanoseconds,
        }
    }

    fn get_resolution() -> u64 {
        let step = wall_clock::resolution();
        step.seconds * 1_000_000_000 + u64::from(step.nanoseconds)
    }
}

impl random::random::Guest for Adapter {
    fn get_random_bytes(max_len: u64) -> Vec<u8> {
        get_random_bytes(max_len.min(CHUNK_BYTES as u64))
    }

    fn get_random_u64() -> u64 {
        get_random_u64()
    }
}

impl random::insecure::Guest for Adapter {
    fn get_insecure_random_bytes(max_len: u64) -> Vec<u8> {
        <Self as random::random::Guest>::get_random_bytes(max_len)
    }

    fn get_insecure_random_u64() -> u64 {
        get_random_u64()
    }
}

impl random::insecure_seed::Guest for Adapter {
    fn get_insecure_seed() -> (u64, u64) {
        insecure_seed()
    }
}

impl cli::environment::Guest for Adapter {
    fn get_environment() -> Vec<(String, String)> {
        environment::get_environment()
    }

    fn get_arguments() -> Vec<String> {
        environment::get_arguments()
    }

    fn get_initial_cwd() -> Option<String> {
        environment::initial_cwd()
    }
}

impl cli::exit::Guest for Adapter {
    fn exit(status: Result<(), ()>) {
        exit::exit(status);
    }

    fn exit_with_code(code: u8) {
        exit::exit_with_code(code);
    }
}

impl cli::stdin::Guest for Adapter {
    /// A server has no input.
    fn read_via_stream() -> (StreamReader<u8>, Outcome) {
        (wit_stream::new().1, later(async { Ok(()) }))
    }
}

impl cli::stdout::Guest for Adapter {
    fn write_via_stream(data: StreamReader<u8>) -> Outcome {
        print(data, stdout::get_stdout())
    }
}

impl cli::stderr::Guest for Adapter {
    fn write_via_stream(data: StreamReader<u8>) -> Outcome {
        print(data, stderr::get_stderr())
    }
}

fn print(data: StreamReader<u8>, to: OutputStream) -> Outcome {
    later(async move { body::copy(data, &to).await.map_err(|_| ErrorCode::Pipe) })
}

fn later(work: impl Future<Output = Result<(), ErrorCode>> + 'static) -> Outcome {
    let (writer, reader) = wit_future::new(|| Err(ErrorCode::Io));
    reactor::spawn(async move { drop(writer.write(work.await).await) });
    reader
}

/// No stream is a terminal.
pub(crate) enum Terminal {}

impl cli::terminal_input::GuestTerminalInput for Terminal {}

impl cli::terminal_output::GuestTerminalOutput for Terminal {}

impl cli::terminal_input::Guest for Adapter {
    type TerminalInput = Terminal;
}

impl cli::terminal_output::Guest for Adapter {
    type TerminalOutput = Terminal;
}

impl cli::terminal_stdin::Guest for Adapter {
    fn get_terminal_stdin() -> Option<cli::terminal_input::TerminalInput> {
        None
    }
}

impl cli::terminal_stdout::Guest for Adapter {
    fn get_terminal_stdout() -> Option<cli::terminal_output::TerminalOutput> {
        None
    }
}

impl cli::terminal_stderr::Guest for Adapter {
    fn get_terminal_stderr() -> Option<cli::terminal_output::TerminalOutput> {
        None
    }
}
