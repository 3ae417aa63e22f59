//! Accepts orders, and passes them to the till.

const manes = @import("manes");

pub const agent: manes.Agent = .{
    .name = "desk",
    .summary = "Accepts orders",
    .publishes = &.{"order.accepted"},
    .on = &.{manes.on("order.placed", accept)},
};

const Order = struct { number: u32, items: []const []const u8 };

fn accept(order: Order) !manes.Draft {
    if (order.items.len == 0) return manes.reject("order {d} is empty", .{order.number});
    return manes.emit("order.accepted", order);
}
