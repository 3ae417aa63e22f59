//! The memory of agents. It outlives attempts, flows and the host. The line `memory = ["agent/*"]` in the section of an agent
//! grants its own keys.
//!
//! ```zig
//! const visits = if (try manes.memory.get("agent/visits")) |entry| try entry.json(u32) else 0;
//! try manes.memory.put("agent/visits", visits + 1, null);
//! ```
//!
//! Others see the changes when the handler has succeeded, together with its events. If it fails, nothing has changed.

const std = @import("std");
const abi = @import("abi.zig");
const manes = @import("manes.zig");
const encode = @import("json.zig").encode;
const decode = @import("json.zig").decode;
const mock = @import("testing_memory.zig");

/// The number of entries that `scan` reads at once.
const page_size = 100;

/// `manes.explain(err)` returns the reason.
pub const Error = error{
    /// The agent has no grant for this key.
    Denied,
    /// The entry has another version than expected. If the handler returns this error, the event is handled again at once.
    Conflict,
    /// The key or the value is invalid.
    Invalid,
};

pub const Entry = struct {
    key: []const u8,
    /// A text, usually JSON.
    value: []const u8,
    /// Each change of the key increases it.
    version: u64,
    /// Time of the last change: RFC 3339, in UTC.
    changed: []const u8,

    /// Reads the value from JSON.
    pub fn json(entry: Entry, comptime T: type) error{Unexpected}!T {
        var problem: []const u8 = "";
        return decode(T, entry.value, &problem) catch
            manes.fail(error.Unexpected, "the value of `{s}` does not match: {s}", .{ entry.key, problem });
    }
};

/// An entry that a search has found.
pub const Hit = struct {
    entry: Entry,
    /// A part of the value, with the words that were found.
    excerpt: []const u8,
};

/// Returns the entry with this key.
pub fn get(key: []const u8) Error!?Entry {
    return call("get", .{key});
}

/// Adds an entry or replaces its value, which is written as JSON. `expected` can be the version that the entry must have; 0
/// means that there is no entry.
pub fn put(key: []const u8, value: anytype, expected: ?u64) Error!void {
    return call("put", .{ key, encode(value), expected });
}

/// Adds an entry with a new key that begins with `prefix`, and returns the key. The key has the time of the call.
pub fn append(prefix: []const u8, value: anytype) Error![]const u8 {
    return call("append", .{ prefix, encode(value) });
}

/// Removes an entry. `expected` means the same as in `put`.
pub fn remove(key: []const u8, expected: ?u64) Error!void {
    return call("remove", .{ key, expected });
}

/// Returns all entries whose keys begin with `prefix`, in the order of their keys.
pub fn scan(prefix: []const u8) Error![]const Entry {
    var entries: std.ArrayList(Entry) = .empty;
    var after: []const u8 = "";
    while (true) {
        const page = try call("scan", .{ prefix, after, page_size });
        if (page.len == 0) return entries.items;
        entries.appendSlice(manes.allocator, page) catch @panic("out of memory");
        after = page[page.len - 1].key;
    }
}

/// Returns the entries whose keys begin with `prefix` and whose values have at least one of these words, best first. Changes
/// of this attempt are not found.
pub fn search(prefix: []const u8, words: []const u8, limit: u32) Error![]const Hit {
    return call("search", .{ prefix, words, limit });
}

/// Adds to a counter, which is an entry with a whole number. A missing entry counts as 0.
pub fn add(key: []const u8, amount: i64) Error!void {
    return call("add", .{ key, amount });
}

/// Adds a text to the set `prefix`, which ends with a slash. A scan lists the members as JSON strings.
pub fn addMember(prefix: []const u8, member: []const u8) Error!void {
    return call("add-member", .{ prefix, member });
}

/// Removes a text from a set. If another attempt adds it before this one ends, it stays.
pub fn removeMember(prefix: []const u8, member: []const u8) Error!void {
    _ = try call("remove-member", .{ prefix, member });
}

/// Calls a function of the host. In a native test, `mock` has the function. Its type is the same.
fn call(comptime name: []const u8, arguments: anytype) Error!Answer(name) {
    const function = @field(mock, name);
    const result = if (abi.in_component)
        abi.call("manes:memory/memory@0.1.0", name, @TypeOf(function), arguments)
    else
        @call(.auto, function, arguments);
    return switch (result) {
        .ok => |value| value,
        .err => |refusal| switch (refusal) {
            .denied => |reason| manes.fail(error.Denied, "{s}", .{reason}),
            .conflict => |version| manes.fail(
                error.Conflict,
                "the entry has another version than expected: {d}",
                .{version},
            ),
            .invalid => |reason| manes.fail(error.Invalid, "{s}", .{reason}),
        },
    };
}

fn Answer(comptime name: []const u8) type {
    return @FieldType(@typeInfo(@TypeOf(@field(mock, name))).@"fn".return_type.?, "ok");
}

test "only successful attempts change the memory" {
    const handlers = struct {
        fn count(name: []const u8) !manes.Draft {
            const visits = if (try get("agent/visits")) |entry| try entry.json(u32) else 0;
            try put("agent/visits", visits + 1, null);
            return if (name.len == 0) manes.reject("no name", .{}) else manes.emit("counted", visits + 1);
        }
        fn write(expected: u64) !void {
            try put("shared/note", "tea", expected);
        }
    };
    defer manes.testing.reset();
    const agent: manes.Agent = .{ .name = "counter", .summary = "", .on = &.{
        manes.on("count", handlers.count),
        manes.on("write", handlers.write),
    } };
    _ = try manes.testing.run(agent, "count", "Ada");
    try std.testing.expectError(error.Reject, manes.testing.run(agent, "count", ""));
    try std.testing.expectEqual(2, try (try manes.testing.run(agent, "count", "Ada"))[0].json(u32));
    try std.testing.expectEqual(null, try get("agent/visits"));
    try std.testing.expectEqual(2, (try get("agents/counter/visits")).?.version);

    _ = try manes.testing.run(agent, "write", 0);
    try std.testing.expectError(error.Conflict, manes.testing.run(agent, "write", 0));
    try std.testing.expectEqualStrings(
        "Conflict: the entry has another version than expected: 1",
        manes.explain(error.Conflict),
    );
}

test "entries are found by prefix and by words" {
    defer manes.testing.reset();
    var last: []const u8 = "";
    for (0..250) |number| last = try append("agent/log/", manes.text("Tea {d}", .{number}));
    try put("agent/a", 7, null);
    try std.testing.expectEqual(250, (try scan("agent/log/")).len);
    const hits = try search("agent/", "cocoa 249", 5);
    try std.testing.expectEqual(1, hits.len);
    try std.testing.expectEqualStrings(last, hits[0].entry.key);
    try remove(last, 1);
    try std.testing.expectEqual(250, (try scan("agent/")).len);
}

test "counters and sets" {
    defer manes.testing.reset();
    try add("user/n", 1);
    try add("user/n", -3);
    try std.testing.expectEqualStrings("-2", (try get("user/n")).?.value);
    try addMember("thread/", "a/%*\n");
    try std.testing.expectEqualStrings("\"a/%*\\n\"", (try scan("thread/"))[0].value);
    try std.testing.expectError(error.Invalid, add("thread/a%2F%25%2A%0A", 1));
    try std.testing.expectError(error.Invalid, addMember("user/s", "a"));
    try std.testing.expectError(error.Invalid, removeMember("user/", ""));
    try removeMember("thread/", "a/%*\n");
    try std.testing.expectEqual(0, (try scan("thread/")).len);
}
