//! Components for tests: the builds of `guests/`, edited copies of them, and small ones written as
//! WAT.

use anyhow::{Context as _, Result, ensure};
use std::path::{Path, PathBuf};

/// The marker before the burnt script: the script that is embedded in the `script` fixture. The
/// length and the text of the burnt script follow the marker.
const MARKER: &[u8] = b"MANES-BURNT-SCRIPT-V1:::";
/// The number of digits of the length.
const DIGITS: usize = 8;
/// The maximum size of a burnt script, in bytes.
const SCRIPT_BYTES_MAX: usize = 8 * 1024;

/// Returns the root folder of the workspace.
#[must_use]
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap_or(Path::new("/"))
        .to_owned()
}

/// Returns the path of a program that was built in the same profile as the running test or benchmark.
///
/// # Panics
/// Panics if the program was not built.
#[must_use]
pub fn binary(name: &str) -> PathBuf {
    let running = std::env::current_exe().expect("a program knows its own file");
    // A test is in `target/PROFILE/deps`, and a benchmark in `target/PROFILE`.
    let mut folders = running.ancestors().skip(1);
    let folder = folders.find(|folder| !folder.ends_with("deps"));
    let path = folder.expect("a folder").join(name);
    assert!(
        path.is_file(),
        "{} is missing: run `./justw dev`, or `./justw build` for an optimised one",
        path.display()
    );
    path
}

/// Returns the folder in which all tests share compiled code, which saves minutes. The cache finds the code by a hash
/// of the component, so this changes no result.
///
/// # Panics
/// Panics if the folder cannot be created.
#[must_use]
pub fn cache() -> PathBuf {
    let cache = root().join("target/tests/compiled");
    std::fs::create_dir_all(&cache).expect("failed to create the folder for compiled code");
    cache
}

/// Returns the path of a component that `guests/` builds. `name` is the name of its crate.
#[must_use]
pub fn path(name: &str) -> PathBuf {
    root()
        .join("guests/target/wasm32-wasip2/release")
        .join(format!("{}.wasm", name.replace('-', "_")))
}

/// Reads a component that `guests/` builds.
///
/// # Errors
/// Fails if the component was not built; the error has the build command.
pub fn bytes(name: &str) -> Result<Vec<u8>> {
    let path = path(name);
    let help = "build the guests first: cd guests && cargo build --release --workspace --target wasm32-wasip2";
    std::fs::read(&path).with_context(|| format!("failed to read {}; {help}", path.display()))
}

/// Returns the `script` fixture with `script` burnt into its data segment.
///
/// # Errors
/// Fails if the script is too long, or if the fixture does not have exactly one marker.
pub fn with_burnt_script(script: &serde_json::Value) -> Result<Vec<u8>> {
    let mut component = bytes("script")?;
    let text = script.to_string();
    let places: Vec<usize> = component
        .windows(MARKER.len())
        .enumerate()
        .filter(|(_, w)| *w == MARKER)
        .map(|(at, _)| at)
        .collect();
    ensure!(
        places.len() == 1,
        "expected one marker in the script fixture, found {places:?}"
    );
    ensure!(
        text.len() <= SCRIPT_BYTES_MAX,
        "a burnt script has at most {SCRIPT_BYTES_MAX} bytes, this one has {}",
        text.len()
    );
    let length_at = places[0] + MARKER.len();
    let text_at = length_at + DIGITS;
    component[length_at..text_at].copy_from_slice(format!("{:0DIGITS$}", text.len()).as_bytes());
    component[text_at..text_at + text.len()].copy_from_slice(text.as_bytes());
    Ok(component)
}

/// Returns a copy of a component in which `to` replaces every occurrence of `from`.
///
/// # Errors
/// Fails if the two texts differ in length, or if the component does not contain `from`.
pub fn with_replaced_text(component: &[u8], from: &str, to: &str) -> Result<Vec<u8>> {
    ensure!(
        from.len() == to.len(),
        "{from:?} and {to:?} differ in length"
    );
    let mut out = component.to_vec();
    let mut found = 0;
    for at in 0..=out.len().saturating_sub(from.len()) {
        if out[at..].starts_with(from.as_bytes()) {
            out[at..at + to.len()].copy_from_slice(to.as_bytes());
            found += 1;
        }
    }
    ensure!(found > 0, "the component does not contain {from:?}");
    Ok(out)
}

/// Compiles WAT to a component.
///
/// # Errors
/// Fails if the text is not valid WAT; the error has the line.
pub fn wat(text: &str) -> Result<Vec<u8>> {
    wat::parse_str(text).context("failed to read the WAT of a test's component")
}

/// Lists the fixtures in `guests/fixtures`.
///
/// # Errors
/// Fails if the folder cannot be read.
pub fn fixtures() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(root().join("guests/fixtures"))? {
        let entry = entry?;
        if entry.path().join("Cargo.toml").exists() {
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
    }
    names.sort();
    Ok(names)
}

/// The manifest of `examples/desk`, changed so that the agent pays 1200 NOK without a person.
///
/// # Panics
/// The example has another rule.
#[must_use]
pub fn without_approvals(manifest: &str) -> String {
    const RULES: &str = r#"restrict  = ["bank/pay only if iban from event and amount > 0", "bank/pay ask if amount > 1000"]"#;
    assert!(manifest.contains(RULES), "the rules of the example changed");
    manifest.replace(RULES, "").replace(
        r#""bank/pay"]"#,
        r#""bank/pay if iban from event and amount <= 2000"]"#,
    )
}
