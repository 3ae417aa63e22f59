//! Turns a chart into its titles and tables of its values.

mod cells;

use super::drawing;
use super::figure::Figure;
use super::package::unpack;
use super::part::Part;
use super::sheet::{ISO_DATE, portable};
use super::xml::{at, below, child, children, is_on, is_true, value};
use crate::outline::Outline;
use crate::table::Table;
pub(super) use cells::Cells;
use roxmltree::Node;
use ssfmt::{DateSystem, FormatOptions};
use std::collections::{BTreeMap, BTreeSet};

const NO_VALUES: &str =
    "some values of a chart are not saved in the file; open it and save it again";

#[derive(Clone)]
struct Point {
    value: String,
    /// Only a number has a format.
    format: Option<String>,
}

/// Points by their positions. Categories can have several levels, of which the innermost comes first.
type Level = BTreeMap<usize, Point>;
type Column = BTreeMap<usize, String>;

/// The series that share their categories.
struct Plot {
    axis: String,
    categories: Column,
    columns: Vec<(String, Column)>,
}

struct Reader<'a, 'b> {
    cells: Option<&'a mut Cells<'b>>,
    options: FormatOptions,
    is_incomplete: bool,
}

/// `cells` is the workbook in which the chart stands. Other charts bring their own.
pub(super) fn read(
    part: Part<'_>,
    cells: Option<&mut Cells<'_>>,
    outline: &mut Outline,
) -> Option<Figure> {
    let xml = part.xml()?;
    let (mut figure, mut is_incomplete) = Reader::figure(xml.root_element(), cells);
    if is_incomplete
        && let Some(book) = part
            .related("package")
            .and_then(|book| unpack(book.bytes.to_vec()).ok())
    {
        (figure, is_incomplete) = Reader::figure(xml.root_element(), Cells::new(&book).as_mut());
    }
    if is_incomplete {
        outline.lose(NO_VALUES);
    }
    if let Some(shapes) = part.related("chartUserShapes").and_then(Part::xml) {
        figure.text.extend(["\n", &drawing::text(shapes.root())]);
    }
    Some(figure)
}

/// A number with the 15 digits that office programs show.
pub(super) fn general(number: f64) -> String {
    format!("{number:.14e}")
        .parse()
        .unwrap_or(number)
        .to_string()
}

impl<'a, 'b> Reader<'a, 'b> {
    fn figure(root: Node<'_, '_>, cells: Option<&'a mut Cells<'b>>) -> (Figure, bool) {
        let mut options = FormatOptions::default();
        if child(root, "date1904").is_some_and(is_on)
            || cells.as_ref().is_some_and(|cells| cells.has("date1904"))
        {
            options.date_system = DateSystem::Date1904;
        }
        let mut reader = Self {
            cells,
            options,
            is_incomplete: false,
        };
        let title = reader.name(at(root, &["chart", "title"]));
        let mut text = if title.is_empty() {
            "Chart".to_owned()
        } else {
            format!("Chart: {title}")
        };
        let mut plots: Vec<Plot> = Vec::new();
        // An extension holds the series that a filter hides.
        let shown = root.descendants().filter(|node| {
            matches!(node.tag_name().name(), "ser" | "series")
                && !is_true(*node, "hidden")
                && !node.ancestors().any(|outer| outer.has_tag_name("extLst"))
        });
        for (number, series) in (1..).zip(shown) {
            let plot = reader.series(series, number);
            match plots.last_mut() {
                Some(last) if last.has_room_for(&plot, child(series, "yVal").is_some()) => {
                    last.columns.extend(plot.columns)
                }
                _ => plots.push(plot),
            }
        }
        // The title of such an axis would otherwise suggest that the values are scaled too.
        if let Some(unit) = below(root, "dispUnits")
            .and_then(|units| value(units, "builtInUnit").or(value(units, "custUnit")))
        {
            text += &format!("\nThe axis counts in {unit}, but these values are given in full.");
        }
        let tables = plots.into_iter().filter_map(Plot::table).collect();
        (
            Figure {
                tables,
                ..text.into()
            },
            reader.is_incomplete,
        )
    }

