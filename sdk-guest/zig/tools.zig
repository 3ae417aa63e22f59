//! Tools of all servers, and toolboxes: components that provide tools. The line `tools = ["files/*"]` in the section of an
//! agent grants tools.

const std = @import("std");
const abi = @import("abi.zig");
const json = @import("json.zig");
const manes = @import("manes.zig");

const interface = "manes:tools/tools@0.1.0";

/// `manes.explain(err)` returns the reason.
pub const Error = error{
    /// The tool failed.
    Failed,
    /// The arguments do not match the schema. The tool was not called.
    Invalid,
    /// The agent has no grant for this call.
    Denied,
    /// A budget does not allow the call, or the agent repeats the same call with the same result.
    Budget,
    /// The server does not have this tool, or it does not answer.
    Unavailable,
};

/// The error of the host, with its reason.
pub const Refusal = union(enum) {
    Failed: []const u8,
    Invalid: []const u8,
    Denied: []const u8,
    Budget: []const u8,
    Unavailable: []const u8,
};

pub const Tool = struct {
    /// `SERVER/TOOL`.
    name: []const u8,
    /// The purpose of the tool, for a model.
    description: []const u8,
    /// JSON schema of the arguments.
    parameters: []const u8,
};

pub const Output = struct {
    /// Text for a model.
    text: []const u8,
    /// JSON data, if the tool returns any.
    data: ?[]const u8 = null,
};

/// Returns the tools that the agent has a grant for.
pub fn available() []const Tool {
    if (!abi.in_component) return manes.testing.mocked(available, "manes.tools.available")();
    return abi.call(interface, "available", fn () []const Tool, .{});
}

/// Calls the tool `SERVER/TOOL`. `arguments` is the text of a JSON object.
pub fn call(name: []const u8, arguments: []const u8) Error!Output {
    if (!abi.in_component) return manes.testing.mocked(call, "manes.tools.call")(name, arguments);
    const Call = fn ([]const u8, []const u8) manes.Result(Output, Refusal);
    return manes.unwrap(Error, abi.call(interface, "call", Call, .{ name, arguments }));
}

// --- Toolboxes ---

/// Tools for language models. `main.zig` has one, as `pub const toolbox`, and no folder `wit/` with functions.
pub const Toolbox = struct {
    /// The tools, made with `manes.tool`.
    tools: []const Item,

    pub const Item = struct {
        name: []const u8,
        description: []const u8,
        effect: Effect,
        /// Returns the JSON schema of the arguments.
        parameters: *const fn () []const u8,
        call: *const fn (arguments: []const u8, key: []const u8) Answer,
    };

    /// Calls a tool as the component does.
    pub fn call(toolbox: Toolbox, name: []const u8, arguments: []const u8, key: []const u8) Answer {
        for (toolbox.tools) |item| {
            if (std.mem.eql(u8, item.name, name)) return item.call(arguments, key);
        }
        return .{ .err = .{ .Unavailable = manes.text("this toolbox has no tool `{s}`", .{name}) } };
    }
};

/// The result of a call, for the host.
pub const Answer = manes.Result(Output, Refusal);

const Effect = @FieldType(manes.Capability.Effect, "effect");

