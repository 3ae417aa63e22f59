//! Calls the handler of a WASI 0.3 server, and lets the adapter poll whenever nothing else can run.
#![cfg(target_family = "wasm")]

#[allow(missing_docs, clippy::all, reason = "generated code")]
mod bindings {
    wit_bindgen::generate!({
        path: ["../../../host/core/engine/wit", "../wit"],
        world: "manes:wasi3/front",
        generate_all,
    });
}

use bindings::manes::wasi3::{scheduler, steering};
use bindings::wasi::http0_2_12::types::{IncomingRequest, ResponseOutparam};
use bindings::wasi::http0_3_0::handler;
use futures_util::future::{Either, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use std::pin::pin;

struct Front;
bindings::export!(Front with_types_in bindings);

impl bindings::exports::manes::wasi3::server::Guest for Front {
    async fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let answer = async move {
            let response = handler::handle(steering::accept(request)).await;
            steering::respond(out, response);
        };
        let mut tasks =
            FuturesUnordered::from_iter([steering::pump().boxed_local(), answer.boxed_local()]);
        loop {
            let mut idle = pin!(scheduler::idle());
            let is_idle = loop {
                match select(tasks.next(), idle.as_mut()).await {
                    Either::Left((Some(()), _)) => {}
                    Either::Left((None, _)) => return,
                    Either::Right((is_idle, _)) => break is_idle,
                }
            };
            let trailers = steering::take_trailers();
            if trailers.is_empty() && !steering::turn(is_idle) && is_idle {
                break;
            }
            for (id, future) in trailers {
                tasks.push(async move { steering::give_trailers(id, future.await) }.boxed_local());
            }
        }
        // The remaining tasks can never continue. The host judges the response as it is.
        steering::stop();
        std::mem::forget(tasks);
    }
}
