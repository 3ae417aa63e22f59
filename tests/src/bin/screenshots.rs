//! Takes a picture for the documentation: `screenshots PROJECT SELECTOR FILE`. It shows the dashboard of the
//! project, as soon as the page has an element with this CSS selector.

use manes_tests::Browser;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [project, selector, file] = args.as_slice() else {
        eprintln!("usage: screenshots PROJECT SELECTOR FILE");
        std::process::exit(2);
    };
    let program = std::env::current_exe()
        .expect("a path")
        .with_file_name("manes");
    let mut host = Command::new(&program)
        .args(["--json", "up"])
        .current_dir(project)
        .stdout(Stdio::piped())
        .spawn()
        .expect("the host starts");
    let mut ready = String::new();
    let output = host.stdout.take().expect("an output");
    BufReader::new(output)
        .read_line(&mut ready)
        .expect("a line");
    let printed = Command::new(&program)
        .arg("dashboard")
        .current_dir(project)
        .output();
    let printed = String::from_utf8(printed.expect("a link").stdout).expect("a text");
    let link = printed.trim();
    let mut browser = Browser::start().expect("this needs Chromium");
    browser.set_size(1280, 720, 2);
    browser.open(&link.replace('#', "flows?theme=light#"));
    browser.until(&format!(
        "document.querySelector({selector:?}) && document.fonts.status === 'loaded'"
    ));
    browser.screenshot(Path::new(file));
    let _ended = host.kill();
    let _status = host.wait();
}
