//! Lays out the screen.
//!
//! ```text
//! tabs
//! the command of the page                       the cluster and its health
//! notes, and then tables and graphs, or a text
//! a prompt, a message, or the most useful keys
//! ```

use ratatui::{
    Frame,
    layout::{Constraint, Layout, Rect},
    style::{Color, Style, Stylize},
    text::{Line, Span},
    widgets::{Block, Cell, Paragraph, RenderDirection, Row, Sparkline, Table, TableState},
};
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use super::{
    app::{App, KEYS, Mode, Prompt, Visit},
    page::{self, Column, Graph},
    place::tabs,
    text::Text,
};

/// Columns between two cells, if the table fits with them. Otherwise there is one.
const WIDE_SPACING: usize = 2;
/// No column is made narrower than this.
const COLUMN_WIDTH_MIN: usize = 4;
/// The lines of a graph with its frame.
const GRAPH_LINES_MIN: u16 = 3;
const GRAPH_LINES_MAX: u16 = 12;

pub(super) fn draw(frame: &mut Frame<'_>, app: &mut App) {
    let footer = footer_lines(app, frame.area().width.into());
    let [tabs, title, body, bottom] = Layout::vertical([
        Constraint::Length(1),
        Constraint::Length(2),
        Constraint::Fill(1),
        Constraint::Length(footer.len() as u16),
    ])
    .areas(frame.area());
    frame.render_widget(tab_line(app.tab, tabs.width.into()), tabs);
    frame.render_widget(title_line(app, title.width.into()), title);
    frame.render_widget(Paragraph::new(footer), bottom);
    app.screen_rows = usize::from(body.height).saturating_sub(2).max(1);
    if app.mode == Mode::Help {
        let lines =
            KEYS.map(|(key, meaning)| Line::from(vec![format!("{key:11}").bold(), meaning.into()]));
        frame.render_widget(Paragraph::new(lines.to_vec()), body);
    } else {
        draw_page(frame, &mut app.visit, body);
    }
}

fn tab_line(open: usize, width: usize) -> Line<'static> {
    let names = tabs().map(|(name, _)| name);
    let narrowest: usize = names.iter().map(|name| name.len() + 3).sum();
    let gap = if width >= narrowest + 2 * names.len() {
        "   "
    } else {
        " "
    };
    let mut spans = Vec::new();
    for (tab, name) in names.into_iter().enumerate() {
        let digit = (tab + 1) % 10;
        // Without space for all names, the open page keeps its own.
        let has_name = tab == open || width + 1 >= narrowest;
        let text = if has_name {
            format!("{digit} {name}")
        } else {
            digit.to_string()
        };
        spans.push(if tab == open {
            text.bold().reversed()
        } else {
            text.into()
        });
        spans.push(gap.into());
    }
    spans.into()
}

/// The command has precedence over the name of the cluster, and the health over both.
fn title_line(app: &App, width: usize) -> Line<'static> {
    let paused = if app.is_paused { " paused " } else { " " };
    let left = width.saturating_sub(paused.len() + app.health.as_str().width());
    let command = shortened(Text::new(&app.place().command()).as_str(), left);
    let left = left.saturating_sub(command.width());
    let cluster = shortened(app.title.as_str(), left.saturating_sub(2));
    Line::from(vec![
        command.cyan(),
        " ".repeat(left.saturating_sub(cluster.width())).into(),
        cluster.dim(),
        paused.yellow(),
        span(&app.health).bold(),
    ])
}

fn footer_lines(app: &App, width: usize) -> Vec<Line<'static>> {
    let text = match (&app.mode, &app.message) {
        (Mode::Help, _) => return vec!["Any key returns.".dim().into()],
        (Mode::Typing(prompt, typed), _) => {
            let name = match prompt {
                Prompt::Filter => "Filter",
                Prompt::GoTo => "Go to",
                Prompt::Find => "Find",
            };
            Text::new(&format!("{name}: {typed}█"))
        }
        (Mode::Confirming(change), _) => {
            let question = shortened(Text::new(&change.question()).as_str(), 3 * width);
            Text::coloured(Color::Yellow, &format!("{question} y/N"))
        }
        (Mode::Browsing, Some(message)) => message.clone(),
        (Mode::Browsing, None) => return vec![hints(app).dim().into()],
    };
    wrapped(&text, width)
}

