//! The keys of entries that agents cannot choose.

/// The beginning of the keys of all schedules.
pub const SCHEDULES: &str = "schedules/";

/// The beginning of the keys of all baselines. The name of the agent follows.
pub const BASELINES: &str = "baselines/";
/// The beginning of the keys of all scores. The id of the flow and the name of the person follow.
pub const SCORES: &str = "scores/";
/// The beginning of the keys of all tokens. The name of the token follows.
pub const TOKENS: &str = "tokens/";
/// The beginning of the keys that say up to which record a group was notified. The name of the group follows.
pub const NOTIFIED: &str = "notified/";

/// The beginning of the keys of the values that rules with `once` have used. A hash follows.
pub const ONCE: &str = "once/";
/// The beginning of the keys that name the ledgers of other partitions. The number of the partition follows.
pub const PARTITIONS: &str = "partitions/";
