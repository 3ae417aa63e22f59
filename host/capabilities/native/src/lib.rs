//! Native programs. Each turn runs in a [cell](manes_process::Cell), and asks its driver for every call of the host. The records of
//! this exchange are all that is left of a process, and another one can catch up from them.

mod authority;
mod catch_up;
mod difference;
mod intercept;
mod judging;
mod labels;
mod models;
mod news;
mod outgoing;
mod process;
mod route;
mod setup;
mod site;
mod spare;
mod transcript;
mod turn;

pub use setup::Setup;
pub use site::close;
pub use spare::keep_spares;
pub use turn::NativeHost;
