//! A range of addresses that belongs to one owner, and the system calls that change what lies behind it.

#![expect(unsafe_code, reason = "mapping memory has no safe form")]

use crate::os::platform;
use rustix::mm::{self, MapFlags, MprotectFlags, ProtFlags};
use std::ffi::c_void;
use std::fs::File;
use std::io;
use std::ops::Range;

/// Between addresses with this alignment, the kernel moves whole tables of pages.
const ALIGNMENT: usize = 2 << 20;
const PRIVATE: MapFlags = MapFlags::PRIVATE.union(MapFlags::NORESERVE);

/// Reserved addresses. They are inaccessible until a function says otherwise.
#[derive(Debug)]
pub(super) struct Addresses {
    /// The whole reservation, with the guards on both sides.
    reserved: Range<usize>,
    start: usize,
    size: usize,
    /// The number of bytes from the start that show a file now.
    shown: usize,
    /// A replacement that fails may leave a hole, which another mapping can take. The addresses are then never touched again.
    is_lost: bool,
}

const fn pointer(address: usize) -> *mut c_void {
    std::ptr::with_exposed_provenance_mut(address)
}

impl Addresses {
    pub(super) fn reserve(size: usize, guard: usize) -> io::Result<Self> {
        let total = [guard, guard, ALIGNMENT]
            .into_iter()
            .try_fold(size, usize::checked_add);
        let total = total.ok_or(io::ErrorKind::OutOfMemory)?;
        // SAFETY: the kernel chooses unused addresses.
        let first = unsafe { mm::mmap_anonymous(pointer(0), total, ProtFlags::empty(), PRIVATE) }?;
        let first = first.expose_provenance();
        Ok(Self {
            reserved: first..first + total,
            start: (first + guard).next_multiple_of(ALIGNMENT),
            size,
            shown: 0,
            is_lost: false,
        })
    }

    pub(super) const fn start(&self) -> *mut u8 {
        pointer(self.start).cast()
    }

    /// The address of a part, if this value owns all of it.
    fn owned(&self, part: &Range<usize>) -> io::Result<*mut c_void> {
        let is_owned = !self.is_lost && part.start <= part.end && part.end <= self.size;
        is_owned
            .then(|| pointer(self.start + part.start))
            .ok_or(io::ErrorKind::OutOfMemory.into())
    }

    /// Shows a private copy of a file at the start. The file must keep its content and its `size`.
    pub(super) fn map(&mut self, file: &File, size: usize) -> io::Result<()> {
        let (start, rights) = (self.owned(&(0..size))?, ProtFlags::READ | ProtFlags::WRITE);
        (self.shown, self.is_lost) = (0, true);
        // SAFETY: it replaces only addresses of this value, which nothing borrows.
        unsafe { mm::mmap(start, size, rights, PRIVATE | MapFlags::FIXED, file, 0) }?;
        (self.shown, self.is_lost) = (size, false);
        Ok(())
    }

    /// Moves the copy of the file with its resident pages. Its former addresses become inaccessible. If the move fails, it stays here.
    pub(super) fn move_to(&mut self, other: &mut Self) -> io::Result<()> {
        let size = self.shown;
        let (from, to) = (self.owned(&(0..size))?, other.owned(&(0..size))?);
        (other.shown, other.is_lost) = (0, true);
        // SAFETY: both ranges belong to these values, which nothing borrows.
        unsafe { platform::move_pages(from, size, to) }?;
        (self.shown, other.shown, other.is_lost) = (0, size, false);
        // SAFETY: the range still belongs to this value, and no longer counts as shown.
        Ok(unsafe { mm::mprotect(from, size, MprotectFlags::empty()) }?)
    }

    /// Makes a part accessible.
    pub(super) fn open(&mut self, part: &Range<usize>) -> io::Result<()> {
        let (start, rights) = (
            self.owned(part)?,
            MprotectFlags::READ | MprotectFlags::WRITE,
        );
        // SAFETY: it only adds rights to addresses of this value.
        Ok(unsafe { mm::mprotect(start, part.len(), rights) }?)
    }

    /// The copy of the file. It is empty while its pages are elsewhere.
    pub(super) const fn shown(&self) -> &[u8] {
        // SAFETY: these bytes are mapped, and changing that takes an exclusive borrow.
        unsafe { std::slice::from_raw_parts(self.start(), self.shown) }
    }

    pub(super) const fn shown_mut(&mut self) -> &mut [u8] {
        // SAFETY: these bytes are mapped and writable, and the borrow is exclusive.
        unsafe { std::slice::from_raw_parts_mut(self.start(), self.shown) }
    }

    /// Makes the first bytes accessible, and returns them.
    pub(super) fn first(&mut self, size: usize) -> io::Result<&[u8]> {
        self.open(&(0..size))?;
        // SAFETY: these bytes have just become accessible, and the borrow is exclusive.
        Ok(unsafe { std::slice::from_raw_parts(self.start(), size) })
    }
}

impl Drop for Addresses {
    fn drop(&mut self) {
        if !self.is_lost {
            // SAFETY: the range is the reservation of this value, which ends here.
            let _freed = unsafe { mm::munmap(pointer(self.reserved.start), self.reserved.len()) };
        }
    }
}
