//! `fuzz SECONDS [TARGET...]` runs the fuzz targets one after the other, SECONDS each.
//! `./justw fuzz` builds everything that this program needs.
//!
//! The targets of `manes_fuzz` run under libFuzzer, each in its own process. The targets of
//! `manes_tests::fuzz` run in this process. Inputs that fail are kept in `target/fuzz/found`,
//! and each later run begins with them.

use anyhow::{Context as _, Result, ensure};
use manes_format::ids::Digest;
use manes_tests::components::root;
use manes_tests::fuzz::{self, Mutator, Target};
use std::env::consts::ARCH;
use std::fs::File;
use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::io::Read as _;
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

/// The time limit of libFuzzer for one input, in seconds.
const INPUT_SECONDS_MAX: u64 = 10;
/// One of this many components is damaged before it is used.
const DAMAGED: u64 = 4;

/// The result of running one target.
struct FuzzSummary {
    executions: u64,
    findings: usize,
}

fn main() -> ExitCode {
    match run() {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("fuzz: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Runs the selected targets, and returns the number of findings.
fn run() -> Result<usize> {
    let mut arguments = std::env::args().skip(1);
    let seconds: u64 = arguments
        .next()
        .map_or(Ok(10), |text| text.parse())
        .context("usage: fuzz SECONDS [TARGET...]")?;
    let names: Vec<String> = arguments.collect();
    let all = || {
        manes_fuzz::TARGETS
            .iter()
            .chain(&fuzz::TARGETS)
            .map(|target| target.name)
    };
    if let Some(unknown) = names
        .iter()
        .find(|name| !all().any(|known| known == **name))
    {
        anyhow::bail!(
            "unknown target {unknown}: the targets are {}",
            all().collect::<Vec<_>>().join(", ")
        );
    }
    let wanted =
        |target: &&Target| names.is_empty() || names.iter().any(|name| name == target.name);
    let mut findings = 0;
    let mut report = |name: &str, outcome: FuzzSummary| {
        println!(
            "{name:<10} {:>10} executions, {} findings",
            outcome.executions, outcome.findings
        );
        findings += outcome.findings;
    };
    for target in manes_fuzz::TARGETS.iter().filter(wanted) {
        report(target.name, under_libfuzzer(target, seconds)?);
    }
    for target in fuzz::TARGETS.iter().filter(wanted) {
        report(target.name, here(target, seconds)?);
    }
    if findings > 0 {
        println!(
            "the inputs are in {}; fuzz/README.md explains how to use them",
            place("found")?.display()
        );
    }
    Ok(findings)
}

/// Creates a folder below `target/fuzz`, if it does not exist, and returns its path.
fn place(name: &str) -> Result<PathBuf> {
    let folder = root().join("target/fuzz").join(name);
    std::fs::create_dir_all(&folder)
        .with_context(|| format!("failed to create {}", folder.display()))?;
    Ok(folder)
}

fn under_libfuzzer(target: &Target, seconds: u64) -> Result<FuzzSummary> {
    let name = target.name;
    let corpus = place(&format!("corpus/{name}"))?;
    let seeds = place(&format!("seeds/{name}"))?;
    let found = place(&format!("found/{name}"))?;
    let log = place("logs")?.join(name);
    for (number, seed) in (target.seeds)().iter().enumerate() {
        std::fs::write(seeds.join(number.to_string()), seed)?;
    }
    let binary = root().join(format!(
        "target/fuzz/{ARCH}-unknown-linux-gnu/release/{name}"
    ));
    let mut command = Command::new(&binary);
    command
        .args([&corpus, &seeds, &found])
        .arg(format!("-max_total_time={seconds}"))
        .arg(format!("-timeout={INPUT_SECONDS_MAX}"))
        .args(std::env::var("MANES_SEED").map(|seed| format!("-seed={seed}")));
    command
        .arg(format!("-artifact_prefix={}/", found.display()))
        .stdout(Stdio::null())
        .stderr(File::create(&log)?);
    let status = command
        .status()
        .with_context(|| format!("failed to start {}; use ./justw fuzz", binary.display()))?;
    let output = String::from_utf8_lossy(&std::fs::read(&log)?).into_owned();
    // libFuzzer ends at its first finding.
    let findings = usize::from(output.contains("Test unit written to"));
    ensure!(
        status.success() || findings > 0,
        "{name} ended with {status}: see {}",
        log.display()
    );
    if findings > 0 {
        let panic = output
            .lines()
            .skip_while(|line| !line.contains("panicked at"))
            .take(3);
        eprintln!("{}", panic.collect::<Vec<_>>().join("\n"));
    }
    // libFuzzer prints the number of executions in lines such as `#4096 pulse cov: …`.
    let counts = output.lines().filter_map(|line| {
        line.strip_prefix('#')?
            .split_whitespace()
            .next()?
            .parse()
            .ok()
    });
    Ok(FuzzSummary {
        executions: counts.max().unwrap_or_default(),
        findings,
    })
}

#[expect(
    clippy::disallowed_methods,
    reason = "the fuzzer runs for a fixed time"
)]
fn here(target: &Target, seconds: u64) -> Result<FuzzSummary> {
    let given_seed = std::env::var("MANES_SEED")
        .ok()
        .and_then(|seed| seed.parse().ok());
    let seed = given_seed.unwrap_or_else(|| RandomState::new().build_hasher().finish());
    println!("{}: MANES_SEED={seed}", target.name);
    let found = place(&format!("found/{}", target.name))?;
    let mut earlier = std::fs::read_dir(&found)?
        .map(|entry| std::fs::read(entry?.path()))
        .collect::<Result<Vec<_>, _>>()?;
    let mut next = inputs(target, seed)?;
    let begin = Instant::now();
    let mut outcome = FuzzSummary {
        executions: 0,
        findings: 0,
    };
    while !earlier.is_empty() || begin.elapsed() < Duration::from_secs(seconds) {
        let input = earlier.pop().map_or_else(&mut next, Ok)?;
        // The input is written before it is used, because it may end this process.
        let file = found.join(Digest::of(&input).short());
        std::fs::write(&file, &input)?;
        outcome.executions += 1;
        if std::panic::catch_unwind(|| (target.check)(&input)).is_ok() {
            std::fs::remove_file(&file)?;
        } else {
            outcome.findings += 1;
        }
    }
    Ok(outcome)
}

/// Returns the generator of a target's inputs.
fn inputs(target: &Target, seed: u64) -> Result<Box<dyn FnMut() -> Result<Vec<u8>>>> {
    if target.name != "component" {
        let mut mutator = Mutator::new(seed, (target.seeds)());
        return Ok(Box::new(move || Ok(mutator.input())));
    }
    let mut smith = GuestGenerator::start(seed)?;
    let mut number = 0;
    Ok(Box::new(move || {
        let component = smith.next()?;
        number += 1;
        let damaged = number % DAMAGED == 0;
        Ok(if damaged {
            Mutator::new(seed ^ number, vec![component]).input()
        } else {
            component
        })
    }))
}

/// The `smith` program, which makes agents with random code.
struct GuestGenerator {
    process: Child,
    out: ChildStdout,
}

impl GuestGenerator {
    fn start(seed: u64) -> Result<Self> {
        let binary = root().join("target/fuzz/release/smith");
        let mut command = Command::new(&binary);
        let started = command.arg(seed.to_string()).stdout(Stdio::piped()).spawn();
        let mut process = started
            .with_context(|| format!("failed to start {}; use ./justw fuzz", binary.display()))?;
        let out = process
            .stdout
            .take()
            .context("the output of smith is not piped")?;
        Ok(Self { process, out })
    }

    fn next(&mut self) -> Result<Vec<u8>> {
        let mut length = [0; 4];
        self.out
            .read_exact(&mut length)
            .context("smith ended before the fuzzer")?;
        let mut component = vec![0; u32::from_le_bytes(length) as usize];
        self.out.read_exact(&mut component)?;
        Ok(component)
    }
}

impl Drop for GuestGenerator {
    fn drop(&mut self) {
        // Errors are ignored, because the process may have ended already.
        let _ended = self.process.kill();
        let _status = self.process.wait();
    }
}
