//! `bare COMPONENT` serves a `wasi:http` component with the wasmtime of Manes, and with nothing else: it checks no token, limits no
//! time and records nothing. Each request gets a new instance from a pool. It prints its port.

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use wasmtime::component::{Component, Linker, ResourceTable};
use wasmtime::{Config, Enabled, Engine, PoolingAllocationConfig, Result, Store, format_err};
use wasmtime_wasi::{WasiCtx, WasiCtxView, WasiView};
use wasmtime_wasi_http::io::TokioIo;
use wasmtime_wasi_http::p2::bindings::ProxyPre;
use wasmtime_wasi_http::p2::bindings::http::types::Scheme;
use wasmtime_wasi_http::{WasiHttpCtx, WasiHttpCtxView, WasiHttpView};

/// The allocator of `manes`.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// As in Manes, an unused slot of the pool keeps this much, so that the next instance needs no new pages.
const KEPT_BYTES: usize = 64 << 10;

struct Guest(WasiCtx, WasiHttpCtx, ResourceTable);

impl WasiView for Guest {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        let Self(ctx, _, table) = self;
        WasiCtxView { ctx, table }
    }
}

impl WasiHttpView for Guest {
    fn http(&mut self) -> WasiHttpCtxView<'_> {
        let (Self(_, ctx, table), hooks) = (self, Default::default());
        WasiHttpCtxView { ctx, table, hooks }
    }
}

/// Answers with the whole response, as Manes does by default.
async fn answer(
    server: ProxyPre<Guest>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>> {
    let guest = Guest(
        WasiCtx::builder().build(),
        WasiHttpCtx::new(),
        ResourceTable::new(),
    );
    let mut store = Store::new(server.engine(), guest);
    let (begin, begun) = oneshot::channel();
    let request = store
        .data_mut()
        .http()
        .new_incoming_request(Scheme::Http, request)?;
    let out = store.data_mut().http().new_response_outparam(begin)?;
    let handling = async move {
        let instance = server.instantiate_async(&mut store).await?;
        instance
            .wasi_http_incoming_handler()
            .call_handle(store, request, out)
            .await
    };
    let reading = async {
        let (head, body) = begun.await??.into_parts();
        Ok(Response::from_parts(
            head,
            Full::new(body.collect().await?.to_bytes()),
        ))
    };
    Ok(tokio::try_join!(handling, reading)?.1)
}

#[tokio::main]
async fn main() -> Result<()> {
    let file = std::env::args()
        .nth(1)
        .ok_or_else(|| format_err!("usage: bare COMPONENT"))?;
    let mut pool = PoolingAllocationConfig::new();
    pool.table_keep_resident(KEPT_BYTES);
    if PoolingAllocationConfig::is_pagemap_scan_available() {
        pool.pagemap_scan(Enabled::Yes)
            .linear_memory_keep_resident(KEPT_BYTES);
    }
    let engine = Engine::new(
        Config::new()
            .concurrency_support(false)
            .allocation_strategy(pool),
    )?;
    let mut linker = Linker::new(&engine);
    wasmtime_wasi::p2::add_to_linker_async(&mut linker)?;
    wasmtime_wasi_http::p2::add_only_http_to_linker_async(&mut linker)?;
    let server = ProxyPre::new(linker.instantiate_pre(&Component::from_file(&engine, file)?)?)?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?.port());
    loop {
        let ((client, _), server) = (listener.accept().await?, server.clone());
        client.set_nodelay(true)?;
        let service = service_fn(move |request| answer(server.clone(), request));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(client), service));
    }
}
