//! `wasi:keyvalue`, on the memory. Each component has its own buckets, apart from those that its section shares.
//!
//! A replay runs no capability, and so could not collect its changes for the end of the attempt. Each change is therefore a write
//! that takes effect at once, as in any other store.

mod bucket;

use crate::activation::memory_writer::MemoryWriter;
use bucket::Bucket;
use manes_engine::deploy::{self, BUCKETS_SETTING};
use manes_engine::interface::{WitError, find_function, parse_wit};
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, GuestContext, GuestEnvironment, Provider, ProviderAnswer,
    ProviderCall, ProviderFailure,
};
use manes_format::value::{Handle, Origin, Shape, Value};
use manes_memory::MemoryError;
use manes_policy::classifier::Effect;
use manes_policy::function::FunctionId;
use manes_policy::grants::EffectClaims;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The interface that all others use.
pub(super) const STORE: &str = "wasi:keyvalue/store";
const NAME: &str = "wasi-keyvalue";

/// The versions, each with the types of its cursors and of its counters.
const VERSIONS: [(&str, &str, &str); 2] = [
    ("0.2.0-draft", "u64", "u64"),
    ("0.2.0-draft2", "string", "s64"),
];
const GET_MANY: &str = "get-many";
/// An item of `get-many` as WASI's repository declares it, and as Spin does.
const OPTIONAL_PAIR: &str = "option<tuple<string, list<u8>>>";
const OPTIONAL_VALUE: &str = "tuple<string, option<list<u8>>>";

/// The types of a version. The two drafts differ in cursors, in counters, and in compare-and-swap.
fn wit((version, cursor, counter): (&str, &str, &str), item: &str) -> String {
    format!(
        "package wasi:keyvalue@{version};
        interface store {{
            variant error {{ no-such-store, access-denied, other(string) }}
            record key-response {{ keys: list<string>, cursor: option<{cursor}> }}
            open: func(identifier: string) -> result<bucket, error>;
            resource bucket {{
                get: func(key: string) -> result<option<list<u8>>, error>;
                set: func(key: string, value: list<u8>) -> result<_, error>;
                delete: func(key: string) -> result<_, error>;
                exists: func(key: string) -> result<bool, error>;
                list-keys: func(cursor: option<{cursor}>) -> result<key-response, error>;
            }}
        }}
        interface batch {{
            use store.{{bucket, error}};
            get-many: func(bucket: borrow<bucket>, keys: list<string>) -> result<list<{item}>, error>;
            set-many: func(bucket: borrow<bucket>, key-values: list<tuple<string, list<u8>>>) -> result<_, error>;
            delete-many: func(bucket: borrow<bucket>, keys: list<string>) -> result<_, error>;
        }}
        interface atomics {{
            use store.{{bucket, error}};
            variant cas-error {{ store-error(error), cas-failed(cas) }}
            resource cas {{
                new: static func(bucket: borrow<bucket>, key: string) -> result<cas, error>;
                current: func() -> result<option<list<u8>>, error>;
            }}
            increment: func(bucket: borrow<bucket>, key: string, delta: {counter}) -> result<{counter}, error>;
            swap: func(cas: cas, value: list<u8>) -> result<_, cas-error>;
        }}"
    )
}

/// True if the store provides the interface with this compatible name.
pub(crate) fn has_interface(id: &str) -> bool {
    let name = id.strip_prefix("wasi:keyvalue/");
    name.and_then(|name| name.split_once('@'))
        .is_some_and(|(name, version)| {
            ["store", "batch", "atomics"].contains(&name)
                && VERSIONS.iter().any(|(known, ..)| *known == version)
        })
}

