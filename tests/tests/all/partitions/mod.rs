//! One service on several partitions.
//!
//! Goal: clients and operators see one service, and the loss of a partition stops only what needs it. Method: each partition is a
//! real process with a home of its own, on a real NATS server.

mod commands;
mod example;
mod lists;
mod nats;
mod routing;
mod rules;
mod shares;
mod witnesses;

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, copy};
use crate::shared::manes;
use crate::shared::server::NatsServer;
use manes_runtime::manifest::home_of;
use manes_tests::door::DoorClient;
use std::path::Path;

/// A role that needs a section `[model.default]`.
const CLERK: &str = "[role.clerk]\nprompt = \"Help.\"";

/// The service `shop`, with one host for each partition.
struct Service {
    hosts: Vec<Option<Up>>,
    desks: Vec<Desk>,
    ledger: String,
    server: NatsServer,
}

impl Service {
    fn new(count: usize, sections: &[&str]) -> Self {
        let server = NatsServer::start("");
        let manifest = format!("partitions = {count}\n{}", sections.join("\n"));
        let mut service = Self {
            hosts: (0..count).map(|_| None).collect(),
            desks: (0..count).map(|_| Desk::new(&manifest)).collect(),
            ledger: server.ledger("", "shop"),
            server,
        };
        (0..count).for_each(|number| service.start(number));
        service
    }

    /// A command on the machine of a partition.
    fn manes(&self, machine: usize, words: &str) -> Cmd {
        manes(&self.desks[machine], &self.ledger).args(words.split(' '))
    }

    fn start(&mut self, number: usize) {
        let up = self.manes(
            number,
            &format!("up --listen 127.0.0.1:0 --partition {number}"),
        );
        self.hosts[number] = Some(Up::ready(up));
    }

    fn kill(&mut self, number: usize) {
        self.hosts[number].take().unwrap().kill();
    }

    /// Loses all ledgers and machines, and starts the service from a backup. Returns the lost machines, and the notes of `manes copy`.
    fn restore(&mut self, backup: &Path) -> (Vec<Desk>, String) {
        let (count, mut said) = (self.desks.len(), String::new());
        for host in self.hosts.iter_mut().filter_map(Option::take) {
            host.kill();
        }
        let mut lost = Vec::new();
        // Partition 0 comes last, so the others are already restored when it is.
        for number in (0..count).rev() {
            let stream = format!("$JS.API.STREAM.DELETE.MANES_shop~{number}");
            self.server.client().inquire(stream.trim_end_matches("~0"));
            let old = &self.desks[number];
            let machine = Desk::new(&std::fs::read_to_string(old.manifest()).unwrap());
            copy(&old.home().join("keys"), &machine.home().join("keys"));
            std::fs::remove_dir_all(old.home()).unwrap();
            let part = backup.join(format!("partition-{number}"));
            let copying = manes(&machine, part.to_str().unwrap()).args(["copy", &self.ledger]);
            said += &copying.ok().stderr;
            lost.push(std::mem::replace(&mut self.desks[number], machine));
        }
        (0..count).for_each(|number| self.start(number));
        (lost, said)
    }

    /// Creates a token. `options` begins with its name.
    fn token(&self, options: &str) -> String {
        self.manes(0, &format!("token create {options}"))
            .ok()
            .stdout
            .trim_end()
            .to_owned()
    }

    fn door(&self, number: usize, token: &str) -> DoorClient {
        DoorClient::new(&self.hosts[number].as_ref().unwrap().ready, token)
    }

    /// A user of this partition.
    fn user(&self, number: usize) -> String {
        let mut names = (0..1000).map(|suffix| format!("user{suffix}"));
        names
            .find(|name| home_of(Some(name), self.desks.len() as u32) == number as u32)
            .unwrap()
    }
}
