//! PDFs and the files of office programs are read as their programs show them.

use super::{caller, desk, manes, pdf, pdf_with, save, search};
use std::io::{Cursor, Write as _};

const BASE: &str = "http://schemas.openxmlformats.org";
pub(super) const HELVETICA: &str = "/Subtype/Type1/BaseFont/Helvetica";

pub(super) fn at(x: usize, y: usize, text: &str) -> String {
    format!("BT /F 11 Tf {x} {y} Td ({text}) Tj ET\n")
}

/// Searches for the name of each file, and expects the text in the best passage or in the warnings.
pub(super) fn shows(files: &[(&str, impl AsRef<[u8]>, &[&str])]) {
    let model = caller();
    let desk = desk(&model, "", "");
    for (name, content, _) in files {
        save(&desk, name, content);
    }
    let _host = desk.up();
    for (name, _, texts) in files {
        let query = serde_json::json!({ "query": name.split('.').next(), "limit": 20 });
        let found = super::call(&desk, "book/search", &query);
        for text in *texts {
            assert!(found.contains(text), "{name} lacks {text:?}: {found}");
        }
        assert!(!found.contains("canary"), "{found}");
    }
}

#[test]
fn a_pdf_keeps_its_words_and_numbers() {
    let map = |space, pairs| {
        format!(
            "begincmap 1 begincodespacerange {space} endcodespacerange 1 beginbfrange {pairs} endbfrange endcmap"
        )
    };
    let wide = "/Subtype/Type0/BaseFont/Own/Encoding/Identity-H/DescendantFonts[<</Type/Font/Subtype/CIDFontType2/BaseFont/Own/DW 0/W[1 99 600]>>]";
    let letters = "BT /F 10 Tf 9 9 Td <0043> Tj 6 0 Td <0041> Tj 6 0 Td <0042> Tj ET";
    let turned = "BT /F 11 Tf 0 1 -1 0 99 50 Tm (Chairs) Tj 99 0 Td (3) Tj 99 0 Td (250) Tj ET";
    let field =
        "/Annots[<</Subtype/Widget/T(Limit)/V(750)>><</Subtype/FreeText/F 2/Contents(canary)>>]";
    shows(&[
        (
            "widths.pdf",
            pdf_with(
                &[letters],
                &format!("{wide}/ToUnicode 4 0 R"),
                "",
                &map("<0000> <ffff>", "<0041> <0043> <0061>"),
            ),
            &["\ncab"],
        ),
        (
            "unmapped.pdf",
            pdf_with(&[letters], wide, "", ""),
            &["\"unmapped.pdf\": text is missing on page 1"],
        ),
        (
            "encoded.pdf",
            pdf_with(
                &[&at(9, 9, "ABC")],
                &format!("{HELVETICA}/Encoding<</Differences[65/f/udieresis/r]>>"),
                "",
                "",
            ),
            &["für"],
        ),
        (
            "hebrew.pdf",
            pdf_with(
                &[&at(9, 9, "CBA")],
                &format!("{HELVETICA}/ToUnicode 4 0 R"),
                "",
                &map("<00> <ff>", "<41> <43> <05d0>"),
            ),
            &["\u{5d0}\u{5d1}\u{5d2}"],
        ),
        (
            "spaced.pdf",
            pdf(&["BT /F 11 Tf 9 9 Td 40 Tc (1) Tj 0 Tc (81,616) Tj ET"]),
            &["1 | 81,616"],
        ),
        (
            "turned.pdf",
            pdf_with(&[turned], HELVETICA, "/Rotate 90", ""),
            &["Chairs | 3 | 250"],
        ),
        (
            "bold.pdf",
            pdf(&["BT /F 11 Tf 9 9 Td (Day 3) Tj ET BT /F 11 Tf 31.9 9.3 Td (3) Tj (1) Tj ET"]),
            &["Day 31"],
        ),
        (
            "sparse.pdf",
            pdf(&[&[
                (9, 90, "Zone"),
                (99, 90, "Air"),
                (199, 90, "Sea"),
                (9, 70, "East"),
                (199, 70, "4"),
                (9, 50, "West"),
                (99, 50, "7"),
            ]
            .map(|(x, y, text)| at(x, y, text))
            .concat()]),
            &["| Zone | Air | Sea |\n| East |  | 4 |\n| West | 7 |  |"],
        ),
        (
            "point.pdf",
            pdf(&["BT /F 10 Tf 9 9 Td [(1) -278 (9 kg)] TJ 5.56 0 Td (.) Tj ET"]),
            &["1.9 kg"],
        ),
        (
            "overlap.pdf",
            pdf(&[&(at(9, 9, "1234") + &at(9, 9, "5264"))]),
            &["1234", "5264"],
        ),
        (
            "again.pdf",
            pdf(&["BT /F 10 Tf 9 9 Td [(On 27) 1090 (27 May)] TJ ET"]),
            &["On 27 May"],
        ),
        (
            "power.pdf",
            pdf(&["BT /F 11 Tf 9 9 Td (About 10) Tj /F 7 Tf 3 Ts (6) Tj ET"]),
            &["10^6"],
        ),
        (
            "logo.pdf",
            pdf(&[&format!(
                "q BI /W 1 /H 1 /F /Fl ID x\nEI Q {}",
                at(9, 9, "Behind")
            )]),
            &["Behind"],
        ),
        (
            "form.pdf",
            pdf_with(&[&at(9, 9, "Card")], HELVETICA, field, ""),
            &["Card\nLimit: 750"],
        ),
    ]);
}