pub(super) fn capability(writer: MemoryWriter) -> Result<BuiltinCapability, WitError> {
    let mut interfaces = BTreeMap::new();
    for version in VERSIONS {
        let others = parse_wit(&wit(version, OPTIONAL_VALUE))?;
        for (id, mut interface) in parse_wit(&wit(version, OPTIONAL_PAIR))? {
            let other = others.get(&id).and_then(|all| all.functions.get(GET_MANY));
            let other = other.map(|function| (GET_MANY.to_owned(), function.signature.clone()));
            interface.variants.extend(other);
            interfaces.insert(id, interface);
        }
    }
    let reads = [
        "store.open",
        "store.bucket.get",
        "store.bucket.exists",
        "store.bucket.list-keys",
        "batch.get-many",
        "atomics.cas.new",
        "atomics.cas.current",
    ];
    let create = move |guest: &GuestContext, _| StoreInstance {
        writer: writer.with_credentials(&guest.journal.subject().credentials),
        guest: guest.environment.clone(),
        handles: HashMap::new(),
    };
    Ok(BuiltinCapability::new(NAME, interfaces.into(), create)
        .with_effects(EffectClaims::new(reads.map(|name| (name, Effect::Read))))
        .only_on_leader())
}

#[derive(Debug)]
struct StoreInstance {
    writer: MemoryWriter,
    guest: Arc<GuestEnvironment>,
    /// The bucket behind each handle. A `cas` also has a key, and the version that it has seen.
    handles: HashMap<Origin, (Bucket, Option<(String, u64)>)>,
}

impl Provider for StoreInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(async move {
            let is_swap = call.function.name == "swap";
            let answer = match call.function.name.starts_with("[resource-drop]") {
                true => None,
                false => Some(self.answer(&call).await),
            };
            if let Some(Value::Handle(used_up)) =
                call.args.first().filter(|_| is_swap || answer.is_none())
            {
                self.handles.remove(&used_up.origin);
            }
            match answer.transpose() {
                Ok(answer) => Ok(answer),
                Err(MemoryError::Invalid(why)) => {
                    let error = case("other", Value::String(why));
                    Ok(Some(Value::err(Some(if is_swap {
                        case("store-error", error)
                    } else {
                        error
                    }))))
                }
                Err(error) => Err(ProviderFailure::Unknown(error.to_string())),
            }
        })
    }
}

impl StoreInstance {
    async fn answer(&mut self, call: &ProviderCall<'_>) -> Result<Value, MemoryError> {
        let wrong = || {
            MemoryError::Invalid(format!(
                "{} has got other arguments than it takes",
                call.function
            ))
        };
        let (handle, args) = match call.args.as_slice() {
            [Value::String(name)] => {
                let owner = self.guest.name.rsplit('/').next().unwrap_or_default();
                let is_shared = deploy::listed(&self.guest.config, BUCKETS_SETTING).contains(name);
                let bucket = Bucket::new(self.writer.clone(), owner, name, is_shared)?;
                return Ok(Value::ok(Some(self.open(call, bucket, None))));
            }
            [Value::Handle(handle), args @ ..] => (handle, args),
            _ => return Err(wrong()),
        };
        let (bucket, seen) = self
            .handles
            .get(&handle.origin)
            .cloned()
            .ok_or_else(wrong)?;
        let value = match (
            call.function.name.rsplit('.').next().unwrap_or_default(),
            args,
            &seen,
        ) {
            ("get", [Value::String(key)], _) | ("current", [], Some((key, _))) => {
                Some(optional(bucket.get(key).await?.0.map(Value::Bytes)))
            }
            ("exists", [Value::String(key)], _) => {
                Some(Value::Bool(bucket.get(key).await?.0.is_some()))
            }
            ("set", [Value::String(key), Value::Bytes(value)], _) => bucket
                .change(vec![(key, Some(value))], None)
                .await
                .map(|()| None)?,
            ("delete", [Value::String(key)], _) => bucket
                .change(vec![(key, None)], None)
                .await
                .map(|()| None)?,
            ("set-many" | "delete-many", [Value::List(items)], _) => bucket
                .change(items.iter().filter_map(change).collect(), None)
                .await
                .map(|()| None)?,
            ("get-many", [Value::List(keys)], _) => {
                let pairs = bucket
                    .get_many(keys.iter().filter_map(Value::as_str).collect())
                    .await?
                    .into_iter()
                    .zip(keys);
                let wants_keys = self.wants_all_keys(call.function);
                let item = |(value, key): (Option<Vec<u8>>, &Value)| {
                    let pair = |value| Value::Tuple(vec![key.clone(), value]);
                    match wants_keys {
                        true => pair(optional(value.map(Value::Bytes))),
                        false => optional(value.map(Value::Bytes).map(pair)),
                    }
                };
                Some(Value::List(pairs.map(item).collect()))
            }
            ("list-keys", [Value::Option(cursor)], _) => Some(
                list(
                    &bucket,
                    cursor.as_deref(),
                    call.function.interface.ends_with("-draft"),
                )
                .await?,
            ),
            ("increment", [Value::String(key), Value::U64(delta)], _) => {
                Some(Value::U64(bucket.add(key, (*delta).into()).await?))
            }
            ("increment", [Value::String(key), Value::S64(delta)], _) => {
                Some(Value::S64(bucket.add(key, (*delta).into()).await?))
            }
            ("new", [Value::String(key)], _) => Some(self.watch(call, bucket, key).await?),
            ("swap", [Value::Bytes(value)], Some((key, version))) => match bucket
                .change(vec![(key, Some(value))], Some(*version))
                .await
            {
                Err(MemoryError::Conflict { .. }) => {
                    return Ok(Value::err(Some(case(
                        "cas-failed",
                        self.watch(call, bucket, key).await?,
                    ))));
                }
                swapped => swapped.map(|()| None)?,
            },
            _ => return Err(wrong()),
        };
        Ok(Value::ok(value))
    }

