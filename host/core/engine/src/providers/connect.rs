//! Opens the connection for a request of a guest, directly or through the company's proxy.
//!
//! A name is resolved once, all returned addresses are checked, and the host connects to one of them. If the name changes its
//! address between the check and the connection, that has no effect. A proxy resolves the name again, so it has to guard the
//! addresses behind it itself.

use crate::scheduling::quota::QuotaShare;
use bytes::Bytes;
use http::header::{HOST, PROXY_AUTHORIZATION};
use http_body_util::Empty;
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use manes_policy::grants::vet_addresses;
use manes_system::{Network, Stream};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use wasmtime_wasi_http::Error;

/// Returns the connection, and the proxy if that has to pass the request on.
pub(super) async fn open(
    network: &Arc<dyn Network>,
    uri: &http::Uri,
    lookup: QuotaShare,
) -> Result<(Box<dyn Stream>, Option<Intercept>), Error> {
    let host = uri
        .host()
        .ok_or(Error::HttpRequestUriInvalid)?
        .to_ascii_lowercase();
    let tls = uri.scheme() == Some(&http::uri::Scheme::HTTPS);
    let port = uri.port_u16().unwrap_or(if tls { 443 } else { 80 });
    let proxy = manes_tls::company()
        .proxy_for(uri)
        .filter(|_| !network.is_secured());
    let stream = match (checked_address(network, &host, port, lookup).await, &proxy) {
        (Ok(address), None) => network.connect(address).await,
        // In many networks, only the proxy can resolve public names.
        (Ok(_) | Err(Error::DnsError { .. }), Some(proxy)) => {
            through(&**network, proxy, tls.then(|| format!("{host}:{port}"))).await
        }
        (Err(refused), _) => return Err(refused),
    };
    let stream = stream.map_err(Error::Connect)?;
    if !tls || network.is_secured() {
        return Ok((stream, proxy));
    }
    let name = rustls::pki_types::ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
    let config =
        manes_tls::for_agents().map_err(|error| Error::Tls(std::io::Error::other(error)))?;
    let connector = tokio_rustls::TlsConnector::from(config);
    let stream = connector.connect(name, stream).await.map_err(Error::Tls)?;
    Ok((Box::new(stream), None))
}

/// Adds the password of the proxy to a request for it.
pub(super) fn authorize<B>(request: &mut http::Request<B>, proxy: &Intercept) {
    let password = proxy
        .basic_auth()
        .map(|value| (PROXY_AUTHORIZATION, value.clone()));
    request.headers_mut().extend(password);
}

/// Connects to a proxy, and lets it open a `tunnel` to a host and port.
async fn through(
    network: &dyn Network,
    proxy: &Intercept,
    tunnel: Option<String>,
) -> io::Result<Box<dyn Stream>> {
    let host = proxy
        .uri()
        .host()
        .unwrap_or_default()
        .trim_matches(['[', ']']);
    let mut stream = Err(io::ErrorKind::NotFound.into());
    for address in network
        .resolve(host, proxy.uri().port_u16().unwrap_or(80))
        .await?
    {
        if stream.is_err() {
            stream = network.connect(address).await;
        }
    }
    let Some(target) = tunnel else { return stream };
    let request = http::Request::connect(&target).header(HOST, &target);
    let mut request = request
        .body(Empty::<Bytes>::new())
        .map_err(io::Error::other)?;
    authorize(&mut request, proxy);
    let (mut sender, driver) = hyper::client::conn::http1::handshake(TokioIo::new(stream?))
        .await
        .map_err(io::Error::other)?;
    let response = sender.send_request(request);
    let _driving = wasmtime_wasi::runtime::spawn(driver.with_upgrades());
    let response = response.await.map_err(io::Error::other)?;
    if !response.status().is_success() {
        let why = format!("the proxy refuses {target} with HTTP {}", response.status());
        tracing::warn!("{why}");
        return Err(io::Error::new(io::ErrorKind::ConnectionRefused, why));
    }
    let tunnel = hyper::upgrade::on(response)
        .await
        .map_err(io::Error::other)?;
    Ok(Box::new(TokioIo::new(tunnel)))
}

/// The first address of `host`, if the host may connect to all of its addresses.
async fn checked_address(
    network: &Arc<dyn Network>,
    host: &str,
    port: u16,
    lookup: QuotaShare,
) -> Result<SocketAddr, Error> {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let dns = |error: io::Error| Error::DnsError {
        rcode: Some(error.to_string()),
        info_code: None,
    };
    let network = network.clone();
    let name = bare.to_owned();
    // The lookup has its own task. It occupies a thread even if the guest no longer waits for it,
    // so it counts until it ends.
    let addresses = tokio::spawn(async move {
        let found = network.resolve(&name, port).await;
        drop(lookup);
        found
    });
    let addresses = addresses
        .await
        .map_err(io::Error::other)
        .and_then(|found| found)
        .map_err(dns)?;
    if addresses.is_empty() {
        return Err(Error::DestinationNotFound);
    }
    // One forbidden address among several is a sign of DNS rebinding, so all addresses must pass.
    let ips: Vec<IpAddr> = addresses.iter().map(SocketAddr::ip).collect();
    // The host is passed as the request spells it, because an IPv6 address is written in brackets.
    if let Err(address) = vet_addresses(host, &ips) {
        tracing::warn!(host, %address, "connection refused: the name resolves to a forbidden address");
        return Err(Error::DestinationIpProhibited);
    }
    addresses.first().copied().ok_or(Error::DestinationNotFound)
}
