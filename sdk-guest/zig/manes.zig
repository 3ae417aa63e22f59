//! The Zig SDK for Manes.
//!
//! An agent handles events. It is a value with the name `agent`:
//!
//! ```zig
//! const manes = @import("manes");
//!
//! pub const agent: manes.Agent = .{
//!     .name = "hello",
//!     .summary = "Greets people by name",
//!     .publishes = &.{"hello.greeted"},
//!     .on = &.{manes.on("hello.greet", greet)},
//! };
//!
//! fn greet(ask: struct { name: []const u8 }) !manes.Draft {
//!     return manes.emit("hello.greeted", .{ .text = manes.text("Hello, {s}", .{ask.name}) });
//! }
//! ```
//!
//! | task | item |
//! |---|---|
//! | emit an event | `emit`, `Draft` |
//! | fail without a retry, or with one | `reject`, `retry` |
//! | write to the log, read settings | `log`, `config`, `attempt` |
//! | time and random numbers | `io`, `random` |
//! | language models, tools, HTTP requests | `models`, `tools`, `http` |
//! | run calls at the same time | `calls` |
//! | remember something | `memory` |
//! | ask other agents, count their votes | `tasks` |
//! | emit events at set times | `schedules` |
//! | provide functions to other components | `Capability` |
//! | provide tools for language models | `Toolbox` |
//! | run agents in `zig test` | `testing` |

const std = @import("std");
pub const abi = @import("abi.zig");
const json = @import("json.zig");
const topics = @import("topics.zig");
const host_io = @import("io.zig");

pub const models = @import("models.zig");
pub const tools = @import("tools.zig");
pub const memory = @import("memory.zig");
pub const tasks = @import("tasks.zig");
pub const schedules = @import("schedules.zig");
pub const http = @import("http.zig");
pub const calls = @import("calls.zig");
pub const testing = @import("testing.zig");

/// Memory for the results of this SDK, and for your code. An agent can leave everything allocated: the host discards
/// the whole memory when the event is handled.
pub const allocator: std.mem.Allocator = if (abi.in_component) std.heap.wasm_allocator else testing.allocator;

/// Clock, sleep and random numbers for functions of `std`, such as `std.Io.Clock.real.now(manes.io)`. The host records
/// every value, so a replay gets the same ones. Files and sockets are not available.
pub const io: std.Io = if (abi.in_component) host_io.io else std.testing.io;

/// Cryptographically secure random numbers, such as `manes.random().intRangeLessThan(u8, 1, 7)`.
pub fn random() std.Random {
    return random_source.interface();
}

const random_source: std.Random.IoSource = .{ .io = io };

/// Returns formatted text, such as `manes.text("Hello, {s}", .{name})`.
pub fn text(comptime format: []const u8, arguments: anytype) []const u8 {
    return std.fmt.allocPrint(allocator, format, arguments) catch @panic("out of memory");
}

// --- Agents ---

/// An agent. `main.zig` has one, as `pub const agent`. Its permissions are in `manes.toml`.
pub const Agent = struct {
    name: []const u8,
    version: []const u8 = "0.1.0",
    /// One line about the purpose of the agent.
    summary: []const u8,
    /// Topics on which the agent emits events. `*` stands for one word, and `>` at the end for one or more.
    publishes: []const []const u8 = &.{},
    /// The handlers, made with `manes.on`. The first handler whose topic matches gets the event.
    on: []const Handler,
    /// Capabilities that the agent needs, each with the reason.
    needs: []const Need = &.{},
    labels: []const Attribute = &.{},

    /// Handles one event, and returns the events to emit.
    pub fn handle(agent: Agent, event: Event) anyerror![]const Draft {
        for (agent.on) |handler| {
            if (topics.matches(handler.topic, event.topic)) return handler.handle(event);
        }
        return reject("the agent `{s}` has no handler for the topic `{s}`", .{ agent.name, event.topic });
    }
};

pub const Need = struct { name: []const u8, reason: []const u8 };

/// A function for the events on a topic.
pub const Handler = struct {
    topic: []const u8,
    handle: *const fn (event: Event) anyerror![]const Draft,
};

