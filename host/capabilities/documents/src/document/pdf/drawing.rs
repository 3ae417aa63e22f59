//! Collects what a page shows besides its characters: rules, fills and bold type. Here, y grows downwards.

use super::glyphs::size;
use pdfrum_common::kurbo::{Affine, BezPath, PathEl, PathSeg, Point, Rect, Shape as _};
use pdfrum_page::{ColorValue, Content, FillRule, PageObject, PathObject, TextRenderMode};
use pdfrum_text::CharBox;
use std::collections::BTreeSet;

/// Lines that are closer than this many points look like one.
pub(super) const NEAR: f64 = 2.5;
/// A page with more lines shows a map or a diagram.
const LINES_MAX: usize = 4000;
const BOLD_NAMES: [&str; 7] = [
    "bold",
    "black",
    "heavy",
    "demi",
    "cmbx",
    "-bd",
    "nimbusromno9l-medi",
];
pub(super) const WHITE: Colour = [255; 3];

pub(super) type Colour = [u8; 3];

#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Style {
    pub(super) is_bold: bool,
    /// Whether the file tags the text as part of a table's header.
    pub(super) is_declared: bool,
    pub(super) is_wingdings: bool,
    pub(super) is_symbol: bool,
}

/// A horizontal or a vertical line.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Rule {
    pub(super) at: f64,
    pub(super) from: f64,
    pub(super) to: f64,
}

impl Rule {
    pub(super) fn through(area: Rect) -> Self {
        Self {
            at: area.center().y,
            from: area.x0,
            to: area.x1,
        }
    }

    pub(super) fn reaches(&self, place: f64) -> bool {
        (self.from - NEAR..=self.to + NEAR).contains(&place)
    }

    fn strikes(&self, c: &CharBox, heights: std::ops::Range<f64>) -> bool {
        (self.from..self.to).contains(&c.loose_char_box.center().x)
            && heights.contains(&((-self.at - c.origin.y) / size(c)))
    }
}

#[derive(Debug, Default)]
pub(super) struct Drawing {
    /// From the top to the bottom.
    pub(super) horizontal: Vec<Rule>,
    /// From the left to the right.
    pub(super) vertical: Vec<Rule>,
    pub(super) strikes: Vec<Rule>,
    fills: Vec<(Rect, Colour)>,
    /// In the order in which the library numbers the objects.
    styles: Vec<Style>,
}

impl Drawing {
    /// `headers` holds the ids of the content that is tagged as a header.
    pub(super) fn new(
        objects: &[PageObject],
        view: Affine,
        headers: &BTreeSet<i64>,
        chars: &[CharBox],
    ) -> Self {
        let mut drawing = Self::default();
        drawing.add(objects, view, headers);
        join(&mut drawing.horizontal, 1.0);
        join(&mut drawing.vertical, NEAR);
        join(&mut drawing.strikes, 1.0);
        drawing.fills.truncate(LINES_MAX);
        let mut inked = Vec::from_iter(chars.iter().filter(|c| c.unicode > u32::from(' ')));
        inked.sort_by(|a, b| a.origin.y.total_cmp(&b.origin.y));
        drawing.strikes.retain(|line| is_strike(line, &inked));
        drawing
            .horizontal
            .retain(|rule| !drawing.strikes.contains(rule));
        drawing
    }

    fn add(&mut self, objects: &[PageObject], view: Affine, headers: &BTreeSet<i64>) {
        for object in objects {
            let mut style = Style::default();
            if let PageObject::Text(text) = object
                && let Some((font, _)) = &text.object.font
            {
                let name = String::from_utf8_lossy(font.base_font_name()).to_lowercase();
                style = Style {
                    is_bold: BOLD_NAMES.iter().any(|bold| name.contains(bold))
                        || text.object.render_mode == TextRenderMode::FillStroke,
                    is_declared: text
                        .marks
                        .content_id()
                        .is_some_and(|id| headers.contains(&id)),
                    is_wingdings: name.trim_end_matches("-regular").ends_with("wingdings"),
                    is_symbol: name
                        .split(['+', ',', '-'])
                        .any(|part| matches!(part, "symbol" | "symbolmt")),
                };
            }
            self.styles.push(style);
            match object {
                // A form numbers its content by itself.
                PageObject::Form(form) => self.add(&form.object.objects, view, &BTreeSet::new()),
                PageObject::Path(path) => self.add_path(path, view),
                _ => {}
            }
        }
    }

