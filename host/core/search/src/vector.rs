//! Embeddings in a quarter of their size.

/// An embedding with one signed byte for each dimension.
#[derive(Debug)]
pub struct Vector {
    bytes: Vec<u8>,
    length: f32,
}

impl Vector {
    pub(crate) fn new(values: &[f32]) -> Self {
        let largest = values.iter().fold(0.0, |largest, x| x.abs().max(largest));
        Self::from_bytes(
            values
                .iter()
                .map(|x| ((x / largest * 127.0).round() as i8).cast_unsigned())
                .collect(),
        )
    }

    /// A number that grows as the angle to `query` shrinks.
    pub fn closeness(&self, query: &Self) -> f32 {
        dot(&query.bytes, &self.bytes) / self.length
    }

    /// The form in which an index stores it.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Reads the result of [`Vector::bytes`].
    pub fn from_bytes(bytes: Vec<u8>) -> Self {
        Self {
            length: dot(&bytes, &bytes).sqrt(),
            bytes,
        }
    }
}

fn dot(a: &[u8], b: &[u8]) -> f32 {
    let products = a
        .iter()
        .zip(b)
        .map(|(a, b)| i32::from(a.cast_signed()) * i32::from(b.cast_signed()));
    products.fold(0, i32::wrapping_add) as f32
}
