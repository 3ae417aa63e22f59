//! A passage stands by itself, and a search finds the right one.

use super::{Mock, ask, caller, desk, desk_with, embeddings, inputs, save, search};
use std::fs;

#[test]
fn a_passage_repeats_its_headings_and_the_header_of_its_table() {
    let model = caller();
    let desk = desk(&model, "", "");
    let many = |row: fn(usize) -> String| String::from_iter((0..90).map(row));
    save(
        &desk,
        "a.md",
        "# Kestrel\rA bike.\r## Warranty\rTwo years.\r# Osprey\rA bike.\r## Warranty\rFive years.",
    );
    save(
        &desk,
        "b.md",
        "# Post\nZone | Express\n-|-\n".to_owned() + &many(|n| format!("Z{n} | {n}.90\n")),
    );
    let header = "<h1>Ship</h1><h2>Sea</h2><table><tr><th rowspan=2>Port<th colspan=2>Fee<tr><th>net<th>gross";
    save(
        &desk,
        "c.html",
        header.to_owned() + &many(|n| format!("<tr><td rowspan=2>P{n}<td>1<td>2<tr><td><td>3")),
    );
    save(
        &desk,
        "d.csv",
        "Part,Stock\nBolt,3\n,\nIn cents,\nTool,Price\n".to_owned()
            + &many(|n| format!("T{n},5\n")),
    );
    save(
        &desk,
        "f.csv",
        "For:,Acme\nItem,Net,Gross\nEurope\nBolt,1,2\nAsia\n".to_owned()
            + &many(|n| format!("G{n},5,6\n")),
    );
    save(
        &desk,
        "e.csv",
        format!("Id,Text,Owner\nK7,{},Miriam", "Long words. ".repeat(200)),
    );
    let _host = desk.up();
    for (query, start, inside) in [
        ("Osprey warranty", "[a.md, Osprey > Warranty]", "Five"),
        (
            "Z80",
            "[b.md, Post]\n| Zone | Express |\n",
            "| Z80 | 80.90 |",
        ),
        (
            "P89",
            "[c.html, Ship > Sea]\n| Port | Fee / net | Fee / gross |\n",
            "| P89 |  | 3 |",
        ),
        (
            "T89",
            "[d.csv]\nIn cents\n| Tool | Price |\n",
            "| T89 | 5 |",
        ),
        (
            "G89",
            "[f.csv]\nFor: Acme\n| Item | Net | Gross |\n| Asia |",
            "| G89 |",
        ),
        ("Miriam", "[e.csv]\n| Id | ", "Owner |\n| K7 | "),
    ] {
        let found = search(&desk, query);
        assert!(
            found.starts_with(start) && found.contains(inside),
            "{query}: {found}"
        );
        assert!(found.split_once('\n').unwrap().1.len() <= 800);
    }
}

#[test]
fn exact_codes_come_first_and_words_are_found_in_every_script() {
    let model = caller();
    let desk = desk(&model, "", "");
    let cases = [
        (
            "what is E_PUMP_STOP?",
            "E_PUMP_STOP means that the fuse of the motor has blown.",
            "E_PUMP_STOP_2: stop the pump",
        ),
        (
            "4.2",
            "Release 4.2 came out in the spring.",
            "4.2.4 and 2.4.2",
        ),
        ("81616", "The total is 81,616 in all.", "181,616"),
        ("lodz", "Łódź", "lod"),
        ("BUSSGELD", "Das Bußgeld", "Bus"),
        ("ΟΔΟΣ", "οδός", "οδ"),
        ("IŞIK", "ışık", "iş"),
        ("wlan", "ＷＬＡＮ™", "lan"),
        ("환불", "환불은 일주일 안에", "불 교환"),
        ("คืนเงิน", "การคืนเงินใช้เวลา", "เงา"),
        ("京都", "京都へ行きます", "都の北京"),
        ("किताब", "यह किताब नई है", "कुतुब"),
        ("ضمان", "ضَمَان", "زمان"),
    ];
    for (number, (_, right, wrong)) in cases.iter().enumerate() {
        save(&desk, &format!("right{number}.txt"), right);
        save(&desk, &format!("other{number}.txt"), wrong);
    }
    let _host = desk.up();
    for (query, right, _) in cases {
        let found = search(&desk, query);
        assert!(found.ends_with(right), "{query}: {found}");
    }
}

#[test]
fn no_state_of_the_index_stops_the_host_or_changes_a_passage() {
    let (model, embedder) = (caller(), Mock::new(embeddings));
    let desk = desk_with(&model, &embedder, "");
    save(&desk, "a.md", "Refunds take 7 days");
    let finds = || {
        let ran = ask(&desk, r#"book/search {"query":"refund"}"#).exits(0);
        assert!(ran.stdout.contains("take 7 days"), "{}", ran.stdout);
        ran.stderr
    };
    finds();
    let mut store = fs::read_dir(desk.home().join("documents")).unwrap();
    let file = store
        .next()
        .unwrap()
        .unwrap()
        .path()
        .with_extension("sqlite");
    let change = |sql| {
        rusqlite::Connection::open(&file)
            .unwrap()
            .execute_batch(sql)
            .unwrap()
    };

    change("PRAGMA journal_mode = DELETE");
    let outdated = format!(
        "{}-3.sqlite",
        file.to_str().unwrap().rsplit_once('-').unwrap().0
    );
    fs::rename(&file, &outdated).unwrap();
    finds();
    assert_eq!(
        embedder
            .requests()
            .iter()
            .flat_map(inputs)
            .filter(|text| text.contains("days"))
            .count(),
        1
    );
    assert!(!fs::exists(outdated).unwrap());

    for sql in [
        "UPDATE passages SET text = 'Refunds take 9 days'",
        "DROP TABLE words",
        "DELETE FROM passages",
        "ALTER TABLE files DROP COLUMN loss",
    ] {
        change(sql);
        assert!(finds().contains("is rebuilt"), "{sql}");
    }
    fs::remove_file(&file).unwrap();
    fs::create_dir(&file).unwrap();
    assert!(finds().contains("rebuilt in memory"));
}
