//! Idempotency keys. The same write has the same key in every attempt of its activation.
//!
//! Two writes are the same if their function, arguments and occurrence are equal. The second equal
//! write of an attempt therefore has another key than the first. Handles are compared by their
//! facts. A provider that accepts the key performs the write only once. A host that finds the key
//! in the records does not repeat the write.

use crate::classifier::CallClassifier;
use crate::cursor::encode_args;
use crate::function::FunctionId;
use manes_format::ids::{ActivationId, Digest, hash};
use manes_format::value::Value;
use std::collections::HashMap;

/// Counts equal writes of one guest in one attempt.
#[derive(Debug, Clone, Default)]
pub struct WriteCounter(HashMap<Digest, u64>);

impl WriteCounter {
    /// The key of the next write: H(`idem`, activation, principal, function, portable arguments,
    /// occurrence). The occurrence counts from 1, as 8 little-endian bytes. The principal is empty
    /// for an agent's own calls.
    pub fn key(
        &mut self,
        activation: &ActivationId,
        principal: &str,
        function: &FunctionId,
        args: &[Value],
        lens: &CallClassifier,
    ) -> Digest {
        let portable: Vec<Value> = args.iter().map(|arg| lens.replace_handles(arg)).collect();
        let function = function.to_string();
        let args = encode_args(&portable);
        let key = |occurrence: u64| {
            let parts = [
                &activation.0[..],
                principal.as_bytes(),
                function.as_bytes(),
                &args,
                &occurrence.to_le_bytes(),
            ];
            Digest(hash("idem", &parts))
        };
        // The first key also identifies equal writes, so most arguments are hashed only once.
        let first = key(1);
        let occurrence = self.0.entry(first).or_default();
        *occurrence += 1;
        match *occurrence {
            1 => first,
            later => key(later),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(activation: u8, calls: &[(&str, &str)]) -> Vec<Digest> {
        let mut occurrences = WriteCounter::default();
        let lens = CallClassifier::new();
        let key = |(name, text): &(&str, &str)| {
            let function = FunctionId::new("my:shop/orders@0.1.0", name);
            let args = [Value::String((*text).to_owned())];
            occurrences.key(&ActivationId([activation; 32]), "", &function, &args, &lens)
        };
        calls.iter().map(key).collect()
    }

    #[test]
    fn each_occurrence_has_the_key_that_the_format_defines() {
        let args = encode_args(&[Value::String("a".to_owned())]);
        let defined = [1_u64, 2, 3].map(|occurrence| {
            let function = b"my:shop/orders@0.1#buy";
            Digest(hash(
                "idem",
                &[&[1; 32], b"", function, &args, &occurrence.to_le_bytes()],
            ))
        });
        assert_eq!(keys(1, &[("buy", "a"); 3]), defined);
    }

    #[test]
    fn the_same_write_has_the_same_key_in_every_attempt_and_no_other_has_it() {
        let calls = [
            ("buy", "a"),
            ("buy", "b"),
            ("buy", "a"),
            ("sell", "a"),
            ("buy", "a"),
        ];
        let first = keys(1, &calls);
        assert_eq!(keys(1, &calls), first);
        let distinct: std::collections::HashSet<&Digest> = first.iter().collect();
        assert_eq!(distinct.len(), calls.len(), "two writes have the same key");
        // Other writes in between change nothing. Only earlier occurrences of the same write count.
        assert_eq!(
            keys(
                1,
                &[("sell", "x"), ("buy", "a"), ("sell", "y"), ("buy", "a")]
            )[3],
            first[2]
        );
        assert!(
            keys(2, &calls).iter().all(|key| !first.contains(key)),
            "another activation has the same key"
        );
    }
}
