//! Goal: a compaction does not search the whole ledger again for each segment.
//!
//! Method: each flow fills a small segment. The test counts the steps, because each of them searches once.

use anyhow::Result;
use manes_format::ids::{EventKey, FlowId};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::{EmbeddedLedger, Ledger, LedgerOptions};
use manes_runtime::host::compaction::{Compaction, compact};
use manes_system::System;
use std::sync::Arc;

const FLOWS: u8 = 24;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_segments_are_erased_in_few_steps() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = LedgerOptions {
        segment_bytes: 1 << 16,
        packs: Some(false),
        ..LedgerOptions::default()
    };
    let (path, home) = (folder.path().join("ledger"), folder.path().join("home"));
    let ledger: Arc<dyn Ledger> =
        Arc::new(EmbeddedLedger::open(&path, &home, System::real(), options)?);
    for number in 1..=FLOWS {
        let envelope = Envelope {
            flow: Some(FlowId([number; 16])),
            event: Some(EventKey([number; 32])),
            topic: Some("note".to_owned()),
            ..Envelope::new(RecordKind::Event, 0)
        };
        let body = ([number; 16], vec![b'x'; 40_000]);
        ledger
            .append(vec![Record::new(envelope, Some(body), true)])
            .await?;
    }
    assert!(ledger.segments().len() >= usize::from(FLOWS));
    let mut compaction = Compaction {
        before_ns: u64::MAX,
        principal: "client/tests".to_owned(),
        dry_run: false,
        from: None,
    };
    let mut steps = Vec::new();
    while steps.is_empty() || compaction.from.is_some() {
        let step = compact(&ledger, &compaction).await?;
        steps.push(step.bodies);
        compaction.from = step.next;
    }
    assert_eq!(steps.iter().sum::<u64>(), u64::from(FLOWS));
    assert!(steps.len() <= 4, "{steps:?}");
    ledger.close().await?;
    Ok(())
}
