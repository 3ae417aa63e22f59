//! The tables, strikes and forms of a PDF keep the meaning that they have on the page.

use super::formats::{HELVETICA, at, shows};
use super::{pdf, pdf_with};

/// Rows from `top` downwards, with a column every 90 points. A star makes a row bold.
fn table(left: usize, top: usize, rows: &str) -> String {
    let mut content = String::new();
    for (row, cells) in rows.lines().enumerate() {
        content += if cells.starts_with('*') {
            "2 Tr "
        } else {
            "0 Tr "
        };
        for (column, cell) in cells.trim_start_matches('*').split('|').enumerate() {
            content += &at(left + 90 * column, top - 15 * row, cell);
        }
    }
    content
}

fn rule(from: (usize, usize), to: (usize, usize)) -> String {
    format!("{} {} m {} {} l S\n", from.0, from.1, to.0, to.1)
}

/// A table that goes on at the top of a second page.
fn continued(first: &str, second: &str) -> String {
    let footer = |page| at(50, 20, "Acme") + &at(230, 20, &format!("Page {page}"));
    pdf(&[
        &(table(50, 90, first) + &footer(1)),
        &(table(50, 750, second) + &footer(2)),
    ])
}

#[test]
fn a_header_of_several_lines_names_each_column() {
    let values = "Tea|1.5|2.5|3.5|4.5\nRice||6.5||8.5";
    let underlined = at(170, 716, "Home")
        + &rule((135, 712), (290, 712))
        + &at(350, 716, "Abroad")
        + &rule((315, 712), (470, 712));
    let frame = [
        rule((45, 711), (315, 711)),
        rule((135, 696), (315, 696)),
        rule((45, 681), (315, 681)),
        rule((45, 651), (315, 651)),
        rule((135, 711), (135, 651)),
        rule((225, 696), (225, 651)),
    ]
    .concat();
    shows(&[
        (
            "series.pdf",
            pdf(&[&table(
                50,
                700,
                &format!("|2022||2023\nItem|Plan|Actual|Plan|Actual\n{values}"),
            )]),
            &[
                "| Item | 2022 / Plan | 2022 / Actual | 2023 / Plan | 2023 / Actual |",
                "| Rice |  | 6.5 |  | 8.5 |",
            ],
        ),
        (
            "underlined.pdf",
            pdf(&[&(underlined + &table(50, 700, &format!("Item|Road|Rail|Sea|Air\n{values}")))]),
            &["| Item | Home / Road | Home / Rail | Abroad / Sea | Abroad / Air |"],
        ),
        (
            "wrapped.pdf",
            pdf(&[&table(
                50,
                700,
                "|Net||Gross\nItem|price|Tax|price\nTea|1.5||1.5\nRice|2.5||2.5",
            )]),
            &["| Item | Net price | Tax | Gross price |\n| Tea | 1.5 |  | 1.5 |"],
        ),
        (
            "framed.pdf",
            pdf(&[&(frame + &table(50, 700, "Zone|Price\n|Air|Sea\nEast|7.5|4.5\nWest|8.5"))]),
            &["| Zone | Price / Air | Price / Sea |\n| East | 7.5 | 4.5 |\n| West | 8.5 |  |"],
        ),
    ]);
}

