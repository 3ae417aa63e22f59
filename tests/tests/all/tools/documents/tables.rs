//! What a file declares about its tables and cells reaches the passages.

use super::formats::{package, shows};

const UNKNOWN: &str = "(The header of these rows is not known.)";

fn text(style: u8, text: &str) -> String {
    format!(r#"<c s="{style}" t="str"><v>{text}</v></c>"#)
}

/// Style 1 is bold, and style 2 is struck through. `table` has the attributes of a table with the id `r3`.
fn workbook(rows: &str, after: &str, settings: &str, table: &str) -> Vec<u8> {
    let styles = r#"<fonts><font/><font><b/></font><font><strike/></font></fonts><cellXfs><xf/><xf fontId="1"/><xf fontId="2"/></cellXfs><dxfs><dxf><font><strike/></font></dxf></dxfs>"#;
    let parts = [
        (
            "workbook",
            "workbook",
            &*format!(r#"<sheets><sheet name="A" r:id="r1"/></sheets>{settings}"#),
        ),
        (
            "worksheet",
            "worksheet",
            &format!("<sheetData>{rows}</sheetData>{after}"),
        ),
        ("styles", "styleSheet", styles),
        ("table", &format!("table {table}"), ""),
    ];
    package("xl", "spreadsheetml", &parts)
}

#[test]
fn a_table_of_words_gets_a_header_only_if_the_file_marks_one() {
    let sheet = |style, after, table| {
        let row = format!("<row>{}{}</row>", text(0, "Miriam"), text(0, "Trondheim"));
        let first = format!(
            r#"<row r="2" hidden="1"/><row r="4">{}{}</row>"#,
            text(style, "Name"),
            text(style, "Town")
        );
        let last = format!(
            "<row>{}{}</row>",
            text(0, "Ola"),
            text(0, &"far ".repeat(175))
        );
        workbook(&(first + &row.repeat(9) + &last), after, "", table)
    };
    let word = |row: &str, run: &str| {
        let cells = |texts: [&str; 2], run| {
            texts
                .map(|text| format!("<tc><p><r>{run}<t>{text}</t></r></p></tc>"))
                .concat()
        };
        let rows = format!("<tr>{}</tr>", cells(["Miriam", "Trondheim"], "")).repeat(9);
        let last = cells(["Ola", &"far ".repeat(175)], "");
        let body = format!(
            "<body><tbl><tr>{row}{}</tr>{rows}<tr>{last}</tr></tbl></body>",
            cells(["Name", "Town"], run)
        );
        package(
            "word",
            "wordprocessingml",
            &[("document", "document", &body)],
        )
    };
    let page = |first: &str| {
        format!(
            "<table>{first}{}<tr><td>Ola<td>{}",
            "<tr><td>Miriam<td>Trondheim".repeat(9),
            "far ".repeat(175)
        )
        .into_bytes()
    };
    let headed: &[&str] = &["\n| Name | Town |\n| Ola |"];
    let numbered: &[&str] = &[UNKNOWN, "row 4: | Name | Town |\nrow 14: | Ola |"];
    let part = r#"<tableParts><tablePart r:id="r3"/></tableParts>"#;
    shows(&[
        ("plain.xlsx", sheet(0, "", ""), numbered),
        ("bold.xlsx", sheet(1, "", ""), headed),
        (
            "filter.xlsx",
            sheet(0, r#"<autoFilter ref="A4:B9"/>"#, ""),
            headed,
        ),
        ("declared.xlsx", sheet(0, part, r#"ref="A4:B14""#), headed),
        (
            "denied.xlsx",
            sheet(1, part, r#"ref="A4:B14" headerRowCount="0""#),
            numbered,
        ),
        ("bare.docx", word("", ""), &[UNKNOWN]),
        (
            "repeated.docx",
            word("<trPr><tblHeader/></trPr>", ""),
            headed,
        ),
        ("strong.docx", word("", "<rPr><b/></rPr>"), headed),
        ("simple.html", page("<tr><td>Name<td>Town"), &[UNKNOWN]),
        (
            "head.html",
            page("<caption>Staff</caption><thead><tr><td>Name<td>Town</thead>"),
            &["Staff\n| Name | Town |\n| Ola |"],
        ),
        (
            "two.csv",
            b"Part,Stock\nBolt,3\n\nOslo,north\nRome,south".to_vec(),
            &["row 4: | Oslo | north |"],
        ),
    ]);
}

#[test]
fn struck_cells_and_formulas_without_a_result_are_marked() {
    let struck = r#"<row><c s="2"><v>90</v></c><c t="inlineStr"><is><r><rPr><strike/></rPr><t>100</t></r><r><t>120</t></r></is></c>
        <c s="2" t="inlineStr"><is><r><t>7</t></r><r><rPr/><t>8</t></r></is></c></row>"#;
    let rule = r#"<conditionalFormatting><cfRule dxfId="0"/></conditionalFormatting>"#;
    let zero = |settings| {
        workbook(
            "<row><c><v>0</v></c><c><f>A1</f><v>0</v></c></row>",
            "",
            settings,
            "",
        )
    };
    shows(&[
        (
            "prices.xlsx",
            workbook(struck, rule, "", ""),
            &["| ~~90~~ | ~~100~~120 | ~~7~~8 |", "a conditional format"],
        ),
        (
            "exported.xlsx",
            zero(r#"<fileVersion/><calcPr fullCalcOnLoad="1"/>"#),
            &["| 0 | (not calculated) |", "exported.xlsx\": some formulas"],
        ),
        ("generated.xlsx", zero(""), &["| 0 | (not calculated) |"]),
        ("excel.xlsx", zero("<fileVersion/>"), &["| 0 | 0 |"]),
    ]);
}
