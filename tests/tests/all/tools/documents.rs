mod command;
pub(crate) mod formats;
mod passages;
mod pdfs;
mod tables;
mod visible;

use super::{call, caller, replay_without};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, Request, ask, clerk};
use crate::users::manes;
use serde_json::json;
use std::fs;
use std::os::unix::fs::symlink;

fn desk(model: &Mock, role: &str, more: &str) -> Desk {
    let desk = clerk(&[
        "tools = [\"book/search\"]",
        role,
        &model.section(""),
        "[documents.book]\ndirectory = \"shelf/book\"",
        more,
    ]);
    fs::create_dir_all(desk.folder().join("shelf/book/old")).unwrap();
    desk
}

fn save(desk: &Desk, name: &str, content: impl AsRef<[u8]>) {
    fs::write(desk.folder().join("shelf/book").join(name), content).unwrap();
}

fn search(desk: &Desk, query: &str) -> String {
    call(desk, "book/search", &json!({ "query": query, "limit": 1 }))
}

/// A PDF with these operators on its pages. It has the font `/F`, and the form `/X`, which draws itself.
fn pdf(pages: &[&str]) -> String {
    pdf_with(pages, "/Subtype/Type1/BaseFont/Helvetica", "", "/X Do")
}

/// Also takes the keys of the font, further keys of each page, and the content of object 4.
fn pdf_with(pages: &[&str], font: &str, keys: &str, object: &str) -> String {
    let stream = |keys: &str, text: &str| {
        format!(
            "<<{keys}/Length {}>>\nstream\n{text}\nendstream",
            text.len()
        )
    };
    let kids =
        Vec::from_iter((0..pages.len()).map(|page| format!("{} 0 R", 5 + 2 * page))).join(" ");
    let mut objects = vec![
        "<</Type/Catalog/Pages 2 0 R>>".to_owned(),
        format!(
            "<</Type/Pages/Kids[{kids}]/Count {}/MediaBox[0 0 600 800]/Resources<</Font<</F 3 0 R>>/XObject<</X 4 0 R>>>>>>",
            pages.len()
        ),
        format!("<</Type/Font{font}>>"),
        stream("/Subtype/Form", object),
    ];
    for page in pages {
        objects.push(format!(
            "<</Type/Page/Parent 2 0 R/Contents {} 0 R{keys}>>",
            objects.len() + 2
        ));
        objects.push(stream("", page));
    }
    let (mut body, mut table, size) = ("%PDF-1.4\n".to_owned(), String::new(), objects.len() + 1);
    for (number, object) in (1..).zip(objects) {
        table += &format!("{:010} 00000 n \n", body.len());
        body += &format!("{number} 0 obj\n{object}\nendobj\n");
    }
    format!(
        "{body}xref\n0 {size}\n0000000000 65535 f \n{table}trailer\n<</Size {size}/Root 1 0 R>>\nstartxref\n{}\n%%EOF",
        body.len()
    )
}

