//! The memory of the agents in `zig test`: the functions of `manes:memory/memory`.

const std = @import("std");
const manes = @import("manes.zig");
const allocator = @import("testing.zig").allocator;
const encode = @import("json.zig").encode;
const Entry = manes.memory.Entry;
const Hit = manes.memory.Hit;

/// The error of the host.
pub const Refusal = union(enum) {
    denied: []const u8,
    /// The version of the entry.
    conflict: u64,
    invalid: []const u8,
};

/// All entries, sorted by key. The list never changes: each change makes a new one.
var entries: []const Entry = &.{};
/// Name of the agent that handles an event.
pub var agent_name: ?[]const u8 = null;
/// Number of keys that `append` made.
var appended: usize = 0;

pub fn reset() void {
    entries = &.{};
}

/// Lets an agent handle an event. If that fails, the memory stays as it was.
pub fn handle(agent: manes.Agent, event: manes.Event) anyerror![]const manes.Draft {
    const name_before = agent_name;
    const entries_before = entries;
    defer agent_name = name_before;
    errdefer entries = entries_before;
    agent_name = agent.name;
    return agent.handle(event);
}

pub fn get(key: []const u8) manes.Result(?Entry, Refusal) {
    for (below(key)) |entry| {
        if (entry.key.len == key.len) return .{ .ok = entry };
    }
    return .{ .ok = null };
}

pub fn put(key: []const u8, value: []const u8, expected: ?u64) manes.Result(void, Refusal) {
    return change(key, value, expected);
}

pub fn append(prefix: []const u8, value: []const u8) manes.Result([]const u8, Refusal) {
    appended += 1;
    const key = manes.text("{s}{d:0>6}", .{ prefix, appended });
    _ = change(key, value, null);
    return .{ .ok = key };
}

pub fn remove(key: []const u8, expected: ?u64) manes.Result(void, Refusal) {
    return change(key, null, expected);
}

pub fn scan(prefix: []const u8, after: []const u8, limit: u32) manes.Result([]const Entry, Refusal) {
    var found = below(prefix);
    while (found.len > 0 and !std.mem.lessThan(u8, after, found[0].key)) found = found[1..];
    return .{ .ok = found[0..@min(found.len, limit)] };
}

pub fn search(prefix: []const u8, words: []const u8, limit: u32) manes.Result([]const Hit, Refusal) {
    var hits: std.ArrayList(Hit) = .empty;
    for (below(prefix)) |entry| {
        var rest = std.mem.tokenizeScalar(u8, words, ' ');
        while (rest.next()) |word| {
            if (std.ascii.findIgnoreCase(entry.value, word) != null) break;
        } else continue;
        if (hits.items.len < limit) push(Hit, &hits, .{ .entry = entry, .excerpt = entry.value });
    }
    return .{ .ok = hits.items };
}

pub fn add(key: []const u8, amount: i64) manes.Result(void, Refusal) {
    const count = std.fmt.parseInt(i64, if (get(key).ok) |entry| entry.value else "0", 10) catch
        return .{ .err = .{ .invalid = manes.text("the value of `{s}` is not a whole number", .{key}) } };
    return change(key, manes.text("{d}", .{@as(i128, count) + amount}), null);
}

pub fn @"add-member"(prefix: []const u8, member: []const u8) manes.Result(void, Refusal) {
    const key = memberKey(prefix, member) orelse return .{ .err = invalid_member };
    return change(key, encode(member), null);
}

pub fn @"remove-member"(prefix: []const u8, member: []const u8) manes.Result(u64, Refusal) {
    const key = memberKey(prefix, member) orelse return .{ .err = invalid_member };
    const version = if (get(key).ok) |entry| entry.version else 0;
    _ = change(key, null, null);
    return .{ .ok = version };
}

const invalid_member: Refusal = .{
    .invalid = "the prefix of a set must end with a slash, and the member must not be empty",
};

/// Returns the key of a member of a set, or null if the prefix or the member is invalid.
fn memberKey(prefix: []const u8, member: []const u8) ?[]const u8 {
    if (!std.mem.endsWith(u8, prefix, "/") or member.len == 0) return null;
    var key = prefix;
    for (member) |byte| key = switch (byte) {
        0...0x1f, 0x7f, '%', '/', '*' => manes.text("{s}%{X:0>2}", .{ key, byte }),
        else => manes.text("{s}{c}", .{ key, byte }),
    };
    return key;
}

/// Returns the key for all agents: `agent/note` of the agent `hello` is `agents/hello/note`.
fn fullKey(key: []const u8) []const u8 {
    if (!std.mem.startsWith(u8, key, "agent/")) return key;
    return manes.text("agents/{s}/{s}", .{ agent_name orelse "test", key["agent/".len..] });
}

/// Returns the entries whose keys begin with `prefix`, with the keys that the agent uses.
fn below(prefix: []const u8) []const Entry {
    const full = fullKey(prefix);
    var found: std.ArrayList(Entry) = .empty;
    for (entries) |entry| {
        if (!std.mem.startsWith(u8, entry.key, full)) continue;
        var shown = entry;
        shown.key = manes.text("{s}{s}", .{ prefix, entry.key[full.len..] });
        push(Entry, &found, shown);
    }
    return found.items;
}

/// Sets the value of an entry, or removes the entry if there is no value.
fn change(key: []const u8, value: ?[]const u8, expected: ?u64) manes.Result(void, Refusal) {
    const version = if (get(key).ok) |entry| entry.version else 0;
    if ((expected orelse version) != version) return .{ .err = .{ .conflict = version } };
    const full = fullKey(key);
    var changed: std.ArrayList(Entry) = .empty;
    for (entries) |entry| {
        if (std.mem.lessThan(u8, entry.key, full)) push(Entry, &changed, entry);
    }
    if (value) |text| push(Entry, &changed, .{
        .key = manes.text("{s}", .{full}),
        .value = manes.text("{s}", .{text}),
        .version = version + 1,
        .changed = "2026-01-01T00:00:00Z",
    });
    for (entries) |entry| {
        if (std.mem.lessThan(u8, full, entry.key)) push(Entry, &changed, entry);
    }
    entries = changed.items;
    return .{ .ok = {} };
}

fn push(comptime T: type, list: *std.ArrayList(T), item: T) void {
    list.append(allocator, item) catch @panic("out of memory");
}
