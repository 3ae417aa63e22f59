//! Implements the interface in `wit/prices.wit`.

const std = @import("std");
const manes = @import("manes");
const Price = @import("wit").shop.prices.catalog.Price;

/// Version 2 doubles all prices.
const version = 1;
const cents: std.StaticStringMap(u32) = .initComptime(.{ .{ "tea", 300 }, .{ "bun", 250 }, .{ "jam", 450 } });

pub const capability: manes.Capability = .{
    .effects = &.{.{ .function = "catalog.look-up", .effect = .read }},
};

pub fn lookUp(item: []const u8) ?Price {
    return .{ .cents = version * (cents.get(item) orelse return null), .version = version };
}
