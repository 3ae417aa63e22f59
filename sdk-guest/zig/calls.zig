//! Plain bindings of `wit/calls/calls.wit`: calls that run at the same time. They exist only in a component, and have no
//! mocks. After `finish…` or `cancel`, an id is invalid.

const std = @import("std");
const abi = @import("abi.zig");
const manes = @import("manes.zig");
const http = manes.http;
const models = manes.models;
const tools = manes.tools;

fn call(
    comptime interface: []const u8,
    comptime name: []const u8,
    comptime Function: type,
    arguments: std.meta.ArgsTuple(Function),
) @typeInfo(Function).@"fn".return_type.? {
    if (!abi.in_component) @panic("manes.calls needs a host, and a unit test has none");
    return abi.call("manes:calls/" ++ interface ++ "@0.1.0", name, Function, arguments);
}

/// Waits until a started call has ended, and returns its id. Returns null after `within_ms` milliseconds. Without
/// `within_ms`, it returns null if no call is left.
pub fn next(within_ms: ?u64) ?u64 {
    return call("calls", "next", fn (?u64) ?u64, .{within_ms});
}

/// Gives up a call. A call that may change something runs to its end.
pub fn cancel(id: u64) void {
    call("calls", "cancel", fn (u64) void, .{id});
}

/// Starts `manes.tools.call`, and returns the id of the call.
pub fn startTool(name: []const u8, arguments: []const u8) u64 {
    return call("tool-calls", "start", fn ([]const u8, []const u8) u64, .{ name, arguments });
}

/// Waits for a call of a tool.
pub fn finishTool(id: u64) tools.Error!tools.Output {
    const Finish = fn (u64) manes.Result(tools.Output, tools.Refusal);
    return manes.unwrap(tools.Error, call("tool-calls", "finish", Finish, .{id}));
}

/// Starts `manes.models.complete`, and returns the id of the call.
pub fn startModel(request: models.Request) u64 {
    return call("model-calls", "start", fn (models.Request) u64, .{request});
}

/// Waits for the answer of a model.
pub fn finishModel(id: u64) models.Error!models.Reply {
    const Finish = fn (u64) manes.Result(models.Reply, models.Refusal);
    return manes.unwrap(models.Error, call("model-calls", "finish", Finish, .{id}));
}

/// OpenAI's Chat Completions and Responses, and Anthropic's Messages.
pub const Format = enum { chat, responses, messages };

/// A request to a model in the format of a provider.
pub const RelayRequest = struct {
    /// Name of a model in the manifest. Empty for `default`. It replaces the model in the body.
    model: []const u8 = "",
    format: Format,
    /// The value of the header `anthropic-beta`.
    betas: []const u8 = "",
    /// A JSON object.
    body: []const u8,
};

/// Starts a request to a model in the format of a provider, and returns the id of the call.
pub fn startRelay(request: RelayRequest) u64 {
    return call("relay-calls", "start", fn (RelayRequest) u64, .{request});
}

/// Waits for the next piece of a streamed answer: whole server-sent events. Returns null if only `finishRelay` is left.
/// `next` returns the id of a streamed call whenever this function would not wait.
pub fn readRelay(id: u64) ?[]const u8 {
    return call("relay-calls", "read", fn (u64) ?[]const u8, .{id});
}

/// Waits for the body of the answer, without the pieces that `readRelay` has returned.
pub fn finishRelay(id: u64) models.Error![]const u8 {
    const Finish = fn (u64) manes.Result([]const u8, models.Refusal);
    return manes.unwrap(models.Error, call("relay-calls", "finish", Finish, .{id}));
}

/// Starts `manes.http.send`, and returns the id of the call.
pub fn startHttp(request: http.Request) u64 {
    return call("http-calls", "start", fn (http.Request) u64, .{request});
}

/// Waits for the whole answer to a request.
pub fn finishHttp(id: u64) http.Error!http.Response {
    const Finish = fn (u64) manes.Result(http.Response, http.Refusal);
    return manes.unwrap(http.Error, call("http-calls", "finish", Finish, .{id}));
}
