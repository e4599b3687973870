//! Line plots as inline SVG. The page's style sheet gives them their colours.

/// The edges of the area with the lines, in a picture of 360 by 210.
const LEFT: f64 = 48.0;
const RIGHT: f64 = 340.0;
const TOP: f64 = 10.0;
const BOTTOM: f64 = 185.0;

/// The points of one round.
pub(crate) struct Curve {
    pub side: &'static str,
    pub points: Vec<(f64, f64)>,
}

/// The meaning of the horizontal axis.
#[derive(Clone, Copy)]
pub(crate) enum Across {
    Seconds,
    /// Percentiles by their number of nines: 1 is 90, 2 is 99, and 4 is 99.99.
    Nines,
}

/// Returns a figure. Both axes begin at zero.
pub(crate) fn figure(caption: &str, across: Across, lines: &[Curve]) -> String {
    let points = || lines.iter().flat_map(|line| &line.points);
    if lines.iter().all(|line| line.points.len() < 2) {
        return format!(
            "<figure><figcaption>{caption}</figcaption><p>The run was too short for this \
             plot.</p></figure>\n"
        );
    }
    let columns = match across {
        Across::Seconds => ticks(points().map(|point| point.0).fold(0.0, f64::max), " s"),
        Across::Nines => (0..5)
            .map(f64::from)
            .zip(["0%", "90%", "99%", "99.9%", "99.99%"].map(str::to_owned))
            .collect(),
    };
    let rows = ticks(points().map(|point| point.1).fold(0.0, f64::max), "");
    let x = |value: f64| LEFT + (RIGHT - LEFT) * value / columns[columns.len() - 1].0;
    let y = |value: f64| BOTTOM - (BOTTOM - TOP) * value / rows[rows.len() - 1].0;
    let mut out = format!(
        "<figure><figcaption>{caption}</figcaption><svg viewBox='0 0 360 210' role='img' \
         aria-label='{caption}'>"
    );
    for (value, label) in &rows {
        let y = y(*value);
        out += &format!("<path d='M{LEFT} {y:.1}H{RIGHT}'/>");
        out +=
            &format!("<text x='{LEFT}' y='{y:.1}' dx='-6' dy='4' text-anchor='end'>{label}</text>");
    }
    for (value, label) in &columns {
        out += &format!(
            "<text x='{:.1}' y='{BOTTOM}' dy='18' text-anchor='middle'>{label}</text>",
            x(*value)
        );
    }
    for Curve { side, points } in lines {
        let points: Vec<_> = points
            .iter()
            .map(|point| format!("{:.1},{:.1}", x(point.0), y(point.1)))
            .collect();
        out += &format!("<polyline class='{side}' points='{}'/>", points.join(" "));
    }
    out + "</svg></figure>\n"
}

/// Returns up to six round values with their labels, from zero to at least `largest`.
fn ticks(largest: f64, unit: &str) -> Vec<(f64, String)> {
    let largest = largest.max(1e-3);
    let power = 10f64.powf((largest / 5.0).log10().floor());
    let step = power
        * [1.0, 2.0, 5.0]
            .into_iter()
            .find(|factor| factor * power * 5.0 >= largest)
            .unwrap_or(10.0);
    let tick = |value: f64| {
        let (scale, letter) = [(1e6, "M"), (1e3, "k")]
            .into_iter()
            .find(|&(scale, _)| value >= scale)
            .unwrap_or((1.0, ""));
        (
            value,
            format!("{}{letter}{unit}", (value / scale * 1e4).round() / 1e4),
        )
    };
    (0..=(largest / step).ceil() as u32)
        .map(|n| tick(f64::from(n) * step))
        .collect()
}
