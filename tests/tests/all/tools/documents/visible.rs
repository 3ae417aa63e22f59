//! What a reader sees in a file reaches the model, or a warning names it.

use super::formats::{package, shows};
use std::io::{Cursor, Write as _};

const CHART: &str = r#"<a:chart r:id="r1"/>"#;
const OBJECTS: &str = "embedded objects are left out";

fn word(body: &str, others: &[(&str, &str, &str)]) -> Vec<u8> {
    let body = format!("<body>{body}</body>");
    package(
        "word",
        "wordprocessingml",
        &[&[("document", "document", body.as_str())], others].concat(),
    )
}

fn deck(shapes: &str, others: &[(&str, &str, &str)]) -> Vec<u8> {
    let list = format!(
        r#"<sldIdLst><sldId id="256" r:id="r{}"/></sldIdLst>"#,
        others.len() + 1
    );
    let slide = format!("<cSld><spTree>{shapes}</spTree></cSld>");
    package(
        "ppt",
        "presentationml",
        &[
            &[("presentation", "presentation", list.as_str())],
            others,
            &[("slide", "sld", &slide)],
        ]
        .concat(),
    )
}

fn run(text: &str) -> String {
    format!("<r><t>{text}</t></r>")
}

fn drawn(text: &str) -> String {
    format!("<a:p><a:r><a:t>{text}</a:t></a:r></a:p>")
}