/// Creates a handler. The topic can have wildcards, as in `Agent.publishes`.
///
/// `function` gets the data of the event as a value of its own type, which is read from JSON. It can also have a
/// parameter of the type `manes.Event`. It returns a `Draft`, an optional `Draft`, an array or a slice of them, or
/// nothing.
pub fn on(comptime topic: []const u8, comptime function: anytype) Handler {
    const Output = @typeInfo(@TypeOf(function)).@"fn".return_type.?;
    const Value = if (@typeInfo(Output) == .error_union) @typeInfo(Output).error_union.payload else Output;
    if (comptime !hasDrafts(Value))
        @compileError("the handler of `" ++ topic ++ "` returns " ++ @typeName(Value) ++
            "; return a Draft, an optional Draft, an array or a slice of them, or nothing");
    const wrapper = struct {
        fn handle(event: Event) anyerror![]const Draft {
            var arguments: std.meta.ArgsTuple(@TypeOf(function)) = undefined;
            inline for (&arguments) |*argument| {
                const T = @TypeOf(argument.*);
                argument.* = if (T == Event) event else try event.json(T);
            }
            // Without inlining, `manes replay ID --until CALL` can show the name of the function.
            const result = @call(.never_inline, function, arguments);
            return draftsOf(if (@typeInfo(@TypeOf(result)) == .error_union) try result else result);
        }
    };
    return .{ .topic = topic, .handle = wrapper.handle };
}

/// Tells if `draftsOf` accepts values of this type.
fn hasDrafts(comptime T: type) bool {
    return switch (@typeInfo(T)) {
        .void => true,
        .optional => |info| hasDrafts(info.child),
        .array => |info| info.child == Draft,
        .pointer => |info| info.size == .slice and info.child == Draft,
        else => T == Draft,
    };
}

fn draftsOf(result: anytype) []const Draft {
    return switch (@typeInfo(@TypeOf(result))) {
        .void => &.{},
        .optional => if (result) |draft| draftsOf(draft) else &.{},
        .@"struct" => draftsOf([1]Draft{result}),
        // The array is on the stack of the handler, so it is copied.
        .array => allocator.dupe(Draft, &result) catch @panic("out of memory"),
        else => result,
    };
}

// --- Events ---

/// The content of an event.
pub const Payload = union(enum) { text: []const u8, binary: []const u8 };

/// A name with a text: an extension attribute of an event, a field of a log line, a header of a request.
pub const Attribute = struct { name: []const u8, value: []const u8 };

/// An event. The host sets its id, source, flow, cause and time.
pub const Event = struct {
    id: []const u8,
    topic: []const u8,
    /// The sender: `agent/NAME` or `client/NAME`.
    source: []const u8,
    /// Id of the flow: the first event and all events that follow from it.
    flow: []const u8,
    /// Id of the event whose handler emitted this event.
    cause: ?[]const u8 = null,
    /// RFC 3339, in UTC.
    time: []const u8,
    content_type: []const u8 = "application/json",
    data: Payload,
    extensions: []const Attribute = &.{},

    /// Returns the data as a value of the type T, which is read from JSON. A text can also be plain text.
    pub fn json(event: Event, comptime T: type) error{Reject}!T {
        return decode(T, event.topic, event.data);
    }

    /// Returns the bytes of the data.
    pub fn bytes(event: Event) []const u8 {
        return bytesOf(event.data);
    }

    /// Returns the user for whom the agent works.
    pub fn user(event: Event) ?[]const u8 {
        return event.extension("manesuser");
    }

    /// Returns the thread that the event belongs to.
    pub fn thread(event: Event) ?[]const u8 {
        return event.extension("partitionkey");
    }

    /// Returns an extension attribute.
    pub fn extension(event: Event, name: []const u8) ?[]const u8 {
        for (event.extensions) |attribute| {
            if (std.mem.eql(u8, attribute.name, name)) return attribute.value;
        }
        return null;
    }
};