    /// True if the guest has imported `get-many` in the form that also returns the keys without a value.
    fn wants_all_keys(&self, function: &FunctionId) -> bool {
        let imported = find_function(&self.guest.imports, function);
        matches!(
            imported.and_then(|imported| imported.signature.result),
            Some(Shape::Result(Some(items), _)) if matches!(&*items, Shape::List(item) if matches!(**item, Shape::Tuple(_)))
        )
    }

    async fn watch(
        &mut self,
        call: &ProviderCall<'_>,
        bucket: Bucket,
        key: &str,
    ) -> Result<Value, MemoryError> {
        let (_, version) = bucket.get(key).await?;
        Ok(self.open(call, bucket, Some((key.to_owned(), version))))
    }

    fn open(
        &mut self,
        call: &ProviderCall<'_>,
        bucket: Bucket,
        seen: Option<(String, u64)>,
    ) -> Value {
        let origin = Origin {
            call: call.number,
            index: 0,
        };
        let resource = format!(
            "{}/{}",
            call.function.interface,
            if seen.is_some() { "cas" } else { "bucket" }
        );
        self.handles.insert(origin, (bucket, seen));
        Value::Handle(Handle {
            provider: NAME.to_owned(),
            resource,
            origin,
        })
    }
}

/// A page of keys. Its cursor is the number of keys so far if `counts`, and otherwise the last key.
async fn list(bucket: &Bucket, cursor: Option<&Value>, counts: bool) -> Result<Value, MemoryError> {
    let skipped = if let Some(Value::U64(count)) = cursor {
        *count
    } else {
        0
    };
    let (keys, has_more) = bucket.keys(cursor.and_then(Value::as_str), skipped).await?;
    let keys: Vec<Value> = keys.into_iter().map(Value::String).collect();
    let cursor = if counts {
        Some(Value::U64(skipped.saturating_add(keys.len() as u64)))
    } else {
        keys.last().cloned()
    };
    Ok(Value::Record(vec![
        ("keys".to_owned(), Value::List(keys)),
        ("cursor".to_owned(), optional(cursor.filter(|_| has_more))),
    ]))
}

/// An item of `set-many` or `delete-many`.
fn change(item: &Value) -> Option<(&str, Option<&[u8]>)> {
    match item {
        Value::Tuple(pair) if let [Value::String(key), Value::Bytes(value)] = pair.as_slice() => {
            Some((key, Some(value)))
        }
        key => Some((key.as_str()?, None)),
    }
}

fn optional(value: Option<Value>) -> Value {
    Value::Option(value.map(Box::new))
}

fn case(name: &str, payload: Value) -> Value {
    Value::Variant(name.to_owned(), Some(Box::new(payload)))
}