fn frame(x: u32, y: u32) -> String {
    format!(r#"<spPr><a:xfrm><a:off x="{x}0" y="{y}0"/><a:ext cx="20" cy="5"/></a:xfrm></spPr>"#)
}

fn boxes(all: &[(u32, u32, &str)]) -> String {
    String::from_iter(
        all.iter().map(|(x, y, text)| {
            format!("<sp>{}<txBody>{}</txBody></sp>", frame(*x, *y), drawn(text))
        }),
    )
}

#[test]
fn struck_text_is_marked_and_deleted_text_is_gone() {
    let body = r#"<p><pPr><pStyle w:val="Old"/><outlineLvl w:val="0"/></pPr><r><t>May</t></r><r><rPr><strike w:val="0"/></rPr><t>June</t></r></p>
        <p><r><rPr><dstrike/></rPr><t>100</t></r><r><t>120</t></r><moveFrom><r><t>canary</t></r></moveFrom></p>
        <p><pPr><rPr><del/></rPr></pPr><r><t>Pay in </t></r></p><p><moveTo><r><t>cash</t></r></moveTo></p>
        <tbl><tr><tc><p><r><t>Zone</t></r></p></tc><tc><tcPr><cellDel/></tcPr><p><r><t>canary</t></r></p></tc><tc><p><r><t>Fee</t></r></p></tc></tr>
        <tr><trPr><del/></trPr><tc><tcPr><vMerge w:val="restart"/></tcPr><p><r><t>canary</t></r></p></tc></tr>
        <tr><tc><tcPr><vMerge/></tcPr><p/></tc><tc><tcPr><cellDel/></tcPr><p/></tc><tc><p><r><t>3</t></r></p></tc></tr>
        <sdt><sdtContent><tr><tc><p><r><t>East</t></r></p></tc><tc><tcPr><cellDel/></tcPr><p/></tc><tc><p><r><t>4</t></r></p></tc></tr></sdtContent></sdt></tbl>"#;
    let others = [
        (
            "styles",
            "styles",
            r#"<style w:styleId="Old"><rPr><strike/></rPr></style>"#,
        ),
        (
            "footer",
            "ftr",
            "<p><r><rPr><strike/></rPr><t>Fax</t></r><moveFrom><r><t>canary</t></r></moveFrom></p>",
        ),
    ];
    let slide = r#"<sp><txBody><a:p><a:r><a:rPr strike="dblStrike"/><a:t>5</a:t></a:r><a:r><a:t>6</a:t></a:r></a:p></txBody></sp>"#;
    let page = r#"<style>/* old */ .offer > .was, tr.off { text-decoration: red line-through } #kept { text-decoration: none }
        i:first-child { text-decoration-line: line-through }</style>
        <p class=offer><b class=was>1<u>0</u></b>20 <b class=was id=kept>30</b><span hidden>canary</span><p><b class=was>40</b>
        <p style="TEXT-DECORATION:line-through">50<p><i>60</i><table><tr><th>A<th>B<tr class=off><td>1<td>2<tr><td>3<td>4</table>"#;
    shows(&[
        (
            "terms.docx",
            word(body, &others),
            &[
                "[terms.docx, ~~May~~June]",
                "~~100~~120\n\nPay in cash",
                "| Zone | Fee |\n|  | 3 |\n| East | 4 |",
                "~~Fax~~",
            ],
        ),
        ("deck.pptx", deck(slide, &[]), &["~~5~~6"]),
        (
            "shop.html",
            page.into(),
            &[
                "~~10~~20 30\n40 \n~~50~~\n60",
                "| ~~1~~ | ~~2~~ |",
                "| 3 | 4 |",
                "its styles may strike",
            ],
        ),
    ]);
}

#[test]
fn clauses_have_the_numbers_that_a_reader_sees() {
    let clause = |(list, depth, extra, content): (u8, u8, &str, String)| {
        format!(
            r#"<p><pPr><numPr><ilvl w:val="{depth}"/><numId w:val="{list}"/></numPr>{extra}</pPr>{content}</p>"#
        )
    };
    let body = [
        (1, 0, r#"<outlineLvl w:val="0"/>"#, run("Scope")),
        (
            1,
            0,
            "<rPr><del/></rPr>",
            "<del><r><delText>canary</delText></r></del>".to_owned(),
        ),
        (
            1,
            0,
            "<rPr><moveFrom/></rPr>",
            format!("<moveFrom>{}</moveFrom>", run("canary")),
        ),
        (1, 0, "", run("Second")),
        (
            1,
            0,
            "<rPr><vanish/></rPr>",
            "<r><rPr><vanish/></rPr><t>canary</t></r>".to_owned(),
        ),
        (2, 0, "", run("Continued")),
        (1, 1, "", run("Inner")),
        (3, 0, "", run("Again")),
    ]
    .map(clause)
    .concat()
        + r#"<p><pPr><pStyle w:val="Sub"/></pPr><r><t>Styled</t></r></p>"#;
    let lists = r#"<abstractNum w:abstractNumId="0"><lvl w:ilvl="0"><start w:val="1"/><lvlText w:val="%1."/></lvl>
        <lvl w:ilvl="1"><start w:val="1"/><numFmt w:val="decimalZero"/><lvlText w:val="%1.%2"/></lvl></abstractNum>
        <num w:numId="1"><abstractNumId w:val="0"/></num><num w:numId="2"><abstractNumId w:val="0"/></num>
        <num w:numId="3"><abstractNumId w:val="0"/><lvlOverride w:ilvl="0"><startOverride w:val="1"/></lvlOverride></num>"#;
    let styles = r#"<style w:styleId="Sub"><pPr><numPr><ilvl w:val="1"/><numId w:val="1"/></numPr></pPr></style>"#;
    let step =
        r#"<a:p><a:pPr><a:buAutoNum type="arabicPeriod"/></a:pPr><a:r><a:t>Go</a:t></a:r></a:p>"#;
    let page = "<ol start=4><li><p>D<ol type=a><li>X<li hidden>canary<li>Y</ol><li value=9>I<ul><li>Z</ul><li>J</ol>\
        <ol reversed style='list-style: upper-roman'><li>B<li>A</ol>";
    shows(&[
        (
            "terms.docx",
            word(
                &body,
                &[
                    ("numbering", "numbering", lists),
                    ("styles", "styles", styles),
                ],
            ),
            &[
                "[terms.docx, 1. Scope]",
                "2. Second\n\n4. Continued\n\n  4.01 Inner\n\n1. Again\n\n  1.01 Styled",
            ],
        ),
        (
            "steps.pptx",
            deck(
                &format!(
                    "<sp><txBody>{step}{step}{}{step}</txBody></sp>",
                    drawn("Or")
                ),
                &[],
            ),
            &["1. Go\n2. Go\n\nOr\n\n1. Go"],
        ),
        (
            "rules.html",
            page.into(),
            &["4. D\na. X\nb. Y\n9. I\nZ\n10. J\nII. B\nI. A"],
        ),
        (
            "counted.html",
            "<style>h2::before { content: counter(n) }</style><h2>Scope</h2>".into(),
            &["the numbers that its styles count"],
        ),
    ]);
}

#[test]
fn forms_show_what_is_filled_in() {
    let fields = [
        r#"<checkBox><default w:val="1"/><checked w:val="0"/></checkBox>"#,
        r#"<checkBox><default w:val="1"/></checkBox>"#,
        r#"<ddList><result w:val="1"/><listEntry w:val="canary"/><listEntry w:val="Yearly"/></ddList>"#,
    ].map(|data| format!(r#"<r><fldChar w:fldCharType="begin"><ffData>{data}</ffData></fldChar></r><r><fldChar w:fldCharType="end"/></r>"#));
    let controls = r#"<sdt><sdtPr><checkbox><checked w:val="1"/></checkbox></sdtPr><sdtContent><r><sym w:font="Own" w:char="F001"/></r></sdtContent></sdt>
        <sdt><sdtPr><showingPlcHdr/></sdtPr><sdtContent><r><t>0.</t></r><r><t>00</t></r></sdtContent></sdt>"#;
    let page = "<label><input type=radio>Yes</label><label><input type=radio checked>No</label><input value=750><input placeholder=0>\
        <input type=hidden value=canary><input type=password value=canary><select><option>S<option selected>M</select><select><option>L<option>XL</select>";
    shows(&[
        (
            "lease.docx",
            word(&format!("<p>{}{controls}</p>", fields.concat()), &[]),
            &["☐☒Yearly☒(placeholder: 0.00)"],
        ),
        (
            "order.html",
            page.into(),
            &["☐ Yes ☒ No 750 (placeholder: 0)", "☐ S\n☒ M\n☒ L\n☐ XL"],
        ),
    ]);
}

/// A workbook with one drawing, which can refer to `part`.
fn book(shape: &str, part: (&str, &str, &str)) -> Vec<u8> {
    let cells = r#"<sheetData><row r="1"><c r="A1"><v>8.1999999999999993</v></c></row><row r="2" hidden="1"><c r="A2" t="str"><v>canary</v></c></row>
        <row r="3"><c r="A3"><f>A1</f><v>0</v></c></row></sheetData>"#;
    let drawing =
        format!("<oneCellAnchor><from><col>3</col><row>1</row></from>{shape}</oneCellAnchor>");
    let sheets =
        r#"<sheets><sheet name="My data" r:id="r2"/></sheets><calcPr fullCalcOnLoad="1"/>"#;
    package(
        "xl",
        "spreadsheetml",
        &[
            ("workbook", "workbook", sheets),
            part,
            ("worksheet", "worksheet", cells),
            ("drawing", "wsDr", &drawing),
        ],
    )
}

fn shows_everywhere(reference: &str, part: (&str, &str, &str), texts: &[&str]) {
    let choice = |new| {
        format!(
            r#"<m:AlternateContent xmlns:m="http://schemas.openxmlformats.org/markup-compatibility/2006"><m:Choice Requires="new">{new}</m:Choice></m:AlternateContent>"#
        )
    };
    let frame = choice(format!("<graphicFrame>{reference}</graphicFrame>"));
    let inline = choice(format!("<drawing>{reference}</drawing>"));
    shows(&[
        (
            "report.docx",
            word(&format!("<p><r>{inline}</r></p>"), &[part]),
            texts,
        ),
        ("deck.pptx", deck(&frame, &[part]), texts),
        ("figures.xlsx", book(&frame, part), texts),
    ]);
}

#[test]
fn charts_of_each_kind_give_their_values() {
    let numbers =
        |tag, value| format!(r#"<{tag}><numLit><pt idx="0"><v>{value}</v></pt></numLit></{tag}>"#);
    let scatter = numbers("xVal", "11") + &numbers("yVal", "8.1999999999999993");
    let bubble = numbers("xVal", "12") + &numbers("yVal", "5") + &numbers("bubbleSize", "7");
    let chart = format!(
        r#"<chartData><data id="0"><strDim type="cat"><lvl><pt idx="0">Tax</pt></lvl></strDim>
        <numDim type="val"><lvl formatCode="0%"><pt idx="0">0.2</pt></lvl></numDim></data></chartData>
        <chart><title><tx><rich>{}</rich></tx></title><plotArea><ser><tx><v>Head</v></tx>{scatter}</ser><ser><tx><v>Cost</v></tx>{bubble}</ser>
        <pieChart><ser><cat><lvl><pt idx="0"><v>Q1</v></pt><pt idx="1"><v>Q2</v></pt></lvl><lvl><pt idx="0"><v>North</v></pt></lvl></cat>
        <val><numLit><pt idx="0"><v>1</v></pt><pt idx="1"><v>3</v></pt></numLit></val></ser><dLbls><showPercent val="1"/></dLbls></pieChart>
        <series><dataId val="0"/></series><extLst><ser><tx><v>canary</v></tx>{scatter}</ser></extLst></plotArea></chart>"#,
        drawn("Pumps")
    );
    shows_everywhere(
        CHART,
        ("chart", "chartSpace", &chart),
        &[
            "Chart: Pumps\n| x | Head |\n| 11 | 8.2 |",
            "| x | Cost | Cost (size) |\n| 12 | 5 | 7 |",
            "| North / Q2 | 3 | 75% |",
            "| Tax | 20% |",
        ],
    );
}

#[test]
fn a_chart_without_saved_values_reads_its_cells_or_is_named() {
    let chart = (
        "chart",
        "chartSpace",
        "<ser><val><numRef><f>'My data'!$A$1:$A$3</f></numRef></val></ser>",
    );
    shows(&[
        (
            "figures.xlsx",
            book(CHART, chart),
            &["| 1 | 8.2 |\n| 2 | (not calculated) |"],
        ),
        (
            "deck.pptx",
            deck(&format!("<graphicFrame>{CHART}</graphicFrame>"), &[chart]),
            &["deck.pptx\": some values of a chart"],
        ),
    ]);
}

#[test]
fn a_deleted_slide_leaves_no_chart_behind() {
    let old = format!("<cSld><spTree><graphicFrame>{CHART}</graphicFrame></spTree></cSld>");
    let chart = "<chart><title><tx><v>canary</v></tx></title></chart>";
    let others = [("chart", "chartSpace", chart), ("old", "sld", &old)];
    shows(&[(
        "deck.pptx",
        deck(&boxes(&[(0, 0, "New")]), &others),
        &["slide 1]\nNew"],
    )]);
}

#[test]
fn smart_art_keeps_its_order_and_levels() {
    let points = ["$9", "Plus", "Basic"]
        .map(|text| format!(r#"<pt modelId="{text}"><t>{}</t></pt>"#, drawn(text)));
    let data = format!(
        r#"<ptLst><pt modelId="0" type="doc"/>{}</ptLst><cxnLst><cxn srcId="0" destId="Plus" srcOrd="1"/>
        <cxn srcId="0" destId="Basic" srcOrd="0"/><cxn srcId="Basic" destId="$9" srcOrd="0"/></cxnLst>"#,
        points.concat()
    );
    shows_everywhere(
        r#"<a:relIds r:dm="r1"/>"#,
        ("data", "dataModel", &data),
        &["- Basic\n  - $9\n- Plus"],
    );
}

#[test]
fn text_boxes_are_read_and_embedded_objects_are_named() {
    let body = r#"<p><r><pict><txbxContent><p><r><t>Boxed</t></r></p></txbxContent><textpath string="Draft"/></pict><object><OLEObject/></object></r></p>"#;
    let named = |file| format!("{file}\": {OBJECTS}");
    shows(&[
        (
            "report.docx",
            word(body, &[]),
            &["Boxed\n\nDraft", &named("report.docx")],
        ),
        (
            "deck.pptx",
            deck("<graphicFrame><oleObj/></graphicFrame>", &[]),
            &[&named("deck.pptx")],
        ),
        (
            "figures.xlsx",
            book(&boxes(&[(0, 0, "Net")]), ("oleObject", "any", "")),
            &["My data]\nText box at D2: Net", &named("figures.xlsx")],
        ),
    ]);
}

#[test]
fn a_slide_is_read_by_the_places_of_its_shapes() {
    let columns = boxes(&[
        (4, 4, "$29"),
        (1, 7, "Net"),
        (4, 2, "Plus"),
        (1, 2, "Basic"),
        (1, 4, "$9"),
        (4, 0, "Plans"),
    ]);
    let rows = boxes(&[(8, 3, "$29"), (1, 3, "Plus"), (1, 2, "Basic"), (8, 2, "$9")]);
    let grouped = format!(
        r#"<grpSp><grpSpPr><a:xfrm><a:off x="10" y="30"/><a:ext cx="50" cy="5"/><a:chOff x="0" y="0"/><a:chExt cx="50" cy="5"/></a:xfrm></grpSpPr>{}</grpSp>
        {}<sp><nvSpPr><cNvPr hidden="1"/></nvSpPr><txBody>{}</txBody></sp>"#,
        boxes(&[(3, 0, "$29"), (0, 0, "$9")]),
        boxes(&[(4, 2, "Plus"), (1, 2, "Basic")]),
        drawn("canary")
    );
    let holder = |index, frame, text| {
        format!(
            r#"<sp><nvSpPr><nvPr><ph idx="{index}"/></nvPr></nvSpPr>{frame}<txBody>{}</txBody></sp>"#,
            drawn(text)
        )
    };
    let layout = format!(
        "<cSld><spTree>{}{}{}</spTree></cSld>",
        holder(1, frame(4, 3), "canary"),
        holder(2, frame(1, 3), "canary"),
        boxes(&[(1, 2, "Basic"), (4, 2, "Plus")])
    );
    let heirs = holder(1, String::new(), "$29") + &holder(2, String::new(), "$9");
    let pairs = "Basic\n\n$9\n\nPlus\n\n$29";
    shows(&[
        (
            "columns.pptx",
            deck(&columns, &[]),
            &[&format!("Plans\n\n{pairs}\n\nNet")],
        ),
        ("rows.pptx", deck(&rows, &[]), &[pairs]),
        ("grouped.pptx", deck(&grouped, &[]), &[pairs]),
        (
            "heirs.pptx",
            deck(&heirs, &[("slideLayout", "sldLayout", &layout)]),
            &[pairs],
        ),
    ]);
}

/// An OpenDocument file with the striking style `Old`, and a scatter chart in the folder `chart`.
#[test]
fn ticks_and_crosses_survive_as_bullets() {
    let slide = r#"<sp><txBody><a:lstStyle><a:lvl1pPr><a:buFont typeface="Wingdings"/><a:buChar char="ü"/></a:lvl1pPr></a:lstStyle>
        <a:p><a:r><a:t>Delivery</a:t></a:r></a:p><a:p><a:pPr><a:buChar char="û"/></a:pPr><a:r><a:t>Assembly</a:t></a:r></a:p>
        <a:p><a:pPr><a:buChar char="§"/></a:pPr><a:r><a:rPr><a:sym typeface="Symbol"/></a:rPr><a:t>5 &#xf06d;m</a:t></a:r></a:p></txBody></sp>"#;
    let lists = r#"<abstractNum w:abstractNumId="0"><lvl w:ilvl="0"><numFmt w:val="bullet"/><lvlText w:val="&#xf0fb;"/>
        <rPr><rFonts w:ascii="Wingdings"/></rPr></lvl></abstractNum><num w:numId="1"><abstractNumId w:val="0"/></num>"#;
    let body = r#"<p><pPr><numPr><numId w:val="1"/></numPr></pPr><r><t>Repairs</t></r></p>"#;
    shows(&[
        (
            "deck.pptx",
            deck(slide, &[]),
            &["- ✓ Delivery\n- ✗ Assembly\n- 5 μm"],
        ),
        (
            "terms.docx",
            word(body, &[("numbering", "numbering", lists)]),
            &["- ✗ Repairs"],
        ),
    ]);
}

#[test]
fn a_slide_with_a_crossed_number_or_only_a_picture_is_named() {
    let line = r#"<cxnSp><spPr><a:xfrm><a:off x="10" y="12"/><a:ext cx="18" cy="0"/></a:xfrm><a:prstGeom prst="line"/></spPr></cxnSp>"#;
    let picture = "<pic><blipFill><a:blip/></blipFill></pic>";
    let price = deck(&(boxes(&[(1, 1, "$49")]) + line), &[]);
    shows(&[
        (
            "sale.pptx",
            price,
            &["sale.pptx\": on slide 1, a drawn line"],
        ),
        (
            "scan.pptx",
            deck(picture, &[]),
            &["scan.pptx\": on slide 1, the content is a picture"],
        ),
    ]);
}

fn open_document(kind: &str, body: &str) -> Vec<u8> {
    let spaces = [
        ("", "text"),
        (":o", "office"),
        (":s", "style"),
        (":d", "drawing"),
        (":t", "table"),
    ]
    .map(|(prefix, name)| {
        format!(r#" xmlns{prefix}="urn:oasis:names:tc:opendocument:xmlns:{name}:1.0""#)
    })
    .concat();
    let styles = ["paragraph", "table-cell"].map(|family| format!(r#"<s:style s:name="Old" s:family="{family}"><s:text-properties s:text-line-through-style="solid"/></s:style>"#)).concat();
    let chart = r#"<plot-area><series values-cell-range-address="local-table.$A$2"><domain cell-range-address="local-table.$B$2"/></series></plot-area>
        <table><table-row><table-cell><p>Head</p></table-cell><table-cell/></table-row><table-row><table-cell value="557"/><table-cell value="11"/></table-row></table>"#;
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, kind, body) in [
        ("content.xml", kind, body),
        ("chart/content.xml", "chart", chart),
    ] {
        archive
            .start_file(name, zip::write::SimpleFileOptions::default())
            .unwrap();
        write!(archive, "<o:document-content{spaces}><o:automatic-styles>{styles}</o:automatic-styles><o:body><o:{kind}>{body}</o:{kind}></o:body></o:document-content>").unwrap();
    }
    archive.finish().unwrap().into_inner()
}

#[test]
fn open_documents_show_the_same_things() {
    let text = r#"<o:forms><form><checkbox id="c" label="Pets" current-state="checked"/></form></o:forms><h style-name="Old">May</h>
        <d:rect><p>100</p><p>120</p></d:rect><p><d:control control="c"/><o:annotation><p>canary</p></o:annotation></p>
        <section display="none"><p>canary</p></section><p><d:frame><d:object href="./chart"/></d:frame><d:frame><d:object-ole/></d:frame></p>"#;
    let sheet = r#"<t:table t:name="Fees"><t:shapes><d:rect><p>Net</p></d:rect></t:shapes><t:table-column default-cell-style-name="Old"/>
        <t:table-row><t:table-cell><p>100</p></t:table-cell><t:table-cell><p>120</p></t:table-cell></t:table-row></t:table>"#;
    let shapes = [(3, "$9"), (1, "Basic")].map(|(y, text)| {
        format!(r#"<d:rect x="1cm" y="{y}cm" width="2cm" height="1cm"><p>{text}</p></d:rect>"#)
    });
    shows(&[
        (
            "lease.odt",
            open_document("text", text),
            &[
                "[lease.odt, ~~May~~]",
                "100\n\n120",
                "☒ Pets",
                "| Head (y) | Head (x) |\n| 557 | 11 |",
                OBJECTS,
            ],
        ),
        (
            "prices.ods",
            open_document("spreadsheet", sheet),
            &["| ~~100~~ | 120 |", "Fees]\nNet"],
        ),
        (
            "plans.odp",
            open_document(
                "presentation",
                &format!("<d:page>{}</d:page>", shapes.concat()),
            ),
            &["slide 1]\nBasic\n\n$9"],
        ),
    ]);
}

#[test]
fn an_older_format_names_what_it_cannot_give() {
    let text = r"{\rtf1 Fee {\deleted 100}120{\field{\*\fldinst FORMCHECKBOX}}{\object}\par}";
    shows(&[(
        "lease.rtf",
        text,
        &[
            "Fee ~~100~~120",
            "tracked deletions",
            "some form fields",
            OBJECTS,
        ],
    )]);
}