/// An event that a handler emits.
pub const Draft = struct {
    topic: []const u8,
    content_type: []const u8,
    data: Payload,
    /// Shortest delay before the event is delivered, in milliseconds.
    delay_ms: u32 = 0,
    extensions: []const Attribute = &.{},

    /// Creates an event with plain text.
    pub fn text(topic: []const u8, data: []const u8) Draft {
        return .{ .topic = topic, .content_type = "text/plain; charset=utf-8", .data = .{ .text = data } };
    }

    /// Creates an event with bytes. `content_type` is their MIME type.
    pub fn binary(topic: []const u8, content_type: []const u8, data: []const u8) Draft {
        return .{ .topic = topic, .content_type = content_type, .data = .{ .binary = data } };
    }

    /// Delays the delivery.
    pub fn after(draft: Draft, delay_ms: u32) Draft {
        var delayed = draft;
        delayed.delay_ms = delay_ms;
        return delayed;
    }

    /// Adds an extension attribute.
    pub fn extension(draft: Draft, name: []const u8, value: []const u8) Draft {
        var extended = draft;
        const added: []const Attribute = &.{.{ .name = name, .value = value }};
        extended.extensions = std.mem.concat(allocator, Attribute, &.{ draft.extensions, added }) catch
            @panic("out of memory");
        return extended;
    }

    /// Returns the data as a value of the type T. Tests use it.
    pub fn json(draft: Draft, comptime T: type) error{Reject}!T {
        return decode(T, draft.topic, draft.data);
    }
};

/// Creates an event whose data is this value as JSON.
pub fn emit(topic: []const u8, value: anytype) Draft {
    return .{ .topic = topic, .content_type = "application/json", .data = .{ .text = json.encode(value) } };
}

fn bytesOf(data: Payload) []const u8 {
    return switch (data) {
        inline else => |bytes| bytes,
    };
}

fn decode(comptime T: type, topic: []const u8, data: Payload) error{Reject}!T {
    var problem: []const u8 = "";
    return json.decode(T, bytesOf(data), &problem) catch
        reject("the data of `{s}` does not match: {s}", .{ topic, problem });
}

// --- Failures ---

/// The reason of the last error that has one.
var last: struct { err: anyerror, reason: []const u8, after_ms: u32 = 0 } = .{ .err = error.Unexpected, .reason = "" };

/// Delay before the next attempt if a service is not available.
const unavailable_ms = 30_000;

/// Ends the handler: `return manes.reject("the name is empty", .{});`. A retry would not help. The event becomes a dead
/// letter with this reason.
pub fn reject(comptime format: []const u8, arguments: anytype) error{Reject} {
    return fail(error.Reject, format, arguments);
}

/// Ends the handler: `return manes.retry(5_000, "the file is locked", .{});`. The host delivers the event again after
/// this delay in milliseconds or later.
pub fn retry(after_ms: u32, comptime format: []const u8, arguments: anytype) error{Retry} {
    defer last.after_ms = after_ms;
    return fail(error.Retry, format, arguments);
}

/// Adds a reason to an error: `return manes.fail(error.NoOrder, "order {d} does not exist", .{id});`. A handler that
/// returns any other error than `error.Retry`, `error.Unavailable` or `error.Conflict` rejects the event.
pub fn fail(err: anytype, comptime format: []const u8, arguments: anytype) @TypeOf(err) {
    last = .{ .err = err, .reason = text(format, arguments) };
    return err;
}

/// Returns the name of an error, and its reason if it has one.
pub fn explain(err: anyerror) []const u8 {
    if (err != last.err) return @errorName(err);
    if (err == error.Reject or err == error.Retry) return last.reason;
    return text("{t}: {s}", .{ err, last.reason });
}

/// The result of a failed handler. The host reads it.
pub const Failure = union(enum) {
    reject: []const u8,
    retry: struct { reason: []const u8, after_ms: u32 },

    /// Converts the error that a handler for this topic returned.
    pub fn of(err: anyerror, topic: []const u8) Failure {
        const reason = if (err == last.err) explain(err) else text("error.{t} in the handler of `{s}`", .{ err, topic });
        return switch (err) {
            error.Retry => .{ .retry = .{ .reason = reason, .after_ms = last.after_ms } },
            error.Unavailable => .{ .retry = .{ .reason = reason, .after_ms = unavailable_ms } },
            error.Conflict => .{ .retry = .{ .reason = reason, .after_ms = 0 } },
            else => .{ .reject = reason },
        };
    }
};

