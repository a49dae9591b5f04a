//! The colours and markers of curves.

use plotters::style::Color;

use crate::render::svg::{Canvas, FAMILY, Pixel, RGBColor, metric_colour};

/// The opacity of a shaded area behind the curves.
pub(super) const SHADE_OPACITY: f64 = 0.2;
/// The number of markers for curves. The marker with this index stands for a shaded area.
const MARKERS: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Style {
    pub colour: RGBColor,
    marker: usize,
}

impl Style {
    pub const fn plain(colour: RGBColor) -> Self {
        Self { colour, marker: 0 }
    }

    /// The style of a curve that shows a metric. The metric has the same colour as in the charts of a run.
    pub fn of_metric(name: &str) -> Self {
        Self::plain(metric_colour(name))
    }

    /// The style of the curve for one value of a setting. The markers differ too, so that the curves can be told apart
    /// without colour.
    pub const fn of_family(index: usize) -> Self {
        Self { colour: FAMILY[index % FAMILY.len()], marker: index % MARKERS }
    }

    pub(super) const fn of_shade(colour: RGBColor) -> Self {
        Self { colour, marker: MARKERS }
    }

    pub fn draw_marker(self, canvas: &Canvas<'_>, (x, y): Pixel) {
        // The markers are a circle, a square, a triangle, a diamond and an inverted triangle.
        let corners: &[Pixel] = match self.marker {
            0 => return canvas.dot(self.colour, 4, (x, y)),
            MARKERS => return canvas.rectangle(self.colour.mix(SHADE_OPACITY), [(x - 5, y - 5), (x + 5, y + 5)]),
            1 => &[(-4, -4), (4, -4), (4, 4), (-4, 4)],
            2 => &[(0, -5), (5, 4), (-5, 4)],
            3 => &[(0, -5), (5, 0), (0, 5), (-5, 0)],
            _ => &[(0, 5), (5, -4), (-5, -4)],
        };
        canvas.polygon(self.colour, &Vec::from_iter(corners.iter().map(|(right, down)| (x + right, y + down))));
    }
}
