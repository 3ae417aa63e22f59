//! The first process of a cell. When it exits, the kernel ends all others.

use super::bubblewrap::EXECUTABLE;
use super::inside::Processes;
use super::plan::{self, Plan, Role};
use super::usage::Meter;
use super::{image, kernel, network, view};
use crate::attended::Attendant;
use crate::cell::RUNNER;
use crate::confine::{Failure, filter};
use rustix::fs::{Mode, OFlags};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::{
    DumpableBehavior, Pid, Resource, Rlimit, WaitOptions, getrlimit, set_dumpable_behavior,
    setrlimit, wait,
};
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, AsRawFd as _, OwnedFd};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitCode, ExitStatus, Stdio};

/// The host measures the memory that a cell really uses. The kernel stops a process that grows faster than that, but it also
/// counts stacks and buffers that are only reserved. A sanitizer reserves terabytes, so an attendant measures often instead.
const RESERVED_BYTES: u64 = 4 << 30;
const THREADS_MAX: u64 = 4096;

/// Carries out the plan on standard input. Call it before the process has a second thread.
#[must_use]
pub fn run_cell(attendant: Attendant) -> ExitCode {
    match run(attendant) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            let _may_be_closed = writeln!(io::stderr(), "{why}");
            ExitCode::FAILURE
        }
    }
}

fn run(attendant: Attendant) -> Result<(), Failure> {
    kernel::withhold_inherited()?;
    let socket = plan::receive(io::stdin())?
        .pop()
        .ok_or("the host has sent no socket")?;
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let plan: Plan = serde_json::from_str(&line)?;
    let mut handed = Vec::new();
    if matches!(plan.role, Role::Whole | Role::Attended) {
        kernel::own_mounts_and_network()?;
    }
    match plan.role {
        Role::Whole | Role::Forked | Role::Attended => {
            view::mount(&plan)?;
            handed.extend([place("/proc")?, place(view::SCRATCH)?]);
            handed.extend(network::listen(&plan.ports)?);
        }
        Role::Alone => view::fill(&plan.files)?,
        Role::Parent => {}
    }
    if plan.role == Role::Attended {
        return attend(attendant, plan, socket, handed);
    }
    kernel::drop_capabilities(0)?;
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    if plan.role == Role::Forked {
        drop(socket);
        kernel::ignore_children();
        answer(handed)?;
        writeln!(io::stdout(), "{}", plan.files.copy.display())?;
        exit_with_host();
    }
    let child = start(&plan, socket)?;
    if plan.role == Role::Alone {
        handed.push(place(&format!("/proc/{child}"))?);
    }
    answer(handed)?;
    std::thread::Builder::new().spawn(|| exit_with_host())?;
    loop {
        match wait(WaitOptions::empty())? {
            Some((ended, status)) if ended == child => {
                let status = ExitStatus::from_raw(status.as_raw());
                return status
                    .success()
                    .then_some(())
                    .ok_or_else(|| status.to_string().into());
            }
            _orphan => {}
        }
    }
}

fn attend(
    attendant: Attendant,
    plan: Plan,
    socket: OwnedFd,
    handed: Vec<OwnedFd>,
) -> Result<(), Failure> {
    let scratch = place(view::SCRATCH)?;
    let mut of_commands = 0;
    match &plan.files.carried {
        Some(carried) => {
            image::enter(carried)?;
            seccompiler::apply_filter(&filter::with_one_user()?)?;
            of_commands = kernel::OF_ROOT;
        }
        None => kernel::detach(view::SCRATCH)?,
    }
    kernel::drop_capabilities(kernel::IGNORE_MODES | of_commands)?;
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    restrict(&plan)?;
    let meter = Meter::new(plan.role, &mut handed.iter().flat_map(OwnedFd::try_clone))?;
    answer(handed)?;
    std::thread::Builder::new().spawn(|| exit_with_host())?;
    let mut processes = Processes::new(meter, scratch, of_commands);
    Ok(attendant(socket.into(), plan.variables, &mut processes)?)
}

fn place(path: &str) -> io::Result<OwnedFd> {
    Ok(rustix::fs::open(
        path,
        OFlags::PATH | OFlags::CLOEXEC,
        Mode::empty(),
    )?)
}

fn answer(handed: Vec<OwnedFd>) -> io::Result<()> {
    plan::send(
        io::stdin(),
        &Vec::from_iter(handed.iter().map(OwnedFd::as_fd)),
    )
}

fn exit_with_host() -> ! {
    let _has_closed = io::copy(&mut io::stdin(), &mut io::sink());
    std::process::exit(0)
}

fn start(plan: &Plan, socket: OwnedFd) -> Result<Pid, Failure> {
    let (program, arguments) = plan.command.split_first().ok_or("the command is empty")?;
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env_remove(manes_system::os::HELPER)
        .envs(&plan.variables)
        .env("PWD", &plan.files.copy)
        .current_dir(&plan.files.copy);
    if plan.role == Role::Parent {
        command.stdin(socket);
        command.env(
            "MANES_RUNNER",
            serde_json::to_string(&[EXECUTABLE, RUNNER])?,
        );
    } else {
        fcntl_setfd(&socket, FdFlags::empty())?;
        command
            .stdin(Stdio::null())
            .env("MANES_CHANNEL", socket.as_raw_fd().to_string());
    }
    restrict(plan)?;
    if plan.role == Role::Alone {
        kernel::bind_to_runner(&mut command, filter::without_processes()?);
    }
    let child = command
        .spawn()
        .map_err(|error| format!("cannot start {program}: {error}"))?;
    Ok(Pid::from_child(&child))
}

/// Restricts this process, and thereby all that it starts.
fn restrict(plan: &Plan) -> Result<(), Failure> {
    lower(Resource::Core, 0)?;
    if plan.role != Role::Attended {
        lower(Resource::Data, plan.memory_bytes + RESERVED_BYTES)?;
    }
    match plan.role {
        Role::Alone => {}
        Role::Attended => filter::attended()?
            .iter()
            .try_for_each(|filter| seccompiler::apply_filter(filter))?,
        _ => seccompiler::apply_filter(&filter::in_namespaces()?)?,
    }
    // The cells of a parent would share this number, and without a namespace, all processes of the user would.
    if matches!(plan.role, Role::Whole | Role::Attended) {
        lower(Resource::Nproc, THREADS_MAX)?;
    }
    Ok(())
}

fn lower(resource: Resource, to: u64) -> io::Result<()> {
    let limit = Some(getrlimit(resource).maximum.map_or(to, |max| max.min(to)));
    Ok(setrlimit(
        resource,
        Rlimit {
            current: limit,
            maximum: limit,
        },
    )?)
}
