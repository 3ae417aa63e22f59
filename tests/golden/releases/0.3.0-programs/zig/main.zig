//! Calls what version 0.3.0 added to the SDK for Zig.

const std = @import("std");
const manes = @import("manes");
const calls = manes.calls;

pub const agent: manes.Agent = .{
    .name = "zig",
    .version = "0.3.0",
    .summary = "Calls the additions",
    .publishes = &.{"zig.done"},
    .on = &.{manes.on("zig", handle)},
};

const Ask = struct { name: []const u8 };
const Chat = struct { choices: []const struct { message: struct { content: []const u8 } } };
const Chunk = struct { choices: []const struct { delta: struct { content: ?[]const u8 = null } } };
const Message = struct { content: []const struct { text: []const u8 } };
const Response = struct { output: []const Message };

fn parse(comptime T: type, text: []const u8) !T {
    return std.json.parseFromSliceLeaky(T, manes.allocator, text, .{ .ignore_unknown_fields = true });
}

fn body(question: []const u8, is_streamed: bool) []const u8 {
    return manes.text(
        \\{{"messages":[{{"role":"user","content":"{s}"}}],"max_tokens":100,"stream":{}}}
    , .{ question, is_streamed });
}

fn relay(comptime T: type, request: calls.RelayRequest) !T {
    return parse(T, try calls.finishRelay(calls.startRelay(request)));
}

fn stream(question: []const u8) ![]const u8 {
    const id = calls.startRelay(.{ .format = calls.Format.chat, .body = body(question, true) });
    var events: []const u8 = "";
    while (calls.readRelay(id)) |piece| events = manes.text("{s}{s}", .{ events, piece });
    var lines = std.mem.splitScalar(u8, manes.text("{s}{s}", .{ events, try calls.finishRelay(id) }), '\n');
    var text: []const u8 = "";
    while (lines.next()) |line| {
        if (!std.mem.startsWith(u8, line, "data: {")) continue;
        const chunk = try parse(Chunk, line["data: ".len..]);
        for (chunk.choices) |choice| text = manes.text("{s}{s}", .{ text, choice.delta.content orelse "" });
    }
    return text;
}

fn handle(ask: Ask, event: manes.Event) !manes.Draft {
    const messages: []const manes.models.Message = &.{.{ .user = manes.text("Greet {s}.", .{ask.name}) }};
    const model = calls.startModel(.{ .messages = messages });
    const tool = calls.startTool("toolbox/add", "{\"a\":1,\"b\":2}");
    const reply = try calls.finishModel(model);
    const first = calls.next(600_000) == tool;
    const sum = try calls.finishTool(tool);
    calls.cancel(calls.startModel(.{ .messages = messages }));
    const cancelled = calls.next(null) == null;

    const page = calls.finishHttp(calls.startHttp(.{ .method = "POST", .url = "no address", .body = "tea" }));
    const http: []const u8 = if (page) |response| response.body else |failure| switch (failure) {
        error.Denied => "denied",
        else => return failure,
    };

    const city = try relay(Chat, .{ .model = "default", .format = .chat, .body = body("Name a city.", false) });
    const river = try relay(Response, .{ .format = .responses, .body = "{\"input\":\"Name a river.\"}" });
    const lake = try relay(Message, .{ .format = .messages, .betas = "lakes", .body = body("Name a lake.", false) });

    try manes.memory.add("user/zig/count", 1);
    try manes.memory.add("user/zig/count", -3);
    const counter = try manes.memory.get("user/zig/count") orelse return manes.reject("no counter", .{});
    for ([_][]const u8{ "tea", "coffee", "milk", "tea" }) |drink| try manes.memory.addMember("thread/zig/", drink);
    try manes.memory.removeMember("thread/zig/", "coffee");
    const scanned = try manes.memory.scan("thread/zig/");
    const members = try manes.allocator.alloc([]const u8, scanned.len);
    for (members, scanned) |*member, found| member.* = try found.json([]const u8);

    return manes.emit("zig.done", .{
        .user = event.user(),
        .thread = event.thread(),
        .model = reply.turn.text,
        .tool = try parse(u32, sum.data.?),
        .first = first,
        .cancelled = cancelled,
        .http = http,
        .chat = city.choices[0].message.content,
        .responses = river.output[0].content[0].text,
        .messages = lake.content[0].text,
        .stream = try stream("Count to three."),
        .counter = try counter.json(i64),
        .members = members,
    });
}
