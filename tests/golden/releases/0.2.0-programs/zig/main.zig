//! Calls every module of the SDK for Zig.

const std = @import("std");
const manes = @import("manes");

pub const agent: manes.Agent = .{
    .name = "zig",
    .version = "0.2.0",
    .summary = "Calls every module",
    .publishes = &.{ "zig.done", "judge", "auditor", "tick" },
    .on = &.{manes.on("zig", handle)},
};

const Ask = struct { name: []const u8, url: ?[]const u8 = null };
const Verdict = struct { ok: bool, why: []const u8 };
const Place = struct { city: []const u8 };

const schema =
    \\{"type":"object","required":["city"],"properties":{"city":{"type":"string"}}}
;

fn agrees(verdict: Verdict) bool {
    return verdict.ok;
}

fn names(items: anytype) ![]const []const u8 {
    const list = try manes.allocator.alloc([]const u8, items.len);
    for (list, items) |*name, item| name.* = item.name;
    return list;
}

fn fetch(url: []const u8) !manes.Draft {
    const headers: []const manes.Attribute = &.{.{ .name = "accept", .value = "application/json" }};
    const response = try manes.http.send(.{ .method = "POST", .url = url, .headers = headers, .body = "tea" });
    if (response.status != 200) return manes.retry(1000, "the status is {d}", .{response.status});
    const place = try response.json(Place);
    return manes.Draft.binary("zig.done", response.header("content-type") orelse "text/plain", place.city);
}

fn handle(ask: Ask, event: manes.Event) !manes.Draft {
    if (ask.url) |url| return fetch(url);
    manes.log.with(.{ .source = event.source }).info("attempt {d}", .{manes.attempt()});
    const greeting = manes.text("{s}, {s}", .{ manes.config("greeting") orelse "Ahoy", ask.name });

    const model = try manes.models.ask("default", manes.text("Greet {s}.", .{ask.name}));
    var conversation: manes.models.Conversation = .init("You add numbers.");
    conversation.useTools(manes.tools.available());
    const chat = try conversation.answer("What is 1 plus 2?");
    const messages: []const manes.models.Message = &.{.{ .user = "Name a city." }};
    const reply = try manes.models.complete(.{ .messages = messages, .schema = schema, .max_tokens = 100 });
    const place = try std.json.parseFromSliceLeaky(Place, manes.allocator, reply.turn.text, .{});

    const sum = try manes.tools.call("toolbox/add", "{\"a\":1,\"b\":2}");

    const task = try manes.tasks.ask(Verdict, "judge", ask.name);
    const verdicts = try manes.tasks.askAll(Verdict, "judge", &[_][]const u8{ ask.name, "Bob" });
    const decision = try manes.tasks.votes(Verdict, &.{ "judge", "auditor" }, ask.name, 2, agrees);
    const ids = try manes.tasks.start(&.{manes.Draft.text("judge", "Bob").after(1)});
    const waited = try (try manes.tasks.wait(ids, 1, 600_000))[0].answer(Verdict);
    try manes.tasks.cancel(ids);

    try manes.memory.put("agent/name", ask.name, 0);
    const entry = try manes.memory.get("agent/name") orelse return manes.reject("the entry is missing", .{});
    const key = try manes.memory.append("agent/notes/", "green tea");
    const scanned = try manes.memory.scan("agent/notes/");
    const notes = try manes.allocator.alloc([]const u8, scanned.len);
    for (notes, scanned) |*note, found| note.* = try found.json([]const u8);
    const hits = try manes.memory.search("agent/notes/", "coffee", 5);
    try manes.memory.remove("agent/name", entry.version);
    try manes.memory.remove(key, null);

    try manes.schedules.set("tick", "30 8 * * 1-5", "tick", .{ .city = "Oslo" }, .{ .zone = "Europe/Oslo" });
    const schedules = try names(manes.schedules.all());
    try manes.schedules.remove("tick");

    return manes.emit("zig.done", .{
        .greeting = greeting,
        .model = model,
        .chat = chat,
        .city = place.city,
        .tools = try names(manes.tools.available()),
        .tool = try std.fmt.parseInt(u32, sum.data.?, 10),
        .task = task.why,
        .tasks = [_]bool{ verdicts[0].ok, verdicts[1].ok },
        .passed = decision.passed,
        .waited = waited.why,
        .memory = try entry.json([]const u8),
        .notes = notes,
        .hits = hits.len,
        .schedules = schedules,
        .left = manes.schedules.all().len + (try manes.memory.scan("agent/")).len,
    }).extension("priority", "low");
}
