//! Language models. The manifest defines the models, and `models = ["default"]` in the section of an agent grants one.
//!
//! ```zig
//! const title = try manes.models.ask("default", manes.text("A title for: {s}", .{story}));
//! ```
//!
//! If the handler returns an error of this module, `error.Unavailable` leads to a new attempt, and the others reject the
//! event.

const std = @import("std");
const abi = @import("abi.zig");
const manes = @import("manes.zig");

const interface = "manes:llm/chat@0.1.0";

/// `manes.explain(err)` returns the reason.
pub const Error = error{
    /// The agent has no grant for this model.
    Denied,
    /// A budget does not allow the request.
    Budget,
    /// The request itself is wrong, for example too long.
    Invalid,
    /// The answer did not match the schema.
    Malformed,
    /// No model answered in time.
    Unavailable,
};

/// The error of the host, with its reason.
pub const Refusal = union(enum) {
    Denied: []const u8,
    Budget: []const u8,
    Invalid: []const u8,
    Malformed: []const u8,
    Unavailable: []const u8,
};

/// Sends one text, and returns the text of the answer.
pub fn ask(model: []const u8, prompt: []const u8) Error![]const u8 {
    if (!abi.in_component) return manes.testing.mocked(ask, "manes.models.ask")(model, prompt);
    const Ask = fn ([]const u8, []const u8) manes.Result([]const u8, Refusal);
    return manes.unwrap(Error, abi.call(interface, "ask", Ask, .{ model, prompt }));
}

/// Sends a whole conversation, and returns the next answer. `Conversation` is shorter to use.
pub fn complete(request: Request) Error!Reply {
    if (!abi.in_component) return manes.testing.mocked(complete, "manes.models.complete")(request);
    return manes.unwrap(Error, abi.call(interface, "complete", fn (Request) manes.Result(Reply, Refusal), .{request}));
}

/// Returns the turn, unless a part of it is missing.
fn whole(reply: Reply) Error!Turn {
    return switch (reply.stop) {
        .done, .calls => reply.turn,
        .length => manes.fail(
            error.Malformed,
            "the answer of {s} was cut off after {d} tokens; raise `max_tokens` of the model, unless a budget or its context is the limit",
            .{ reply.model, reply.usage.output },
        ),
        .filtered => manes.fail(error.Malformed, "{s} refused to answer, or its provider filtered the answer", .{reply.model}),
    };
}

/// A conversation. It keeps the messages, and lets the model call tools.
///
/// ```zig
/// var conversation: manes.models.Conversation = .init("You answer questions about orders.");
/// conversation.useTools(manes.tools.available());
/// const answer = try conversation.answer("Where is order 7?");
/// ```
pub const Conversation = struct {
    /// The settings of all requests, and the messages so far.
    request: Request,
    /// Only `useTools` mentions the function, so that other agents do not import the interface of the tools.
    callTool: ?*const fn (name: []const u8, arguments: []const u8) manes.tools.Error!manes.tools.Output = null,

    const answers_max = 50;

    /// Begins a conversation with instructions for the model.
    pub fn init(instructions: []const u8) Conversation {
        var conversation: Conversation = .{ .request = .{} };
        conversation.add(.{ .system = instructions });
        return conversation;
    }

    /// Lets the model call these tools.
    pub fn useTools(conversation: *Conversation, available: []const manes.tools.Tool) void {
        conversation.request.tools = available;
        conversation.callTool = manes.tools.call;
    }

    /// Adds a message without asking for an answer.
    pub fn add(conversation: *Conversation, message: Message) void {
        const messages = conversation.request.messages;
        conversation.request.messages = std.mem.concat(manes.allocator, Message, &.{ messages, &.{message} }) catch
            @panic("out of memory");
    }

    /// Adds a text, and returns the answer. First the tools are called that the model asks for. If a tool fails or is
    /// denied, the model gets the reason and can continue.
    pub fn answer(conversation: *Conversation, text: []const u8) Error![]const u8 {
        conversation.add(.{ .user = text });
        for (0..answers_max) |_| {
            const turn = try whole(try complete(conversation.request));
            conversation.add(.{ .assistant = turn });
            if (turn.calls.len == 0) return turn.text;
            for (turn.calls) |call| {
                const result = if (conversation.callTool) |callTool|
                    if (callTool(call.name, call.arguments)) |output| output.text else |err| manes.explain(err)
                else
                    "there are no tools";
                conversation.add(.{ .tool = .{ .id = call.id, .text = result } });
            }
        }
        return manes.fail(error.Invalid, "the model still calls tools after {d} answers", .{answers_max});
    }
};

pub const Request = struct {
    /// Name of a model in the manifest.
    model: []const u8 = "default",
    messages: []const Message = &.{},
    /// Tools that the model may ask for.
    tools: []const manes.tools.Tool = &.{},
    /// JSON schema of the answer. The text of the answer is then JSON that matches it.
    schema: ?[]const u8 = null,
    /// Without these values, the manifest decides.
    max_tokens: ?u32 = null,
    temperature: ?f32 = null,
};

pub const Message = union(enum) {
    /// Instructions for the model.
    system: []const u8,
    user: []const u8,
    /// A picture or a file that belongs to the user message before it. `data` is in Base64.
    attachment: struct { media_type: []const u8, data: []const u8 },
    /// An earlier answer, unchanged.
    assistant: Turn,
    /// The result of a tool call in the last answer.
    tool: struct { id: []const u8, text: []const u8 },
};

/// One answer of a model.
pub const Turn = struct {
    text: []const u8,
    /// The tools that the model wants to call before it continues. `arguments` is a JSON object.
    calls: []const struct { id: []const u8, name: []const u8, arguments: []const u8 } = &.{},
    /// Data that only the provider of the model understands.
    state: []const u8 = "",
};

pub const Reply = struct {
    turn: Turn,
    /// Why the answer ended.
    stop: enum { done, calls, length, filtered } = .done,
    /// The model that answered, as `provider/model`.
    model: []const u8 = "",
    usage: Usage = .{},
};

/// Tokens, and the price in millionths of a US dollar.
pub const Usage = struct { input: u64 = 0, cached: u64 = 0, output: u64 = 0, cost: ?u64 = null };

test "the tools are called that the model asks for" {
    const host = struct {
        fn complete(request: Request) Error!Reply {
            const last = request.messages[request.messages.len - 1];
            return .{ .turn = switch (last) {
                .user => .{ .text = "", .calls = &.{
                    .{ .id = "1", .name = "files/read", .arguments = "{}" },
                    .{ .id = "2", .name = "bank/pay", .arguments = "{}" },
                } },
                .tool => |result| .{ .text = result.text },
                else => unreachable,
            } };
        }
        fn call(name: []const u8, _: []const u8) manes.tools.Error!manes.tools.Output {
            if (std.mem.eql(u8, name, "files/read")) return .{ .text = "chairs" };
            return manes.fail(error.Denied, "no grant for {s}", .{name});
        }
    };
    defer manes.testing.reset();
    manes.testing.mock(complete, host.complete);
    manes.testing.mock(manes.tools.call, host.call);
    var conversation: Conversation = .init("You pay bills.");
    conversation.useTools(&.{});
    try std.testing.expectEqualStrings("Denied: no grant for bank/pay", try conversation.answer("Pay the bill"));
    try std.testing.expectEqual(6, conversation.request.messages.len);
}