fn hints(app: &App) -> String {
    let filter = Text::new(&app.visit.filter);
    let mut hints = match filter.as_str() {
        "" => "Enter open  Esc back  / filter".to_owned(),
        filter => format!("Filter: {filter}  Esc clears it  Enter open"),
    };
    if app.place().toggled().is_some() {
        hints += "  s prefixes or keys";
    } else {
        hints += "  g go to  f find";
    }
    if app.allows_changes && app.visit.change().is_some() {
        hints += "  x end it";
    }
    hints + "  ? keys  q quit"
}

fn draw_page(frame: &mut Frame<'_>, visit: &mut Visit, area: Rect) {
    let width = usize::from(area.width);
    let loading = (visit.page.is_none() && visit.error.is_none()).then(|| Text::new("Loading…"));
    let of_page = visit.page.iter().flat_map(|page| &page.notes);
    let notes = loading.iter().chain(&visit.error).chain(of_page);
    let mut notes: Vec<_> = notes.flat_map(|note| wrapped(note, width)).collect();
    if !notes.is_empty() {
        notes.push(Line::default());
    }
    let notes_height = notes.len().min(usize::from(area.height).div_ceil(2)) as u16;
    let [top, rest] =
        Layout::vertical([Constraint::Length(notes_height), Constraint::Fill(1)]).areas(area);
    frame.render_widget(Paragraph::new(notes), top);

    let below_tables = draw_tables(frame, visit, rest);
    let Some(page) = &visit.page else { return };
    draw_graphs(frame, &page.graphs, below_tables);
    if !page.text.is_empty() {
        let filter = visit.filter.to_lowercase();
        let lines = page.text.iter().filter(|line| line.matches(&filter));
        let lines: Vec<_> = lines.flat_map(|line| wrapped(line, width)).collect();
        visit.position = visit
            .position
            .min(lines.len().saturating_sub(rest.height.into()));
        let visible: Vec<_> = lines
            .into_iter()
            .skip(visit.position)
            .take(rest.height.into())
            .collect();
        frame.render_widget(Paragraph::new(visible), rest);
    }
}

/// Draws the tables below each other, and returns the area that is left.
fn draw_tables(frame: &mut Frame<'_>, visit: &mut Visit, mut area: Rect) -> Rect {
    let mut offsets = std::mem::take(&mut visit.offsets);
    let rows = visit.rows();
    offsets.resize(rows.len(), 0);
    // A table has a title, and an empty line after it.
    let wanted: Vec<_> = rows.iter().map(|rows| rows.len() + 2).collect();
    let heights = share(&wanted, usize::from(area.height) + 1, 3);
    let tables = visit.page.iter().flat_map(|page| &page.tables);
    let mut rows_before = 0;
    for (((table, rows), height), offset) in tables.zip(&rows).zip(heights).zip(&mut offsets) {
        let [own, _, rest] = Layout::vertical([
            Constraint::Length(height as u16 - 1),
            Constraint::Length(1),
            Constraint::Fill(1),
        ])
        .areas(area);
        let selected = visit
            .position
            .checked_sub(rows_before)
            .filter(|at| *at < rows.len());
        let visible = usize::from(own.height).saturating_sub(1).max(1);
        *offset = (*offset).min(rows.len().saturating_sub(visible));
        if let Some(selected) = selected {
            *offset = (*offset).clamp((selected + 1).saturating_sub(visible), selected);
        }
        let shown = &rows[*offset..rows.len().min(*offset + visible)];
        draw_table(
            frame,
            &table.columns,
            shown,
            selected.map(|at| at - *offset),
            own,
        );
        rows_before += rows.len();
        area = rest;
    }
    visit.offsets = offsets;
    area
}

