//! Reads a chart of OpenDocument, which keeps its values in a table of its own.

use super::unstyled;
use crate::document::office::chart::general;
use crate::document::office::figure::Figure;
use crate::document::office::sheet::ISO_DATE;
use crate::document::office::workbook::place;
use crate::document::office::xml::{attribute, below, child, children};
use crate::table::Table;
use roxmltree::Node;
use std::collections::BTreeMap;

const REPEATS_MAX: usize = 256;

pub(super) fn read(root: Node<'_, '_>) -> Option<Figure> {
    let chart = below(root, "plot-area")?.parent()?;
    let titles = chart
        .descendants()
        .filter(|node| matches!(node.tag_name().name(), "title" | "subtitle" | "footer"));
    let titles =
        titles.map(
            |title| match title.parent().and_then(|axis| attribute(axis, "dimension")) {
                Some(axis) => format!("\n{axis} axis: {}", unstyled(title)),
                None => format!(": {}", unstyled(title)),
            },
        );
    let text = format!("Chart{}", String::from_iter(titles));
    let lines = child(chart, "table")?
        .descendants()
        .filter(|node| node.has_tag_name("table-row"));
    let repeated = |cell| {
        let count = attribute(cell, "number-columns-repeated").and_then(|count| count.parse().ok());
        vec![cell; count.unwrap_or(1).min(REPEATS_MAX)]
    };
    let cells = Vec::from_iter(
        lines.map(|row| Vec::from_iter(children(row, "table-cell").flat_map(repeated))),
    );
    let has_dates = below(chart, "date-scale").is_some() && below(root, "date-style").is_some();
    let mut rows = Vec::from_iter(cells.iter().map(|row| {
        Vec::from_iter(
            row.iter()
                .enumerate()
                .map(|(column, cell)| shown(*cell, has_dates && column == 0)),
        )
    }));
    let header = rows.first_mut()?;
    for (column, name) in roles(chart, cells.get(1)?, header)? {
        *header.get_mut(column)? = name;
    }
    Some(Figure {
        tables: vec![Table {
            rows,
            header_rows: 1,
            ..Table::default()
        }],
        ..text.into()
    })
}

fn shown(cell: Node<'_, '_>, is_date: bool) -> String {
    match attribute(cell, "value").and_then(|value| value.parse::<f64>().ok()) {
        Some(number) if number.is_nan() => String::new(),
        Some(number) if is_date => {
            ssfmt::format_default(number, ISO_DATE).unwrap_or(general(number))
        }
        Some(number) => general(number),
        None => unstyled(child(cell, "p").unwrap_or(cell)),
    }
}

/// Names the columns of scatter and bubble charts, whose table does not tell x from y.
fn roles(
    chart: Node<'_, '_>,
    first_row: &[Node<'_, '_>],
    header: &[String],
) -> Option<BTreeMap<usize, String>> {
    let column = |address: &str| match address.replace('$', "").strip_prefix("local-table.") {
        Some(range) => {
            let mut ends = range.split(":.").map(|end| Some(place(end)?.1));
            ends.next()?
                .filter(|first| ends.all(|last| last == Some(*first)))
        }
        None => first_row.iter().position(|cell| {
            below(*cell, "desc").and_then(|origin| origin.text()) == Some(address)
        }),
    };
    let mut names = BTreeMap::new();
    for series in chart
        .descendants()
        .filter(|node| child(*node, "domain").is_some())
    {
        let own = column(attribute(series, "values-cell-range-address")?)?;
        let name = header.get(own)?;
        let domains = children(series, "domain")
            .map(|domain| column(attribute(domain, "cell-range-address")?));
        let columns = Vec::from_iter([Some(own)].into_iter().chain(domains));
        for (column, role) in columns.into_iter().rev().zip(["x", "y", "size"]) {
            names
                .entry(column?)
                .and_modify(|shared| *shared = role.to_owned())
                .or_insert(format!("{name} ({role})"));
        }
    }
    Some(names)
}
