//! Flows that were open in a backup.

use super::Service;
use crate::cli::desk::copy;
use std::fs;

#[test]
fn a_restored_flow_asks_before_it_writes() {
    for (is_new_machine, answer, refunds) in [(false, "repeat", 3), (true, "done", 2)] {
        let service = Service::new("shop/refund");
        service.edit("[mcp.shop]", "[mcp.shop]\nrepeats = [\"refund\"]");
        let (desk, up) = (&service.desk, service.desk.up());
        let flow = service.emit_slow("");
        let (backup, keys) = (desk.folder().join("backup"), desk.folder().join("keys"));
        service.manes("backup").arg(&backup).ok();
        copy(&desk.home().join("keys"), &keys);
        service.thought.add();
        service.ended(&flow);
        up.terminate();
        fs::remove_dir_all(desk.ledger()).unwrap();
        copy(&backup, &desk.ledger());
        if is_new_machine {
            for known in ["keys", "heads", "derived"] {
                fs::remove_dir_all(desk.home().join(known)).unwrap();
            }
            assert!(service.manes("up").run().stderr.contains("key"));
            copy(&keys, &desk.home().join("keys"));
        } else {
            service.manes("restore --accept-head").ok();
        }
        let _up = desk.up();
        let question = service.question();
        assert_eq!(service.refunds(), 1);
        service.manes("run clerk new").ok();
        service.manes("answer").args([&question, answer]).ok();
        assert_eq!(service.refunds(), refunds);
        service.replays();
    }
}
