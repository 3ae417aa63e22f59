//! Attached documents reach the model as text, are read once, and are erased with their user.

use super::shop::{Shop, counts};
use crate::models::files_with;
use crate::tools::documents::formats::package;
use crate::users::manes;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

fn word(text: &str) -> Vec<u8> {
    let body = format!("<body><p><r><t>{text}</t></r></p></body>");
    package(
        "word",
        "wordprocessingml",
        &[("document", "document", &body)],
    )
}

fn url(kind: &str, bytes: &[u8]) -> String {
    format!("data:{kind};base64,{}", STANDARD.encode(bytes))
}

fn message(urls: impl IntoIterator<Item = String>) -> Value {
    let parts = urls
        .into_iter()
        .map(|url| json!({ "type": "file", "file": { "file_data": url } }));
    json!({ "role": "user", "content": Vec::from_iter(parts) })
}

/// The number of files that the host has given to a reader.
fn readings(errors: &str) -> usize {
    errors.matches("reading an attachment").count()
}

#[test]
fn the_content_of_a_file_decides_how_it_is_read_and_each_loss_is_named() {
    let shop = Shop::new("", "");
    let sheets = r#"<sheets><sheet name="Stock" sheetId="1" r:id="r1"/></sheets>"#;
    let rows = r#"<sheetData><row r="1"><c r="A1"><v>47.11</v></c></row><row r="2" hidden="1"><c r="A2"><v>8.15</v></c></row></sheetData>"#;
    let book = package(
        "xl",
        "spreadsheetml",
        &[
            ("workbook", "workbook", sheets),
            ("worksheet", "worksheet", rows),
        ],
    );
    let files = [
        url("application/vnd.ms-excel", b"M\xfcller;45 \x80"),
        url("", b"# Notes\n    indented"),
        url("text/plain", &word("Lease")),
        url("application/zip", &book),
        url("application/msword", &word("Broken")[..200]),
        url("application/octet-stream", b"%PDF-1.4"),
    ];
    shop.post(&[message(files)], false).json(200);
    std::fs::write(shop.desk.folder().join("a.xlsx"), book).unwrap();
    let in_folder = manes(&shop.desk, "passages a.xlsx").ok().stdout;
    counts(
        &shop.prompt(),
        &[
            ("| Müller | 45 € |", 1),
            ("# Notes\\n    indented", 1),
            ("Lease", 1),
            ("47.11", 1),
            ("8.15", 0),
            (json!(in_folder.trim()).to_string().trim_matches('"'), 1),
            ("[Not fully read: ", 1),
            ("[Not read: it is damaged", 1),
            ("data:application/pdf;", 1),
            ("base64", 1),
        ],
    );
    let flows = shop.staff.get("/v1/flows").json(200);
    let flow = flows[0]["flow"].as_str().unwrap();
    counts(
        &manes(&shop.desk, &format!("flow {flow} --calls"))
            .ok()
            .stdout,
        &[("Attachment #", 2), ("it is damaged", 1)],
    );
    manes(&shop.desk, &format!("replay {flow}")).ok();
}

#[test]
fn the_name_of_a_table_or_a_page_chooses_its_reader() {
    let shop = Shop::new("", "");
    for (name, source) in [
        ("a.CSV", "Tea;Price\nGreen;1,50"),
        ("a.html", "<script>x</script><p>A &amp; B"),
    ] {
        let file = json!({ "filename": name, "file_data": url("text/plain", source.as_bytes()) });
        shop.post(
            &[json!({ "role": "user", "content": [{ "type": "file", "file": file }] })],
            false,
        )
        .json(200);
        std::fs::write(shop.desk.folder().join(name), source).unwrap();
        for option in ["", "--attached "] {
            let printed = manes(&shop.desk, &format!("passages {option}{name}"))
                .ok()
                .stdout;
            counts(
                &shop.prompt(),
                &[(json!(printed.trim()).to_string().trim_matches('"'), 1)],
            );
        }
    }
}

#[test]
fn each_protocol_has_its_documents_read() {
    let shop = Shop::new("", "");
    let (kind, bytes) = ("application/octet-stream", word("Lease"));
    let (data, url) = (STANDARD.encode(&bytes), url(kind, &bytes));
    let user = |key: &str, part| json!([{ "id": "m", "role": "user", key: [part] }]);
    let requests = [
        (
            "/v1/responses",
            json!({ "model": "clerk", "input": user("content", json!({ "type": "input_file", "file_data": url })) }),
        ),
        (
            "/v1/use-chat/clerk",
            json!({ "id": "a", "messages": user("parts", json!({ "type": "file", "mediaType": "", "url": url })) }),
        ),
        (
            "/v1/ag-ui/clerk",
            json!({ "threadId": "b", "runId": "r", "messages": user("content", json!({ "type": "binary", "mimeType": kind, "data": data })) }),
        ),
        (
            "/v1/langgraph/threads/c/runs/wait",
            json!({ "assistant_id": "clerk", "input": { "messages": user("content", json!({ "type": "file", "mime_type": kind, "base64": data })) } }),
        ),
    ];
    for (number, (path, body)) in requests.iter().enumerate() {
        let answer = shop.ada.post(path, body).text();
        assert_eq!(shop.model.requests().len(), number + 1, "{path}: {answer}");
        counts(&shop.prompt(), &[("Lease", 1), ("base64", 0)]);
    }
}

#[test]
fn a_document_is_read_once_and_its_text_is_erased_with_its_user() {
    let Shop {
        up,
        desk,
        model,
        ada,
        tools: _tools,
        ..
    } = Shop::new("", "");
    up.terminate();
    // Only the extracted text contains the whole word.
    let lease = message([url("", &word("Quokka</t><t>Quokka"))]);
    let later = json!([lease, { "role": "assistant", "content": "Yes." }, { "role": "user", "content": "And?" }]);
    let in_thread =
        |messages| json!({ "model": "clerk", "metadata": { "thread": "t" }, "messages": messages });
    let without_thread = json!({ "model": "clerk", "messages": later });
    let first = in_thread(json!([lease]));
    let hosts = [
        (vec![("a", first.clone()), ("b", without_thread)], 1),
        (vec![("a", first), ("c", in_thread(later))], 0),
    ];
    for (requests, expected) in hosts {
        let up = desk.up_with(&["--listen", "127.0.0.1:0", "-v"]);
        let ada = DoorClient::new(&up.ready, &ada.token);
        for (key, body) in requests {
            ada.send(
                "POST /v1/chat/completions",
                &[("idempotency-key", key)],
                &body.to_string(),
            )
            .json(200);
            counts(
                &model.requests().pop().unwrap().text,
                &[("QuokkaQuokka", 1)],
            );
        }
        assert_eq!(readings(&up.terminate().stderr), expected);
    }
    assert_eq!(model.requests().len(), 3);
    let files = || {
        let mut found = Vec::new();
        files_with(desk.folder(), b"QuokkaQuokka", &mut found);
        found.len()
    };
    assert_eq!(files(), 1);
    manes(&desk, "forget ada --yes").ok();
    assert_eq!(files(), 0);
}

#[test]
fn a_document_beyond_the_limit_of_a_request_is_read_when_it_comes_again() {
    let shop = Shop::new("", "");
    let file = |number| url("", &word(&format!("Lease {number}.")));
    shop.post(&[message((0..21).map(file))], false).json(200);
    counts(&shop.prompt(), &[("Lease", 20), ("only 20 documents", 1)]);
    shop.post(&[message([file(20)])], false).json(200);
    counts(
        &shop.prompt(),
        &[("Lease 20.", 1), ("only 20 documents", 0)],
    );
}
