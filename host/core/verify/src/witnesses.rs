//! Decides which records the auditor's witnesses have seen, and by when.

use crate::report::escape_control;
use manes_format::checkpoint;
use manes_format::ids::PublicKey;
use manes_format::receipt::Proven;
use manes_format::witness::WitnessKey;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ops::Range;

/// The name of the tier in reports.
pub const TIER: &str = "cosigned";
/// The code of all findings of this module.
pub const CODE: &str = "witnesses";

/// What an auditor demands. Nothing of it comes from the file that is checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Demand {
    /// The witnesses that the auditor trusts. Their keys differ.
    pub witnesses: Vec<WitnessKey>,
    /// How many of them must have seen a record. It is at least 1, and at most their number.
    pub quorum: usize,
    /// True if later records may lack their cosignatures.
    pub allows_unseen: bool,
}

/// What a verified folder or file offers.
#[derive(Debug, Default)]
pub struct Evidence {
    /// Checkpoints whose trees agree with the records.
    pub(crate) notes: Vec<String>,
    /// Checkpoints of other trees.
    pub(crate) other_notes: Vec<String>,
    /// The witnesses whose last record is a refusal.
    pub(crate) refusing: BTreeSet<PublicKey>,
    /// The indexes of the records in question, with the places of their blocks, in ascending order.
    pub(crate) records: Vec<(u64, Range<u64>)>,
}

impl Evidence {
    /// The evidence of a receipt or a flow file.
    #[must_use]
    pub fn of_file<'a>(notes: &[String], records: impl IntoIterator<Item = &'a Proven>) -> Self {
        let placed = |record: &Proven| (record.place, record.index..record.index.saturating_add(1));
        Self {
            notes: notes.to_vec(),
            records: records.into_iter().map(placed).collect(),
            ..Self::default()
        }
    }

    /// The number of records in the first `size` blocks, and the place of the last one.
    fn within(&self, size: u64) -> (u64, Option<u64>) {
        let covered = self.records.iter().filter(|(place, _)| *place < size);
        covered.fold((0, None), |(count, _), (place, records)| {
            (count + records.end - records.start, Some(*place))
        })
    }

    /// The first and the last record after the first `size` blocks.
    fn beyond(&self, size: u64) -> Option<(u64, u64)> {
        let (_, first) = self.records.iter().find(|(place, _)| *place >= size)?;
        Some((first.start, self.records.last()?.1.end - 1))
    }
}

/// The sizes of the trees that one witness has cosigned, each with its time.
struct Sightings(Vec<(u64, u64)>);

impl Sightings {
    fn of(witness: &WitnessKey, evidence: &Evidence) -> Result<Self, String> {
        let sighting = |note: &String| {
            let signed = witness.cosignature_in(note);
            let signed = signed.map_err(|error| error.to_string())?;
            let head = checkpoint::parse(note).ok();
            Ok::<_, String>(
                head.zip(signed)
                    .map(|((_, head), signed)| (head.size, signed.time)),
            )
        };
        for note in &evidence.other_notes {
            if let Some((size, _)) = sighting(note)? {
                return Err(format!(
                    "{} has cosigned another tree of {size} blocks, so this ledger was rewritten",
                    witness.name
                ));
            }
        }
        let own = evidence.notes.iter().map(sighting);
        own.filter_map(Result::transpose)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    fn size(&self) -> u64 {
        self.0.iter().map(|(size, _)| *size).max().unwrap_or(0)
    }

    /// When the witness first saw this block.
    fn time_of(&self, place: u64) -> Option<u64> {
        let covering = self.0.iter().filter(|(size, _)| *size > place);
        covering.map(|(_, time)| *time).min()
    }
}

/// A number of records from the first one on, and the time by which they existed, in seconds since 1970.
#[derive(Debug, Clone, Copy)]
struct Seen {
    records: u64,
    time: Option<u64>,
}

/// What the witnesses have seen.
#[derive(Debug)]
pub struct Verdict {
    demand: Demand,
    each: Vec<Seen>,
    by_quorum: Seen,
    /// The first and the last record that too few witnesses have seen.
    short: Option<(u64, u64)>,
    /// The first and the last record that none has seen.
    unseen: Option<(u64, u64)>,
    /// The name of a witness that knows another tree, according to the ledger itself.
    refusing: Option<String>,
}

impl Demand {
    /// Checks the cosignatures.
    ///
    /// # Errors
    /// One of the auditor's witnesses has an invalid signature, or has cosigned another tree. Or no record is in question.
    pub fn judge(&self, evidence: &Evidence) -> Result<Verdict, String> {
        if evidence.records.is_empty() {
            return Err("the file contains no record of its flow".to_owned());
        }
        let refuses = |witness: &&WitnessKey| evidence.refusing.contains(&witness.key);
        let of = |witness| Sightings::of(witness, evidence);
        let all = self
            .witnesses
            .iter()
            .map(of)
            .collect::<Result<Vec<_>, _>>()?;
        let mut sizes = Vec::from_iter(all.iter().map(Sightings::size));
        sizes.sort_unstable_by(|one, other| other.cmp(one));
        let seen = |size, witnesses: &[Sightings], needed: usize| {
            let (records, last) = evidence.within(size);
            let mut times = Vec::from_iter(witnesses.iter().filter_map(|each| each.time_of(last?)));
            // The latest of the quorum counts, because the others may lie.
            times.sort_unstable();
            let time = times.get(needed - 1).copied();
            Seen { records, time }
        };
        let size_of = |witnesses: usize| sizes.get(witnesses - 1).copied().unwrap_or(0);
        let alone = |one| seen(Sightings::size(one), std::slice::from_ref(one), 1);
        Ok(Verdict {
            demand: self.clone(),
            refusing: self
                .witnesses
                .iter()
                .find(refuses)
                .map(|witness| witness.name.clone()),
            each: all.iter().map(alone).collect(),
            by_quorum: seen(size_of(self.quorum), &all, self.quorum),
            short: evidence.beyond(size_of(self.quorum)),
            unseen: evidence.beyond(size_of(1)),
        })
    }
}

impl Verdict {
    /// True if the quorum has seen all records in question.
    #[must_use]
    pub const fn is_cosigned(&self) -> bool {
        self.short.is_none()
    }

