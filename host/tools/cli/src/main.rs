//! `manes`: runs AI agents as sandboxed WebAssembly components.
//!
//! Only results go to standard output. Everything else goes to standard error. [`exit`] lists the
//! exit codes, and so does `--help`.

mod args;
mod build;
mod client;
mod cluster;
mod commands;
mod concealing;
mod context;
mod coverage;
mod daily_verification;
mod exit;
mod files;
mod front_door;
mod help;
mod invocation;
mod last_audit;
mod memory;
mod observers;
mod output;
mod paths;
mod private;
mod progress;
mod render;
mod service;
mod watch;

use args::{Cli, CliCommand};
use concealing::Concealing;
use exit::CommandExit;
use output::print_note;
use std::process::ExitCode;
use tracing_appender::non_blocking::WorkerGuard;

fn main() -> ExitCode {
    // Each turn of a native program starts a helper, so this comes before the costly parser of arguments.
    if let Some(exit) = manes_wiring::helpers::run() {
        return exit;
    }
    let cli = invocation::parse();
    let _log = log(cli.global.verbose, &cli.command);
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => {
            print_note!("manes: failed to start: {error}");
            return CommandExit::Failed.into();
        }
    };
    let ended = runtime.block_on(async {
        let ended = Box::pin(dispatch(cli)).await;
        context::close_services().await;
        ended
    });
    // If a component is still being compiled after its host stopped, the process does not wait.
    runtime.shutdown_background();
    manes_native::close();
    match ended {
        Ok(CommandExit::Done) if service::has_partial_list() => CommandExit::Failed.into(),
        Ok(exit) => exit.into(),
        Err(error) => {
            print_note!("manes: {}", render::error(&error));
            exit::of(&error).into()
        }
    }
}

async fn dispatch(cli: Cli) -> anyhow::Result<CommandExit> {
    manes_tls::Company::check().map_err(exit::usage)?;
    let global = &coverage::narrow(cli.global, &cli.command)?;
    match cli.command {
        CliCommand::New(args) => commands::new::new(global, &args).await,
        CliCommand::Setup(args) => commands::new::setup(global, &args).await,
        CliCommand::Push(args) => commands::package::push(global, args).await,
        CliCommand::Pull(args) => commands::package::pull(global, args).await,
        CliCommand::Build(args) => commands::new::make(global, args).await,
        CliCommand::Doctor => commands::doctor::doctor(global).await,
        CliCommand::Run(args) => commands::run::run(global, args).await,
        CliCommand::Emit(args) => commands::run::emit(global, args).await,
        CliCommand::Up(args) => commands::up::up(global, args).await,
        CliCommand::Token { command } => commands::token::token(global, command).await,
        CliCommand::Dashboard { file: None } => commands::dashboard::dashboard(global).await,
        CliCommand::Dashboard { file: Some(file) } => {
            commands::dashboard::exported(global, &file).await
        }
        CliCommand::Inspect(args) => Box::pin(commands::inspect::inspect(global, args)).await,
        CliCommand::Load(args) => commands::load::load(global, args).await,
        CliCommand::Apply => commands::load::apply(global).await,
        CliCommand::Deploy => commands::deploy::deploy(global).await,
        CliCommand::Rollback(args) => commands::deploy::roll_back(global, args).await,
        CliCommand::Swap(args) => commands::load::swap(global, args).await,
        CliCommand::Unload(args) => commands::load::unload(global, args).await,
        CliCommand::Tail(args) => commands::log::tail(global, args).await,
        CliCommand::Agents => commands::agents::agents(global).await,
        CliCommand::Hosts => commands::hosts::hosts(global),
        CliCommand::Dead(args) => commands::dead::dead(global, &args),
        CliCommand::Retry(args) => commands::retry::retry(global, &args).await,
        CliCommand::Requeue(args) => commands::operator::requeue(global, args).await,
        CliCommand::Dismiss(args) => commands::dead::dismiss(global, &args).await,
        CliCommand::Forget(args) => commands::forget::forget(global, args).await,
        CliCommand::Memory { command } => commands::memory::memory(global, command).await,
        CliCommand::Score(args) => commands::quality::score(global, args).await,
        CliCommand::Baseline(args) => commands::quality::baseline(global, args).await,
        CliCommand::Fork(args) => commands::fork::fork(global, args).await,
        CliCommand::Answer(args) => commands::answer::answer(global, args).await,
        CliCommand::Cancel(args) => commands::cancel::cancel(global, args).await,
        CliCommand::Pause(args) => commands::operator::pause(global, args, true).await,
        CliCommand::Resume(args) => commands::operator::pause(global, args, false).await,
        CliCommand::Flow(args) => commands::flow::flow(global, &args),
        CliCommand::Flows(args) => commands::flows::flows(global, &args).await,
        CliCommand::Log(args) => commands::log::log(global, &args),
        CliCommand::Verify(args) => commands::verify::verify(global, &args).await,
        CliCommand::Checkpoint => commands::backup::checkpoint(global).await,
        CliCommand::Witness => commands::witness::witness(global),
        CliCommand::Backup(args) => commands::backup::backup(global, &args).await,
        CliCommand::Copy(args) => commands::copy::copy(global, args).await,
        CliCommand::Compact(args) => commands::compact::compact(global, &args).await,
        CliCommand::Key(args) => commands::key::key(global, args.command).await,
        CliCommand::Restore(args) => commands::key::restore(global, args).await,
        CliCommand::Export(args) => commands::export::export(global, &args).await,
        CliCommand::Receipt(args) => commands::receipt::receipt(global, &args).await,
        CliCommand::Replay(args) => commands::replay::replay(global, args).await,
        CliCommand::Wit(args) => commands::wit::wit(global, args.command).await,
        CliCommand::Test(args) => commands::test::test(global, args).await,
        CliCommand::Eval(args) => commands::eval::eval(global, &args).await,
        CliCommand::Reference(args) => commands::reference::reference(global, &args),
        CliCommand::Schema => Ok(commands::completion::schema()),
        CliCommand::Mcp => commands::mcp::mcp(global).await,
        CliCommand::Passages(args) => commands::passages::passages(global, &args).await,
        CliCommand::Tools(args) => commands::tools::tools(global, args).await,
        CliCommand::Workspace { command } => commands::workspace::workspace(global, &command),
        CliCommand::Workflow(args) => commands::workflow::workflow(global, &args),
        CliCommand::Grants(args) => commands::grants::grants(global, args.command).await,
        CliCommand::Completion(args) => Ok(commands::completion::completion(&args)),
    }
}

