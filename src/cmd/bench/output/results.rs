//! All that a command has measured, grouped by load.

use quorate_bench::{Comparison, Side, Suite};

pub(crate) const SIDE_NAMES: [&str; 2] = ["A", "B"];
pub(crate) enum Results {
    /// One side with one round.
    Single(Side),
    Comparison(Box<Comparison>),
    Suite(Suite),
}

/// One load with its one or two sides.
pub(crate) struct Section<'a> {
    pub title: String,
    pub arguments: Option<&'a str>,
    pub sides: Vec<&'a Side>,
}

impl Results {
    /// Returns one section for each load.
    pub(crate) fn sections(&self) -> Vec<Section<'_>> {
        match self {
            Self::Single(side) => vec![Section {
                title: side.runs[0].title(),
                arguments: None,
                sides: vec![side],
            }],
            Self::Comparison(both) => {
                vec![Section {
                    title: both.a.runs[0].title(),
                    arguments: None,
                    sides: vec![&both.a, &both.b],
                }]
            }
            Self::Suite(suite) => suite
                .loads
                .iter()
                .map(|row| Section {
                    title: row.name.to_owned(),
                    arguments: Some(row.arguments),
                    sides: vec![&row.comparison.a, &row.comparison.b],
                })
                .collect(),
        }
    }
}