#[test]
fn a_table_in_a_pdf_keeps_its_header_and_heading_on_the_next_page() {
    let row = |y, name: &str, price: &str| at(50, y, name) + &at(300, y, price);
    let rows = |first| {
        String::from_iter((0..9).map(|n| row(680 - 20 * n, &format!("Zone{}", first + n), "4.50")))
    };
    let top = format!(
        "BT /F 20 Tf 50 750 Td (Postage) Tj ET {}{}",
        row(700, "Area", "Price"),
        rows(0)
    );
    shows(&[(
        "rates.pdf",
        pdf(&[&top, &rows(10)]),
        &["[rates.pdf, page 2, Postage]\n| Area | Price |\n| Zone10 | 4.50 |"],
    )]);
}

/// A package whose first part is the main one. Each part refers to each other one by the id `rN`.
pub(crate) fn package(folder: &str, language: &str, parts: &[(&str, &str, &str)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, text: String| {
        archive
            .start_file(name, zip::write::SimpleFileOptions::default())
            .unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    };
    let link = |id, kind, target: &str| {
        format!(
            r#"<Relationship Id="r{id}" Type="{BASE}/officeDocument/2006/relationships/{kind}" Target="{target}.xml"/>"#
        )
    };
    let links = |all| {
        format!(r#"<Relationships xmlns="{BASE}/package/2006/relationships">{all}</Relationships>"#)
    };
    let main = parts[0].0;
    add(
        "_rels/.rels",
        links(link(0, "officeDocument", &format!("{folder}/{main}"))),
    );
    for (name, root, xml) in parts {
        let targets = parts.iter().enumerate();
        let targets = targets.map(|(id, (name, ..))| link(id, name, name));
        add(
            &format!("{folder}/_rels/{name}.xml.rels"),
            links(targets.collect()),
        );
        let tag = root.split(' ').next().unwrap();
        let own = format!("{BASE}/{language}/2006/main");
        let others = format!(
            r#"xmlns:a="{BASE}/drawingml/2006/main" xmlns:r="{BASE}/officeDocument/2006/relationships""#
        );
        add(
            &format!("{folder}/{name}.xml"),
            format!(r#"<{root} xmlns="{own}" xmlns:w="{own}" {others}>{xml}</{tag}>"#),
        );
    }
    archive.finish().unwrap().into_inner()
}

#[test]
fn word_and_powerpoint_show_what_their_programs_show() {
    let body = r#"<body><p><pPr><outlineLvl w:val="0"/></pPr><r><t>Limits</t></r></p>
        <p><r><t>Up to 10</t></r><r><rPr><vertAlign w:val="superscript"/></rPr><t>6</t></r><r><footnoteReference w:id="2"/></r>
        <del><r><delText>canary</delText></r></del><r><rPr><vanish/></rPr><t>canary</t><br/><t>canary</t></r></p>
        <p><r><t>10</t><noBreakHyphen/><t>20</t><sym w:font="Symbol" w:char="F06D"/><t>g for 500</t></r><r><rPr><rStyle w:val="Up"/></rPr><t>2</t></r></p>
        <p><r><rPr><strike/></rPr><t>30</t></r><r><t>14 days</t></r></p>
        <p><r><drawing><chart xmlns="http://schemas.openxmlformats.org/drawingml/2006/chart" r:id="r1"/></drawing></r></p></body>"#;
    let chart = r#"<ser xmlns="http://schemas.openxmlformats.org/drawingml/2006/chart"><cat><pt idx="0"><v>Q1</v></pt><pt idx="1"><v>Q2</v></pt></cat>
        <val><numCache><formatCode>0%</formatCode><pt idx="1"><v>0.25</v></pt></numCache></val></ser>"#;
    let word = [
        ("document", "document", body),
        ("chart", "chartSpace", chart),
        (
            "footnotes",
            "footnotes",
            r#"<footnote w:id="2"><p><r><t>A year</t></r></p></footnote>"#,
        ),
        (
            "styles",
            "styles",
            r#"<style w:styleId="Up"><rPr><vertAlign w:val="superscript"/></rPr></style>"#,
        ),
        ("footer", "ftr", "<p><r><t>Call 555</t></r></p>"),
    ];
    let slide = |kind, text| {
        format!(
            r#"<cSld><spTree><sp><nvSpPr><nvPr><ph type="{kind}"/></nvPr></nvSpPr><txBody><a:p><a:r><a:t>{text}</a:t></a:r></a:p></txBody></sp></spTree></cSld>"#
        )
    };
    let deck = [
        (
            "presentation",
            "presentation",
            r#"<sldIdLst><sldId r:id="r2"/><sldId r:id="r1"/><sldId r:id="r3"/></sldIdLst>"#,
        ),
        ("one", "sld", &slide("body", "Thanks")),
        ("two", "sld", &slide("title", "Osprey")),
        ("three", "sld", ""),
    ];
    shows(&[
        (
            "terms.docx",
            package("word", "wordprocessingml", &word),
            &[
                "[terms.docx, Limits]",
                "10^6 (note: A year)",
                "~~30~~14 days",
                "| Q2 | 25% |",
                "10-20μg for 500^2",
                "footer]\nCall 555",
            ],
        ),
        (
            "deck.pptx",
            package("ppt", "presentationml", &deck),
            &["slide 1, Osprey]", "slide 2]\nThanks", "was not understood"],
        ),
    ]);
}

#[test]
fn cells_are_read_as_the_sheet_shows_them() {
    let cells = [
        ("dd.mm.yyyy", "46085", "04.03.2026"),
        ("mmm yy", "46085", "Mar 26"),
        ("yyyy年m月d日", "46085", "2026年3月4日"),
        ("[$-411]ggge年m月d日", "46085", "2026-03-04"),
        ("yyyy-mm-dd hh:mm", "45000.99999999994", "2023-03-16 00:00"),
        ("h:mm", "0.3958333333333333", "9:30"),
        ("[h]:mm", "1.5", "36:00"),
        ("0.0%", "0.125", "12.5%"),
        ("00000", "501", "00501"),
        ("#,##0.00 €", "1234.5", "1,234.50 €"),
        ("0;[Red]0", "-3", "-3"),
        ("0;[Red](0)", "-3", "(3)"),
        ("General", "0.30000000000000004", "0.3"),
        ("General", "", "(not calculated)"),
    ];
    let (mut formats, mut styles, mut row) = (String::new(), String::new(), String::new());
    for (style, (code, value, _)) in cells.iter().enumerate() {
        formats += &format!(
            r#"<numFmt numFmtId="{}" formatCode="{code}"/>"#,
            200 + style
        );
        styles += &format!(r#"<xf numFmtId="{}"/>"#, 200 + style);
        row += &format!(r#"<c s="{style}"><f>A9</f><v>{value}</v></c>"#);
    }
    let book = |is_1904| {
        package(
            "xl",
            "spreadsheetml",
            &[
                (
                    "workbook",
                    "workbook",
                    &format!(
                        r#"<workbookPr date1904="{is_1904}"/><sheets><sheet name="A" r:id="r1"/></sheets>"#
                    ),
                ),
                (
                    "worksheet",
                    "worksheet",
                    &format!(
                        r#"<sheetData><row>{row}</row><row hidden="1"><c t="str"><v>canary</v></c></row></sheetData>"#
                    ),
                ),
                (
                    "styles",
                    "styleSheet",
                    &format!("<numFmts>{formats}</numFmts><cellXfs>{styles}</cellXfs>"),
                ),
            ],
        )
    };
    shows(&[
        (
            "prices.xlsx",
            book(false),
            &[
                &cells.map(|cell| cell.2).join(" | "),
                "no saved result",
                "[prices.xlsx, A]",
                "filtered rows",
            ],
        ),
        ("commas.csv", b"A;1,50\nB;2,75".to_vec(), &["| B | 2,75 |"]),
        (
            "plans.csv",
            b"Plan,Help,Help\nFree,no,yes\nPro,no,no".to_vec(),
            &["| Free | no | yes |"],
        ),
        ("quote.csv", b"a,\"b\nc,d".to_vec(), &["is not closed"]),
        (
            "nested.html",
            b"<table><tr><th>A<th>B<tr><td><table><tr><td>1<td>2</table><td>101<sub>2</sub>"
                .to_vec(),
            &["| A | B |\n| 1 2 | 101_2 |"],
        ),
        ("mac.xlsx", book(true), &["05.03.2030"]),
        (
            "towns.csv",
            b"sep=;\rTown;Code;Fee\r\"K\xf6ln;\rOst\";00501;1,50\r".to_vec(),
            &["]\n| Town | Code | Fee |\n| Köln; Ost | 00501 | 1,50 |"],
        ),
    ]);
}

#[test]
fn damaged_and_oversized_files_are_named_and_the_others_are_found() {
    let model = caller();
    let desk = desk(&model, "", "");
    let mut word = package(
        "word",
        "wordprocessingml",
        &[("document", "document", "<body/>")],
    );
    save(&desk, "half.docx", &word[..word.len() / 2]);
    // The directory of the archive announces a part of 1 GiB.
    let entry = word
        .windows(4)
        .rposition(|mark| mark == b"PK\x01\x02")
        .unwrap();
    word[entry + 27] = 0x40;
    save(&desk, "bomb.docx", word);
    let huge = std::fs::File::create(desk.folder().join("shelf/book/huge.csv"));
    huge.unwrap().set_len(129 << 20).unwrap();
    save(&desk, "a.md", "Refunds");
    let listed = manes(&desk, "tools").exits(0).stderr;
    for why in [
        "half.docx\": it is damaged",
        "bomb.docx\": it has too much",
        "huge.csv\": it is larger",
    ] {
        assert!(listed.contains(why), "{why}: {listed}");
    }
    assert!(search(&desk, "refund").starts_with("[a.md]\nRefunds"));
}