    fn add_path(&mut self, content: &Content<PathObject>, view: Affine) {
        let Content { object, state, .. } = content;
        let path = view * object.matrix * &object.path;
        // The lines of a cropped drawing can run unseen through the whole page.
        let clip = state
            .clip
            .bounds()
            .map(|clip| view.transform_rect_bbox(clip).inflate(NEAR, NEAR));
        let shown = |area: Rect| {
            clip.map_or(Some(area), |clip| {
                clip.overlaps(area).then(|| clip.intersect(area))
            })
        };
        let parts = path
            .elements()
            .chunk_by(|_, next| !matches!(next, PathEl::MoveTo(_)));
        for part in parts.filter(|part| matches!(part, [PathEl::MoveTo(_), _, ..])) {
            let area = part.bounding_box();
            let is_thin = area.width().min(area.height()) <= NEAR;
            let Some(area) = shown(area) else { continue };
            let paint = match (object.stroke, object.fill_rule) {
                (false, FillRule::None) => continue,
                (true, _) => colour(&state.stroke),
                _ => colour(&state.fill),
            };
            let is_slanted = part.len() == 2 && area.height() < 20.0;
            if (is_thin || is_slanted) && area.width() > area.height() * 1.5 && paint != WHITE {
                self.strikes.push(Rule::through(area));
            }
            if is_thin {
                self.add_rule(area);
                continue;
            }
            if object.fill_rule != FillRule::None {
                self.fills.push((area, colour(&state.fill)));
            }
            for segment in BezPath::from_vec(part.to_vec()).segments() {
                if object.stroke
                    && let PathSeg::Line(line) = segment
                    && let Some(area) = shown(line.bounding_box())
                {
                    self.add_rule(area);
                }
            }
        }
    }

    fn add_rule(&mut self, area: Rect) {
        if area.height() <= NEAR.min(area.width() + 0.1) {
            self.horizontal.push(Rule::through(area));
        }
        if area.width() <= NEAR.min(area.height() + 0.1) {
            self.vertical.push(Rule {
                at: area.center().x,
                from: area.y0,
                to: area.y1,
            });
        }
    }

    pub(super) fn style(&self, c: &CharBox) -> Style {
        c.object
            .and_then(|object| self.styles.get(object.get() as usize))
            .copied()
            .unwrap_or_default()
    }

    pub(super) fn is_struck(&self, c: &CharBox) -> bool {
        self.strikes.iter().any(|line| line.strikes(c, 0.05..0.7))
    }

    pub(super) fn background(&self, point: Point) -> Colour {
        self.fills
            .iter()
            .rfind(|(area, _)| area.contains(point))
            .map_or(WHITE, |(_, colour)| *colour)
    }

    /// The rule directly below the whole of an area.
    pub(super) fn rule_below(&self, area: Rect) -> Option<&Rule> {
        between(
            &self.horizontal,
            area.center().y,
            area.y1 + area.height() * 0.8,
        )
        .find(|rule| rule.reaches(area.x0) && rule.reaches(area.x1))
    }

    /// Whether a rule runs between two texts that stand side by side.
    pub(super) fn divides(&self, left: Rect, right: Rect) -> bool {
        let y = left.center().y;
        between(&self.vertical, left.x1 - 0.5, right.x0 + 0.5)
            .any(|rule| (rule.from..rule.to).contains(&y))
    }
}

pub(super) fn between(rules: &[Rule], from: f64, to: f64) -> impl Iterator<Item = &Rule> {
    let rest = rules
        .split_at(rules.partition_point(|rule| rule.at < from))
        .1;
    rest.iter().take_while(move |rule| rule.at <= to)
}

fn colour(value: &ColorValue) -> Colour {
    value.to_rgb().map_or([0; 3], |rgb| {
        [rgb.r, rgb.g, rgb.b].map(|part| (part * 255.0).round() as u8)
    })
}

/// Many programs draw a rule cell by cell.
fn join(rules: &mut Vec<Rule>, gap: f64) {
    rules.sort_by(|a, b| a.at.total_cmp(&b.at));
    for level in rules.chunk_by_mut(|a, b| b.at - a.at < 0.6) {
        level.sort_by(|a, b| a.from.total_cmp(&b.from));
    }
    rules.dedup_by(|next, last| {
        let touches =
            (next.at - last.at).abs() < 1.0 && (last.from..=last.to + gap).contains(&next.from);
        if touches {
            last.to = last.to.max(next.to);
        }
        touches
    });
    rules.retain(|rule| rule.to - rule.from > NEAR);
    rules.sort_by(|a, b| a.at.total_cmp(&b.at));
    rules.truncate(LINES_MAX);
}

/// Unlike the line of a table or a diagram, a strike runs through the middle of a text, and ends near it.
fn is_strike(line: &Rule, chars: &[&CharBox]) -> bool {
    let below = chars
        .split_at(chars.partition_point(|c| c.origin.y < -line.at))
        .0;
    let near = below
        .iter()
        .rev()
        .take_while(|c| c.origin.y > -line.at - 30.0);
    let struck = near.filter(|c| super::glyphs::is_upright(c) && line.strikes(c, 0.17..0.52));
    let has_text = struck
        .clone()
        .any(|c| char::from_u32(c.unicode).is_some_and(char::is_alphanumeric));
    let area = struck.map(|c| c.loose_char_box).reduce(|a, b| a.union(b));
    has_text && area.is_some_and(|text| line.to - line.from < text.width() * 1.4 + text.height())
}