#[test]
fn each_table_on_a_page_has_its_own_header() {
    let (income, costs) = (
        "Income|2022\nWage|900\nTips|50",
        "Cost|2023\nRent|400\nFood|200",
    );
    let both: &[&str] = &[
        "| Income | 2022 |\n| Wage | 900 |\n| Tips | 50 |",
        "]\n| Cost | 2023 |\n| Rent | 400 |",
    ];
    shows(&[
        (
            "stacked.pdf",
            pdf(&[&table(50, 700, &format!("{income}\n\n{costs}"))]),
            both,
        ),
        (
            "beside.pdf",
            pdf(&[&(table(50, 700, income) + &table(300, 700, costs))]),
            both,
        ),
        (
            "interleaved.pdf",
            pdf(&[&table(
                50,
                700,
                "Income|2022\nWage|900||Cost|2023\nTips|50||Rent|400\n|||Food|200",
            )]),
            both,
        ),
        (
            "steps.pdf",
            pdf(&[&table(
                50,
                700,
                "*Zone|1 kg|5 kg\nEast|1.5|2.5\nWest|3.5|4.5\n\n*Zone|20 kg|30 kg\nEast|5.5|6.5",
            )]),
            &["]\n| Zone | 20 kg | 30 kg |\n| East | 5.5 | 6.5 |"],
        ),
        (
            "bare.pdf",
            pdf(&[&(table(50, 700, income) + &table(50, 600, "Rent|400\nFood|200"))]),
            &["]\n| Rent | 400 |"],
        ),
    ]);
}

#[test]
fn only_the_same_table_keeps_its_header_on_the_next_page() {
    let first = "Town|1991-2001|2001-2011\nAden|1.5|2.5\nBern|3.5|4.5";
    shows(&[
        (
            "periods.pdf",
            continued(first, "Cork|5.5|6.5"),
            &["2]\n| Town | 1991-2001 | 2001-2011 |\n| Cork | 5.5 | 6.5 |"],
        ),
        (
            "headed.pdf",
            continued(first, "Town|2021|2022\nCork|5.5|6.5\nDoha|7.5|8.5"),
            &["2]\n| Town | 2021 | 2022 |\n| Cork"],
        ),
        (
            "titled.pdf",
            continued(first, "Rainfall\nCork|5.5|6.5\nDoha|7.5|8.5"),
            &["2]\nRainfall\n| Cork"],
        ),
        (
            "unlike.pdf",
            continued(first, "Cork|wet|6%\nDoha|dry|8%"),
            &["2]\n| Cork"],
        ),
    ]);
}

#[test]
fn words_are_a_header_only_if_the_file_marks_them() {
    let (names, rows) = (
        table(50, 90, "Name|Team"),
        table(50, 75, "Ann|Sales\nBob|Legal"),
    );
    let file = |top: String| {
        pdf_with(
            &[&(top + &rows), &table(50, 750, "Cy|Audit\nDi|Press")],
            HELVETICA,
            "/StructParents 0",
            "",
        )
    };
    let tree = "/Catalog/StructTreeRoot<</ParentTree<</Nums[0[<</S/TH/P<</S/TR/K[<</S/TH>><</S/TH>>]>>>>]]>>>>";
    let kept: &[&str] = &["2]\n| Name | Team |\n| Cy | Audit |"];
    shows(&[
        ("bold.pdf", file(table(50, 90, "*Name|Team")), kept),
        (
            "filled.pdf",
            file(format!("0.8 g 45 86 180 15 re f 0 g {names}")),
            kept,
        ),
        ("ruled.pdf", file(rule((45, 86), (225, 86)) + &names), kept),
        (
            "tagged.pdf",
            file(format!("/TH <</MCID 0>> BDC {names} EMC ")).replace("/Catalog", tree),
            kept,
        ),
        ("plain.pdf", file(names), &["2]\n| Cy | Audit |"]),
        (
            "long.pdf",
            pdf(&[&table(
                50,
                750,
                &String::from_iter((10..55).map(|n| format!("District {n}|{n}.25|{n}.50\n"))),
            )]),
            &["row 45: | District 54 | 54.25 | 54.50 |"],
        ),
    ]);
}

