//! On Linux, the process uses jemalloc as its allocator.
//!
//! jemalloc returns freed memory to the operating system. The allocator of the C library keeps it
//! for each thread, so the host would stay as large as its busiest moment. It is also slower when
//! many threads allocate.

#![cfg(all(target_os = "linux", feature = "jemalloc"))]

use tikv_jemallocator::Jemalloc;

#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// Returns freed memory to the operating system within a second, on a separate thread. Sooner, a busy host would fetch the same pages again and again.
#[expect(
    unsafe_code,
    reason = "jemalloc reads its settings from a symbol of this name, before `main`"
)]
// SAFETY: no other symbol has this name, and the value ends with a zero byte, as jemalloc expects.
#[unsafe(export_name = "_rjem_malloc_conf")]
pub(crate) static SETTINGS: &[u8] =
    b"background_thread:true,narenas:4,dirty_decay_ms:1000,muzzy_decay_ms:0\0";
