//! Controls Chromium with the Chrome DevTools Protocol, through a pipe.

use crate::running::WAIT_TIMEOUT;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::env;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use tempfile::TempDir;

const PROGRAMS: [&str; 4] = [
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
];
/// The pause between two checks for an expected state of a page.
const CHECK_INTERVAL: Duration = Duration::from_millis(30);

/// The shift key, as a modifier of [`Browser::key`].
pub const SHIFT: u64 = 8;

/// A browser with one page.
pub struct Browser {
    process: Child,
    input: ChildStdin,
    messages: Receiver<Value>,
    /// Messages that arrived before the answer to a command.
    events: VecDeque<Value>,
    session: Option<String>,
    commands: u64,
    _profile: TempDir,
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _status = self.process.wait();
    }
}

fn program() -> Option<PathBuf> {
    let folders = env::var_os("PATH").unwrap_or_default();
    let folders: Vec<PathBuf> = env::split_paths(&folders).collect();
    let mut found = PROGRAMS
        .iter()
        .flat_map(|name| folders.iter().map(move |folder| folder.join(name)));
    found.find(|path| path.is_file())
}

/// Chromium does not isolate its processes if it runs as root.
fn is_root() -> bool {
    tempfile::tempfile()
        .and_then(|file| file.metadata())
        .is_ok_and(|own| own.uid() == 0)
}

impl Browser {
    /// Starts Chromium; `None` if this machine does not have it.
    pub fn start() -> Option<Self> {
        let Some(program) = program() else {
            crate::skip("install Chromium, for example with `sudo apt-get install chromium`");
            return None;
        };
        let profile = tempfile::tempdir().expect("a folder");
        // The browser reads commands from file 3, and writes to file 4.
        let mut command = Command::new("sh");
        command
            .args(["-c", "exec \"$@\" 3<&0 4>&1 0</dev/null 1>/dev/null", "sh"])
            .arg(program)
            .args(["--remote-debugging-pipe", "--headless", "--disable-gpu"])
            .args(["--disable-quic", "--no-first-run", "--disable-sync"])
            .args([
                "--disable-background-networking",
                "--disable-component-update",
            ])
            .args(["--window-size=1440,900", "--hide-scrollbars"])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        if is_root() {
            command.arg("--no-sandbox");
        }
        let mut process = command.arg("about:blank").spawn().expect("a browser");
        let input = process.stdin.take().expect("an input");
        let output = process.stdout.take().expect("an output");
        let (sender, messages) = mpsc::channel();
        std::thread::spawn(move || {
            for message in BufReader::new(output).split(0) {
                let Ok(message) = message else { break };
                let json = serde_json::from_slice(&message).expect("JSON");
                if sender.send(json).is_err() {
                    break;
                }
            }
        });
        let mut browser = Self {
            process,
            input,
            messages,
            events: VecDeque::new(),
            session: None,
            commands: 0,
            _profile: profile,
        };
        let page = browser.send("Target.createTarget", json!({ "url": "about:blank" }));
        let attach = json!({ "targetId": page["targetId"], "flatten": true });
        let attached = browser.send("Target.attachToTarget", attach);
        browser.session = attached["sessionId"].as_str().map(str::to_owned);
        for domain in ["Page", "Runtime", "Log", "Network"] {
            browser.send(&format!("{domain}.enable"), json!({}));
        }
        Some(browser)
    }

    /// Sends a command, and returns its result.
    pub fn send(&mut self, method: &str, params: Value) -> Value {
        let reply = self.exchange(method, params);
        assert_eq!(reply["error"], Value::Null, "{method}");
        reply["result"].clone()
    }

    /// Sends a command, and returns its reply, which contains a result or an error.
    fn exchange(&mut self, method: &str, params: Value) -> Value {
        self.commands += 1;
        let id = self.commands;
        let mut command = json!({ "id": id, "method": method, "params": params });
        if let Some(session) = &self.session {
            command["sessionId"] = json!(session);
        }
        let text = format!("{command}\0");
        self.input.write_all(text.as_bytes()).expect("a command");
        loop {
            match self.messages.recv_timeout(WAIT_TIMEOUT) {
                Ok(message) if message["id"] == id => return message,
                Ok(message) => self.events.push_back(message),
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {
                    panic!("the browser does not answer {method}")
                }
            }
        }
    }

