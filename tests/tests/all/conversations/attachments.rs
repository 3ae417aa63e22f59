//! Pictures and files reach the model, stay in their thread, and are erased with their user.

use super::shop::{Shop, counts};
use crate::models::files_with;
use crate::users::manes;
use manes_tests::door::DoorReply;
use serde_json::{Value, json};
use std::io::Write as _;
use std::net::TcpStream;

fn picture(url: &str) -> Value {
    json!({ "role": "user", "content": [{ "type": "text", "text": "crack" }, { "type": "image_url", "image_url": { "url": url } }] })
}

#[test]
fn a_photo_stays_in_its_thread_until_its_user_is_forgotten() {
    let shop = Shop::new("", "");
    let photo = picture(&format!(
        "data:image/jpeg;base64,/9j/QuokkaQuokka{}",
        "AAAA".repeat(3 << 20)
    ));
    let page = json!({ "role": "system", "content": "The rent is 940." });
    shop.post(&[page, photo], false).json(200);
    shop.say(&["crack", "And?"]);
    let request = shop.model.requests().pop().unwrap();
    assert_eq!(
        ["QuokkaQuokka", "is 940"].map(|text| request.text.matches(text).count()),
        [1, 1]
    );
    counts(&request.body["messages"][0].to_string(), &[("940", 0)]);
    let files = || {
        let mut found = Vec::new();
        files_with(
            shop.desk.manifest().parent().unwrap(),
            b"QuokkaQuokka",
            &mut found,
        );
        found
    };
    assert_eq!(files().len(), 1);
    manes(&shop.desk, "forget ada --yes").ok();
    assert_eq!(files(), [""; 0]);
}

#[test]
fn an_attachment_that_cannot_arrive_is_refused() {
    let shop = Shop::new("", "");
    for url in ["http://127.0.0.1:1/a.png", "data:image/png;base64,?"] {
        shop.post(&[picture(url)], false).json(400);
    }
    let large = picture(&format!("data:image/png;base64,{}", "AAAA".repeat(7 << 20)));
    counts(
        shop.post(&[large], false).json(413)["message"]
            .as_str()
            .unwrap(),
        &[("20 MiB", 1)],
    );
    let mut head = TcpStream::connect(&shop.ada.address).unwrap();
    write!(head, "POST /v1/responses HTTP/1.1\r\nAuthorization: Bearer {}\r\nContent-Length: 70000000\r\n\r\n", shop.ada.token).unwrap();
    assert_eq!(DoorReply::read(head).status, 413);
    assert!(shop.model.requests().is_empty());
}
