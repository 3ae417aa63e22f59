//! Runs a test in its own process, because it measures memory or depends on the environment.

use anyhow::{Result, ensure};
use std::process::Command;

/// The environment variable that marks the separate process.
const ALONE: &str = "MANES_TESTS_ALONE";

/// Runs `test` in a separate process.
///
/// In that process this function returns true, and the test does its work. In every other process
/// it starts the separate one, with `variables` added to the environment, and returns false when
/// the test has passed there.
///
/// # Errors
/// Fails if the test was not found or did not pass; the error has its output.
pub fn run_in_own_process(test: &str, variables: &[(&str, &str)]) -> Result<bool> {
    if std::env::var_os(ALONE).is_some() {
        return Ok(true);
    }
    // Not started by its path: a build may have replaced the binary there since.
    let mut command = Command::new(manes_system::os::own_executable()?);
    command
        .args(["--exact", test, "--nocapture"])
        .env(ALONE, "1")
        .envs(variables.iter().copied());
    let output = command.output()?;
    let out = String::from_utf8_lossy(&output.stdout);
    let err = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success() && out.contains("1 passed"),
        "{test} failed in its own process:\n{out}{err}"
    );
    Ok(false)
}