#[test]
fn files_are_found_as_people_save_them_and_as_they_change() {
    let model = caller();
    let desk = desk(&model, "", "");
    save(
        &desk,
        "a.md",
        "\u{feff}# Money\r\nRefunds take a week.\r\n# Other\r\nNothing.",
    );
    save(
        &desk,
        "old/b.TXT",
        Vec::from_iter(
            "\u{feff}Grüße aus Köln"
                .encode_utf16()
                .flat_map(u16::to_le_bytes),
        ),
    );
    save(&desk, "c.txt", b"The caf\xe9 takes 5 \x80.");
    save(
        &desk,
        "d.html",
        "<script>a<b; canary</script><script src='a'/><h1>Post</h1><noscript><p><b>P</b>arcels &amp;\n letters</noscript>",
    );
    save(
        &desk,
        "e.pdf",
        pdf(&[
            "BT /F 12 Tf (Cover) Tj ET",
            "BT /F 12 Tf (Warranties last) Tj ET",
        ]),
    );
    save(
        &desk,
        "f.txt",
        "é".repeat(40_000) + " certiﬁ-\ncate 可以退款吗",
    );
    save(&desk, "g.htm", b"<meta charset='windows-1251'>\xec\xe8\xf0");
    save(&desk, "logo.PNG", [0]);
    let _host = desk.up();
    let none = "No passage matches. Try other words.";
    for (query, found) in [
        (
            "a \"refund* NOT (",
            "[a.md, Money]\n# Money\nRefunds take a week.",
        ),
        ("koln", "[old/b.TXT]\nGrüße aus Köln"),
        ("café", "[c.txt]\nThe café takes 5 €."),
        ("parcel", "[d.html, Post]\nPost\nParcels & letters"),
        ("warranty", "[e.pdf, page 2]\nWarranties last"),
        ("certificates", "[f.txt]\ncertiﬁ-\ncate 可以退款吗"),
        ("退款", "[f.txt]\ncertiﬁ-\ncate 可以退款吗"),
        ("Мир", "[g.htm]\nмир"),
        ("?", none),
    ] {
        assert_eq!(search(&desk, query), found);
    }
    save(&desk, "a.md", "No refunding.");
    fs::remove_dir_all(desk.folder().join("shelf/book/old")).unwrap();
    assert_eq!(search(&desk, "refund"), "[a.md]\nNo refunding.");
    assert_eq!(search(&desk, "week koln canary"), none);
}

#[test]
fn everything_that_the_index_lacks_is_named() {
    let model = caller();
    let desk = desk(&model, "", "[secret.key]\nfile = \"shelf/book/key.txt\"");
    for name in [
        "key.txt",
        "../outside.txt",
        ".draft.md",
        "word.docx",
        "word.pages",
        "logo.png",
        "wrong.pdf",
    ] {
        save(&desk, name, "yellow canary");
    }
    save(&desk, "binary.txt", [1, 0, 2]);
    fs::create_dir(desk.folder().join("shelf/other")).unwrap();
    save(&desk, "../other/a.txt", "yellow canary");
    save(&desk, "russian.txt", b"\xec\xe8\xf0");
    save(
        &desk,
        "scan.pdf",
        pdf(&[
            "",
            "q 600 0 0 800 0 0 cm BI /W 1 /H 1 /BPC 8 /CS /G ID x EI Q BT /F 12 Tf (Stamp) Tj ET",
            "BT /F 12 Tf (Yellow pages) Tj ET",
        ]),
    );
    save(&desk, "endless.pdf", pdf(&["/X Do"]));
    for (name, target) in [
        ("link.txt", "../outside.txt"),
        ("up", "../other"),
        ("loop", "."),
        ("lost.md", "gone"),
    ] {
        symlink(target, desk.folder().join("shelf/book").join(name)).unwrap();
    }
    let listed = manes(&desk, "tools --json").exits(0);
    assert_eq!(listed.json()[0]["name"], json!("book/search"));
    for (file, why) in [
        ("key.txt", "it is a secret"),
        (".draft.md", "it is hidden"),
        ("logo.png", "it is a picture"),
        ("word.docx", "it is damaged"),
        ("word.pages", "its type"),
        ("wrong.pdf", "it is damaged"),
        ("binary.txt", "it has binary"),
        ("russian.txt", "its encoding was guessed"),
        ("scan.pdf", "text is missing on page 1, 2;"),
        ("endless.pdf", "text is missing on page 1;"),
        ("link.txt", "it is a link out"),
        ("up", "it is a link out"),
        ("loop", "it is a link to"),
        ("lost.md", "No such file"),
    ] {
        assert!(
            listed.stderr.contains(&format!("{file:?}: {why}")),
            "{file}: {}",
            listed.stderr
        );
    }
    let found = call(&desk, "book/search", &json!({ "query": "yellow" }));
    assert!(
        found.starts_with("[scan.pdf, page 3]\nYellow pages\n\nNot fully searched: ")
            && found.ends_with("9 more."),
        "{found}"
    );
    fs::remove_dir_all(desk.folder().join("shelf")).unwrap();
    replay_without(&desk, "canary");
}