    fn series(&mut self, series: Node<'_, '_>, number: usize) -> Plot {
        let [across, up] = axes(series);
        let [axis, unit] =
            [across, up].map(|axis| self.name(axis.and_then(|axis| child(axis, "title"))));
        let name = Some(self.name(Some(series)))
            .filter(|name| !name.is_empty())
            .unwrap_or(format!("Series {number}"));
        let labels = child(series, "dLbls")
            .or(child(series, "dataLabels"))
            .or_else(|| child(series.parent()?, "dLbls"));
        let data = value(series, "dataId").and_then(|id| {
            children(
                child(series.document().root_element(), "chartData")?,
                "data",
            )
            .find(|data| data.attribute("id") == Some(id))
        });
        let mut plot = Plot {
            axis,
            categories: Column::new(),
            columns: Vec::new(),
        };
        for node in data.unwrap_or(series).children() {
            match node.attribute("type").unwrap_or(node.tag_name().name()) {
                role @ ("cat" | "xVal" | "x") => {
                    let dates = across.filter(|axis| axis.has_tag_name("dateAx"));
                    plot.categories = self.column(node, dates.and_then(own_format));
                    if role != "cat" && plot.axis.is_empty() {
                        plot.axis = "x".to_owned();
                    }
                }
                "val" | "yVal" | "y" | "size" | "colorVal" | "colorStr" => {
                    let header = if unit.is_empty() || unit == name {
                        name.clone()
                    } else {
                        format!("{name} ({unit})")
                    };
                    let is_round = series.parent().is_some_and(|kind| {
                        matches!(
                            kind.tag_name().name(),
                            "pieChart" | "pie3DChart" | "ofPieChart" | "doughnutChart"
                        )
                    });
                    let has_shares = is_round
                        && labels
                            .and_then(|labels| child(labels, "showPercent"))
                            .is_some_and(is_on);
                    let format = labels.and_then(own_format);
                    plot.columns
                        .push((header, self.column(node, format.filter(|_| !has_shares))));
                    if has_shares {
                        plot.columns
                            .push((format!("{name} (share)"), self.shares(node, format)));
                    }
                }
                "bubbleSize" => plot
                    .columns
                    .push((format!("{name} (size)"), self.column(node, None))),
                _ => {}
            }
        }
        let mut notes = below(series, "datalabelsRange")
            .map(|range| self.column(range, None))
            .unwrap_or_default();
        notes.extend(labels.iter().flat_map(Node::children).filter_map(|label| {
            // A field holds only a placeholder, such as `[VALUE]`.
            let rich = at(label, &["tx", "rich"])?;
            let fields = rich
                .descendants()
                .filter(|node| node.has_tag_name("fld"))
                .filter_map(|field| child(field, "t")?.text());
            let text = fields.fold(drawing::text(rich), |text, field| {
                text.replacen(field, "", 1)
            });
            text.contains(char::is_alphanumeric)
                .then_some((value(label, "idx")?.parse().ok()?, text))
        }));
        if !notes.is_empty() {
            plot.columns.push((format!("{name} (label)"), notes));
        }
        plot
    }

    /// The text of a title, or the name of a series.
    fn name(&mut self, holder: Option<Node<'_, '_>>) -> String {
        let Some(node) = holder.and_then(|holder| child(holder, "tx")) else {
            return String::new();
        };
        match (
            child(node, "rich"),
            child(node, "v").or(at(node, &["txData", "v"])),
        ) {
            (Some(rich), _) => drawing::text(rich).replace('\n', " "),
            (_, Some(text)) => text.text().unwrap_or_default().to_owned(),
            _ => Vec::from_iter(self.column(node, None).into_values()).join(" "),
        }
    }

    fn levels(&mut self, node: Node<'_, '_>) -> Vec<Level> {
        let lists = node
            .descendants()
            .filter(|list| child(*list, "pt").is_some());
        let saved = Vec::from_iter(lists.map(|list| {
            let is_numeric = list
                .ancestors()
                .any(|outer| outer.tag_name().name().starts_with("num"));
            let common = list
                .attribute("formatCode")
                .or_else(|| child(list, "formatCode")?.text());
            Level::from_iter(
                children(list, "pt")
                    .enumerate()
                    .filter_map(|(place, point)| {
                        let format = is_numeric.then(|| {
                            point
                                .attribute("formatCode")
                                .or(common)
                                .unwrap_or_default()
                                .to_owned()
                        });
                        let value = child(point, "v").unwrap_or(point).text()?.to_owned();
                        Some((
                            point
                                .attribute("idx")
                                .and_then(|own| own.parse().ok())
                                .unwrap_or(place),
                            Point { value, format },
                        ))
                    }),
            )
        }));
        // A library that writes a workbook saves its formulas as 0, also in the charts.
        let is_stale = self
            .cells
            .as_ref()
            .is_some_and(|cells| cells.has("fullCalcOnLoad"));
        let Some(reference) = below(node, "f").filter(|_| saved.is_empty() || is_stale) else {
            return saved;
        };
        let fresh = self
            .cells
            .as_mut()
            .and_then(|cells| cells.levels(reference));
        self.is_incomplete |= fresh.is_none() && saved.is_empty();
        fresh.unwrap_or(saved)
    }

