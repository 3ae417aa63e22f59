//! Bodies that records commit to but that are not stored: left out by their host, erased, or
//! missing.
//!
//! A host may leave out the large bodies of calls that a capability makes. It may erase the bodies
//! of old flows after a signed record has named them. Every other absent body is missing. Write
//! access to the storage is enough to remove a body, without any key. These two rules make the
//! removal visible.

use crate::cbor::{CborError, CborReader, CborWriter};
use crate::record::{Envelope, RecordKind};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Largest body that is stored of a capability's own calls. The replay of an agent never needs the
/// larger bodies. This is part of the format: a verifier reports every other absent body as
/// missing, unless a record says that it was erased.
pub const CHILD_BODY_BYTES_MAX: usize = 4 * 1024;

/// Number of missing bodies that are listed. The others are only counted.
const LISTED_MAX: usize = 10;

/// A record whose body must be stored, but is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingBody {
    /// Index of the record.
    pub record: u64,
    /// Kind of the record.
    pub kind: RecordKind,
}

/// The absent bodies of a ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbsentBodies {
    /// Number of bodies that their host was allowed to leave out.
    pub left_out: u64,
    /// Number of bodies that a host erased and that an erasure record names.
    pub erased: u64,
    /// All other absent bodies, in ledger order. A later erasure record may still name them.
    missing: Vec<MissingBody>,
}

impl AbsentBodies {
    /// Number of all absent bodies.
    #[must_use]
    pub const fn count(&self) -> u64 {
        self.left_out + self.erased + self.missing()
    }

    /// Number of missing bodies.
    #[must_use]
    pub const fn missing(&self) -> u64 {
        self.missing.len() as u64
    }

    /// All missing bodies, in ledger order.
    #[must_use]
    pub fn all_missing(&self) -> &[MissingBody] {
        &self.missing
    }

    /// The first missing bodies, at most ten.
    #[must_use]
    pub fn first_missing(&self) -> &[MissingBody] {
        self.missing.get(..LISTED_MAX).unwrap_or(&self.missing)
    }

    /// Counts the record `index`, whose body is not stored.
    pub(crate) fn add(&mut self, index: u64, envelope: &Envelope) {
        match envelope.body {
            None => {}
            Some(_) if may_be_left_out(envelope) => self.left_out += 1,
            Some(_) => self.missing.push(MissingBody {
                record: index,
                kind: envelope.kind(),
            }),
        }
    }

    /// Counts missing bodies as erased if the erasure record `index` names them. `body` is the
    /// content of that record.
    pub(crate) fn mark_erased(&mut self, index: u64, body: &[u8]) {
        let erasure = Erasure::decode(body).unwrap_or_default();
        // An erasure can name only earlier records.
        let ranges: Vec<Range<u64>> = erasure
            .records
            .into_iter()
            .filter(|range| range.end <= index)
            .collect();
        let (Some(first), Some(last)) = (ranges.first(), ranges.last()) else {
            return;
        };
        let position = |record: u64| self.missing.partition_point(|body| body.record < record);
        let affected = position(first.start)..position(last.end);
        let mut remaining = ranges.iter().peekable();
        let mut is_named = |record: u64| {
            while remaining.next_if(|range| range.end <= record).is_some() {}
            remaining
                .peek()
                .is_some_and(|range| range.contains(&record))
        };
        let candidates = self.missing.get(affected.clone()).unwrap_or_default();
        let still_missing: Vec<MissingBody> = candidates
            .iter()
            .copied()
            .filter(|body| !is_named(body.record) || !may_be_erased(body.kind))
            .collect();
        self.erased += (candidates.len() - still_missing.len()) as u64;
        self.missing.splice(affected, still_missing);
        // An erasure comes long after its records, so the list may have held all erased bodies of the ledger.
        self.missing.shrink_to(2 * self.missing.len());
    }
}

/// Effect of a call that is a write.
const WRITE: u64 = 2;

/// Whether a host may leave out the body of this record. That is allowed for large bodies of calls
/// that a capability made, except for data that it sent to the network: only these calls have an
/// intent without being a write.
#[must_use]
pub fn may_be_left_out(envelope: &Envelope) -> bool {
    let is_call = match envelope.kind() {
        RecordKind::Intent => envelope.effect == Some(WRITE),
        kind => kind == RecordKind::Outcome,
    };
    let is_large = envelope
        .body
        .is_some_and(|body| body.length > CHILD_BODY_BYTES_MAX as u64);
    is_call && envelope.parent.is_some() && is_large
}

/// Whether a host may erase the body of a record of this kind. Bodies that are needed to verify
/// other records must stay.
#[must_use]
pub const fn may_be_erased(kind: RecordKind) -> bool {
    !matches!(
        kind,
        RecordKind::Deployment | RecordKind::Restore | RecordKind::Erasure
    )
}

/// The body of a [`RecordKind::Erasure`] record. It names the records whose bodies are erased.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Erasure {
    /// Indexes of records, in ascending order and without overlap.
    pub records: Vec<Range<u64>>,
}

/// The only key in the body of an erasure.
const RECORDS: &str = "records";