#[test]
fn mistakes_in_the_manifest_are_refused() {
    let model = caller();
    let desk = desk(&model, "", "");
    let manifest = fs::read_to_string(desk.manifest()).unwrap();
    let writer = format!(
        "[capability.writer]\ncomponent = {:?}\ndirectories = [{{ host = \"shelf\", guest = \"/books\", access = \"read-write\" }}]\n[documents",
        crate::cli::desk::component("shelf")
    );
    for (right, wrong, why) in [
        ("book/search", "book/find", "write book/search"),
        ("shelf/book", "missing", "missing is not a folder"),
        (
            "shelf/book\"",
            "shelf/book\"\nmodel = \"e\"",
            "no section [model.e]",
        ),
        (
            "shelf/book\"",
            "shelf/book\"\nmodel = \"e\"\n[model.e]\nuses = \"script\"",
            "makes no embeddings",
        ),
        ("[documents", &writer, "could replace"),
    ] {
        desk.write_manifest(&manifest.replace(right, wrong));
        let ran = ask(&desk, "book/search {}").run();
        assert!(
            ran.code != Some(0) && ran.stderr.contains(why),
            "{why}: {}",
            ran.stderr
        );
    }
}

pub(crate) fn inputs(request: &Request) -> Vec<String> {
    serde_json::from_value(request.body["input"].clone()).unwrap()
}

/// The answer of a model that knows one synonym, in reverse order. Each byte is half a token.
pub(crate) fn embeddings(request: &Request) -> Reply {
    let texts = inputs(request);
    let item = |(index, text): (usize, &String)| json!({ "index": index, "embedding": [0.1, if text.contains("Refund") || text.contains("money") { 1 } else { -1 }] });
    let data = Vec::from_iter(texts.iter().enumerate().rev().map(item));
    match texts.concat() {
        all if all.contains("poison") => Reply::error(400, "not with the key canary-key"),
        all if all.contains("nonsense") => Reply::json(200, json!({ "data": [] })),
        all => Reply::json(
            200,
            json!({ "data": data, "usage": { "total_tokens": all.len() / 2 } }),
        ),
    }
}

fn desk_with(model: &Mock, embedder: &Mock, role: &str) -> Desk {
    let section = embedder.model(
        "e",
        "openai/e",
        "key = \"secret:e\"\nprice = { input = 1000, output = 0 }",
    );
    let desk = desk(
        model,
        role,
        &format!("model = \"e\"\n{section}[secret.e]\nfile = \"key\""),
    );
    fs::write(desk.folder().join("key"), "canary-key").unwrap();
    desk
}

#[test]
fn a_passage_is_embedded_once_and_words_remain_if_the_model_fails() {
    let model = caller();
    let embedder = Mock::new(|request| match request.number {
        0 => Reply::error(429, "slow down"),
        1 => Reply::error(500, "sorry"),
        _ => embeddings(request),
    });
    let desk = desk_with(&model, &embedder, "");
    save(&desk, "a.md", "# A\nParcels\n# B\nRefunds");
    assert_eq!(search(&desk, "money back"), "[a.md, B]\n# B\nRefunds");
    let host = desk.up();
    save(&desk, "a.md", "# A\nLetters\n# B\nRefunds");
    assert_eq!(search(&desk, "money back"), "[a.md, B]\n# B\nRefunds");
    assert_eq!(inputs(&embedder.requests()[5]), ["A # A\nLetters"]);
    save(&desk, "a.md", "# A\npoison\n# C\nRefund");
    for (query, start) in [
        (
            "money",
            "[a.md, C]\n# C\nRefund\n\nSearched 1 of the passages only by words",
        ),
        ("poison", "[a.md, A]\n# A\npoison\n\nSearched only by words"),
        (
            "refund nonsense",
            "[a.md, C]\n# C\nRefund\n\nSearched only by words",
        ),
    ] {
        let found = search(&desk, query);
        assert!(found.starts_with(start), "{found}");
    }
    host.terminate();
    drop(embedder);
    replay_without(&desk, "canary");
}