/// Sends diagnostics to standard error. `MANES_LOG` can set a `tracing` filter.
///
/// The libraries for MCP and for models never write to this log, because they write the answers of servers, which can
/// repeat a credential. The host reports their errors.
///
/// A host writes diagnostics from a separate thread. If that thread cannot keep up, it drops lines:
/// agents log too, and must not be able to block the host. Dropping the returned value writes the
/// remaining lines.
fn log(verbose: u8, command: &CliCommand) -> Option<WorkerGuard> {
    let host = matches!(command, CliCommand::Up(_));
    // Other commands print how their flow ended. A host in the foreground has only its log.
    let default = match (verbose, host) {
        // The errors of the NATS client are repeated by the code that uses it.
        (0, false) => "error,manes::manifest=warn,manes_runtime::witnesses=warn,async_nats=off",
        (0, true) => "warn,async_nats=off",
        (1, _) if matches!(command, CliCommand::Replay(_)) => "info,guest=trace",
        (1, _) => "info",
        _ => "debug",
    };
    let filter = tracing_subscriber::EnvFilter::try_from_env("MANES_LOG");
    let filter = filter.unwrap_or_else(|_| tracing_subscriber::EnvFilter::new(default));
    let silent = ["rmcp=off", "reqsign=off"].map(|directive| directive.parse());
    let filter = silent
        .into_iter()
        .flatten()
        .fold(filter, tracing_subscriber::EnvFilter::add_directive);
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(render::has_colours(&std::io::stderr()));
    if !host {
        log.with_writer(|| Concealing(std::io::stderr())).init();
        return None;
    }
    let (writer, guard) = tracing_appender::non_blocking(std::io::stderr());
    log.with_writer(move || Concealing(writer.clone())).init();
    Some(guard)
}
