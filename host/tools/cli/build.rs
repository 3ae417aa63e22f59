//! Links unoptimised programs at a fixed address.
//!
//! Otherwise the loader patches 700,000 addresses at each start, which is most of the work of a short command.
//! The tests start thousands of commands.

fn main() {
    println!("cargo::rerun-if-env-changed=PROFILE");
    let is = |name, value| std::env::var(name).is_ok_and(|found| found == value);
    if is("PROFILE", "debug") && is("TARGET", "x86_64-unknown-linux-gnu") {
        println!("cargo::rustc-link-arg=-no-pie");
    }
}
