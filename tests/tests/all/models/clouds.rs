//! The credentials of AWS and Google Cloud. One mock plays the model, the token servers and the metadata services.
//! It is also the proxy, so that no request can leave the machine.

use super::files_with;
use super::mock::{Mock, Reply, Request, ask, clerk};
use super::wires::Wire;
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up};
use serde_json::json;
use std::fs;

const PROFILES: &str = "[profile base]\naws_access_key_id = BASE\naws_secret_access_key = canary\n\
    [profile role]\nrole_arn = arn:aws:iam::123456789012:role/shop\nsource_profile = base\n\
    [profile program]\ncredential_process = cat keys.json\n[profile broken]\ncredential_process = false\n\
    [profile private]\nregion = eu-west-3\nservices = own\nendpoint_url = https://all.example\ncredential_process = cat keys.json\n\
    [services own]\ns3 =\n  endpoint_url = https://s3.example\nbedrock_runtime =\n  endpoint_url = https://private.example\n\
    [profile fips]\nregion = us-west-2\nuse_fips_endpoint = true\ncredential_process = cat keys.json\n\
    [profile lost]\nregion = us-west-2\nservices = gone\n";

fn keys(id: &str) -> serde_json::Value {
    json!({
        "Version": 1, "Code": "Success", "AccessKeyId": id, "SecretAccessKey": "canary", "Token": "canary-token",
        "Expiration": "2099-01-01T00:00:00Z",
    })
}

fn cloud(request: &Request) -> Reply {
    let all = format!("{} {}", request.line, request.text);
    let role = |action: &str, id: &str| {
        Reply::json(
            200,
            format!(
                "<{action}Response><{action}Result><Credentials><AccessKeyId>{id}0000000000000000</AccessKeyId><SecretAccessKey>canary</SecretAccessKey>\
         <SessionToken>canary-token</SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></{action}Result></{action}Response>"
            ),
        )
    };
    let replies = [
        ("converse-stream", Wire::Converse.say("Hello")),
        ("streamGenerateContent", Wire::Gemini.say("Hello")),
        (
            "AssumeRoleWithWebIdentity",
            role("AssumeRoleWithWebIdentity", "WEB"),
        ),
        ("AssumeRole", role("AssumeRole", "ROLE")),
        ("/container", Reply::json(200, keys("CONTAINER"))),
        (
            "security-credentials/shop",
            Reply::json(200, keys("MACHINE")),
        ),
        ("/latest/", Reply::json(200, "shop")),
        // The first token is about to expire.
        (
            "/token",
            Reply::json(
                200,
                json!({ "access_token": format!("canary-{}", request.number), "expires_in": if request.number == 0 { 100 } else { 3600 } }),
            ),
        ),
    ];
    replies
        .into_iter()
        .find(|(part, _)| all.contains(part))
        .map_or_else(|| Reply::error(407, "unknown"), |(_, reply)| reply)
}

fn project(server: &Mock, uses: &str, settings: &str, variables: &str) -> Desk {
    let desk = clerk(&[&server.model(
        "default",
        uses,
        &format!("proxy = 'http://{}'\n{settings}", server.address),
    )]);
    fs::create_dir(desk.folder().join(".aws")).expect("a folder");
    for (name, text) in [
        (".env", variables),
        (".aws/config", PROFILES),
        ("keys.json", &keys("PROGRAM").to_string()),
        ("jwt", "canary-jwt"),
    ] {
        fs::write(
            desk.folder().join(name),
            text.replace("SERVER", &server.address),
        )
        .expect("a file");
    }
    desk
}

/// Hides the credentials of this machine from a command.
fn isolated(command: Cmd, desk: &Desk, server: &Mock) -> Cmd {
    let own = std::env::vars().filter(|(name, _)| {
        ["AWS_", "GOOGLE_", "CLOUDSDK_", "VERTEX_", "NO_GCE"]
            .iter()
            .any(|start| name.starts_with(start))
    });
    let url = format!("http://{}", server.address);
    own.fold(command, |command, (name, _)| command.env(&name, ""))
        .inside(desk.folder())
        .env("HOME", desk.folder())
        .env("AWS_ENDPOINT_URL", &url)
        .env("AWS_EC2_METADATA_SERVICE_ENDPOINT", &url)
        .env("GCE_METADATA_HOST", &server.address)
}