#[test]
fn struck_text_is_marked_and_other_lines_are_not() {
    let file = |drawn: &str, keys| {
        pdf_with(
            &[&(at(50, 700, "100120 euros") + drawn)],
            HELVETICA,
            keys,
            "",
        )
    };
    let (struck, plain): (&[&str], &[&str]) = (&["\n~~100~~120 euros"], &["\n100120 euros"]);
    shows(&[
        ("line.pdf", file(&rule((50, 703), (68, 703)), ""), struck),
        ("bar.pdf", file("50 703 18 0.6 re f", ""), struck),
        ("slanted.pdf", file(&rule((50, 700), (68, 708)), ""), struck),
        (
            "annotated.pdf",
            file(
                "",
                "/Annots[<</Subtype/StrikeOut/QuadPoints[50 710 68 710 50 697 68 697]>>]",
            ),
            struck,
        ),
        (
            "underlined.pdf",
            file(&rule((50, 699), (68, 699)), ""),
            plain,
        ),
        ("gridded.pdf", file(&rule((20, 703), (500, 703)), ""), plain),
    ]);
}

#[test]
fn boxes_choices_and_notes_arrive_or_are_named() {
    let annotations = "/Annots[<</Subtype/Widget/FT/Btn/T(Insured)/AS/Yes>><</Subtype/Widget/FT/Btn/T(Gift)/AS/Off>>
        <</Subtype/Widget/Parent<</FT/Btn/T(Speed)/V/1>>/AS/1/Rect[35 698 47 710]>>
        <</Subtype/Widget/FT/Ch/T(Days)/V[(a)(b)]/Opt[[(a)(Monday)][(b)(Friday)]]>>
        <</Subtype/Widget/FT/Tx/T(PIN)/Ff 8192/V(canary)>><</Subtype/FreeText/Contents(Ring twice)>><</Subtype/Stamp>>]";
    shows(&[(
        "order.pdf",
        pdf_with(&[&at(50, 700, "Express")], HELVETICA, annotations, ""),
        &[
            "Insured: ☒\nGift: ☐\nSpeed: ☒ 1 (before \"Express\")\nDays: Monday, Friday\nRing twice",
            "a stamp or a note on page 1 is left out",
        ],
    )]);
}

#[test]
fn the_columns_of_an_article_are_no_table() {
    let column = |side| {
        String::from_iter((0..12).map(|n| format!("Line {n} of the text on the {side} side\n")))
    };
    let (left, right) = (column("left"), column("right"));
    let page =
        table(50, 715, "Journal|||Spring") + &table(50, 700, &left) + &table(320, 700, &right);
    shows(&[("article.pdf", pdf(&[&page]), &[left.trim_end()])]);
}

fn heading(x: usize, y: usize, text: &str) -> String {
    at(x, y, text).replace("11 Tf", "16 Tf")
}

#[test]
fn the_cropped_lines_of_a_drawing_join_no_tables() {
    let framed = |top, rows| {
        let cells =
            (0..6).map(|n| format!("{} {} 90 15 re S ", 45 + n % 2 * 90, top - 4 - n / 2 * 15));
        String::from_iter(cells) + &table(50, top, rows)
    };
    let page = table(50, 760, "Front|Side")
        + &framed(700, "Motor|Weight\nSmall|150\nLarge|220")
        + &framed(500, "Model|Length\nShort|28\nLong|34")
        + "q 300 550 99 99 re W n 200 400 300 390 re S Q";
    shows(&[(
        "cropped.pdf",
        pdf(&[&page]),
        &[
            "Front | Side\n| Motor | Weight |\n| Small | 150 |",
            "]\n| Model | Length |\n| Short | 28 |",
        ],
    )]);
}

#[test]
fn a_table_stands_under_its_own_heading_in_any_order_of_drawing() {
    let main = table(
        50,
        700,
        "Module|Power|Current\nSmall|180|7.9\nLarge|200|8.1",
    );
    let sidebar = heading(380, 738, "Dusk")
        + &table(380, 718, "Light|Loss\n800|20\n600|40\n400|60")
        + &String::from_iter([714, 699, 684, 669].map(|y| rule((375, y), (540, y))));
    let early = heading(50, 770, "Limits")
        + &heading(50, 600, "Prices")
        + &at(50, 750, "Never exceed them.")
        + &main
        + &at(50, 580, "Ask us.");
    shows(&[
        (
            "sidebar.pdf",
            pdf(&[&(sidebar + &main + &heading(50, 720, "Noon"))]),
            &[
                "Dusk]\nDusk\n| Light | Loss |\n| 800 | 20 |",
                "Noon]\nNoon\n| Module | Power | Current |\n| Small | 180 | 7.9 |\n",
            ],
        ),
        (
            "early.pdf",
            pdf(&[&early]),
            &[
                "1, Limits]\nLimits\nNever exceed them.\n| Module |",
                "1, Prices]\nPrices\nAsk us.",
            ],
        ),
    ]);
}

