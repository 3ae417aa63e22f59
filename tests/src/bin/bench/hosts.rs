//! Measures several hosts on one ledger. The hosts are processes of their own, so that they can be
//! killed.

use super::{median, process};
use anyhow::{Context as _, Result, ensure};
use async_nats::Client;
use futures_util::StreamExt as _;
use manes_tests::{TestServer, components};
use serde_json::{Value, json};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::Instant;

/// Number of events that compute, and their steps.
const TASKS: usize = 48;
const STEPS: u64 = 100_000_000;
/// Number of hosts that are killed for each row.
const KILLS: usize = 5;
/// How often the benchmark looks for a change of a host, and for how long.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A folder with the keys and the manifest of one host.
pub(crate) struct Machine {
    folder: PathBuf,
    ledger: String,
    /// The processor core of all commands.
    core: Option<usize>,
}

impl Machine {
    pub(crate) fn new(folder: PathBuf, ledger: String, manifest: &str) -> Result<Self> {
        std::fs::create_dir_all(&folder)?;
        std::fs::write(folder.join("manes.toml"), manifest)?;
        Ok(Self {
            folder,
            ledger,
            core: None,
        })
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let program = components::binary("manes");
        let mut command = match self.core {
            Some(core) => {
                let mut command = Command::new("taskset");
                command.args(["--cpu-list", &core.to_string()]).arg(program);
                command
            }
            None => Command::new(program),
        };
        command
            .args(args)
            .args(["--ledger", &self.ledger])
            .env("MANES_HOME", self.folder.join("home"))
            .current_dir(&self.folder)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command
    }

    fn json(&self, args: &[&str]) -> Result<Value> {
        let output = self
            .command(args)
            .arg("--json")
            .stdout(Stdio::piped())
            .output()?;
        serde_json::from_slice(&output.stdout)
            .with_context(|| format!("manes {} printed no JSON", args.join(" ")))
    }

    /// Starts a host and waits until `number` hosts are connected.
    fn up(&self, number: usize) -> Result<Child> {
        let log = File::create(self.folder.join("log"))?;
        let host = self.command(&["up"]).stderr(log).spawn()?;
        wait("a host to connect", || {
            let hosts = self.json(&["hosts"]).ok()?;
            (hosts.as_array()?.len() == number).then_some(())
        })?;
        Ok(host)
    }

    /// The key of a host that may not sign yet.
    fn key(&self) -> Result<String> {
        wait("the key of a host", || {
            let log = std::fs::read_to_string(self.folder.join("log")).ok()?;
            let (_, arguments) = log.split_once("manes key add ")?;
            Some(arguments.split_once(' ')?.0.to_owned())
        })
    }
}

fn wait<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> Result<T> {
    let began = Instant::now();
    while began.elapsed() < WAIT_TIMEOUT {
        if let Some(found) = check() {
            return Ok(found);
        }
        std::thread::sleep(CHECK_INTERVAL);
    }
    anyhow::bail!("waited {} s for {what}", WAIT_TIMEOUT.as_secs())
}

fn milliseconds(began: Instant) -> f64 {
    began.elapsed().as_secs_f64() * 1e3
}

/// Time for events whose agents compute, on hosts that have one core each.
pub(crate) fn computing(folder: &Path, server: &str, name: &str, hosts: usize) -> Result<f64> {
    let component = components::path("script");
    let agent = |name: &str, rest: &str| {
        format!("[agent.{name}]\ncomponent = {component:?}\n{rest}\nconcurrency = 64\n")
    };
    let manifest = agent("split", "subscribe = [\"split\"]\npublish = [\"compute\"]")
        + &agent("compute", "subscribe = [\"compute\"]");
    let mut machines = Vec::new();
    let mut running = Vec::new();
    for core in 0..hosts {
        let folder = folder.join(format!("{name}-{core}"));
        let mut machine = Machine::new(folder, format!("{server}/{name}"), &manifest)?;
        machine.core = Some(core);
        running.push(machine.up(core + 1)?);
        machines.push(machine);
    }
    let first = machines.first().context("no host")?;
    let task = json!([["burn", STEPS]]);
    let run = |tasks: usize| -> Result<f64> {
        let emit = json!(["emit", "compute", task.to_string()]);
        let steps = Value::Array(vec![emit; tasks]).to_string();
        let began = Instant::now();
        let status = first
            .command(&["run", "split", &steps, "--timeout", "600"])
            .status()?;
        ensure!(status.success(), "the events that compute have failed");
        Ok(began.elapsed().as_secs_f64())
    };
    // The worker prepares the agent when the leader is busy for the first time.
    run(8)?;
    let time = run(TASKS)?;
    running.into_iter().try_for_each(process::stop)?;
    Ok(time)
}

/// Time for the same number of plain programs that compute, on one core and on two cores. The two
/// cores of many machines share hardware, so that two programs are not twice as fast.
pub(crate) fn computing_alone(cores: usize) -> Result<f64> {
    let each = 6 / cores;
    let script =
        format!("for _ in range({each}): sum(number * number for number in range(4000000))");
    let began = Instant::now();
    let mut running = Vec::new();
    for core in 0..cores {
        let mut command = Command::new("taskset");
        command.args(["--cpu-list", &core.to_string(), "python3", "-c", &script]);
        running.push(command.spawn()?);
    }
    for mut program in running {
        ensure!(program.wait()?.success(), "a program that computes failed");
    }
    Ok(began.elapsed().as_secs_f64())
}

