//! Edits the XML of a workbook, so that each cell is read as the sheet shows it. Also names what the sheet does not show.

use super::xml::{Edit, child, escaped, is_true};
use crate::outline::Outline;
use crate::table::NOT_CALCULATED;
use roxmltree::{Document, Node};
use ssfmt::ast::{DatePart, FormatPart};
use ssfmt::{DateSystem, FormatOptions, NumberFormat};
use std::collections::BTreeMap;

pub(super) const NO_RESULTS: &str =
    "some formulas have no saved result; open the file and save it again";
pub(super) const ISO_DATE: &str = "yyyy-mm-dd";

/// The formats of dates and times, all of which `anydoc` would replace by ISO 8601.
#[derive(Default)]
pub(super) struct Dates {
    by_style: Vec<Option<NumberFormat>>,
    options: FormatOptions,
}

impl Dates {
    pub(super) fn new(styles: &Document<'_>, workbook: &Document<'_>) -> Self {
        let items = |list: &'static str| {
            styles.descendants().filter(move |node| {
                node.is_element()
                    && node
                        .parent()
                        .is_some_and(|parent| parent.has_tag_name(list))
            })
        };
        let own = BTreeMap::from_iter(items("numFmts").filter_map(|format| {
            format
                .attribute("numFmtId")
                .zip(format.attribute("formatCode"))
        }));
        let format = |style: Node<'_, '_>| {
            let id = style.attribute("numFmtId")?;
            let code = match (own.get(id), id.parse().ok()?) {
                (Some(code), _) => portable(code),
                // How these look depends on the reader's country.
                (None, 14 | 27..=31 | 36 | 50..=54 | 57 | 58) => ISO_DATE.to_owned(),
                (None, 22) => format!("{ISO_DATE} hh:mm"),
                (None, id) => ssfmt::format_code_from_id(id)?.to_owned(),
            };
            NumberFormat::parse(&code)
                .ok()
                .filter(NumberFormat::is_date_format)
        };
        let mut options = FormatOptions::default();
        if workbook.descendants().any(|node| is_true(node, "date1904")) {
            options.date_system = DateSystem::Date1904;
        }
        Self {
            by_style: items("cellXfs").map(format).collect(),
            options,
        }
    }

    fn shown(&self, cell: Node<'_, '_>, value: &str) -> Option<String> {
        let format = self
            .by_style
            .get(cell.attribute("s")?.parse::<usize>().ok()?)?
            .as_ref()?;
        let is_number = cell.attribute("t").is_none_or(|kind| kind == "n");
        let days: f64 = value
            .parse()
            .ok()
            .filter(|days| is_number && *days >= 0.0)?;
        // A sum of hours can end just before midnight, and the library would round only the time.
        let has_fraction =
            |part: &FormatPart| matches!(part, FormatPart::DatePart(DatePart::SubSecond(_)));
        let steps = 86_400.0
            * if format
                .sections()
                .iter()
                .flat_map(|section| &section.parts)
                .any(has_fraction)
            {
                1000.0
            } else {
                1.0
            };
        let days = (days * steps).round() / steps;
        format
            .try_format(days, &self.options)
            .ok()
            .filter(|text| !text.is_empty())
    }
}

/// Whether a workbook spells out a format.
pub(super) fn defines(styles: Node<'_, '_>, id: usize) -> bool {
    let id = id.to_string();
    child(styles, "numFmts").is_some_and(|all| {
        all.children()
            .any(|own| own.attribute("numFmtId") == Some(&id))
    })
}

