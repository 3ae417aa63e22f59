//! Requests and responses. They are plain data until they are sent.

use crate::Adapter;
use crate::bindings::exports::wasi::http0_3_0::types::{
    Fields, Guest, GuestRequest, GuestRequestOptions, GuestResponse, Method, Request,
    RequestOptions, RequestOptionsError, Response, Scheme,
};
use crate::body::{Body, Outcome, Parts, Trailers};
use crate::fields::{self, Entries, Table};
use http::uri::{Authority, PathAndQuery};
use std::cell::{Cell, RefCell};
use wit_bindgen::{FutureReader, StreamReader};

impl Guest for Adapter {
    type Fields = Table;
    type Request = RequestData;
    type RequestOptions = Options;
    type Response = ResponseData;
}

type Timeout = Cell<Option<u64>>;

#[derive(Default, Clone)]
pub(crate) struct Options {
    pub(crate) connect: Timeout,
    pub(crate) first_byte: Timeout,
    pub(crate) between_bytes: Timeout,
    is_immutable: bool,
}

impl Options {
    fn set(&self, timeout: &Timeout, to: Option<u64>) -> Result<(), RequestOptionsError> {
        (!self.is_immutable)
            .then(|| timeout.set(to))
            .ok_or(RequestOptionsError::Immutable)
    }

    fn copy(&self, is_immutable: bool) -> RequestOptions {
        RequestOptions::new(Self {
            is_immutable,
            ..Clone::clone(self)
        })
    }
}

impl GuestRequestOptions for Options {
    fn new() -> Self {
        Self::default()
    }

    fn get_connect_timeout(&self) -> Option<u64> {
        self.connect.get()
    }

    fn set_connect_timeout(&self, to: Option<u64>) -> Result<(), RequestOptionsError> {
        self.set(&self.connect, to)
    }

    fn get_first_byte_timeout(&self) -> Option<u64> {
        self.first_byte.get()
    }

    fn set_first_byte_timeout(&self, to: Option<u64>) -> Result<(), RequestOptionsError> {
        self.set(&self.first_byte, to)
    }

    fn get_between_bytes_timeout(&self) -> Option<u64> {
        self.between_bytes.get()
    }

    fn set_between_bytes_timeout(&self, to: Option<u64>) -> Result<(), RequestOptionsError> {
        self.set(&self.between_bytes, to)
    }

    fn clone(&self) -> RequestOptions {
        self.copy(false)
    }
}

pub(crate) struct RequestData {
    pub(crate) method: RefCell<Method>,
    pub(crate) scheme: RefCell<Option<Scheme>>,
    pub(crate) authority: RefCell<Option<String>>,
    pub(crate) path: RefCell<Option<String>>,
    pub(crate) headers: Entries,
    pub(crate) options: Option<Options>,
    pub(crate) body: Body,
}

/// Checks the syntax of an optional text.
fn check<T: std::str::FromStr>(text: Option<&String>) -> Result<Option<T>, ()> {
    text.map(|text| text.parse()).transpose().map_err(drop)
}

impl GuestRequest for RequestData {
    fn new(
        headers: Fields,
        contents: Option<StreamReader<u8>>,
        trailers: FutureReader<Trailers>,
        options: Option<RequestOptions>,
    ) -> (Request, FutureReader<Outcome>) {
        let (body, sent) = Body::new(contents, trailers);
        let request = Self {
            method: RefCell::new(Method::Get),
            scheme: RefCell::default(),
            authority: RefCell::default(),
            path: RefCell::default(),
            headers: fields::entries(headers),
            options: options.map(RequestOptions::into_inner),
            body,
        };
        (Request::new(request), sent)
    }

    fn get_method(&self) -> Method {
        self.method.borrow().clone()
    }

    fn set_method(&self, to: Method) -> Result<(), ()> {
        if let Method::Other(name) = &to {
            check::<http::Method>(Some(name))?;
        }
        self.method.replace(to);
        Ok(())
    }

    fn get_path_with_query(&self) -> Option<String> {
        self.path.borrow().clone()
    }

    fn set_path_with_query(&self, to: Option<String>) -> Result<(), ()> {
        check::<PathAndQuery>(to.as_ref().filter(|path| !path.is_empty()))?;
        self.path.replace(to);
        Ok(())
    }

    fn get_scheme(&self) -> Option<Scheme> {
        self.scheme.borrow().clone()
    }

    fn set_scheme(&self, to: Option<Scheme>) -> Result<(), ()> {
        if let Some(Scheme::Other(name)) = &to {
            check::<http::uri::Scheme>(Some(name))?;
        }
        self.scheme.replace(to);
        Ok(())
    }

    fn get_authority(&self) -> Option<String> {
        self.authority.borrow().clone()
    }

    fn set_authority(&self, to: Option<String>) -> Result<(), ()> {
        check::<Authority>(to.as_ref())?;
        self.authority.replace(to);
        Ok(())
    }

    fn get_options(&self) -> Option<RequestOptions> {
        self.options.as_ref().map(|options| options.copy(true))
    }

    fn get_headers(&self) -> Fields {
        fields::immutable(self.headers.clone())
    }

    fn consume_body(this: Request, _: FutureReader<Outcome>) -> Parts {
        this.into_inner::<Self>().body.consume()
    }
}

pub(crate) struct ResponseData {
    pub(crate) status: Cell<u16>,
    pub(crate) headers: Entries,
    pub(crate) body: Body,
}

impl GuestResponse for ResponseData {
    fn new(
        headers: Fields,
        contents: Option<StreamReader<u8>>,
        trailers: FutureReader<Trailers>,
    ) -> (Response, FutureReader<Outcome>) {
        let (body, sent) = Body::new(contents, trailers);
        let response = Self {
            status: Cell::new(200),
            headers: fields::entries(headers),
            body,
        };
        (Response::new(response), sent)
    }

    fn get_status_code(&self) -> u16 {
        self.status.get()
    }

    fn set_status_code(&self, to: u16) -> Result<(), ()> {
        let is_valid = (100..600).contains(&to);
        is_valid.then(|| self.status.set(to)).ok_or(())
    }

    fn get_headers(&self) -> Fields {
        fields::immutable(self.headers.clone())
    }

    fn consume_body(this: Response, _: FutureReader<Outcome>) -> Parts {
        this.into_inner::<Self>().body.consume()
    }
}
