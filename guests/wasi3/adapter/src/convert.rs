//! The plain types of `wasi:http`, which both versions define alike.

use crate::bindings::exports::wasi::http0_3_0::types as new;
use crate::bindings::wasi::http0_2_12::types as old;
use crate::bindings::wasi::io::streams::StreamError;

macro_rules! convert {
    ($from:ident => $to:ident) => {
        convert!($from => $to, Method: Get Head Post Put Delete Connect Options Trace Patch; Other;);
        convert!($from => $to, Scheme: Http Https; Other;);
        convert!($from => $to, ErrorCode:
            DnsTimeout DestinationNotFound DestinationUnavailable DestinationIpProhibited DestinationIpUnroutable ConnectionRefused
            ConnectionTerminated ConnectionTimeout ConnectionReadTimeout ConnectionWriteTimeout ConnectionLimitReached TlsProtocolError
            TlsCertificateError HttpRequestDenied HttpRequestLengthRequired HttpRequestMethodInvalid HttpRequestUriInvalid
            HttpRequestUriTooLong HttpResponseIncomplete HttpResponseTimeout HttpUpgradeFailed HttpProtocolError LoopDetected
            ConfigurationError;
            DnsError TlsAlertReceived HttpRequestBodySize HttpRequestHeaderSectionSize HttpRequestTrailerSectionSize
            HttpRequestTrailerSize HttpResponseHeaderSectionSize HttpResponseHeaderSize HttpResponseBodySize
            HttpResponseTrailerSectionSize HttpResponseTrailerSize HttpResponseTransferCoding HttpResponseContentCoding InternalError;
            HttpRequestHeaderSize);
        convert!($from => $to, DnsErrorPayload { rcode info_code });
        convert!($from => $to, TlsAlertReceivedPayload { alert_id alert_message });
        convert!($from => $to, FieldSizePayload { field_name field_size });
    };
    // A variant: its cases without a payload, those with one, and those with an optional record.
    ($from:ident => $to:ident, $name:ident: $($empty:ident)*; $($full:ident)*; $($optional:ident)*) => {
        impl From<$from::$name> for $to::$name {
            fn from(value: $from::$name) -> Self {
                match value {
                    $($from::$name::$empty => Self::$empty,)*
                    $($from::$name::$full(payload) => Self::$full(payload.into()),)*
                    $($from::$name::$optional(payload) => Self::$optional(payload.map(Into::into)),)*
                }
            }
        }
    };
    ($from:ident => $to:ident, $name:ident { $($field:ident)* }) => {
        impl From<$from::$name> for $to::$name {
            fn from(value: $from::$name) -> Self {
                Self { $($field: value.$field),* }
            }
        }
    };
}

convert!(old => new);
convert!(new => old);

impl From<StreamError> for new::ErrorCode {
    fn from(error: StreamError) -> Self {
        match error {
            StreamError::LastOperationFailed(error) => old::http_error_code(&error)
                .map_or_else(|| internal(&error.to_debug_string()), Into::into),
            StreamError::Closed => Self::ConnectionTerminated,
        }
    }
}

pub(crate) fn internal(why: &str) -> new::ErrorCode {
    new::ErrorCode::InternalError(Some(why.to_owned()))
}
