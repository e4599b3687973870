//! Looks up values in a member's `/metrics` page.

use memchr::memmem;

#[derive(Clone, Debug, Default)]
pub(crate) struct Metrics(pub String);

impl Metrics {
    /// Whether the page could not be read.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the labels, with their braces, and the value of each series of a metric.
    pub(crate) fn series<'m>(&'m self, name: &'m str) -> impl Iterator<Item = (&'m str, f64)> {
        let page = &self.0;
        // A page has thousands of lines, and a command looks for dozens of names.
        let rests = memmem::find_iter(page.as_bytes(), name)
            .filter(|at| *at == 0 || page.as_bytes()[at - 1] == b'\n')
            .filter_map(move |at| page[at + name.len()..].lines().next())
            .filter(|rest| rest.starts_with([' ', '{']));
        rests.filter_map(|rest| {
            let (labels, value) = rest.rsplit_once(' ')?;
            Some((labels, value.parse().ok()?))
        })
    }

    pub(crate) fn value(&self, name: &str) -> Option<f64> {
        self.series(name).next().map(|(_, value)| value)
    }

    /// Returns the mean of the values that a histogram has recorded since the `earlier` page.
    pub(crate) fn mean_since(&self, earlier: &Self, name: &str, labels: &str) -> Option<f64> {
        let growth = |part| {
            let name = format!("{name}_{part}{labels}");
            Some(self.value(&name)? - earlier.value(&name).unwrap_or(0.0))
        };
        let count = growth("count").filter(|count| *count > 0.0)?;
        Some(growth("sum")? / count)
    }
}

/// Returns the value of a label.
pub(crate) fn label<'l>(labels: &'l str, name: &str) -> Option<&'l str> {
    labels
        .split_once(&format!("{name}=\""))?
        .1
        .split('"')
        .next()
}
