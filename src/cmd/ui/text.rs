//! Text that cannot control a terminal. Everything from a cluster passes through here.

use ratatui::style::Color;

use crate::cmd::support::output::{Cell, Decode};

/// Bytes that are shown of a cell.
const CELL_BYTES_MAX: usize = 1000;

/// One line without control characters.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Text {
    text: String,
    pub colour: Color,
}

impl Text {
    pub(super) fn new(text: &str) -> Self {
        Self::coloured(Color::Reset, text)
    }

    /// Escapes control characters, and those that hide text or change its direction.
    pub(super) fn coloured(colour: Color, raw: &str) -> Self {
        let mut text = String::with_capacity(raw.len());
        for character in raw.chars() {
            let is_invisible = matches!(
                character,
                '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            );
            if character.is_control() || is_invisible {
                text.extend(character.escape_default());
            } else {
                text.push(character);
            }
        }
        Self { text, colour }
    }

    pub(super) fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether it contains `filter`, which must be in lower case.
    pub(super) fn matches(&self, filter: &str) -> bool {
        filter.is_empty() || self.text.to_lowercase().contains(filter)
    }

    /// Shows a cell, or the beginning of a large one.
    pub(super) fn of_cell(cell: &Cell, decode: Decode) -> Self {
        let text = cell.display(decode);
        let text = &text[..text.floor_char_boundary(CELL_BYTES_MAX)];
        match cell {
            Cell::Coloured(colour, _) => Self::coloured(colour_of(*colour), text),
            _ => Self::new(text),
        }
    }
}

/// Converts the colours of the commands.
pub(super) fn colour_of(colour: console::Color) -> Color {
    match colour {
        console::Color::Red => Color::Red,
        console::Color::Green => Color::Green,
        console::Color::Yellow => Color::Yellow,
        console::Color::Cyan => Color::Cyan,
        _ => Color::Reset,
    }
}