    /// Evaluates an expression in the page.
    pub fn js(&mut self, expression: &str) -> Value {
        let params =
            json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        let result = self.send("Runtime.evaluate", params);
        assert_eq!(result["exceptionDetails"], Value::Null, "{expression}");
        result["result"]["value"].clone()
    }

    /// The text of the first element with this CSS selector, without repeated spaces.
    pub fn text(&mut self, selector: &str) -> String {
        let text = self.js(&format!(
            "document.querySelector({})?.textContent.replace(/\\s+/g, ' ').trim() ?? ''",
            json!(selector)
        ));
        text.as_str().unwrap_or_default().to_owned()
    }

    /// Opens an address.
    pub fn open(&mut self, address: &str) {
        self.send("Page.navigate", json!({ "url": address }));
    }

    /// Waits until an expression is true. The page may load anew meanwhile, which makes a check fail.
    #[expect(
        clippy::disallowed_methods,
        reason = "the deadline of a wait for another process"
    )]
    pub fn until(&mut self, expression: &str) {
        let check = json!({ "expression": format!("Boolean({expression})") });
        let (mut reply, start) = (Value::Null, Instant::now());
        while start.elapsed() < WAIT_TIMEOUT {
            reply = self.exchange("Runtime.evaluate", check.clone());
            if reply["result"]["result"]["value"] == true {
                return;
            }
            std::thread::sleep(CHECK_INTERVAL);
        }
        let page = self.text("body");
        let console = self.console();
        panic!("{expression} did not become true: {reply}; {console:?}; the page: {page}");
    }

    /// Clicks on the first element with this text.
    pub fn click(&mut self, text: &str) {
        let find = format!(
            "[...document.querySelectorAll('button, a')].find(element => element.textContent.trim() === {})",
            json!(text)
        );
        self.until(&find);
        self.js(&format!("{find}.click()"));
    }

    /// Presses and releases a key.
    pub fn key(&mut self, key: &str, modifiers: u64) {
        let code = match key {
            "ArrowLeft" => 37,
            "ArrowRight" => 39,
            letter => u64::from(letter.to_uppercase().as_bytes()[0]),
        };
        for kind in ["keyDown", "keyUp"] {
            let event = json!({
                "type": kind, "key": key, "code": key, "windowsVirtualKeyCode": code, "modifiers": modifiers,
            });
            self.send("Input.dispatchKeyEvent", event);
        }
    }

    /// Sets the size of the page in CSS pixels, and the number of pixels of the screen for each of them.
    pub fn set_size(&mut self, width: u64, height: u64, scale: u64) {
        let metrics = json!({ "width": width, "height": height, "deviceScaleFactor": scale, "mobile": false });
        self.send("Emulation.setDeviceMetricsOverride", metrics);
    }

    /// Saves a picture of the page.
    pub fn screenshot(&mut self, file: &Path) {
        use base64::Engine as _;
        let picture = self.send("Page.captureScreenshot", json!({ "format": "png" }));
        let data = picture["data"].as_str().expect("a picture");
        let data = base64::engine::general_purpose::STANDARD.decode(data);
        std::fs::write(file, data.expect("base64")).expect("a file");
    }

    fn events(&mut self, methods: &[&str]) -> Vec<Value> {
        self.events.extend(self.messages.try_iter());
        let is_wanted = |event: &&Value| methods.iter().any(|method| event["method"] == *method);
        self.events.iter().filter(is_wanted).cloned().collect()
    }

    /// The messages in the console: errors, warnings and violations of the security policy.
    pub fn console(&mut self) -> Vec<String> {
        let events = [
            "Log.entryAdded",
            "Runtime.exceptionThrown",
            "Runtime.consoleAPICalled",
        ];
        let events = self.events(&events);
        events
            .iter()
            .map(|event| event["params"].to_string())
            .collect()
    }

    /// The addresses of all requests.
    pub fn requests(&mut self) -> Vec<String> {
        let events = self.events(&["Network.requestWillBeSent"]);
        let address = |event: &Value| {
            event["params"]["request"]["url"]
                .as_str()
                .unwrap_or_default()
                .to_owned()
        };
        events.iter().map(address).collect()
    }
}
