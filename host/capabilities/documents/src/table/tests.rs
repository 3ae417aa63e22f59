use super::Table;

/// Cuts lines of cells. A line with `#` stands for 60 rows with a number in its place, and `!` emphasizes a line.
fn texts(lines: &str) -> Vec<String> {
    let mut table = Table::default();
    for line in lines.lines() {
        for number in 10..if line.contains('#') { 70 } else { 11 } {
            let text = line
                .trim_start_matches('!')
                .replace('#', &number.to_string());
            let cells = Vec::from_iter(text.split(',').map(str::to_owned));
            let places = (0..cells.len()).map(|column| (table.rows.len(), column));
            table
                .emphasized
                .extend(places.filter(|_| line.starts_with('!')));
            table.rows.push(cells);
        }
    }
    table.pieces()
}

/// Expects the text with the row `Z69` to begin in a certain way.
#[track_caller]
fn begins(lines: &str, start: &str) {
    let texts = texts(lines);
    let text = texts.iter().find(|text| text.contains("Z69")).unwrap();
    let start = start.replace('?', "(The header of these rows is not known.)\n");
    assert!(text.starts_with(&start), "{text}");
}

#[test]
fn each_table_of_a_grid_keeps_its_own_header() {
    begins(
        "!Lead,Plan,Rest\nStart,-,-\n\n!Item,Rate,Sum\nZ#,1,2",
        "| Item | Rate | Sum |\n| Z",
    );
    begins(
        "!Lead,Plan,Rest\n\n!Item,Rate,Sum\nZ#,1,2",
        "| Item | Rate | Sum |\n| Z",
    );
    let first = "Part,Net,Gross\nA#,1#,2#\n";
    begins(
        &format!("{first}\nTool,Days,Fee\nZ#,1#,2#"),
        "| Tool | Days | Fee |\n| Z",
    );
    begins(
        &format!("{first}!Tool,Days,Fee\nZ#,1#,2#"),
        "| Tool | Days | Fee |\n| Z",
    );
    begins(
        &format!("{first}Part,Days,Fee\nZ#,1#,2#"),
        "| Part | Days | Fee |\n| Z",
    );
    begins(
        &format!("{first}\nFees\n,2024,2025\n\nZ#,1#,2#"),
        "Fees\n|  | 2024 | 2025 |\n| Z",
    );
    begins(
        "Euros,,,May 2026\n,In,Out,Tax\n\nA#,1,2,3\n\n\nEuros,,,May 2025\n,In,Out,Tax\n\nZ#,1,2,3",
        "| Euros |  |  | May 2025 |\n|  | In | Out | Tax |\n| Z",
    );
    begins(
        "Sales 2026\nShop,In,Out\nA#,1,2\nSales 2025\nZ#,1,2",
        "| Shop | In | Out |\n| Sales 2025 |\n| Z",
    );
}

#[test]
fn tables_side_by_side_are_separated_but_not_at_a_margin() {
    begins(
        "Tea,Price,,Zone,Fee\nAssam,4,,Norway,19\nZ69,5,,Spain,9",
        "| Tea | Price |\n",
    );
    begins(",,,May,June\nZ#,Z#,,1,2\n,,,3,4", "|  | May | June |\n");
    let grid = "Income,Sum,,Savings,Rate\nPay,5,,Bank,2\n,,,Fund,3\nCosts,Due,,Gold,4\n";
    begins(&format!("{grid}Z#,7#,,B#,1"), "| Costs | Due |\n| Z");
    begins(&format!("{grid}B#,7#,,Z#,1"), "| Savings | Rate |\n| Bank");
    begins(
        "Item,Plan,,Real,Rest\nA#,1,,,\nZ#,1,,2,3",
        "| Item | Plan | Real | Rest |\n| Z",
    );
}

#[test]
fn a_header_can_have_several_rows_and_figures() {
    begins(
        "Item,2025,,2026,\n,Units,Price,Units,Price\nZ#,1,2,3,4",
        "| Item | 2025 / Units | 2025 / Price | 2026 / Units | 2026 / Price |\n| Z",
    );
    begins(
        ",,North,,South\nItem,A,B,C,D\nZ#,1,2,3,4",
        "|  |  | North |  | South |\n| Item | A | B | C | D |\n| Z",
    );
    begins(
        ",EU,EU,EU\n,Box,Box,Mail\nBasic,yes,no,no\nZ#,no,yes,no",
        "|  | EU / Box | EU / Box | EU / Mail |\n| Z",
    );
    begins(
        "Town,1991-2001,2001-2011\nZ#,1.5,2.5",
        "| Town | 1991-2001 | 2001-2011 |\n| Z",
    );
    begins(
        "!Zone,1 kg,5 kg,10 kg\nZ#,4,9,12",
        "| Zone | 1 kg | 5 kg | 10 kg |\n| Z",
    );
    begins(
        "Item,Net,Gross\n,kg,kg\nZ#,4,9",
        "| Item | Net / kg | Gross / kg |\n| Z",
    );
}