#[test]
fn the_label_of_the_first_section_names_no_column() {
    let rows = "Town|2021|2022|2023\n||Thousands\nAden|15|25|35\nBern|45|55|65\n||Percent\nAden|1.5|2.5|3.5";
    shows(&[(
        "sections.pdf",
        pdf(&[&table(50, 700, rows)]),
        &[
            "| Town | 2021 | 2022 | 2023 |\n| Thousands |",
            "\n| Percent |",
        ],
    )]);
}

#[test]
fn a_sign_is_read_or_named_as_unknown() {
    let map = "begincmap 1 begincodespacerange <00> <ff> endcodespacerange 2 beginbfchar <2d> <f02d> <6d> <f06d> endbfchar endcmap";
    let file = |font, text| {
        let font = format!("/Subtype/Type1/BaseFont/{font}/ToUnicode 4 0 R");
        pdf_with(&[&at(50, 700, text)], &font, "", map)
    };
    shows(&[
        ("symbol.pdf", file("Symbol", "-40 m"), &["-40 μ"]),
        (
            "minus.pdf",
            file("Helvetica", "-40"),
            &["\"minus.pdf\": a sign beside a number"],
        ),
        (
            "unit.pdf",
            file("Helvetica", "Current in mA"),
            &["\"unit.pdf\": a sign beside a number"],
        ),
    ]);
}

#[test]
fn details_notes_and_long_lines_keep_the_order_of_the_page() {
    let item =
        |n| format!("Mailbox|1|{n}.50\nBasic fee per unit\nAccount: a{n}x\n1 May to 31 May\n");
    let items = String::from_iter((1..12).map(item));
    let note = at(
        50,
        730,
        "[In thousands. For the year that ends in May. Based on the reports of all",
    ) + &at(
        50,
        718,
        "museums with a ticket office. A person who comes twice is counted twice.]",
    );
    let towns = String::from_iter((10..50).map(|n| format!("Town {n}a|{n}00.5|{n}1.2\n")));
    let boxes = String::from_iter(
        [712, 697, 667, 652]
            .map(|y| rule((45, y), (320, y)))
            .into_iter()
            .chain([45, 140, 270, 320].map(|x| rule((x, 712), (x, 652)))),
    );
    let form = table(50, 700, "Kind|Amount")
        + &at(280, 700, "Line")
        + &table(50, 655, "Total|9")
        + &at(280, 655, "4");
    let form = form
        + &at(50, 685, "Paid")
        + &at(145, 685, "after the due date")
        + &at(258, 685, "including")
        + &at(145, 672, "extensions");
    shows(&[
        (
            "Mailbox.pdf",
            pdf(&[&table(50, 750, &format!("*Item|Count|Price\n{items}"))]),
            &[1, 6, 7, 8, 9, 10].map(|n| {
                &*format!("| {n}.50 |\n| Basic fee per unit |\n| Account: a{n}x |").leak()
            }),
        ),
        (
            "Town.pdf",
            pdf(&[&(heading(50, 750, "Visitors")
                + "0 Tr "
                + &note
                + &table(50, 700, &format!("*Town|All|Children\n{towns}")))]),
            &["counted twice.]\n| Town | All | Children |\n| Town 30a"],
        ),
        (
            "Paid.pdf",
            pdf(&[&(form + &boxes)]),
            &["due date including extensions"],
        ),
    ]);
}