// --- Settings and log ---

/// Returns a setting from `config` in the manifest, or null if it is not set.
pub fn config(key: []const u8) ?[]const u8 {
    if (!abi.in_component) return testing.config(key);
    return abi.call("manes:agent/context@0.1.0", "config", fn ([]const u8) ?[]const u8, .{key});
}

/// Returns the number of this attempt to handle the event: 1 for the first attempt.
pub fn attempt() u32 {
    if (!abi.in_component) return testing.attempt;
    return abi.call("manes:agent/context@0.1.0", "attempt", fn () u32, .{});
}

/// The log of the operator: `manes.log.info("read {d} rows", .{rows});`. With fields:
/// `manes.log.with(.{ .file = name }).info("read {d} rows", .{rows});`. `std.log` also writes to it.
pub const log: Log = .{ .fields = &.{} };

pub const Log = struct {
    fields: []const Attribute,

    pub const Level = enum { trace, debug, info, warn, err };

    /// Adds fields to the lines. `fields` is a struct with any values.
    pub fn with(self: Log, fields: anytype) Log {
        const names = @typeInfo(@TypeOf(fields)).@"struct".field_names;
        const all = allocator.alloc(Attribute, self.fields.len + names.len) catch @panic("out of memory");
        @memcpy(all[0..self.fields.len], self.fields);
        inline for (names, all[self.fields.len..]) |name, *attribute| {
            attribute.* = .{ .name = name, .value = json.plain(@field(fields, name)) };
        }
        return .{ .fields = all };
    }

    pub fn trace(self: Log, comptime format: []const u8, arguments: anytype) void {
        self.write(.trace, text(format, arguments));
    }
    pub fn debug(self: Log, comptime format: []const u8, arguments: anytype) void {
        self.write(.debug, text(format, arguments));
    }
    pub fn info(self: Log, comptime format: []const u8, arguments: anytype) void {
        self.write(.info, text(format, arguments));
    }
    pub fn warn(self: Log, comptime format: []const u8, arguments: anytype) void {
        self.write(.warn, text(format, arguments));
    }
    pub fn err(self: Log, comptime format: []const u8, arguments: anytype) void {
        self.write(.err, text(format, arguments));
    }

    fn write(self: Log, level: Level, message: []const u8) void {
        if (!abi.in_component) return testing.logged(level, message, self.fields);
        const Write = fn (Level, []const u8, []const Attribute) void;
        abi.call("manes:agent/log@0.1.0", "write", Write, .{ level, message, self.fields });
    }
};

// --- Capabilities ---

/// A component whose functions other components can call. `main.zig` has one, as `pub const capability`, and one public
/// function for each function in `wit/`.
pub const Capability = struct {
    /// The effect of each function, such as `.{ .function = "api.count", .effect = .local }`. `api.*` stands for all other
    /// functions of the interface. A function without an effect counts as a write.
    effects: []const Effect,

    pub const Effect = struct {
        function: []const u8,
        effect: enum {
            /// Only computes, or uses the clock, random numbers, the log or its own memory.
            local,
            /// Reads something outside, and changes nothing there.
            read,
            /// Changes something outside. The host records the call before it performs it, and never repeats it by accident.
            write,
        },
    };
};

pub const Toolbox = tools.Toolbox;
pub const tool = tools.tool;

/// The result of a function in `wit/` that can fail: `result<Ok, Err>`. Return it as `.{ .ok = value }` or
/// `.{ .err = reason }`.
pub fn Result(comptime Ok: type, comptime Err: type) type {
    return union(enum) {
        ok: Ok,
        err: Err,

        /// Returns the value. An error of the function becomes `error.Failed`: `const item = try shop.find(7).get();`.
        pub fn get(result: @This()) error{Failed}!Ok {
            return switch (result) {
                .ok => |value| value,
                .err => |reason| fail(error.Failed, "{s}", .{json.plain(reason)}),
            };
        }
    };
}

// --- For the other files of the SDK, and for the generated module `wit` ---

/// A function that the component exports.
pub const Export = struct {
    /// The interface with its version, `#`, and the name of the function.
    symbol: []const u8,
    interface: []const u8,
    name: []const u8,
    Type: type,
};

