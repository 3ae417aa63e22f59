//! A record in each partition, as in `120,,87`. The place of a partition is empty until it has answered.

use std::fmt;

#[derive(Debug)]
pub(super) struct Positions(Vec<Option<u64>>);

impl Positions {
    pub(super) fn all(record: Option<u64>, count: u32) -> Self {
        Self(vec![record; count as usize])
    }

    pub(super) fn parse(text: &str, count: u32) -> Option<Self> {
        let place = |text: &str| (!text.is_empty()).then(|| text.parse()).transpose().ok();
        let places: Vec<_> = text.split(',').map(place).collect::<Option<_>>()?;
        (places.len() == count as usize).then_some(Self(places))
    }

    pub(super) fn get(&self, number: u32) -> Option<u64> {
        *self.0.get(number as usize)?
    }

    pub(super) fn set(&mut self, number: u32, record: u64) {
        if let Some(place) = self.0.get_mut(number as usize) {
            *place = Some(record);
        }
    }
}

impl fmt::Display for Positions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |place: &Option<u64>| place.as_ref().map(u64::to_string).unwrap_or_default();
        f.write_str(&Vec::from_iter(self.0.iter().map(text)).join(","))
    }
}