/// Two hosts that may both lead.
pub(crate) struct TwoHosts {
    machines: [Machine; 2],
    running: [Option<Child>; 2],
    client: Client,
    http: TestServer,
    name: String,
}

impl TwoHosts {
    pub(crate) async fn start(folder: &Path, server: &str, client: Client) -> Result<Self> {
        let http = TestServer::start().await?;
        let name = "failover".to_owned();
        let manifest = format!(
            "results = [\"out\"]\n[agent.a]\ncomponent = {:?}\nsubscribe = [\"in\"]\n\
             publish = [\"out\"]\nhttp = [\"GET {}/\"]\nhosts = \"all\"\nconcurrency = 64\n",
            components::path("script"),
            http.authority()
        );
        let machine = |host: usize| {
            let folder = folder.join(format!("{name}-{host}"));
            Machine::new(folder, format!("{server}/{name}"), &manifest)
        };
        let machines = [machine(0)?, machine(1)?];
        let [first, second] = &machines;
        let running = [Some(first.up(1)?), Some(second.up(2)?)];
        // From here on, an error also stops the hosts.
        let hosts = Self {
            machines,
            running,
            client,
            http,
            name,
        };
        let [first, second] = &hosts.machines;
        let added = first.command(&["key", "add", &second.key()?]).status()?;
        ensure!(added.success(), "the key of the second host was refused");
        Ok(hosts)
    }

    /// The place of the leader, or of the other host.
    fn place(&self, leads: bool) -> Result<usize> {
        let [first, _] = &self.machines;
        let hosts = first.json(&["hosts"])?;
        let found = hosts
            .as_array()
            .and_then(|hosts| hosts.iter().find(|host| host["leads"] == leads))
            .context("a host is missing")?;
        self.running
            .iter()
            .position(|host| {
                host.as_ref()
                    .is_some_and(|host| found["process"] == host.id())
            })
            .context("an unknown host")
    }

    fn kill(&mut self, place: usize) -> Result<()> {
        let host = self.running.get_mut(place).and_then(Option::take);
        let mut host = host.context("the host does not run")?;
        host.kill()?;
        host.wait()?;
        Ok(())
    }

    fn restart(&mut self, place: usize) -> Result<()> {
        let machine = self.machines.get(place).context("an unknown machine")?;
        let host = machine.up(2)?;
        *self.running.get_mut(place).context("an unknown machine")? = Some(host);
        Ok(())
    }

    async fn submit(&self, steps: &Value) -> Result<()> {
        let stream = async_nats::jetstream::new(self.client.clone());
        let topic = format!("manes.{}.in.in", self.name);
        stream
            .publish(topic, steps.to_string().into())
            .await?
            .await?;
        Ok(())
    }

    /// Time until an event is answered after the leader was killed, and before.
    pub(crate) async fn next_commit(&mut self) -> Result<(f64, f64)> {
        let mut results = self
            .client
            .subscribe(format!("manes.{}.out.out", self.name))
            .await?;
        self.client.flush().await?;
        let steps = json!([["emit", "out", "done"]]);
        let mut times = (Vec::new(), Vec::new());
        for _ in 0..KILLS {
            let began = Instant::now();
            self.submit(&steps).await?;
            results.next().await.context("the server has stopped")?;
            times.1.push(milliseconds(began));
            let leader = self.place(true)?;
            self.kill(leader)?;
            let began = Instant::now();
            self.submit(&steps).await?;
            results.next().await.context("the server has stopped")?;
            times.0.push(milliseconds(began));
            self.restart(leader)?;
        }
        Ok((median(&times.0), median(&times.1)))
    }

    /// Time until another host repeats the unanswered request of a killed host, and the time until
    /// the request of a new event arrives.
    pub(crate) async fn next_attempt(&mut self) -> Result<(f64, f64)> {
        let steps = json!([["http", "GET", self.http.url("/hang")]]);
        let mut times = (Vec::new(), Vec::new());
        for _ in 0..KILLS {
            let worker = self.place(false)?;
            let [first, _] = &self.machines;
            loop {
                let requests = self.http.requests().len() + 1;
                let began = Instant::now();
                self.submit(&steps).await?;
                self.http.wait_for_requests(requests).await?;
                times.1.push(milliseconds(began));
                let hosts = first.json(&["hosts"])?;
                let hosts = hosts.as_array().context("no hosts")?;
                if hosts
                    .iter()
                    .any(|host| host["leads"] == false && host["attempts"].as_u64() > Some(0))
                {
                    break;
                }
            }
            let requests = self.http.requests().len() + 1;
            self.kill(worker)?;
            let began = Instant::now();
            self.http.wait_for_requests(requests).await?;
            times.0.push(milliseconds(began));
            self.restart(worker)?;
        }
        Ok((median(&times.0), median(&times.1)))
    }
}

impl Drop for TwoHosts {
    fn drop(&mut self) {
        for place in 0..self.running.len() {
            // The host may have ended already.
            let _ = self.kill(place);
        }
    }
}