/// The header `authorization` of each request to the model.
fn authorizations(server: &Mock) -> Vec<String> {
    let of_model = server
        .requests()
        .into_iter()
        .filter(|request| request.line.contains("stream"));
    of_model
        .filter_map(|mut request| request.headers.remove("authorization"))
        .collect()
}

fn keeps_no_credential(desk: &Desk, log: &str) {
    let mut found = Vec::new();
    files_with(&desk.ledger(), b"canary", &mut found);
    assert!(
        found.is_empty() && !log.contains("canary"),
        "{found:?} {log}"
    );
}

#[test]
fn requests_to_aws_are_signed_with_the_keys_of_the_configured_source() {
    let variables = "AWS_ACCESS_KEY_ID=VARIABLE\nAWS_SECRET_ACCESS_KEY=canary";
    for (id, settings, variables) in [
        ("VARIABLE", "", variables),
        ("BASE", "", "AWS_PROFILE=base"),
        ("ROLE", "profile = 'role'", variables),
        ("PROGRAM", "profile = 'program'", ""),
        (
            "WEB",
            "",
            "AWS_WEB_IDENTITY_TOKEN_FILE=jwt\nAWS_ROLE_ARN=arn:aws:iam::123456789012:role/shop",
        ),
        (
            "CONTAINER",
            "",
            "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://SERVER/container",
        ),
        ("MACHINE", "", ""),
    ] {
        let server = Mock::new(cloud);
        let desk = project(
            &server,
            "bedrock/m",
            &format!("auth = 'aws'\nregion = 'eu-west-1'\n{settings}"),
            variables,
        );
        let ran = isolated(ask(&desk, "Hi"), &desk, &server)
            .env("MANES_LOG", "debug")
            .ok();
        let header = &authorizations(&server)[0];
        assert!(
            header.starts_with(&format!("AWS4-HMAC-SHA256 Credential={id}"))
                && header.contains("/eu-west-1/bedrock/"),
            "{header}"
        );
        keeps_no_credential(&desk, &ran.stderr);
    }
}

#[test]
fn a_source_that_fails_is_named_and_no_other_identity_is_used() {
    for (settings, variables, words) in [
        (
            "auth = 'aws'\nprofile = 'typo'",
            "AWS_REGION=eu-west-1",
            "the profile `typo`",
        ),
        (
            "auth = 'aws'\nprofile = 'broken'",
            "AWS_REGION=eu-west-1",
            "the profile `broken`",
        ),
        (
            "auth = 'aws'",
            "AWS_REGION=eu-west-1\nAWS_ACCESS_KEY_ID=HALF",
            "AWS_SECRET_ACCESS_KEY",
        ),
        ("auth = 'aws'", "", "names a region"),
        (
            "auth = 'google'",
            "GOOGLE_APPLICATION_CREDENTIALS=none.json",
            "the file in GOOGLE_APPLICATION_CREDENTIALS",
        ),
        (
            "key = 'secret:k'\n[secret.k]\nfile = 'keys.json'",
            "",
            "is a key file",
        ),
        ("profile = 'base'", "", "needs auth"),
    ] {
        let server = Mock::new(cloud);
        let desk = project(&server, "bedrock/m", settings, variables);
        let ran = isolated(ask(&desk, "Hi"), &desk, &server).run();
        assert!(
            ran.code != Some(0) && ran.stderr.contains(words),
            "{}",
            ran.stderr
        );
        assert!(server.requests().is_empty(), "{settings}");
    }
}

#[test]
fn without_auth_the_host_looks_for_no_credential() {
    for uses in ["bedrock/m", "vertex/gemini-3"] {
        let server = Mock::new(cloud);
        let desk = project(&server, uses, "", "AWS_PROFILE=role");
        isolated(ask(&desk, "Hi"), &desk, &server).ok();
        assert_eq!(
            (server.requests().len(), authorizations(&server).len()),
            (1, 0)
        );
    }
}