/// Returns the value of a result. An error of the host becomes the Zig error with the same name, and keeps its reason.
pub fn unwrap(comptime Error: type, result: anytype) Error!@FieldType(@TypeOf(result), "ok") {
    switch (result) {
        .ok => |value| return value,
        .err => |refusal| switch (refusal) {
            inline else => |reason, tag| return fail(@field(Error, @tagName(tag)), "{s}", .{reason}),
        },
    }
}

pub const writeStderr = host_io.writeStderr;

/// Calls a function of another component.
pub fn call(
    comptime interface: []const u8,
    comptime name: []const u8,
    comptime function: anytype,
    arguments: std.meta.ArgsTuple(@TypeOf(function)),
) @typeInfo(@TypeOf(function)).@"fn".return_type.? {
    if (!abi.in_component) return @call(.auto, testing.mocked(function, interface ++ "#" ++ name), arguments);
    return abi.call(interface, name, @TypeOf(function), arguments);
}

test "a handler returns one event, several or none" {
    const handlers = struct {
        fn one(number: u32) Draft {
            return emit("out", number + 1).after(5).extension("a", "1").extension("b", "2");
        }
        fn several(event: Event) ![2]Draft {
            return .{ .text("out", event.topic), .binary("out", "image/png", event.bytes()) };
        }
        fn perhaps(number: u32) ?Draft {
            return if (number > 1) emit("out", number) else null;
        }
        fn nothing() void {}
    };
    const agent: Agent = .{ .name = "x", .summary = "", .on = &.{
        on("one", handlers.one),
        on("several", handlers.several),
        on("perhaps", handlers.perhaps),
        on("nothing.>", handlers.nothing),
    } };
    const one = (try testing.run(agent, "one", 1))[0];
    try std.testing.expectEqual(2, try one.json(u32));
    try std.testing.expectEqual(5, one.delay_ms);
    try std.testing.expectEqualStrings("b", one.extensions[1].name);
    const several = try testing.run(agent, "several", 7);
    try std.testing.expectEqualStrings("several", several[0].data.text);
    try std.testing.expectEqualStrings("7", several[1].data.binary);
    try std.testing.expectEqual(0, (try testing.run(agent, "perhaps", 1)).len);
    try std.testing.expectEqual(0, (try testing.run(agent, "nothing.at.all", 1)).len);
}

test "an error becomes a rejection or a retry, with its reason" {
    try std.testing.expectEqualStrings("error.Overflow in the handler of `a`", Failure.of(error.Overflow, "a").reject);
    try std.testing.expectEqualStrings("no name", Failure.of(reject("no {s}", .{"name"}), "a").reject);
    try std.testing.expectEqualStrings("NoOrder: 7", Failure.of(fail(error.NoOrder, "{d}", .{7}), "a").reject);
    try std.testing.expectEqual(20, Failure.of(retry(20, "busy", .{}), "a").retry.after_ms);
    try std.testing.expectEqual(30_000, Failure.of(error.Unavailable, "a").retry.after_ms);
    try std.testing.expectEqual(0, Failure.of(error.Conflict, "a").retry.after_ms);
    const result: Result(u32, []const u8) = .{ .err = "sold out" };
    _ = result.get() catch |err| try std.testing.expectEqualStrings("Failed: sold out", explain(err));
}

test "settings, log lines and random numbers" {
    defer testing.reset();
    testing.settings = &.{.{ .name = "greeting", .value = "Ahoy" }};
    try std.testing.expectEqualStrings("Ahoy", config("greeting").?);
    log.with(.{ .file = "a.csv", .rows = 3 }).warn("read {d} rows", .{3});
    const line = testing.logs()[0];
    try std.testing.expectEqualStrings("read 3 rows", line.message);
    try std.testing.expectEqualStrings("a.csv", line.fields[0].value);
    try std.testing.expectEqualStrings("3", line.fields[1].value);
    try std.testing.expect(random().uintLessThan(u8, 6) < 6);
}

test {
    _ = .{ abi, json, topics, models, tools, memory, tasks, schedules, http, testing };
}
