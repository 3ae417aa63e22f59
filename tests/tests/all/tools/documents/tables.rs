//! What a file declares about its tables and cells reaches the passages.

use super::formats::{package, shows};

const UNKNOWN: &str = "(The header of these rows is not known.)";

fn text(style: u8, text: &str) -> String {
    format!(r#"<c s="{style}" t="str"><v>{text}</v></c>"#)
}

/// The styles from 1 on are bold, struck, Wingdings, Symbol, crossed, and two formats for money.
/// `table` has the attributes of a table with the id `r3`.
fn workbook(rows: &str, after: &str, settings: &str, table: &str) -> Vec<u8> {
    let styles = r#"<fonts><font/><font><b/></font><font><strike/></font><font><name val="Wingdings"/></font><font><name val="Symbol"/></font></fonts>
        <borders><border/><border diagonalUp="1"><diagonal style="thin"/></border></borders>
        <cellXfs><xf/><xf fontId="1"/><xf fontId="2"/><xf fontId="3"/><xf fontId="4"/><xf borderId="1"/><xf numFmtId="7"/><xf numFmtId="41"/></cellXfs>
        <dxfs><dxf><font><strike/></font></dxf><dxf><numFmt numFmtId="165" formatCode="€0"/></dxf></dxfs>"#;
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

#[test]
fn the_style_of_a_cell_is_spelled_out_or_named() {
    let sheet = |cells: &str, after| workbook(&format!("<row>{cells}</row>"), after, "", "");
    let signs = r#"<c s="3" t="str"><v>ü</v></c><c s="3" t="inlineStr"><is><t>û</t></is></c>
        <c t="inlineStr"><is><r><t>50 </t></r><r><rPr><rFont val="Symbol"/></rPr><t>m</t></r><r><t>g</t></r></is></c>
        <c s="4" t="inlineStr"><is><r><t>m</t></r><r><rPr/><t>m</t></r></is></c>"#;
    let crossed = r#"<c s="5"><v>44</v></c><c s="5" t="inlineStr"><is><t>Day</t></is></c>"#;
    let money = r#"<c s="6"><v>-12</v></c><c s="7"><v>1200</v></c>"#;
    let rule = r#"<conditionalFormatting><cfRule dxfId="1"/></conditionalFormatting>"#;
    shows(&[
        ("signs.xlsx", sheet(signs, ""), &["| ✓ | ✗ | 50 μg | μm |"]),
        (
            "crossed.xlsx",
            sheet(crossed, ""),
            &["| ~~44~~ | Day |", "on sheet A, a diagonal border"],
        ),
        (
            "money.xlsx",
            sheet(money, ""),
            &[
                "| -12.00 | 1,200 |",
                "money.xlsx\": on sheet A, some amounts lack their currency",
            ],
        ),
        (
            "rule.xlsx",
            sheet("<c><v>50</v></c>", rule),
            &["rule.xlsx\": on sheet A, a conditional format may show"],
        ),
    ]);
}

#[test]
fn numbers_on_the_lines_of_a_cell_stay_apart() {
    let body = "<body><tbl><tr><tc><p><r><t>Box of</t><br/><t>6</t></r></p></tc>
        <tc><p><r><t>1</t></r></p><p/><p><r><t>200</t><br/><t>3 000</t></r></p></tc></tr>
        <tr><tc><p><r><t>Bag</t></r></p></tc><tc><p><r><t>7</t></r></p></tc></tr></tbl></body>";
    let row = r#"<row><c><v>7</v></c><c t="inlineStr"><is><t>1&#10;200</t></is></c></row>"#;
    shows(&[
        (
            "quote.docx",
            package(
                "word",
                "wordprocessingml",
                &[("document", "document", body)],
            ),
            &["| Box of 6 | 1; 200; 3 000 |"],
        ),
        ("order.xlsx", workbook(row, "", "", ""), &["| 7 | 1; 200 |"]),
    ]);
}