#[test]
fn refused_keys_are_sent_once_and_leave_no_trace() {
    let server = Mock::new(|request| {
        Reply::error(
            403,
            &format!(
                "wrong signature for {}",
                request.headers["x-amz-security-token"]
            ),
        )
    });
    let variables = "AWS_ACCESS_KEY_ID=ID\nAWS_SECRET_ACCESS_KEY=key\nAWS_SESSION_TOKEN=canary\nAWS_REGION=eu-west-1";
    let desk = project(&server, "bedrock/m", "auth = 'aws'", variables);
    let ran =
        isolated(ask(&desk, "Hi"), &desk, &server).refuses(3, &["wrong signature for [secret]"]);
    assert_eq!(server.requests().len(), 1);
    keeps_no_credential(&desk, &ran.stderr);
}

#[test]
fn a_token_of_google_is_kept_until_it_expires_or_is_refused() {
    let key = Cmd::program("openssl").args(["genrsa", "2048"]).ok().stdout;
    let account = json!({ "type": "service_account", "client_email": "a@example.com", "private_key": key, "token_uri": "http://SERVER/token" });
    let user = json!({ "type": "authorized_user", "client_id": "a", "client_secret": "canary", "refresh_token": "canary", "token_uri": "http://SERVER/token" });
    for (settings, variables, file, proof) in [
        (
            "",
            "GOOGLE_APPLICATION_CREDENTIALS=application_default_credentials.json",
            &account,
            "assertion=",
        ),
        (
            "key = 'secret:key'\n[secret.key]\nfile = 'application_default_credentials.json'",
            "",
            &account,
            "assertion=",
        ),
        ("", "CLOUDSDK_CONFIG=.", &user, "refresh_token"),
        ("", "", &user, "computeMetadata"),
    ] {
        let server = Mock::new(|request| {
            if request.number == 4 {
                Reply::error(401, &request.headers["authorization"])
            } else {
                cloud(request)
            }
        });
        let desk = project(
            &server,
            "vertex/gemini-3",
            &format!("auth = 'google'\n{settings}"),
            variables,
        );
        fs::write(
            desk.folder().join("application_default_credentials.json"),
            file.to_string().replace("SERVER", &server.address),
        )
        .unwrap();
        let up = Up::ready(isolated(Cmd::manes(&desk).arg("up"), &desk, &server));
        for _ in 0..4 {
            isolated(ask(&desk, "Hi"), &desk, &server).ok();
        }
        assert_eq!(
            authorizations(&server),
            [0, 2, 2, 5, 5].map(|number| format!("Bearer canary-{number}"))
        );
        assert!(format!("{:?}", server.requests()[0]).contains(proof));
        keeps_no_credential(&desk, &up.terminate().stderr);
    }
}

/// A turn whose model has no `url`, with the proxy that gets its requests.
fn addressed(section: &str, variables: &str) -> (Cmd, Mock, Desk) {
    let server = Mock::new(cloud);
    let desk = project(&server, "", "", variables);
    desk.write_manifest(&format!(
        "[role.clerk]\nprompt = 'Help.'\n[model.default]\n{section}\nproxy = 'http://{}'",
        server.address
    ));
    let mut command = isolated(ask(&desk, "Hi"), &desk, &server).env("AWS_ENDPOINT_URL", "");
    // An empty variable of the process would hide the one in `.env`.
    for (name, value) in variables.lines().filter_map(|line| line.split_once('=')) {
        if name == "AWS_ENDPOINT_URL" {
            command = command.env(name, value);
        }
    }
    (command, server, desk)
}

