//! Asks a command or an address of the application for the credential of a user.
//!
//! The name of the user is never a part of a command line, a path or a header, where it could have a meaning.

use crate::{Manifest, SecretSection};
use manes_engine::provider::BoxFuture;
use manes_engine::provider::renewable::Renewable;
use manes_engine::provider::user_secret::{Fetched, UserSecret, UserSource};
use reqwest::{Response, StatusCode, Url};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value as Json;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, Command};

const TIMEOUT: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 32 << 10;
const TOO_LARGE: &str = "the answer is larger than 32 KiB";
/// A shorter text, such as `null` or `None`, is a mistake, and would be hidden wherever an answer has it.
const TOKEN_BYTES_MIN: usize = 8;

impl Manifest {
    pub(crate) fn user_secret(
        &self,
        name: &str,
        section: &SecretSection,
    ) -> Result<UserSecret, String> {
        let Some(url) = &section.url else {
            let (command, folder) = (section.command.clone(), self.folder.clone());
            return Ok(UserSecret::new(name, Program { command, folder }));
        };
        let key = section.key.clone().map(|key| self.renewable_secret(key));
        let application = Application {
            http: manes_tls::http_client()
                .build()
                .map_err(|error| error.to_string())?,
            url: address(url)?,
            key: key.transpose()?,
        };
        Ok(UserSecret::new(name, application))
    }
}

pub(super) fn address(url: &str) -> Result<Url, &'static str> {
    let url = Url::parse(url)
        .ok()
        .filter(|url| ["http", "https"].contains(&url.scheme()) && !url.authority().contains('@'));
    let url = url.ok_or("`url` is not an address such as https://app.example.com/tokens; a password belongs into `key`")?;
    match url.query_pairs().any(|(name, _)| name == "user") {
        true => Err("the host adds the parameter `user` itself; remove it"),
        false => Ok(url),
    }
}

fn token(text: &str) -> Result<Fetched, String> {
    let text = text.trim();
    match text.len() >= TOKEN_BYTES_MIN && text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        true => Ok(Fetched::Token(text.to_owned())),
        false => Err(format!(
            "a token must be one line of at least {TOKEN_BYTES_MIN} ASCII characters"
        )),
    }
}

/// Reads an answer in JSON. After a `failure`, only a link counts.
fn read(answer: &[u8], failure: Option<String>) -> Result<Fetched, String> {
    let answer: Json = serde_json::from_slice(answer).unwrap_or_default();
    let field = |name| answer.get(name)?.as_str().filter(|text| !text.is_empty());
    match (field("token"), field("connect"), failure) {
        (Some(text), _, None) => token(text),
        (_, Some(link), _) => Ok(Fetched::Connect(link.to_owned())),
        (_, None, Some(failure)) => Err(failure),
        (None, None, None) => {
            Err("the answer is no JSON object with `token` or `connect`".to_owned())
        }
    }
}

async fn in_time(fetch: impl Future<Output = Result<Fetched, String>>) -> Result<Fetched, String> {
    let late = |_| format!("there was no answer within {} seconds", TIMEOUT.as_secs());
    tokio::time::timeout(TIMEOUT, fetch).await.map_err(late)?
}

#[derive(Debug)]
struct Program {
    command: Vec<String>,
    folder: PathBuf,
}

/// Ends a command that is given up, with the processes that it has started.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            // The group may have ended already.
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

impl UserSource for Program {
    fn fetch<'a>(&'a self, user: &'a str) -> BoxFuture<'a, Result<Fetched, String>> {
        Box::pin(in_time(async move {
            let (program, arguments) = self.command.split_first().ok_or("there is no command")?;
            let failed = |error| format!("failed to run {program}: {error}");
            let started = Command::new(program)
                .args(arguments)
                .current_dir(&self.folder)
                .env("MANES_USER", user)
                .stdin(Stdio::null())
                .stdout(Stdio::piped())
                .stderr(Stdio::null())
                .process_group(0)
                .spawn();
            let mut running = Running(started.map_err(failed)?);
            let output = running.0.stdout.take().ok_or("the command has no output")?;
            let (mut output, mut answer) = (output.take(ANSWER_BYTES_MAX as u64 + 1), Vec::new());
            if output.read_to_end(&mut answer).await.map_err(failed)? > ANSWER_BYTES_MAX {
                return Err(TOO_LARGE.to_owned());
            }
            let status = running.0.wait().await.map_err(failed)?;
            match (status.success(), answer.trim_ascii_start().first()) {
                (false, _) => read(&answer, Some(format!("{program} failed with {status}"))),
                (true, Some(b'{' | b'[' | b'"')) => read(&answer, None),
                (true, _) => token(&String::from_utf8_lossy(&answer)),
            }
        }))
    }
}

#[derive(Debug)]
struct Application {
    http: reqwest::Client,
    url: Url,
    key: Option<Renewable<String>>,
}

/// The error itself has the address, with the name of the user.
fn unanswered(error: reqwest::Error) -> String {
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |error| {
        error.source()
    });
    format!(
        "the application does not answer: {}",
        causes.last().unwrap_or(&error)
    )
}

impl Application {
    async fn send(&self, user: &str) -> reqwest::Result<Response> {
        // Not every server reads a plus as a space, and `a b` must not get the credential of `a+b`.
        let mut url = self.url.clone();
        url.query_pairs_mut().clear().append_pair("user", user);
        let user = url.query().unwrap_or_default().replace('+', "%20");
        let query: Vec<&str> = self.url.query().into_iter().chain([&*user]).collect();
        url.set_query(Some(&query.join("&")));
        let request = || {
            self.http
                .get(url.clone())
                .header("accept", "application/json")
                .header("cache-control", "no-cache, no-store")
        };
        let Some(key) = &self.key else {
            return request().send().await;
        };
        let sent = key.get();
        let response = request().bearer_auth(&sent).send().await?;
        if response.status() == StatusCode::UNAUTHORIZED
            && let Some(new) = key.renew(&sent).await
        {
            return request().bearer_auth(new).send().await;
        }
        Ok(response)
    }
}

impl UserSource for Application {
    fn fetch<'a>(&'a self, user: &'a str) -> BoxFuture<'a, Result<Fetched, String>> {
        Box::pin(in_time(async move {
            let mut response = self.send(user).await.map_err(unanswered)?;
            let (status, mut answer) = (response.status(), Vec::new());
            let failure = (!status.is_success())
                .then(|| format!("the application answered with HTTP {status}"));
            while let Some(more) = response.chunk().await.map_err(unanswered)? {
                answer.extend_from_slice(&more);
                if answer.len() > ANSWER_BYTES_MAX {
                    return Err(failure.unwrap_or_else(|| TOO_LARGE.to_owned()));
                }
            }
            read(&answer, failure)
        }))
    }
}
