//! The common part of all components: memory for the host, and the settings of the standard library.

const std = @import("std");
const manes = @import("manes");

comptime {
    @export(&manes.abi.realloc, .{ .name = "cabi_realloc" });
}

pub const std_options: std.Options = .{ .log_level = .debug, .logFn = log };

fn log(
    comptime level: std.log.Level,
    comptime scope: @EnumLiteral(),
    comptime format: []const u8,
    arguments: anytype,
) void {
    const lines = if (scope == .default) manes.log else manes.log.with(.{ .scope = @tagName(scope) });
    switch (level) {
        inline else => |name| @field(manes.Log, @tagName(name))(lines, format, arguments),
    }
}

/// Writes the reason of a panic to standard error, then ends the attempt. The host finds the place in the table of lines.
pub const panic = std.debug.FullPanic(struct {
    fn panic(message: []const u8, _: ?usize) noreturn {
        manes.writeStderr(message);
        @trap();
    }
}.panic);