fn draw_table(
    frame: &mut Frame<'_>,
    columns: &[Column],
    lines: &[&page::Line],
    selected: Option<usize>,
    area: Rect,
) {
    let wanted: Vec<_> = columns.iter().map(|column| column.width).collect();
    let gaps = columns.len() - 1;
    let fits = wanted.iter().sum::<usize>() + gaps * WIDE_SPACING <= area.width.into();
    let spacing = if fits { WIDE_SPACING } else { 1 };
    let widths = share(
        &wanted,
        usize::from(area.width).saturating_sub(gaps * spacing),
        COLUMN_WIDTH_MIN,
    );
    let row = |cells: &[Text]| {
        let cells = cells
            .iter()
            .zip(columns)
            .zip(&widths)
            .map(|((text, column), width)| {
                let line = Line::from(shortened(text.as_str(), *width).fg(text.colour));
                Cell::from(if column.is_number {
                    line.right_aligned()
                } else {
                    line
                })
            });
        Row::new(cells.collect::<Vec<_>>())
    };
    let titles: Vec<_> = columns
        .iter()
        .map(|column| Text::new(&column.title))
        .collect();
    let table = Table::new(
        lines.iter().map(|line| row(&line.cells)),
        widths.iter().map(|width| Constraint::Length(*width as u16)),
    );
    let table = table
        .header(row(&titles).bold())
        .column_spacing(spacing as u16)
        .row_highlight_style(Style::new().reversed());
    frame.render_stateful_widget(table, area, &mut TableState::new().with_selected(selected));
}

fn draw_graphs(frame: &mut Frame<'_>, graphs: &[Graph], area: Rect) {
    let height = area.height.checked_div(graphs.len() as u16).unwrap_or(0);
    if height < GRAPH_LINES_MIN {
        return;
    }
    let heights = graphs
        .iter()
        .map(|_| Constraint::Length(height.min(GRAPH_LINES_MAX)));
    for (graph, area) in graphs
        .iter()
        .zip(Layout::vertical(heights).split(area).iter())
    {
        // The newest value is at the right edge. Only visible values set the scale.
        let visible = graph
            .values
            .iter()
            .rev()
            .take(area.width.saturating_sub(2).into());
        let sparkline = Sparkline::default()
            .block(
                Block::bordered()
                    .title(format!(" {} ", graph.title))
                    .border_style(Style::new().dim()),
            )
            .data(visible.copied())
            .direction(RenderDirection::RightToLeft)
            .style(Color::Cyan);
        frame.render_widget(sparkline, *area);
    }
}

/// Divides `total`. Small parts get what they want, and the others equal shares of at least `least`.
fn share(wanted: &[usize], total: usize, least: usize) -> Vec<usize> {
    let mut parts: Vec<_> = wanted.iter().map(|wanted| least.min(*wanted)).collect();
    let mut left = total.saturating_sub(parts.iter().sum());
    while left > 0 && parts != wanted {
        for (part, wanted) in parts.iter_mut().zip(wanted) {
            if left > 0 && *part < *wanted {
                *part += 1;
                left -= 1;
            }
        }
    }
    parts
}

/// Replaces the middle of a text that is too wide. Keys differ at both ends.
fn shortened(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    let Some(kept) = width.checked_sub(1) else {
        return String::new();
    };
    let start = fitting(text.chars(), kept.div_ceil(2));
    let end = fitting(text.chars().rev(), kept / 2);
    format!("{}…{}", &text[..start], &text[text.len() - end..])
}

/// Breaks a line at the edge, after a space if it has one.
fn wrapped(text: &Text, width: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    let mut rest = text.as_str();
    loop {
        let first = rest.chars().next().map_or(0, char::len_utf8);
        let mut end = fitting(rest.chars(), width).max(first);
        if end < rest.len() {
            end = rest[..end]
                .rfind(' ')
                .filter(|space| *space > end / 2)
                .map_or(end, |space| space + 1);
        }
        lines.push(rest[..end].to_owned().fg(text.colour).into());
        rest = &rest[end..];
        if rest.is_empty() {
            return lines;
        }
    }
}

/// Returns the bytes of the first characters that fit into `width` columns.
fn fitting(characters: impl Iterator<Item = char>, width: usize) -> usize {
    let mut columns = 0;
    let fitting = characters.take_while(|character| {
        columns += character.width().unwrap_or(0);
        columns <= width
    });
    fitting.map(char::len_utf8).sum()
}

fn span(text: &Text) -> Span<'static> {
    text.as_str().to_owned().fg(text.colour)
}
