use super::{call, caller, replay_without};
use crate::cli::cmd::until;
use crate::models::mock::{Mock, Reply, clerk, mcp};
use crate::users::manes;
use serde_json::json;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::sync::Mutex;

/// A server whose tokens work for one call, and whose refresh tokens work once. Its tool repeats the token.
fn server() -> Mock {
    let state = Mutex::new((0, false));
    Mock::new(move |request| {
        let (number, is_valid) = &mut *state.lock().unwrap();
        let origin = format!("http://{}", request.headers["host"]);
        let at = |path: &str| format!("{origin}/{path}");
        let has = |words: &str| request.text.contains(words);
        let answer = match request.line.split(' ').nth(1).unwrap() {
            "/.well-known/oauth-protected-resource/mcp" => {
                json!({ "resource": at("mcp"), "authorization_servers": [origin] })
            }
            "/.well-known/oauth-authorization-server" => json!({
                "issuer": origin, "authorization_endpoint": at("authorize"), "token_endpoint": at("token"), "registration_endpoint": at("register"),
                "response_types_supported": ["code"], "code_challenge_methods_supported": ["S256"],
            }),
            "/register" => {
                json!({ "client_id": "manes", "redirect_uris": request.body["redirect_uris"] })
            }
            "/token"
                if *number < 3
                    && ((has("code=right") && has("code_verifier="))
                        || has(&format!("=canary-refresh-{number}"))) =>
            {
                (*number, *is_valid) = (*number + 1, true);
                json!({ "token_type": "Bearer", "access_token": format!("canary-{number}"), "refresh_token": format!("canary-refresh-{number}") })
            }
            "/token" => return Reply::json(400, json!({ "error": "invalid_grant" })),
            "/mcp"
                if *is_valid
                    && request.headers.get("authorization")
                        == Some(&format!("Bearer canary-{number}")) =>
            {
                *is_valid = request.body["method"] != "tools/call";
                let text = format!(
                    "{} {}",
                    request.headers["x-team"], request.headers["authorization"]
                );
                let tools = json!([{ "name": "who", "inputSchema": { "type": "object" } }]);
                return mcp(request, &tools, &|_| {
                    json!({ "content": [{ "type": "text", "text": text }] }).to_string()
                });
            }
            "/mcp" => {
                return Reply {
                    headers: "www-authenticate: Bearer\r\n".to_owned(),
                    ..Reply::json(401, "")
                };
            }
            _ => return Reply::json(404, ""),
        };
        Reply::json(200, answer)
    })
}

#[test]
fn a_login_is_renewed_until_the_server_withdraws_it() {
    let (model, server) = (caller(), server());
    let desk = clerk(&[
        "tools = [\"crm/*\"]",
        &model.section(""),
        &server.server("crm"),
        "headers = { X-Team = \"north\" }",
    ]);
    assert!(manes(&desk, "tools").exits(1).stderr.contains("--login"));
    manes(&desk, "tools --login crm")
        .stdin("http://127.0.0.1/callback?code=right&state=forged\n")
        .exits(1);
    let login = manes(&desk, "tools --login crm").start();
    let shown = until("the address", || {
        Some(login.errors()).filter(|text| text.contains("paste"))
    });
    let after = |mark: &str| {
        shown
            .split(mark)
            .nth(1)
            .unwrap()
            .split(['&', '%', '\n'])
            .next()
            .unwrap()
    };
    for state in ["forged", after("state=")] {
        let mut browser = std::net::TcpStream::connect(format!(
            "127.0.0.1:{}",
            after("redirect_uri=http%3A%2F%2F127.0.0.1%3A")
        ))
        .unwrap();
        write!(
            browser,
            "GET /callback?code=right&state={state} HTTP/1.1\r\n\r\n"
        )
        .unwrap();
        browser.read_to_end(&mut Vec::new()).unwrap();
    }
    assert_eq!(login.end("login").stdout, "logged in at crm\n");
    assert_eq!(
        desk.home()
            .join("logins")
            .metadata()
            .unwrap()
            .permissions()
            .mode()
            & 0o77,
        0
    );
    let who = || call(&desk, "crm/who", &json!({}));
    assert_eq!(who(), "north Bearer [secret]");
    let up = desk.up();
    assert_eq!([who(), who()], ["north Bearer [secret]"; 2]);
    assert!(who().contains("--login"));
    up.terminate();
    replay_without(&desk, "canary");
}