#[test]
fn a_row_of_data_becomes_no_header() {
    begins(
        "!,Good,Bad\nInside,Skill,Debt\n!,Chance,Threat\nZ69,Growth,Theft",
        "?row 1: |  | Good | Bad |\nrow 3: |  | Chance | Threat |\nrow 4: | Z",
    );
    let header = "| Part | Net | Gross |\n| Z";
    for row in [
        "Nut,n/a,-",
        "Nut,sold out,sold out",
        "!Total,70,90",
        "Nut,2019,7",
        "Nut,2000,1950",
        "Nut,10-15,20-25",
        "Nut,sold out,ask us",
        "",
    ] {
        begins(
            &format!("Part,Net,Gross\nA#,1#,2#\n{row}\nZ#,1#,2#"),
            header,
        );
    }
    begins("Part,Net,Gross\nNut,n/a,-\nZ#,1#,2#", header);
}

#[test]
fn rows_without_a_certain_header_keep_their_numbers_and_surroundings() {
    begins("Z#,1#,2#", "?row 1: | Z10 | 110 | 210 |\nrow ");
    begins("Z#,Oslo,red", "?row 1: | Z10 | Oslo | red |\nrow ");
    begins("Part,Net,Gross\nA#,1,2\n\nZ#,Oslo,red", "?row 63: | Z10 |");
    begins(
        "Part,Net,Gross\nA#,1,2\nNut,Sold out,Ask us\nZ#,1,2",
        "?row 1: | Part | Net | Gross |\nrow 62: | Nut | Sold out | Ask us |\n",
    );
}

#[test]
fn a_label_is_claimed_only_for_its_own_group() {
    begins(
        "!Cost,Unit,Count\n!Staff,Monthly,Months\nAnn,1,2\n!Tools,,\nZ#,1,2",
        "?row 1: | Cost | Unit | Count |\nrow 2: | Staff",
    );
    begins(
        "!May,\n!Shop,In\nA#,1\n!June,\nZ#,1",
        "| Shop | In |\n| June |  |\n| Z",
    );
    begins(
        "!,2023,2023\n!Shop,In,Out\nA#,1,2\n!,2022,2022\nZ#,1,2",
        "| Shop | In | Out |\n|  | 2022 | 2022 |\n| Z",
    );
    begins(
        "Shop,In,Out\nA#,1,2\nOslo,,\nZ#,1,2",
        "| Shop | In | Out |\n(Further up, row 62 says: Oslo)\n| Z",
    );
    begins(
        "Shop,In,Out\n!East,,\nA#,1,2\nOslo,,\nZ#,1,2",
        "| Shop | In | Out |\n| East |\n| Z",
    );
    begins(
        "!Allowed\nA# of the north\n\n!Banned\nZ# of the south",
        "| Banned |\n| Z",
    );
    begins(
        "For:,Acme,By:,Joe\nShop,In,Out,Tax\nZ#,1,2,3",
        "For: Acme By: Joe\n| Shop | In | Out | Tax |\n| Z",
    );
}

#[test]
fn no_grid_loses_a_cell() {
    let mut seed = 7_u64;
    let mut random = |bound: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) % bound
    };
    for _ in 0..400 {
        let (width, length, mut lines, mut id) = (
            1 + random(14),
            random(4).pow(4) as usize,
            String::new(),
            10_000,
        );
        for _ in 0..random(40) {
            let (density, words) = (random(6), random(3));
            let cells = (0..width).map(|_| {
                id += 1;
                let word = id
                    .to_string()
                    .into_bytes()
                    .into_iter()
                    .map(|digit| char::from(digit + 49));
                match (random(4) < density, random(2) < words) {
                    (false, _) => String::new(),
                    (true, false) => id.to_string(),
                    (true, true) => String::from_iter(word) + &"z".repeat(length),
                }
            });
            lines += &(Vec::from_iter(cells).join(",") + if random(5) == 0 { "\n!" } else { "\n" });
        }
        let all = texts(&lines).join("\n\n");
        for cell in lines.split([',', '\n', '!']) {
            assert!(all.contains(cell), "{cell} of\n{lines}\nis not in\n{all}");
        }
    }
}
