//! Addresses that the host connects to, and addresses that it refuses.

use anyhow::{Result, ensure};
use manes_tests::{TestHost, TestServer};
use serde_json::json;
use std::net::{IpAddr, ToSocketAddrs as _};

/// Names in `/etc/hosts`, other than localhost, that resolve only to loopback addresses.
fn loopback_host_names() -> Vec<String> {
    let resolves_to_loopback = |name: &str| {
        let Ok(resolved) = (name, 1).to_socket_addrs() else {
            return false;
        };
        let addresses: Vec<IpAddr> = resolved.map(|address| address.ip()).collect();
        !addresses.is_empty() && addresses.iter().all(IpAddr::is_loopback)
    };
    let hosts = std::fs::read_to_string("/etc/hosts").unwrap_or_default();
    let mut names = Vec::new();
    for line in hosts.lines().filter(|line| !line.starts_with('#')) {
        // The first word of a line is the address.
        for name in line.split_whitespace().skip(1) {
            if name != "localhost" && resolves_to_loopback(name) {
                names.push(name.to_owned());
            }
        }
    }
    names.sort();
    names.dedup();
    names
}

#[tokio::test]
async fn a_granted_name_that_resolves_to_a_private_address_is_not_dialled() -> Result<()> {
    let names = loopback_host_names();
    if names.is_empty() {
        manes_tests::skip("add a name other than localhost for 127.0.0.1 to /etc/hosts");
        return Ok(());
    }
    let server = TestServer::start().await?;
    for name in names {
        let host = TestHost::script()
            .http(&format!("GET http://{name}:{}/", server.port()))
            .start_memory()
            .await?;
        let results = host
            .run_for_report(json!([[
                "http",
                "GET",
                format!("http://{name}:{}/echo", server.port())
            ]]))
            .await?;
        let error = results[0]["error"].as_str().unwrap_or_default();
        ensure!(
            error.contains("DestinationIpProhibited"),
            "{name}: {}",
            results[0]
        );
    }
    ensure!(server.connections() == 0, "the server was reached");
    Ok(())
}

#[tokio::test]
async fn localhost_and_a_spelled_address_are_dialled_where_they_are_granted() -> Result<()> {
    let server = TestServer::start().await?;
    let host = TestHost::script()
        .http(&format!("GET localhost:{}/", server.port()))
        .http(&format!("GET 127.0.0.1:{}/", server.port()))
        .start_memory()
        .await?;
    let results = host
        .run_for_report(json!([
            [
                "http",
                "GET",
                format!("http://localhost:{}/echo", server.port())
            ],
            ["http", "GET", server.url("/echo")],
        ]))
        .await?;
    ensure!(results[1]["status"] == 200, "{results:?}");
    // `localhost` may resolve to `::1` first, where no server listens. Then the machine refuses the
    // connection, not the host.
    let error = results[0]["error"].as_str().unwrap_or_default();
    ensure!(
        results[0]["status"] == 200 || error.contains("ConnectionRefused"),
        "{results:?}"
    );
    Ok(())
}

#[tokio::test]
async fn an_address_of_ipv6_is_dialled_where_it_is_granted() -> Result<()> {
    let Ok(server) = TestServer::start_at("[::1]:0").await else {
        manes_tests::skip("enable IPv6 on the loopback interface");
        return Ok(());
    };
    let host = TestHost::script()
        .http(&format!("GET {}/", server.authority()))
        .start_memory()
        .await?;
    let other = format!("http://[::2]:{}/echo", server.port());
    let results = host
        .run_for_report(json!([
            ["http", "GET", server.url("/echo")],
            ["http", "GET", other]
        ]))
        .await?;
    ensure!(
        results[0]["status"] == 200 && results[1]["error"] == "HTTP-request-denied",
        "{results:?}"
    );
    ensure!(
        server.requests() == ["GET /echo"],
        "{:?}",
        server.requests()
    );
    Ok(())
}

#[tokio::test]
async fn a_redirect_is_handed_to_the_guest_and_not_followed() -> Result<()> {
    let server = TestServer::start().await?;
    let host = TestHost::script()
        .http(&format!("GET {}/redirect", server.authority()))
        .start_memory()
        .await?;
    let results = host
        .run_for_report(json!([
            ["http", "GET", server.url("/redirect")],
            ["http", "GET", server.url("/echo")]
        ]))
        .await?;
    ensure!(
        results[0]["status"] == 302 && results[0]["location"] == "/echo",
        "{results:?}"
    );
    // Following the redirect would be a new request, which needs its own grant.
    ensure!(results[1]["error"] == "HTTP-request-denied", "{results:?}");
    ensure!(
        server.requests() == ["GET /redirect"],
        "{:?}",
        server.requests()
    );
    Ok(())
}