    fn column(&mut self, node: Node<'_, '_>, format: Option<&str>) -> Column {
        let levels = self.levels(node);
        let places = BTreeSet::from_iter(levels.iter().flat_map(Level::keys));
        Column::from_iter(places.into_iter().map(|&place| {
            // An outer category holds until the next one on its level or above.
            let mut start = 0;
            let names = levels
                .iter()
                .enumerate()
                .rev()
                .filter_map(|(depth, level)| {
                    let (first, point) = level
                        .range(if depth == 0 { place } else { start }..=place)
                        .next_back()?;
                    start = *first;
                    Some(match (&point.format, point.value.parse()) {
                        (Some(own), Ok(number)) => self.number(number, format.unwrap_or(own)),
                        _ => point.value.clone(),
                    })
                });
            (place, Vec::from_iter(names).join(" / "))
        }))
    }

    fn shares(&mut self, node: Node<'_, '_>, format: Option<&str>) -> Column {
        let points = self.levels(node).into_iter().flatten();
        let sizes: Option<Vec<_>> = points
            .map(|(place, point)| Some((place, point.value.parse::<f64>().ok()?.abs())))
            .collect();
        let sum: f64 = sizes.iter().flatten().map(|(_, size)| size).sum();
        let format = format.filter(|code| code.contains('%')).unwrap_or("0%");
        sizes
            .iter()
            .flatten()
            .filter(|_| sum > 0.0)
            .map(|(place, size)| (*place, self.number(size / sum, format)))
            .collect()
    }

    fn number(&self, number: f64, format: &str) -> String {
        let code = match format {
            "" | "General" | "general" | "@" => return general(number),
            // These stand for the date format of the reader's country.
            "m/d/yyyy" | "m/d/yy" | "mm-dd-yy" => ISO_DATE.to_owned(),
            _ => portable(format),
        };
        let shown = ssfmt::format(number, &code, &self.options).ok();
        shown
            .filter(|text| !text.trim().is_empty())
            .unwrap_or_else(|| general(number))
    }
}

/// The axis of a series' categories, and that of its values.
fn axes<'a, 'b>(series: Node<'a, 'b>) -> [Option<Node<'a, 'b>>; 2] {
    let area = series
        .ancestors()
        .find(|node| node.has_tag_name("plotArea"));
    [(0, "catScaling"), (1, "valScaling")].map(|(place, scaling)| {
        let id = children(series.parent()?, "axId")
            .nth(place)
            .and_then(|id| id.attribute("val"));
        area?.children().find(|axis| {
            child(*axis, scaling).is_some()
                || (axis.tag_name().name().ends_with("Ax")
                    && id.is_some()
                    && value(*axis, "axId") == id)
        })
    })
}

fn own_format<'a>(holder: Node<'a, '_>) -> Option<&'a str> {
    child(holder, "numFmt")
        .filter(|format| !is_true(*format, "sourceLinked"))?
        .attribute("formatCode")
}

impl Plot {
    /// A later series may name only some of the categories, but each scattered one has its own places.
    fn has_room_for(&self, next: &Self, is_scattered: bool) -> bool {
        next.categories
            .iter()
            .all(|(place, name)| self.categories.get(place) == Some(name))
            && !(is_scattered && next.categories.len() < self.categories.len())
    }

    fn table(self) -> Option<Table> {
        let places = BTreeSet::from_iter(
            self.columns
                .iter()
                .flat_map(|(_, column)| column.keys())
                .chain(self.categories.keys()),
        );
        let names = self.columns.iter().map(|(name, _)| name.clone());
        let mut rows = vec![Vec::from_iter([self.axis].into_iter().chain(names))];
        for place in places {
            let cell = |column: &Column| column.get(place).cloned().unwrap_or_default();
            let first = if self.categories.is_empty() {
                place.saturating_add(1).to_string()
            } else {
                cell(&self.categories)
            };
            rows.push(
                [first]
                    .into_iter()
                    .chain(self.columns.iter().map(|(_, column)| cell(column)))
                    .collect(),
            );
        }
        (rows.len() > 1).then(|| Table {
            rows,
            header_rows: 1,
            ..Table::default()
        })
    }
}
