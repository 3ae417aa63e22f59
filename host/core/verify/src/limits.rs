//! Maximum file sizes, as in FORMAT.md. Larger files are refused.

/// Maximum size of a segment. Writers preallocate far less.
pub const SEGMENT_BYTES_MAX: u64 = 1 << 30;
/// Maximum size of a blob or an artifact. A body is not much larger than the payload of a call
/// (4 MiB), but a component may be larger.
pub const BLOB_BYTES_MAX: u64 = 1 << 30;
/// Maximum size of a checkpoint, in the folder or held by the auditor.
pub const CHECKPOINT_BYTES_MAX: u64 = manes_format::checkpoint::NOTE_BYTES_MAX as u64;
/// Maximum size of a receipt. A body of the size of the largest blob fits in base64, together with
/// the other fields.
pub const RECEIPT_BYTES_MAX: u64 = 2 << 30;
