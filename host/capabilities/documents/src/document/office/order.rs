//! Puts the shapes of a slide into the order in which a person reads them.

use Axis::{X, Y};

/// More shapes than these are a map or the like, and are only sorted from the top.
const SHAPES_MAX: usize = 400;

#[derive(Clone, Copy, PartialEq)]
enum Axis {
    X,
    Y,
}

#[derive(Clone, Copy)]
pub(super) struct Span {
    pub(super) start: f64,
    pub(super) size: f64,
}

impl Span {
    pub(super) fn at(self, share: f64) -> f64 {
        self.start + self.size * share
    }
}

pub(super) struct Shape {
    x: Span,
    y: Span,
    /// Shapes with the same role, such as the prices, tend to agree in these traits.
    look: [u32; 4],
    xml: String,
    members: Vec<Shape>,
}

impl Shape {
    pub(super) fn new([x, y]: [Span; 2], text: &str, font_size: u32, xml: String) -> Self {
        let has_digit = text.contains(char::is_numeric);
        let is_amount = has_digit
            && (text.starts_with(char::is_numeric) || text.contains(['$', '€', '£', '¥', '%']));
        let look = [
            has_digit.into(),
            is_amount.into(),
            (text.chars().count() > 40).into(),
            font_size,
        ];
        Self {
            x,
            y,
            look,
            xml,
            members: Vec::new(),
        }
    }

    pub(super) fn group(members: Vec<Self>) -> Option<Self> {
        let [x, y] = [X, Y].map(|axis| extent(&Vec::from_iter(&members), axis));
        Some(Self {
            x,
            y,
            look: members.first()?.look,
            xml: String::new(),
            members,
        })
    }

    fn span(&self, axis: Axis) -> Span {
        if axis == X { self.x } else { self.y }
    }

    fn covers(&self, other: &Self) -> bool {
        !std::ptr::eq(self, other)
            && [X, Y].into_iter().all(|axis| {
                (self.span(axis).start..self.span(axis).at(1.0)).contains(&other.span(axis).at(0.5))
            })
    }
}

/// The XML of all shapes.
pub(super) fn arranged(shapes: &[Shape]) -> String {
    let (mut open, mut units) = (Vec::from_iter(shapes.iter().rev()), Vec::new());
    while let Some(shape) = open.pop() {
        // A group of all the headings, or one with other shapes in its midst, does not tell what belongs together.
        let members = Vec::from_iter(&shape.members);
        let is_series = || {
            members.iter().all(|member| member.look == shape.look)
                && (members.len() > 2 || split(&members, Y).len() == 1)
        };
        if !members.is_empty()
            && (is_series() || open.iter().chain(&units).any(|other| shape.covers(other)))
        {
            open.extend(members.into_iter().rev());
        } else {
            units.push(shape);
        }
    }
    String::from_iter(
        ordered(units)
            .into_iter()
            .map(|shape| shape.xml.clone() + &arranged(&shape.members)),
    )
}

fn ordered(mut shapes: Vec<&Shape>) -> Vec<&Shape> {
    shapes.sort_by(|a, b| {
        a.y.start
            .total_cmp(&b.y.start)
            .then(a.x.start.total_cmp(&b.x.start))
    });
    if !(2..=SHAPES_MAX).contains(&shapes.len()) {
        return shapes;
    }
    let (rows, columns) = (split(&shapes, Y), split(&shapes, X));
    let parts = match (rows.len(), columns.len()) {
        (1, 1) => {
            let backdrop = shapes
                .iter()
                .position(|shape| shapes.iter().any(|other| shape.covers(other)));
            vec![vec![shapes.remove(backdrop.unwrap_or(0))], shapes]
        }
        (1, _) => columns,
        _ => match bands(&rows) {
            bands if bands.len() > 1 => bands,
            _ if reads_down(&rows, &columns) => columns,
            _ => rows,
        },
    };
    parts.into_iter().flat_map(ordered).collect()
}

fn extent(shapes: &[&Shape], axis: Axis) -> Span {
    let spans = || shapes.iter().map(|shape| shape.span(axis));
    let start = spans().map(|span| span.start).fold(f64::MAX, f64::min);
    Span {
        start,
        size: spans().map(|span| span.at(1.0)).fold(start, f64::max) - start,
    }
}

/// Divides shapes at the gaps along an axis. Boxes are larger than their text, so their edges may overlap.
fn split<'a>(shapes: &[&'a Shape], axis: Axis) -> Vec<Vec<&'a Shape>> {
    let core = |shape: &Shape| {
        let margin = (shape.span(axis).size * 0.15).min(shape.y.size);
        (
            shape.span(axis).start + margin,
            shape.span(axis).at(1.0) - margin,
        )
    };
    let mut sorted = shapes.to_vec();
    sorted.sort_by(|a, b| core(a).0.total_cmp(&core(b).0));
    let (mut parts, mut end) = (Vec::<Vec<_>>::new(), f64::MIN);
    for shape in sorted {
        match parts.last_mut() {
            Some(part) if core(shape).0 <= end => part.push(shape),
            _ => parts.push(vec![shape]),
        }
        end = end.max(core(shape).1);
    }
    parts
}

/// Joins the rows that share their columns. A headline or a footnote stays apart.
fn bands<'a>(rows: &[Vec<&'a Shape>]) -> Vec<Vec<&'a Shape>> {
    let continues = |band: &[&Shape], row: &[&Shape]| {
        let [above, below, both] =
            [band, row, &[band, row].concat()].map(|shapes| split(shapes, X).len());
        let is_stacked = |a: &Shape, b: &Shape| {
            [0.0, 1.0]
                .iter()
                .all(|edge| (a.x.at(*edge) - b.x.at(*edge)).abs() < a.x.size * 0.15)
                && b.y.start - a.y.at(1.0) <= a.y.size.min(b.y.size) * 1.5
        };
        match above.min(below) {
            1 => {
                both > 1
                    && both == above.max(below)
                    && band.iter().any(|a| row.iter().any(|b| is_stacked(a, b)))
            }
            fewer => both >= fewer && both < above + below,
        }
    };
    let mut bands: Vec<Vec<&Shape>> = Vec::new();
    for row in rows {
        match bands.last_mut() {
            Some(band) if continues(band, row) => band.extend(row),
            _ => bands.push(row.clone()),
        }
    }
    bands
}

/// Whether each column is about one thing. Then a row holds shapes that look alike, or else the columns are further apart than the rows.
fn reads_down(rows: &[Vec<&Shape>], columns: &[Vec<&Shape>]) -> bool {
    let variety = |lines: &[Vec<&Shape>]| {
        let (mut differences, mut pairs) = (0, 0);
        for shapes in lines {
            for (place, a) in shapes.iter().enumerate() {
                pairs += place;
                differences += shapes
                    .iter()
                    .take(place)
                    .flat_map(|b| a.look.iter().zip(b.look))
                    .filter(|(a, b)| *a != b)
                    .count();
            }
        }
        differences as f64 / pairs.max(1) as f64
    };
    let gap = |lines: &[Vec<&Shape>], axis| {
        lines
            .array_windows()
            .map(|[a, b]| extent(b, axis).start - extent(a, axis).at(1.0))
            .fold(f64::MIN, f64::max)
    };
    let lead = variety(columns) - variety(rows);
    let is_list_of_pairs = rows.len() > 2 && rows.iter().all(|row| row.len() == 2);
    if lead.abs() > 0.2 {
        lead > 0.0
    } else {
        !is_list_of_pairs && gap(columns, X) > gap(rows, Y)
    }
}