/// Creates a tool of a toolbox: `manes.tool("count", .local, "Counts the words of a text.", count)`.
///
/// The first parameter of `function` is a struct with the arguments. A model can leave out fields with a default value. A
/// second parameter gets the key of the call, a text. The key is the same if the host repeats a call. A tool with the effect
/// `.write` must then not repeat its effect.
///
/// A model gets a result that is text as it is, and every other result as JSON. It also gets the reason of an error, and can
/// try something else.
pub fn tool(
    comptime name: []const u8,
    effect: Effect,
    description: []const u8,
    comptime function: anytype,
) Toolbox.Item {
    const Arguments = std.meta.ArgsTuple(@TypeOf(function));
    const parameters = @typeInfo(Arguments).@"struct".field_types;
    const Data = if (parameters.len == 0) struct {} else parameters[0];
    if (@typeInfo(Data) != .@"struct" or @typeInfo(Data).@"struct".is_tuple)
        @compileError("the first parameter of the tool `" ++ name ++
            "` must be a struct with a named field for each argument");
    if (json.withoutSchema(Data)) |T|
        @compileError("the tool `" ++ name ++ "` has an argument of the type `" ++ @typeName(T) ++
            "`; use numbers, text, `bool`, enums, optionals, lists, or structs with named fields");

    const wrapper = struct {
        fn schema() []const u8 {
            return json.schema(Data);
        }

        fn call(data: []const u8, key: []const u8) Answer {
            var problem: []const u8 = "";
            const decoded = json.decode(Data, data, &problem) catch
                return .{ .err = .{ .Invalid = manes.text("the arguments do not match: {s}", .{problem}) } };
            const arguments: Arguments = switch (parameters.len) {
                0 => .{},
                1 => .{decoded},
                else => .{ decoded, key },
            };
            // Without inlining, `manes replay ID --until CALL` can show the name of the function.
            const result = @call(.never_inline, function, arguments);
            if (@typeInfo(@TypeOf(result)) != .error_union) return answer(result);
            return answer(result catch |err| return .{ .err = .{ .Failed = manes.explain(err) } });
        }
    };
    return .{
        .name = name,
        .description = description,
        .effect = effect,
        .parameters = wrapper.schema,
        .call = wrapper.call,
    };
}

fn answer(result: anytype) Answer {
    if (@TypeOf(result) == void) return answer(null);
    const data = json.encode(result);
    return .{ .ok = .{ .text = json.plain(result), .data = if (data[0] == '"') null else data } };
}

test "a tool returns text, data or an error" {
    const functions = struct {
        const Invoice = struct { id: u32, amount: f64 = 0 };

        fn pay(invoice: Invoice, key: []const u8) !struct { paid: f64, key: []const u8 } {
            if (invoice.id == 0) return error.NoInvoice;
            if (invoice.amount == 0) return manes.reject("the amount of {d} is 0", .{invoice.id});
            return .{ .paid = invoice.amount, .key = key };
        }
        fn greet(person: struct { name: []const u8 }) []const u8 {
            return manes.text("Hello, \"{s}\"", .{person.name});
        }
        fn nothing() void {}
    };
    const toolbox: Toolbox = .{ .tools = &.{
        tool("pay", .write, "Pays an invoice.", functions.pay),
        tool("greet", .local, "Greets a person.", functions.greet),
        tool("nothing", .read, "Does nothing.", functions.nothing),
    } };
    const paid = toolbox.call("pay", "{\"id\":7,\"amount\":2.5}", "k1").ok;
    try std.testing.expectEqualStrings("{\"paid\":2.5,\"key\":\"k1\"}", paid.text);
    try std.testing.expectEqualStrings(paid.text, paid.data.?);
    const greeted = toolbox.call("greet", "{\"name\":\"Ada\"}", "").ok;
    try std.testing.expectEqualStrings("Hello, \"Ada\"", greeted.text);
    try std.testing.expectEqual(null, greeted.data);
    try std.testing.expectEqualStrings("null", toolbox.call("nothing", "{}", "").ok.data.?);

    try std.testing.expectEqualStrings("NoInvoice", toolbox.call("pay", "{\"id\":0}", "").err.Failed);
    try std.testing.expectEqualStrings("the amount of 7 is 0", toolbox.call("pay", "{\"id\":7}", "").err.Failed);
    try std.testing.expectEqualStrings(
        "the arguments do not match: the field `id` is missing",
        toolbox.call("pay", "{}", "").err.Invalid,
    );
    try std.testing.expectEqualStrings("this toolbox has no tool `sell`", toolbox.call("sell", "{}", "").err.Unavailable);
    try std.testing.expectEqualStrings(
        "{\"type\":\"object\",\"required\":[],\"properties\":{}}",
        toolbox.tools[2].parameters(),
    );
}
