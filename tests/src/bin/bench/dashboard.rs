//! Measures the pages of the dashboard in Chromium.

use super::live::folder;
use super::{median, process};
use anyhow::{Context as _, Result, ensure};
use manes_tests::{Browser, TestHost};
use serde_json::json;
use std::path::Path;
use std::process::Child;

/// The number of times that each page is opened.
const RUNS: usize = 5;
/// The number of steps through a flow.
const STEPS: usize = 20;

/// A running host with an open dashboard.
struct OpenDashboard {
    host: Child,
    browser: Browser,
    address: String,
}

impl OpenDashboard {
    /// Returns `None` if this machine has no Chromium.
    fn new(folder: &Path) -> Result<Option<Self>> {
        let Some(mut browser) = Browser::start() else {
            return Ok(None);
        };
        let (host, _) = process::up(folder)?;
        let output = process::command(folder, &["dashboard"]).output()?;
        let link = String::from_utf8(output.stdout)?;
        let address = link.split('#').next().context("no link")?.to_owned();
        browser.open(&link.trim().replace('#', "flows#"));
        browser.until("document.querySelector('.flows a')");
        Ok(Some(Self {
            host,
            browser,
            address,
        }))
    }

    /// The median time until a new page shows the list of flows, in ms.
    fn page(&mut self) -> f64 {
        let shown = "new Promise(done => { const look = () => document.querySelector('.flows a') \
                     ? done(performance.now()) : requestAnimationFrame(look); look(); })";
        let mut times = Vec::new();
        for _ in 0..RUNS {
            self.browser.open("about:blank");
            self.browser.open(&format!("{}flows", self.address));
            times.extend(self.browser.js(shown).as_f64());
        }
        median(&times)
    }

    /// The median time from a click until the page shows the list of flows, in ms.
    fn list(&mut self) -> f64 {
        let open = "new Promise(done => { \
                    const began = performance.now(); \
                    [...document.querySelectorAll('.chips button')].find(chip => chip.textContent === 'all').click(); \
                    const look = () => document.querySelector('.flows a') \
                      ? done(performance.now() - began) : requestAnimationFrame(look); \
                    requestAnimationFrame(look); })";
        let mut times = Vec::new();
        for _ in 0..RUNS {
            // No flow has failed, so this list is empty.
            self.browser
                .open(&format!("{}flows?show=failed", self.address));
            self.browser.until("document.querySelector('.flows .none')");
            times.extend(self.browser.js(open).as_f64());
        }
        median(&times)
    }

    /// The median time from a click on a link until the page shows this flow, in ms.
    fn flow(&mut self, flow: &str) -> f64 {
        let open = format!(
            "new Promise(done => {{ \
               const began = performance.now(); \
               history.pushState(null, '', '/flows/{flow}'); \
               dispatchEvent(new PopStateEvent('popstate')); \
               const isShown = () => document.querySelector('manes-flow').view?.flow === '{flow}'; \
               const look = () => isShown() ? done(performance.now() - began) : requestAnimationFrame(look); \
               requestAnimationFrame(look); }})"
        );
        let mut times = Vec::new();
        for _ in 0..RUNS {
            self.browser.open(&format!("{}flows", self.address));
            self.browser
                .until("document.querySelector('manes-flow')?.view");
            times.extend(self.browser.js(&open).as_f64());
        }
        median(&times)
    }

    /// The median time from a click to the next picture, in ms.
    fn step(&mut self) -> f64 {
        let step = "new Promise(done => { const began = performance.now(); \
                    document.querySelector('[aria-label=\"Call before\"]').click(); \
                    requestAnimationFrame(() => setTimeout(() => done(performance.now() - began))); })";
        let times: Vec<f64> = (0..STEPS)
            .filter_map(|_| self.browser.js(step).as_f64())
            .collect();
        median(&times)
    }

    fn close(self) -> Result<()> {
        process::stop(self.host)
    }
}

/// Returns the time to open the page, the list of flows and one flow, in ms.
pub(crate) fn pages(folder: &Path, flow: &str) -> Result<Option<[f64; 3]>> {
    let Some(mut dashboard) = OpenDashboard::new(folder)? else {
        return Ok(None);
    };
    let times = [dashboard.page(), dashboard.list(), dashboard.flow(flow)];
    dashboard.close()?;
    Ok(Some(times))
}

/// Returns the time of one step through a flow with this number of calls, in ms.
pub(crate) fn steps(calls: usize) -> Result<Option<f64>> {
    let folder = folder()?;
    let manifest = TestHost::new().agent("a", "script").subscribe("in");
    std::fs::write(folder.path().join("manes.toml"), manifest.manifest())?;
    let work = json!(vec![json!(["now"]); calls]).to_string();
    let run = process::command(folder.path(), &["run", "in", &work]).output()?;
    ensure!(run.status.success(), "the flow failed");
    let Some(mut dashboard) = OpenDashboard::new(folder.path())? else {
        return Ok(None);
    };
    dashboard.browser.until("document.querySelector('.walk b')");
    let step = dashboard.step();
    dashboard.close()?;
    Ok(Some(step))
}
