//! Memories that begin as a private copy of an image, and can pass their resident pages on.
//!
//! A first write to a page costs a fault, which takes far longer than making the page equal to the image again. So pages move from
//! one memory to the next. [`Pages`] always equal their image: the kernel tells which pages are no longer those of the file, also if
//! they are in swap or being moved, and each of them is restored. `just test-fresh-memory` checks that it misses none.

mod addresses;
mod changes;

pub use changes::Changes;

use super::{is_linux, platform};
use addresses::Addresses;
use rustix::param::page_size;
use std::fs::File;
use std::io::{self, BufWriter, Seek as _, SeekFrom, Write};
use std::os::fd::AsRawFd as _;
use std::path::Path;
use std::sync::{Arc, LazyLock};

/// Linux caches a file in pieces as large as its writes, and one page in use keeps its whole piece in memory.
const PIECE_BYTES: usize = 64 << 10;
/// A longer run of zeros becomes a hole in the file.
static ZEROS: [u8; 64 << 10] = [0; _];

/// The initial content of memories. Its file has no name, so nothing can change it, and nothing remains after a crash.
#[derive(Debug)]
pub struct Image {
    file: File,
    view: Addresses,
}

impl Image {
    /// Writes `size` bytes, which are zero except for the parts at their offsets. The file lies in `folder` if that works, so that the
    /// kernel can evict the unused pages.
    ///
    /// # Errors
    /// There is room neither in the folder nor in memory.
    pub fn new(folder: Option<&Path>, size: usize, parts: &[(usize, &[u8])]) -> io::Result<Self> {
        let write = |folder| {
            let mut file =
                BufWriter::with_capacity(PIECE_BYTES, platform::file_for_mapping(folder)?);
            let mut end = 0;
            for &(offset, bytes) in parts {
                match offset.checked_sub(end).and_then(|gap| ZEROS.get(..gap)) {
                    Some(zeros) => file.write_all(zeros)?,
                    None => drop(file.seek(SeekFrom::Start(offset as u64))?),
                }
                write_in_pieces(&mut file, bytes)?;
                if offset + bytes.len() < end {
                    file.seek(SeekFrom::Start(end as u64))?;
                }
                end = end.max(offset + bytes.len());
            }
            let file = file.into_inner()?;
            file.set_len(size as u64).map(|()| file)
        };
        let file = write(folder).or_else(|_: io::Error| write(None))?;
        let mut view = Addresses::reserve(size, 0)?;
        view.map(&file, size)?;
        Ok(Self { file, view })
    }

    #[must_use]
    pub const fn size(&self) -> usize {
        self.view.shown().len()
    }
}

fn write_in_pieces(file: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    bytes
        .chunks(PIECE_BYTES)
        .try_for_each(|piece| file.write_all(piece))
}

/// Lets `map` open a file with this content. The file has no name, and is never written again.
/// `None` if the kernel could not evict its pages to the disk of `folder`, or if a step fails.
pub fn map_from_disk<T>(
    folder: &Path,
    content: impl FnOnce() -> Option<Vec<u8>>,
    map: impl FnOnce(&Path) -> Option<T>,
) -> Option<T> {
    if !is_linux() || !platform::is_local_disk(folder) {
        return None;
    }
    let mut file = tempfile::tempfile_in(folder).ok()?;
    write_in_pieces(&mut file, &content()?).ok()?;
    map(format!("/proc/self/fd/{}", file.as_raw_fd()).as_ref())
}

/// A private copy of an image that equals it, and belongs to no memory.
#[derive(Debug)]
pub struct Pages {
    addresses: Addresses,
    image: Arc<Image>,
}

/// A memory that grows in place. Whoever uses its [pointer](Self::start) must not do so while one of its functions runs.
#[derive(Debug)]
pub struct Memory {
    addresses: Addresses,
    size: usize,
    image: Option<Arc<Image>>,
}

impl Memory {
    /// Reserves `room` bytes between two guards. The memory is a copy of the image, or empty.
    ///
    /// # Errors
    /// The process has run out of addresses or mappings.
    pub fn new(image: Option<Arc<Image>>, room: usize, guard: usize) -> io::Result<Self> {
        let mut addresses = Addresses::reserve(room, guard)?;
        if let Some(image) = &image {
            addresses.map(&image.file, image.size())?;
        }
        Ok(Self {
            size: addresses.shown().len(),
            addresses,
            image,
        })
    }

    #[must_use]
    pub const fn start(&self) -> *mut u8 {
        self.addresses.start()
    }