#[test]
fn the_address_is_that_of_the_makers_sdk_or_the_host_says_why_not() {
    let (signed, keyed) = ("uses = 'bedrock/m'\nauth = 'aws'", "uses = 'bedrock/m'");
    let claude = "uses = 'vertex/claude-sonnet-5'\nproject = 'shop'";
    for (section, variables, host, cure) in [
        (
            "uses = 'bedrock_api/m'",
            "AWS_BEARER_TOKEN_BEDROCK=k\nAWS_REGION=eu-west-1",
            "bedrock-runtime.eu-west-1.amazonaws.com",
            "",
        ),
        (
            keyed,
            "AWS_BEARER_TOKEN_BEDROCK=k\nAWS_PROFILE=private",
            "",
            "add url = \"https://private.example",
        ),
        (
            keyed,
            "AWS_BEARER_TOKEN_BEDROCK=k\nAWS_REGION=eu-west-1",
            "bedrock-runtime.eu-west-1.amazonaws.com",
            "",
        ),
        (
            signed,
            "AWS_PROFILE=base\nAWS_REGION=eu-west-1",
            "bedrock-runtime.eu-west-1.amazonaws.com",
            "",
        ),
        (signed, "AWS_DEFAULT_PROFILE=private", "private.example", ""),
        (
            signed,
            "AWS_PROFILE=private\nAWS_ENDPOINT_URL=https://other.example",
            "other.example",
            "",
        ),
        (
            signed,
            "AWS_PROFILE=private\nAWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true",
            "bedrock-runtime.eu-west-3.amazonaws.com",
            "",
        ),
        (
            signed,
            "AWS_PROFILE=fips\nAWS_USE_DUALSTACK_ENDPOINT=true",
            "bedrock-runtime-fips.us-west-2.api.aws",
            "",
        ),
        (
            signed,
            "AWS_PROFILE=fips\nAWS_DEFAULT_PROFILE=private",
            "",
            "add profile = \"fips\" or profile = \"private\"",
        ),
        (
            "uses = 'bedrock/m'\nauth = 'aws'\nprofile = 'fips'",
            "AWS_PROFILE=base\nAWS_DEFAULT_PROFILE=private",
            "bedrock-runtime-fips.us-west-2.amazonaws.com",
            "",
        ),
        (
            claude,
            "VERTEX_API_KEY=sesame\nGOOGLE_CLOUD_LOCATION=global\nCLOUD_ML_REGION=europe-west1",
            "",
            "or region = \"europe-west1\"",
        ),
        (
            "uses = 'vertex/gemini-3'\nproject = 'shop'",
            "VERTEX_API_KEY=sesame\nCLOUD_ML_REGION=europe-west1",
            "aiplatform.googleapis.com",
            "",
        ),
        (
            claude,
            "VERTEX_API_KEY=sesame\nCLOUD_ML_REGION=europe-west1",
            "europe-west1-aiplatform.googleapis.com",
            "",
        ),
        (
            claude,
            "VERTEX_API_KEY=sesame\nANTHROPIC_VERTEX_BASE_URL=https://a.example",
            "",
            "does not follow",
        ),
    ] {
        let (command, server, _desk) = addressed(section, variables);
        if cure.is_empty() {
            command.exits(3);
            let line = format!("CONNECT {host}:443 HTTP/1.1");
            assert_eq!(server.requests()[0].line, line, "{variables}");
        } else {
            command.refuses(1, &[cure]);
            assert!(server.requests().is_empty(), "{variables}");
        }
    }
    let (command, server, _desk) = addressed(signed, "AWS_PROFILE=lost");
    command.refuses(1, &["[services gone]"]);
    assert!(server.requests().is_empty());
}

#[test]
fn an_outage_of_a_token_server_passes() {
    let server = Mock::new(|request| {
        if request.number == 0 {
            Reply::error(503, "later")
        } else {
            cloud(request)
        }
    });
    let desk = project(&server, "vertex/gemini-3", "auth = 'google'", "");
    isolated(ask(&desk, "Hi"), &desk, &server).ok();
    assert_eq!(authorizations(&server), ["Bearer canary-1"]);
}

#[test]
fn a_running_host_follows_rotated_keys_but_stays_with_their_source() {
    let server = Mock::new(|request| match request.text.contains("revoked") {
        true => Reply::error(403, "The security token is invalid."),
        false => cloud(request),
    });
    let variables = |id| format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY=canary");
    let desk = project(
        &server,
        "bedrock/m",
        "auth = 'aws'\nregion = 'eu-west-1'",
        &variables("OLD"),
    );
    let _up = Up::ready(isolated(Cmd::manes(&desk).arg("up"), &desk, &server));
    let turn = |text| isolated(ask(&desk, text), &desk, &server);
    turn("Hi").ok();
    fs::write(desk.folder().join(".env"), variables("NEW")).unwrap();
    until("the new key", || {
        turn("Hi").ok();
        authorizations(&server)
            .pop()
            .filter(|header| header.contains("NEW"))
    });
    fs::write(desk.folder().join(".env"), "AWS_PROFILE=base").unwrap();
    turn("revoked").refuses(3, &["restart the host to use the profile `base`"]);
    assert!(!authorizations(&server).concat().contains("BASE"));
}
