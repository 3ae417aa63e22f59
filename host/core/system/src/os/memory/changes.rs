//! What a memory keeps while its pages are elsewhere. An interpreter changes a few words in each of many pages.

const WORD: usize = 4;
/// The unit in which pages are compared. A `u16` has one bit for each of its words.
const LINE: usize = WORD * u16::BITS as usize;

/// The words in which a memory differs from its image.
#[derive(Debug, Default)]
pub struct Changes {
    /// The number of each changed line, and the bits of its changed words.
    lines: Vec<(u32, u16)>,
    words: Vec<[u8; WORD]>,
}

impl Changes {
    /// Adds the changes of the page at `offset`, and makes it equal to its original.
    pub(super) fn take_from(
        &mut self,
        offset: usize,
        page: &mut [u8],
        original: &[u8],
    ) -> Option<()> {
        let lines = page.as_chunks_mut::<LINE>().0.iter_mut();
        for (number, (line, original)) in (offset / LINE..).zip(lines.zip(original.as_chunks().0)) {
            if line == original {
                continue;
            }
            let (words, mut changed) = (line.as_chunks::<WORD>().0, 0);
            for (place, (word, original)) in words.iter().zip(original.as_chunks().0).enumerate() {
                changed |= u16::from(word != original) << place;
            }
            for place in places(changed) {
                self.words.push(*words.get(place)?);
            }
            self.lines.push((number.try_into().ok()?, changed));
            *line = *original;
        }
        Some(())
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.lines.shrink_to_fit();
        self.words.shrink_to_fit();
    }

    pub(super) const fn changed_bytes(&self) -> usize {
        self.words.len() * WORD
    }

    /// Writes the changes into a copy of the image. `None` if it is too short.
    pub(super) fn apply(&self, copy: &mut [u8]) -> Option<()> {
        let (lines, mut words) = (copy.as_chunks_mut::<LINE>().0, self.words.iter());
        for &(number, changed) in &self.lines {
            let line = lines.get_mut(number as usize)?.as_chunks_mut().0;
            for place in places(changed) {
                *line.get_mut(place)? = *words.next()?;
            }
        }
        Some(())
    }
}

/// The places of the bits that are set.
fn places(mut bits: u16) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let place = bits.trailing_zeros();
        bits &= bits.checked_sub(1)?;
        Some(place as usize)
    })
}
