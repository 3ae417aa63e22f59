//! HTTP requests. The line `http = ["GET api.example.com/v1/"]` in the section of an agent grants them.
//!
//! ```zig
//! const response = try manes.http.send(.{ .url = "https://api.example.com/v1/orders/7" });
//! const order = try response.json(Order);
//! ```

const std = @import("std");
const abi = @import("abi.zig");
const manes = @import("manes.zig");
const decode = @import("json.zig").decode;

/// `manes.explain(err)` returns the reason.
pub const Error = error{
    /// The agent has no grant for this request.
    Denied,
    /// The request is wrong, for example its address.
    Invalid,
    /// The server did not answer.
    Unavailable,
};

/// The error of the host, with its reason.
pub const Refusal = union(enum) { Denied: []const u8, Invalid: []const u8, Unavailable: []const u8 };

pub const Request = struct {
    method: []const u8 = "GET",
    /// It begins with `http://` or `https://`.
    url: []const u8,
    headers: []const manes.Attribute = &.{},
    body: []const u8 = "",
};

/// The answer of a server. Its status can be an error such as 404.
pub const Response = struct {
    status: u16,
    /// The names have only lowercase letters.
    headers: []const manes.Attribute = &.{},
    body: []const u8 = "",

    /// Returns a header. `name` has only lowercase letters.
    pub fn header(response: Response, name: []const u8) ?[]const u8 {
        for (response.headers) |attribute| {
            if (std.mem.eql(u8, attribute.name, name)) return attribute.value;
        }
        return null;
    }

    /// Reads the body from JSON. An answer that does not match is an error, and so is an error status.
    pub fn json(response: Response, comptime T: type) error{Unexpected}!T {
        if (response.status >= 400) {
            return manes.fail(error.Unexpected, "the server answered with status {d}: {s}", .{
                response.status, response.body[0..@min(response.body.len, 200)],
            });
        }
        var problem: []const u8 = "";
        return decode(T, response.body, &problem) catch
            manes.fail(error.Unexpected, "the answer does not match: {s}", .{problem});
    }
};

/// Sends a request, and waits for the whole answer.
pub fn send(request: Request) Error!Response {
    if (!abi.in_component) return manes.testing.mocked(send, "manes.http.send")(request);
    const Send = fn (Request) manes.Result(Response, Refusal);
    return manes.unwrap(Error, abi.call("manes:http/client@0.1.0", "send", Send, .{request}));
}

test "the answer of a server is read from JSON" {
    const server = struct {
        fn send(request: Request) Error!Response {
            if (std.mem.endsWith(u8, request.url, "/7")) return .{ .status = 200, .body = "{\"total\":12}" };
            return .{ .status = 404, .body = "no order" };
        }
    };
    defer manes.testing.reset();
    manes.testing.mock(send, server.send);
    const Order = struct { total: u32 };
    try std.testing.expectEqual(12, (try (try send(.{ .url = "https://example.com/7" })).json(Order)).total);
    const missing = try send(.{ .url = "https://example.com/8" });
    try std.testing.expectError(error.Unexpected, missing.json(Order));
    try std.testing.expectEqualStrings(
        "Unexpected: the server answered with status 404: no order",
        manes.explain(error.Unexpected),
    );
}