/// The replacement for a node, if it needs one.
pub(super) fn edit(node: Node<'_, '_>, dates: &Dates, outline: &mut Outline) -> Option<Edit> {
    let inner = |name| node.descendants().find(|inner| inner.has_tag_name(name));
    let space = node.tag_name().namespace()?;
    match node.tag_name().name() {
        "numFmt" => {
            let (id, code) = (
                escaped(node.attribute("numFmtId")?),
                escaped(&portable(node.attribute("formatCode")?)),
            );
            return Some((
                node.range(),
                format!(r#"<numFmt xmlns="{space}" numFmtId="{id}" formatCode="{code}"/>"#),
            ));
        }
        // The library lacks the built-in formats for money. Their currency is not in the file.
        "cellXfs" => {
            let (styles, start) = (node.parent()?, node.range().start);
            let missing = (5..=8).chain(41..=44).filter(|id| !defines(styles, *id));
            let formats = String::from_iter(missing.map(|id| {
                let code = if matches!(id, 7 | 8 | 43 | 44) {
                    "#,##0.00"
                } else {
                    "#,##0"
                };
                format!(r#"<numFmt numFmtId="{id}" formatCode="{code}"/>"#)
            }));
            return Some((
                start..start,
                format!(r#"<numFmts xmlns="{space}">{formats}</numFmts>"#),
            ));
        }
        "c" => {
            let text = match inner("v").and_then(|value| value.text()) {
                Some(value) => escaped(&dates.shown(node, value)?),
                None if inner("f").is_some() && node.attribute("t") != Some("str") => {
                    outline.lose(NO_RESULTS);
                    NOT_CALCULATED.to_owned()
                }
                None => return None,
            };
            let place = node
                .attribute("r")
                .map(|place| format!(r#"r="{}""#, escaped(place)))
                .unwrap_or_default();
            return Some((
                node.range(),
                format!(r#"<c xmlns="{space}" {place} t="str"><v>{text}</v></c>"#),
            ));
        }
        "row" if is_true(node, "hidden") && inner("v").or_else(|| inner("t")).is_some() => {
            outline.lose("hidden or filtered rows are left out")
        }
        // Many sheets hide the empty columns up to the last one.
        "col" if is_true(node, "hidden") && node.attribute("max") != Some("16384") => {
            outline.lose("hidden columns are left out")
        }
        // The library names the sheets only if there are several.
        "sheets" => {
            let visible = node.children().filter(|sheet| {
                sheet
                    .attribute("state")
                    .is_none_or(|state| state == "visible")
            });
            if let [name] =
                Vec::from_iter(visible.filter_map(|sheet| sheet.attribute("name"))).as_slice()
            {
                outline.heading(1, name, "");
            }
        }
        "sheet" if node.attribute("state") == Some("hidden") => {
            outline.lose("hidden sheets are left out")
        }
        _ => {}
    }
    None
}

/// The same format for plain text, and for parsers that are stricter than Excel.
pub(super) fn portable(code: &str) -> String {
    let (mut strict, mut symbols, mut closer) = (String::new(), String::new(), None);
    let mut rest = code.chars();
    while let Some(c) = rest.next() {
        strict.extend((closer.is_none() && !c.is_ascii()).then_some('\\'));
        strict.push(c);
        match c {
            _ if closer.is_some() => closer = closer.filter(|closer| *closer != c),
            '"' => closer = Some('"'),
            '[' => closer = Some(']'),
            '\\' | '_' | '*' => strict.extend(rest.next()),
            _ => symbols.push(c.to_ascii_lowercase()),
        }
    }
    // These count the years of an era.
    if symbols.contains('m') && symbols.replace("general", "").contains(['e', 'g']) {
        return ISO_DATE.to_owned();
    }
    // If only a colour marks a number as negative, it needs a sign.
    let mut sections = Vec::from_iter(strict.split(';').map(str::to_owned));
    if let [positive, negative, ..] = sections.as_mut_slice()
        && let Some((colour, plain)) = negative.split_once(']')
        && !code.contains(['<', '>', '='])
        && colour.starts_with('[')
        && positive.contains(plain.trim_end_matches(['\\', '_', ' ']))
    {
        *negative = format!("{colour}]-{plain}");
    }
    sections.join(";")
}