#[test]
fn embeddings_stay_within_a_budget_across_restarts() {
    for budget in ["2000 tokens", "$2"] {
        let (model, embedder) = (caller(), Mock::new(embeddings));
        let desk = desk_with(
            &model,
            &embedder,
            &format!("budget = [\"{budget} of book/search per month\"]"),
        );
        save(
            &desk,
            "a.txt",
            String::from_iter((0..2000).map(|number| format!("Rule {number}. "))),
        );
        for _ in 0..3 {
            let found = search(&desk, "1999");
            assert!(
                found.contains("Rule 1999") && found.contains("the budget leaves no room"),
                "{found}"
            );
        }
        let long = "1999 ".repeat(200);
        search(&desk, &long);
        let found = search(&desk, &long);
        assert!(
            found.contains("Rule 1999") && found.contains("because a budget leaves no room"),
            "{found}"
        );
        let bytes: usize = embedder
            .requests()
            .iter()
            .flat_map(inputs)
            .map(|text| text.len())
            .sum();
        assert!((1000..=2000).contains(&(bytes / 2)), "{bytes}");
    }
}

#[test]
fn no_other_name_makes_a_secret_searchable_and_no_line_of_a_pdf_is_lost_unnoticed() {
    let model = caller();
    let desk = desk(&model, "", "[secret.a]\nfile = \"shelf/key\"");
    let path = |name: &str| desk.folder().join("shelf").join(name);
    save(&desk, "../key", "third canary");
    save(&desk, ".env", "third canary");
    fs::hard_link(path("key"), path("book/copy.txt")).unwrap();
    symlink(".env", path("book/env.txt")).unwrap();
    save(
        &desk,
        "lines.pdf",
        pdf(&[
            "BT /F 12 Tf 20 TL 9 700 Td (First) Tj (Second) ' 0 0 (Third) \" ET",
            "BT /F 12 Tf (Before) Tj } (After) Tj ET",
            "BT /F 12 Tf (Before) Tj ET BI /W 1 /H 1 /F /Fl ID",
        ]),
    );
    assert!(search(&desk, "beforeafter").contains("After"));
    let found = search(&desk, "third");
    for words in [
        "Second",
        "Third",
        "missing on page 3;",
        "it is a secret",
        "link to a hidden",
    ] {
        assert!(found.contains(words), "{words}: {found}");
    }
    replay_without(&desk, "canary");
    fs::rename(path("book"), path("moved")).unwrap();
    symlink("moved", path("book")).unwrap();
    ask(&desk, "a").refuses(1, &["through a link"]);
}

#[test]
fn a_budget_of_calls_refuses_a_search_and_one_of_its_model_is_refused() {
    let (model, embedder) = (caller(), Mock::new(embeddings));
    let search = |budget: &str| {
        let desk = desk_with(&model, &embedder, &format!("budget = ['{budget} per day']"));
        ask(&desk, r#"book/search {"query":"a"}"#).run()
    };
    let ran = search("0 calls of book/search");
    assert!(ran.stdout.contains("0 calls of"), "{}", ran.stdout);
    let ran = search("900 tokens of e");
    assert_eq!(ran.code, Some(2));
    assert!(
        ran.stderr.contains("write a budget of book/search"),
        "{}",
        ran.stderr
    );
    assert!(embedder.requests().is_empty());
}

#[test]
fn a_damaged_index_is_rebuilt() {
    let model = caller();
    let desk = desk(&model, "", "");
    save(&desk, "a.md", "Refunds");
    manes(&desk, "tools").ok();
    let store = fs::read_dir(desk.home().join("documents")).unwrap();
    let file = store
        .last()
        .unwrap()
        .unwrap()
        .path()
        .with_extension("sqlite");
    // These pages are first read to open the index, to refresh it, and to search it.
    for page in 0..3 {
        let database = rusqlite::Connection::open(&file).unwrap();
        database
            .execute_batch("PRAGMA journal_mode = DELETE")
            .unwrap();
        drop(database);
        let mut bytes = fs::read(&file).unwrap();
        bytes[page * 4096..][..4096].fill(7);
        fs::write(&file, bytes).unwrap();
        let ran = ask(&desk, r#"book/search {"query":"refund"}"#).exits(0);
        assert!(
            ran.stdout.contains("Refunds") && ran.stderr.contains("is rebuilt"),
            "{page}: {}{}",
            ran.stdout,
            ran.stderr
        );
    }
}
