//! `MANES_CA`, `MANES_PROXY` and `MANES_NO_PROXY`. The server is at 127.0.0.2, because 127.0.0.1 bypasses every proxy.

use super::mock::{Mock, Reply, ask, clerk};
use super::outside::{all_are_served, answer, own_request, project, result};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up};
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

/// The user `ada` with the password `p@ss`.
const LOGIN: &str = "Basic YWRhOnBAc3M=";

/// One port in front of a mock. It speaks TLS, at once or after a `CONNECT`, so it is both the server and the proxy.
struct Network {
    mock: Mock,
    url: String,
    proxy: String,
    certificate: String,
    /// For each connection, true if it began with `CONNECT`.
    tunnels: Arc<Mutex<Vec<bool>>>,
    _runtime: Runtime,
}

impl Network {
    fn start() -> Self {
        let names = ["127.0.0.2", "registry.test"].map(String::from);
        let made = rcgen::generate_simple_self_signed(names).unwrap();
        #[expect(deprecated, reason = "the workspace has only the provider ring")]
        let config = ServerConfig::builder()
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], made.signing_key.into());
        let tls = TlsAcceptor::from(Arc::new(config.unwrap()));
        let (mock, runtime) = (Mock::new(answer), Runtime::new().unwrap());
        let listener = runtime.block_on(TcpListener::bind("127.0.0.2:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let tunnels = Arc::new(Mutex::default());
        let (behind, seen) = (mock.address.clone(), tunnels.clone());
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(pass_on(client, tls.clone(), behind.clone(), seen.clone()));
            }
        });
        Self {
            mock,
            url: format!("https://{address}"),
            proxy: format!("http://ada:p%40ss@{address}"),
            certificate: made.cert.pem(),
            tunnels,
            _runtime: runtime,
        }
    }

    fn manes(&self, desk: &Desk) -> Cmd {
        let file = desk.folder().join("ca.pem");
        std::fs::write(&file, &self.certificate).unwrap();
        Cmd::manes(desk)
            .env("MANES_CA", file)
            .env("MANES_PROXY", &self.proxy)
    }
}

async fn pass_on(
    mut client: TcpStream,
    tls: TlsAcceptor,
    behind: String,
    tunnels: Arc<Mutex<Vec<bool>>>,
) -> std::io::Result<()> {
    let mut first = [0];
    if client.peek(&mut first).await? == 0 {
        return Ok(());
    }
    let is_tunnel = first == *b"C";
    tunnels.lock().unwrap().push(is_tunnel);
    if is_tunnel {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(client.read_u8().await?.into());
        }
        if !head.contains(LOGIN) {
            return client.write_all(b"HTTP/1.1 407 No\r\n\r\n").await;
        }
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    }
    let mut client = tls.accept(client).await?;
    copy_bidirectional(&mut client, &mut TcpStream::connect(behind).await?).await?;
    Ok(())
}

fn wait_for(mock: &Mock, path: &str) {
    until(path, || {
        mock.requests()
            .into_iter()
            .find(|request| request.line.contains(path))
    });
}

/// Lets a host make each kind of request to `url`. They have to arrive at `mock`, with this password for a proxy.
fn connect_all(desk: &Desk, manes: Cmd, url: &str, mock: &Mock, login: Option<&str>) {
    let up = Up::ready(manes.args(["up", "--traces", url]));
    all_are_served(desk, url);
    let needs_approval = r#"[["blocking-tool", "shop/put_order"]]"#;
    Cmd::manes(desk).args(["emit", "go", needs_approval]).ok();
    wait_for(mock, "/notify");
    wait_for(mock, "/v1/traces");
    up.terminate();
    for request in mock
        .requests()
        .iter()
        .filter(|request| !request.line.is_empty())
    {
        let sent = request.headers.get("proxy-authorization");
        assert_eq!(sent.map(String::as_str), login, "{}", request.line);
    }
}

#[test]
fn every_connection_trusts_the_authority_and_takes_the_proxy_unless_it_is_excepted() {
    for (except, is_proxied) in [
        (".corp.test", true),
        ("a.test, 127.0.0.0/24", false),
        ("*", false),
    ] {
        let network = Network::start();
        let desk = project(&network.url, "file = 'key'");
        let manes = network.manes(&desk).env("MANES_NO_PROXY", except);
        connect_all(&desk, manes, &network.url, &network.mock, None);
        if is_proxied {
            // The mock has no package.
            network
                .manes(&desk)
                .args(["pull", "registry.test/a:1"])
                .exits(1);
            wait_for(&network.mock, "/v2/a/manifests/1");
        }
        let tunnels = network.tunnels.lock().unwrap();
        assert!(!tunnels.contains(&!is_proxied), "{except}: {tunnels:?}");
    }
}

#[test]
fn the_proxy_gets_plain_requests_with_their_whole_address() {
    let (network, proxy) = (Network::start(), Mock::new(answer));
    let url = network.url.replace("https", "http");
    let desk = project(&url, "file = 'key'");
    let address = format!("http://ada:p%40ss@{}", proxy.address);
    let manes = Cmd::manes(&desk).env("MANES_PROXY", address);
    connect_all(&desk, manes, &url, &proxy, Some(LOGIN));
    wait_for(&proxy, &format!("GET {url}/own"));
}

#[test]
fn this_machine_and_a_models_own_proxy_take_precedence() {
    let (network, model) = (Network::start(), Mock::new(|_| Reply::say("Hello.")));
    let url = network.url.replace("https", "http");
    let own = format!(
        "[model.default]\nuses = 'openai/m'\nurl = '{url}'\nproxy = 'http://{}'",
        model.address
    );
    for section in [model.section(""), own] {
        ask(&clerk(&[&section]), "x")
            .env("MANES_PROXY", &network.proxy)
            .ok();
    }
    assert!(network.tunnels.lock().unwrap().is_empty());
}

#[test]
fn a_wrong_setting_is_named_and_no_request_arrives() {
    let network = Network::start();
    let desk = project(&network.url, "file = 'key'");
    network
        .manes(&desk)
        .args(["tools", "--accept", "bank"])
        .ok();
    for (name, value) in [
        ("MANES_CA", "missing.pem"),
        ("MANES_CA", "key"),
        ("MANES_PROXY", "ada:canary@proxy"),
    ] {
        let ran = network
            .manes(&desk)
            .env(name, value)
            .arg("tools")
            .refuses(2, &[name]);
        assert!(!ran.stderr.contains("canary"), "{}", ran.stderr);
    }
    let stranger = network.proxy.replace("p%40ss", "canary");
    for (name, value) in [("MANES_CA", ""), ("MANES_PROXY", &stranger)] {
        let _up = Up::ready(network.manes(&desk).env(name, value).arg("up"));
        let error = result(&desk, &serde_json::json!(["ask", "Why?"]));
        assert!(error.contains(name) && !error.contains("canary"), "{error}");
        result(&desk, &own_request(&network.url));
    }
    let requests = network.mock.requests();
    assert!(
        requests
            .iter()
            .all(|request| !request.line.contains("/own") && !request.line.contains("/chat/"))
    );
}