impl Erasure {
    /// Encodes the body: `{"records": [[first, count], …]}`.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut w = CborWriter::new();
        w.map(1);
        w.text(RECORDS);
        w.array(self.records.len());
        for range in &self.records {
            w.array(2);
            w.uint(range.start);
            w.uint(range.end - range.start);
        }
        w.finish()
    }

    /// Decodes a body.
    ///
    /// # Errors
    /// The bytes are not canonical or have another form, or a range is empty or out of order.
    pub fn decode(bytes: &[u8]) -> Result<Self, CborError> {
        let mut r = CborReader::new(bytes);
        let wrong = |at, expected| CborError::Type { at, expected };
        if r.map()? != 1 || r.text()? != RECORDS {
            return Err(wrong(0, "a map with only the key \"records\""));
        }
        let mut records: Vec<Range<u64>> = Vec::new();
        for _ in 0..r.array()? {
            let at = r.position();
            if r.array()? != 2 {
                return Err(wrong(at, "a range [first, count]"));
            }
            let first = r.uint()?;
            let count = r.uint()?;
            let previous_end = records.last().map_or(0, |range| range.end);
            match first.checked_add(count) {
                Some(end) if count > 0 && first >= previous_end => records.push(first..end),
                _ => return Err(wrong(at, "ascending ranges that are not empty")),
            }
        }
        r.expect_end()?;
        Ok(Self { records })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Commitment;

    #[test]
    fn only_the_large_bodies_of_a_capabilitys_calls_may_be_left_out() {
        let may_with = |kind, parent, length, effect| {
            let body = Some(Commitment {
                length,
                ..Commitment::new(&[0; 16], b"")
            });
            may_be_left_out(&Envelope {
                parent,
                body,
                effect: Some(effect),
                ..Envelope::new(kind, 1)
            })
        };
        let may = |kind, parent, length| may_with(kind, parent, length, WRITE);
        assert!(
            !may_with(RecordKind::Intent, Some(1), 4097, 0),
            "data that is sent to the network is kept"
        );
        assert!(may_with(RecordKind::Outcome, Some(1), 4097, 0));
        assert!(may(RecordKind::Intent, Some(1), 4097) && may(RecordKind::Outcome, Some(1), 4097));
        assert!(
            !may(RecordKind::Outcome, Some(1), 4096),
            "a small body is kept"
        );
        assert!(
            !may(RecordKind::Outcome, None, 4097),
            "the agent's own calls are kept"
        );
        for kind in [
            RecordKind::Event,
            RecordKind::End,
            RecordKind::Deployment,
            RecordKind::Unknown(900),
        ] {
            assert!(!may(kind, Some(1), 4097), "{kind:?}");
        }
    }

    fn of(kind: RecordKind) -> Envelope {
        Envelope {
            body: Some(Commitment::new(&[0; 16], b"x")),
            ..Envelope::new(kind, 1)
        }
    }

    fn listed(absent: &AbsentBodies) -> Vec<u64> {
        absent
            .first_missing()
            .iter()
            .map(|missing| missing.record)
            .collect()
    }

    #[test]
    fn the_first_ten_missing_bodies_are_listed() {
        let mut absent = AbsentBodies::default();
        absent.add(0, &Envelope::new(RecordKind::Start, 1));
        (1..20).for_each(|index| absent.add(index, &of(RecordKind::Event)));
        assert_eq!((absent.count(), absent.missing()), (19, 19));
        assert_eq!(listed(&absent), (1..11).collect::<Vec<u64>>());
    }

    #[test]
    fn a_body_that_an_earlier_record_erases_is_not_missing() {
        let mut absent = AbsentBodies::default();
        (0..10).for_each(|index| {
            absent.add(
                index,
                &of(if index == 4 {
                    RecordKind::Deployment
                } else {
                    RecordKind::Event
                }),
            )
        });
        let erase = |absent: &mut AbsentBodies, at, records: &[Range<u64>]| {
            absent.mark_erased(
                at,
                &Erasure {
                    records: records.to_vec(),
                }
                .encode(),
            );
        };
        erase(&mut absent, 10, &[1..3, 4..7]);
        assert_eq!(
            (absent.erased, listed(&absent)),
            (4, vec![0, 3, 4, 7, 8, 9]),
            "a deployment's body must stay"
        );
        erase(&mut absent, 7, &[7..8, 8..9]);
        assert_eq!(absent.erased, 4, "an erasure cannot name later records");
        erase(&mut absent, 10, &[1..3, 7..10]);
        assert_eq!(
            (absent.erased, absent.count(), listed(&absent)),
            (7, 10, vec![0, 3, 4])
        );
        absent.mark_erased(10, b"not an erasure");
        assert_eq!(absent.erased, 7);
    }

    #[test]
    fn erased_bodies_take_no_memory() {
        let mut absent = AbsentBodies::default();
        (0..1000).for_each(|index| absent.add(index, &of(RecordKind::Event)));
        let records = vec![0..500, 500..1000];
        absent.mark_erased(1000, &Erasure { records }.encode());
        assert_eq!((absent.erased, absent.missing.capacity()), (1000, 0));
    }

    #[test]
    fn an_erasure_names_ranges_that_ascend() {
        let erasure = Erasure {
            records: vec![0..1, 1..3, 9..u64::MAX],
        };
        assert_eq!(Erasure::decode(&erasure.encode()), Ok(erasure));
        for records in [vec![0..1, 2..2], vec![3..5, 4..6], vec![5..6, 1..2]] {
            assert!(
                Erasure::decode(
                    &Erasure {
                        records: records.clone()
                    }
                    .encode()
                )
                .is_err(),
                "{records:?}"
            );
        }
    }
}
