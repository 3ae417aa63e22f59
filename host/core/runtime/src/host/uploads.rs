//! Receives the artifacts of a deployment in pieces, because a component can be much larger than a request.

use super::{Host, HostError};
use manes_format::ids::Digest;
use manes_ledger::Ledger;

/// The largest artifact.
const BYTES_MAX: usize = 1 << 30;

impl Host {
    /// Adds the piece at `offset` to the artifact with this digest and size. Returns true when the ledger contains the artifact.
    ///
    /// # Errors
    /// The pieces do not form this artifact, for example because another upload has begun.
    pub async fn upload(
        &self,
        digest: Digest,
        size: usize,
        offset: usize,
        piece: &[u8],
    ) -> Result<bool, HostError> {
        let ledger: &dyn Ledger = &*self.context.ledger;
        let refused = |why: &str| {
            Err(HostError::Other(format!(
                "cannot store the artifact {digest}: {why}"
            )))
        };
        let mut upload = self.upload.lock().await;
        if offset == 0 {
            if ledger.artifact(&digest)?.is_some() {
                return Ok(true);
            }
            *upload = (digest, Vec::new());
        }
        if size > BYTES_MAX {
            return refused("it is larger than 1 GiB");
        }
        if (upload.0, upload.1.len()) != (digest, offset) {
            return refused("another deployment has begun, or the leader has changed; try again");
        }
        upload.1.extend_from_slice(piece);
        if upload.1.len() < size {
            return Ok(false);
        }
        let (_, bytes) = std::mem::take(&mut *upload);
        if Digest::of(&bytes) != digest {
            return refused("its content has another digest");
        }
        ledger.put_artifact(&bytes)?;
        Ok(true)
    }
}
