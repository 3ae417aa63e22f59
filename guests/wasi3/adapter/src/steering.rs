//! Passes requests and responses between the two versions.

use crate::bindings::exports::manes::wasi3::steering;
use crate::bindings::exports::wasi::http0_3_0::types::{ErrorCode, Request, Response};
use crate::bindings::exports::wasi::http0_3_0::{client, handler};
use crate::bindings::wasi::http0_2_12::{outgoing_handler, types as old};
use crate::body::{self, Body, Trailers, taken};
use crate::convert::internal;
use crate::messages::{Options, RequestData, ResponseData};
use crate::{Adapter, fields, reactor};
use wit_bindgen::FutureReader;

fn old_options(options: Options) -> Result<old::RequestOptions, ErrorCode> {
    let old = old::RequestOptions::new();
    old.set_connect_timeout(options.connect.get())
        .and_then(|()| old.set_first_byte_timeout(options.first_byte.get()))
        .and_then(|()| old.set_between_bytes_timeout(options.between_bytes.get()))
        .map_err(|()| internal("a timeout is not supported"))?;
    Ok(old)
}

impl client::Guest for Adapter {
    async fn send(request: Request) -> Result<Response, ErrorCode> {
        let request: RequestData = request.into_inner();
        let old = old::OutgoingRequest::new(fields::to_old(&request.headers)?);
        old.set_method(&request.method.into_inner().into())
            .map_err(|()| ErrorCode::HttpRequestMethodInvalid)?;
        let path = request.path.into_inner().filter(|path| !path.is_empty());
        old.set_scheme(request.scheme.into_inner().map(Into::into).as_ref())
            .and_then(|()| old.set_authority(request.authority.into_inner().as_deref()))
            .and_then(|()| old.set_path_with_query(Some(path.as_deref().unwrap_or("/"))))
            .map_err(|()| ErrorCode::HttpRequestUriInvalid)?;
        let options = request.options.map(old_options).transpose()?;
        let body = old.body().map_err(taken)?;
        let future = outgoing_handler::handle(old, options)?;
        request.body.send(body);
        reactor::ready(future.subscribe()).await;
        let response = future.get().and_then(Result::ok);
        let response = response.ok_or_else(|| internal("no response"))??;
        let headers = response.headers().entries();
        Ok(Response::new(ResponseData {
            status: response.status().into(),
            headers,
            body: Body::Incoming(response.consume().map_err(taken)?),
        }))
    }
}

/// Middleware imports the next handler. Here that is an outgoing request, under the same grants.
impl handler::Guest for Adapter {
    async fn handle(request: Request) -> Result<Response, ErrorCode> {
        <Self as client::Guest>::send(request).await
    }
}

impl steering::Guest for Adapter {
    fn accept(request: old::IncomingRequest) -> Request {
        let Ok(body) = request.consume() else {
            unreachable!("the host passes a new request")
        };
        let headers = request.headers().entries();
        Request::new(RequestData {
            method: std::cell::RefCell::new(request.method().into()),
            scheme: request.scheme().map(Into::into).into(),
            authority: request.authority().into(),
            path: request.path_with_query().into(),
            headers,
            options: None,
            body: Body::Incoming(body),
        })
    }

    fn respond(out: old::ResponseOutparam, response: Result<Response, ErrorCode>) {
        let old = response.and_then(|response| {
            let response: ResponseData = response.into_inner();
            let old = old::OutgoingResponse::new(fields::to_old(&response.headers)?);
            old.set_status_code(response.status.get())
                .map_err(|()| internal("the status is invalid"))?;
            response.body.send(old.body().map_err(taken)?);
            Ok(old)
        });
        old::ResponseOutparam::set(out, old.map_err(Into::into));
    }

    async fn pump() {
        reactor::pump().await;
    }

    fn stop() {
        reactor::stop();
    }

    fn take_trailers() -> Vec<(u32, FutureReader<Trailers>)> {
        body::take_trailers()
    }

    fn give_trailers(id: u32, trailers: Trailers) {
        body::give_trailers(id, trailers);
    }

    fn turn(may_block: bool) -> bool {
        reactor::turn(may_block)
    }
}
