//! For a witness, each partition is a log of its own.

use super::Service;
use crate::cli::cmd::until;
use crate::cli::desk::Desk;
use crate::shared::manifest;
use crate::witnesses::{MockWitness, audit, enrol};

#[test]
fn each_partition_collects_its_own_cosignatures() {
    let auditor = Desk::new("");
    let witness = MockWitness::start(auditor.folder(), "a.example");
    let service = Service::new(2, &[&manifest(&witness.section("a"))]);
    let ids = enrol(auditor.folder(), service.manes(0, "witness"));
    for (number, id) in ids.iter().enumerate() {
        let run = format!("run a.do [] --user {}", service.user(number));
        let export = format!(
            "export {}",
            service.manes(0, &run).json()["flow"].as_str().unwrap()
        );
        let file = until("the cosignature", || {
            Some(service.manes(0, &export).ok()).filter(|ran| !ran.stderr.contains("witness"))
        });
        let path = auditor.folder().join("flow.manes");
        std::fs::write(&path, file.stdout).unwrap();
        audit(&path, id, &[&witness], &[], 0);
        audit(&path, &ids[1 - number], &[&witness], &[], 5);
    }
    let doctor = service.manes(0, "doctor").run().stdout;
    assert!(doctor.contains("partition 1: a last cosigned"), "{doctor}");
}