    #[must_use]
    pub const fn size(&self) -> usize {
        self.size
    }

    /// Adds zeros. They stay with this memory when its other pages move.
    ///
    /// # Errors
    /// The size exceeds the room, or the kernel refuses it.
    pub fn grow_to(&mut self, size: usize) -> io::Result<()> {
        if size > self.size {
            self.addresses.open(&(self.size..size))?;
            self.size = size;
        }
        Ok(())
    }

    /// Writes the whole content to a new image.
    ///
    /// # Errors
    /// As for [`Image::new`].
    pub fn to_image(&mut self, folder: Option<&Path>) -> io::Result<Image> {
        let chunks = self.addresses.first(self.size)?.chunks(ZEROS.len());
        let parts = (0..)
            .step_by(ZEROS.len())
            .zip(chunks)
            .filter(|(_, chunk)| **chunk != ZEROS);
        Image::new(folder, self.size, &Vec::from_iter(parts))
    }

    /// Gives up the pages of the image, whose addresses become inaccessible. `changes` receives what they contained.
    /// With more than `bytes_max` in private pages, or without room for the move, the memory stays as it is.
    ///
    /// # Errors
    /// The pages could not be moved. The memory must not be used again.
    pub fn give_up(
        &mut self,
        bytes_max: usize,
        changes: Option<&mut Changes>,
    ) -> io::Result<Option<Pages>> {
        let image = self.image.clone().ok_or(io::ErrorKind::InvalidInput)?;
        let private = platform::private_pages(self.addresses.shown());
        let private = private.filter(|pages| pages.len() * page_size() <= bytes_max);
        let (Some(private), Ok(mut addresses)) = (private, Addresses::reserve(image.size(), 0))
        else {
            return Ok(None);
        };
        match self.addresses.move_to(&mut addresses) {
            Err(_) if !self.addresses.shown().is_empty() => return Ok(None),
            moved => moved?,
        }
        let mut changed = Changes::default();
        for offset in private {
            let range = offset..offset + page_size();
            let both = addresses
                .shown_mut()
                .get_mut(range.clone())
                .zip(image.view.shown().get(range));
            let (page, original) = both.ok_or(io::ErrorKind::InvalidData)?;
            if changes.is_none() {
                page.copy_from_slice(original);
                continue;
            }
            changed
                .take_from(offset, page, original)
                .ok_or(io::ErrorKind::InvalidData)?;
        }
        if let Some(changes) = changes {
            changed.shrink_to_fit();
            *changes = changed;
        }
        Ok(Some(Pages { addresses, image }))
    }

    /// Makes the memory its image with `changes`, in the given pages or in new ones.
    ///
    /// # Errors
    /// The pages belong to another image, or could not be moved. The memory must not be used again.
    pub fn take(&mut self, pages: Option<Pages>, changes: &Changes) -> io::Result<()> {
        match (&self.image, pages) {
            (Some(image), None) => self.addresses.map(&image.file, image.size())?,
            (Some(image), Some(mut pages)) if Arc::ptr_eq(image, &pages.image) => {
                pages.addresses.move_to(&mut self.addresses)?;
            }
            _ => return Err(io::ErrorKind::InvalidInput.into()),
        }
        changes
            .apply(self.addresses.shown_mut())
            .ok_or(io::ErrorKind::InvalidInput.into())
    }
}

/// True if pages can move between memories, which needs Linux 5.13. Some containers imitate the kernel, so this tries it once.
#[must_use]
pub fn can_move_pages() -> bool {
    fn trial() -> io::Result<bool> {
        let (size, mut changes) = (page_size(), Changes::default());
        let mut memory = Memory::new(Some(Image::new(None, size, &[])?.into()), size, 0)?;
        memory.addresses.shown_mut().fill(1);
        Ok(memory.give_up(size, Some(&mut changes))?.is_some() && changes.changed_bytes() == size)
    }
    static WORKS: LazyLock<bool> = LazyLock::new(|| is_linux() && trial().unwrap_or(false));
    *WORKS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_parts_of_an_image_cover_earlier_ones() {
        let parts: [(usize, &[u8]); 4] = [(1, b"abcd"), (2, b"X"), (6, b"e"), (200_000, b"f")];
        let image = Image::new(Some(Path::new("/missing")), 1 << 18, &parts).unwrap();
        let mut expected = vec![0; 1 << 18];
        expected[..7].copy_from_slice(b"\0aXcd\0e");
        expected[200_000] = b'f';
        assert!(image.view.shown() == expected);
    }
}