    /// Why the demand is not met. `None` if it is met.
    #[must_use]
    pub fn finding(&self) -> Option<String> {
        let short = records_text(self.short?);
        if let Some(name) = &self.refusing {
            return Some(format!(
                "too few witnesses have seen {short}, and {name} knows another history: the ledger was restored or rewritten"
            ));
        }
        if self.demand.allows_unseen && self.by_quorum.records > 0 {
            return None;
        }
        if self.each.iter().all(|seen| seen.records == 0) {
            return Some(format!(
                "none of your witnesses has seen {short}; check their keys, and ask for a copy with their cosignatures"
            ));
        }
        let who = match self.demand.quorum {
            1 => "none of your witnesses has".to_owned(),
            quorum => format!("fewer than {quorum} of your witnesses have"),
        };
        Some(format!(
            "{who} seen {short}; either the copy is newer than the last cosignature, or the ledger was rewritten"
        ))
    }

    /// The value of the key `witnesses` in a report.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let range = |range: Option<(u64, u64)>| {
            range.map(|(first, last)| json!({ "first": first, "last": last }))
        };
        let each = self.demand.witnesses.iter().zip(&self.each);
        let each = each.map(|(witness, seen)| json!({ "name": witness.name, "records": seen.records, "time": seen.time }));
        json!({
            "quorum": self.demand.quorum,
            "records": self.by_quorum.records,
            "time": self.by_quorum.time,
            "short": range(self.short),
            "unseen": range(self.unseen),
            "each": Vec::from_iter(each),
        })
    }

    /// The further lines of a report.
    #[must_use]
    pub fn to_text(&self) -> String {
        let seen_text = |seen: &Seen| match (seen.records, seen.time.map(date)) {
            (_, None) => "no record".to_owned(),
            (1, Some(date)) => format!("1 record by {date}"),
            (records, Some(date)) => format!("{records} records by {date}"),
        };
        let Demand {
            witnesses, quorum, ..
        } = &self.demand;
        let each = witnesses.iter().zip(&self.each);
        let mut lines = Vec::from_iter(each.map(|(witness, seen)| {
            (
                "witness",
                format!("{} has seen {}", witness.name, seen_text(seen)),
            )
        }));
        let existed = format!(
            "{}, according to {quorum} of {}",
            seen_text(&self.by_quorum),
            witnesses.len()
        );
        lines.extend(self.by_quorum.time.map(|_| ("existed", existed)));
        let short = self.short.filter(|_| self.short != self.unseen);
        lines.extend(short.map(|short| {
            (
                "short",
                format!("too few witnesses have seen {}", records_text(short)),
            )
        }));
        let unseen = self.unseen.map(records_text);
        let none = self.is_cosigned().then(|| "none".to_owned());
        lines.extend(unseen.or(none).map(|unseen| ("unseen", unseen)));
        let line =
            |(name, value): (&str, String)| format!("{name:<10}{}\n", escape_control(&value));
        lines.into_iter().map(line).collect()
    }
}

fn records_text((first, last): (u64, u64)) -> String {
    match first == last {
        true => format!("record {first}"),
        false => format!("the records from {first} to {last}"),
    }
}

/// Seconds since 1970 in the form of RFC 3339. A library for this would be more code for an auditor to read.
fn date(seconds: u64) -> String {
    // The Gregorian calendar repeats after 400 years.
    let (mut year, mut day) = (
        1970 + seconds / 86_400 / 146_097 * 400,
        seconds / 86_400 % 146_097,
    );
    let mut month = 1;
    loop {
        let is_leap =
            year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
        let days = match month {
            2 => 28 + u64::from(is_leap),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        };
        if day < days {
            break;
        }
        (day, year, month) = (day - days, year + month / 12, month % 12 + 1);
    }
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!(
        "{year}-{month:02}-{:02}T{hour:02}:{minute:02}:{second:02}Z",
        day + 1
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn dates_follow_the_calendar() {
        for (seconds, date) in [
            (1, "1970-01-01T00:00:01Z"),
            (951_868_799, "2000-02-29T23:59:59Z"),
            (1_798_761_599, "2026-12-31T23:59:59Z"),
            (4_107_542_400, "2100-03-01T00:00:00Z"),
            (253_402_300_799, "9999-12-31T23:59:59Z"),
        ] {
            assert_eq!(super::date(seconds), date);
        }
    }
}
