//! The state of the screen, and what each key does.

use ratatui::{
    crossterm::event::{KeyCode, KeyEvent, KeyModifiers},
    style::Color,
};

use super::{
    change::Change,
    page::{Line, Page},
    place::{Place, tabs},
    text::Text,
};

/// Places to which Esc can return. The oldest but the first is forgotten.
const VISITS_MAX: usize = 100;
/// Characters that can be typed into a prompt.
const INPUT_CHARACTERS_MAX: usize = 1000;

/// The keys, for the page that `?` shows.
pub(super) const KEYS: [(&str, &str); 16] = [
    (
        "1 to 9, 0",
        "open a page; Tab and Shift-Tab open the next and the previous one",
    ),
    ("Up, Down", "select a row, or scroll; also k and j"),
    (
        "PgUp, PgDn",
        "move by a screen; Home and End move to the ends",
    ),
    ("Enter", "drill down"),
    ("Esc", "clear the filter, or go back; also Backspace"),
    ("/", "filter the rows of this page"),
    ("g", "go to the keys with a prefix"),
    ("f", "find a text in the keys and values below this prefix"),
    (
        "s",
        "on Space and Top: switch between prefixes and single keys",
    ),
    ("c", "on a client in Top: its connections"),
    ("w", "on a client in Top: its watches"),
    ("p", "pause the updates, or continue"),
    ("r", "load the page again"),
    (
        "x",
        "with --allow-changes: close a connection, revoke a lease, delete a key",
    ),
    ("?", "show these keys"),
    ("q", "quit; also Ctrl-C"),
];

/// What a key needs from outside.
#[derive(Debug, PartialEq)]
pub(super) enum Effect {
    /// Load the page of [`App::place`], and keep it up to date.
    Load,
    /// Discard the keys that were sent before the question is shown.
    Ask,
    Make(Change),
    Quit,
}

/// What the keys mean at the moment.
#[derive(Debug, PartialEq)]
pub(super) enum Mode {
    Browsing,
    Help,
    Typing(Prompt, String),
    Confirming(Change),
}

/// What a typed text is for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Prompt {
    Filter,
    GoTo,
    Find,
}

pub(super) struct App {
    /// Names the cluster.
    pub title: Text,
    pub health: Text,
    pub allows_changes: bool,
    /// The position of the open page among the tabs.
    pub tab: usize,
    pub visit: Visit,
    /// The visits that have led to this one.
    earlier: Vec<Visit>,
    pub mode: Mode,
    /// The result of the last key, if it has one.
    pub message: Option<Text>,
    pub is_paused: bool,
    /// The rows that one screen shows, as of the last drawing.
    pub screen_rows: usize,
}

/// A place, its last page, and where the operator is in it.
pub(super) struct Visit {
    pub place: Place,
    /// `None` until it is loaded.
    pub page: Option<Page>,
    /// Why the last attempt to load it has failed.
    pub error: Option<Text>,
    pub filter: String,
    /// The selected row among those that pass the filter, or the first visible line of a text.
    pub position: usize,
    /// Whether the selection follows its row. Until the operator moves, it stays at the top.
    has_moved: bool,
    /// The first visible row of each table.
    pub offsets: Vec<usize>,
}

impl App {
    pub(super) fn new(title: String, allows_changes: bool) -> Self {
        Self {
            title: Text::new(&title),
            health: Text::default(),
            allows_changes,
            tab: 0,
            visit: Visit::new(Place::Home),
            earlier: Vec::new(),
            mode: Mode::Browsing,
            message: None,
            is_paused: false,
            screen_rows: 1,
        }
    }

    pub(super) fn place(&self) -> &Place {
        &self.visit.place
    }

    /// Takes a new page of the current place. After an error, the last page stays.
    pub(super) fn show(&mut self, loaded: Result<Page, String>) {
        let visit = &mut self.visit;
        if self.is_paused && visit.page.is_some() {
            return;
        }
        match loaded {
            Ok(page) => visit.replace_page(page),
            Err(error) => visit.error = Some(Text::coloured(Color::Red, &error)),
        }
    }

    pub(super) fn press(&mut self, key: KeyEvent) -> Option<Effect> {
        if key
            .modifiers
            .intersects(KeyModifiers::CONTROL | KeyModifiers::ALT)
        {
            let is_interrupt =
                key.code == KeyCode::Char('c') && key.modifiers == KeyModifiers::CONTROL;
            return is_interrupt.then_some(Effect::Quit);
        }
        self.message = None;
        match std::mem::replace(&mut self.mode, Mode::Browsing) {
            Mode::Browsing => self.browse(key.code),
            Mode::Help => None,
            Mode::Typing(prompt, text) => self.type_into(prompt, text, key.code),
            Mode::Confirming(change) if key.code == KeyCode::Char('y') => {
                Some(Effect::Make(change))
            }
            Mode::Confirming(_) => self.say("Nothing was changed."),
        }
    }

    /// Types a pasted text into the open prompt. Anywhere else its letters would act as keys.
    pub(super) fn paste(&mut self, text: &str) -> Option<Effect> {
        if !matches!(self.mode, Mode::Typing(..)) {
            return self.say("Pasted text is used only in a prompt.");
        }
        let characters = text
            .chars()
            .filter(|it| !it.is_control())
            .take(INPUT_CHARACTERS_MAX);
        for character in characters {
            self.press(KeyCode::Char(character).into());
        }
        None
    }

    fn browse(&mut self, key: KeyCode) -> Option<Effect> {
        let tab_count = tabs().len();
        let screen = self.screen_rows.cast_signed();
        match key {
            KeyCode::Char('q') => return Some(Effect::Quit),
            KeyCode::Char(digit @ '0'..='9') => {
                let number = digit as usize - '0' as usize;
                return self.open_tab((number + tab_count - 1) % tab_count);
            }
            KeyCode::Tab => return self.open_tab((self.tab + 1) % tab_count),
            KeyCode::BackTab => return self.open_tab((self.tab + tab_count - 1) % tab_count),
            KeyCode::Enter | KeyCode::Right => return self.open(self.visit.target()?),
            KeyCode::Esc | KeyCode::Backspace | KeyCode::Left => return self.go_back(),
            KeyCode::Char('s') => {
                self.visit = Visit::new(self.place().toggled()?);
                return self.load();
            }
            KeyCode::Char('c') => return self.open(Place::Connections(self.visit.client()?)),
            KeyCode::Char('w') => return self.open(Place::Watchers(self.visit.client()?)),
            KeyCode::Char('r') => return self.load(),
            KeyCode::Char('p') if self.is_paused => return self.load(),
            KeyCode::Char('p') => self.is_paused = true,
            KeyCode::Char('x') => return self.ask(),
            KeyCode::Char('?') => self.mode = Mode::Help,
            KeyCode::Char('/') => {
                self.mode = Mode::Typing(Prompt::Filter, self.visit.filter.clone());
            }
            KeyCode::Char('f') => self.mode = Mode::Typing(Prompt::Find, String::new()),
            KeyCode::Char('g') => {
                let prefix = String::from_utf8(self.place().prefix().into()).unwrap_or_default();
                self.mode = Mode::Typing(Prompt::GoTo, prefix);
            }
            KeyCode::Up | KeyCode::Char('k') => self.visit.move_by(-1),
            KeyCode::Down | KeyCode::Char('j') => self.visit.move_by(1),
            KeyCode::PageUp => self.visit.move_by(-screen),
            KeyCode::PageDown => self.visit.move_by(screen),
            KeyCode::Home => self.visit.move_by(isize::MIN),
            KeyCode::End => self.visit.move_by(isize::MAX),
            _ => {}
        }
        None
    }

    fn type_into(&mut self, prompt: Prompt, mut text: String, key: KeyCode) -> Option<Effect> {
        match (key, prompt) {
            (KeyCode::Esc, Prompt::Filter) => self.visit.set_filter(""),
            (KeyCode::Enter, Prompt::GoTo) => {
                let place = Place::Keys {
                    prefix: text.into(),
                    from: Default::default(),
                };
                return self.open(place);
            }
            (KeyCode::Enter, Prompt::Find) if !text.is_empty() => {
                let prefix = self.place().prefix();
                return self.open(Place::Search { prefix, text });
            }
            (KeyCode::Esc | KeyCode::Enter, _) => {}
            _ => {
                match key {
                    KeyCode::Char(typed) if text.chars().count() < INPUT_CHARACTERS_MAX => {
                        text.push(typed);
                    }
                    KeyCode::Backspace => drop(text.pop()),
                    _ => {}
                }
                if prompt == Prompt::Filter {
                    self.visit.set_filter(&text);
                }
                self.mode = Mode::Typing(prompt, text);
            }
        }
        None
    }

    /// Asks whether to make the change of the selected row. The answer is about this change, also if
    /// the rows move meanwhile.
    fn ask(&mut self) -> Option<Effect> {
        match self.visit.change() {
            None => self.say("There is nothing to change here."),
            Some(_) if !self.allows_changes => {
                self.say("Start the console with --allow-changes for this.")
            }
            Some(change) => {
                self.mode = Mode::Confirming(change);
                Some(Effect::Ask)
            }
        }
    }

    fn open_tab(&mut self, tab: usize) -> Option<Effect> {
        let (_, place) = tabs().into_iter().nth(tab)?;
        self.tab = tab;
        self.earlier.clear();
        self.visit = Visit::new(place);
        self.load()
    }

    fn open(&mut self, place: Place) -> Option<Effect> {
        if self.earlier.len() == VISITS_MAX {
            self.earlier.remove(1);
        }
        let left = std::mem::replace(&mut self.visit, Visit::new(place));
        self.earlier.push(left);
        self.load()
    }

    fn go_back(&mut self) -> Option<Effect> {
        if !self.visit.filter.is_empty() {
            self.visit.set_filter("");
            return None;
        }
        self.visit = self.earlier.pop()?;
        self.load()
    }

    #[expect(clippy::unnecessary_wraps, reason = "it is the result of a key")]
    fn load(&mut self) -> Option<Effect> {
        self.is_paused = false;
        Some(Effect::Load)
    }

    fn say(&mut self, message: &str) -> Option<Effect> {
        self.message = Some(Text::coloured(Color::Yellow, message));
        None
    }
}

impl Visit {
    fn new(place: Place) -> Self {
        Self {
            place,
            page: None,
            error: None,
            filter: String::new(),
            position: 0,
            has_moved: false,
            offsets: Vec::new(),
        }
    }

    /// Returns the rows of each table that pass the filter.
    pub(super) fn rows(&self) -> Vec<Vec<&Line>> {
        let filter = self.filter.to_lowercase();
        let passes = |line: &&Line| line.cells.iter().any(|cell| cell.matches(&filter));
        let tables = self.page.iter().flat_map(|page| &page.tables);
        tables
            .map(|table| table.lines.iter().filter(passes).collect())
            .collect()
    }

    fn selected(&self) -> Option<&Line> {
        self.rows().into_iter().flatten().nth(self.position)
    }

    fn target(&self) -> Option<Place> {
        let of_row = self.selected().and_then(|line| line.target.clone());
        of_row.or_else(|| self.page.as_ref()?.target.clone())
    }

    pub(super) fn change(&self) -> Option<Change> {
        let of_row = self.selected().and_then(|line| line.change.clone());
        of_row.or_else(|| self.page.as_ref()?.change.clone())
    }

    /// Returns the connections of the selected row, if it has any.
    fn client(&self) -> Option<quorate_proto::storage::ClientSelection> {
        match self.change()? {
            Change::Close(selection) => Some(selection),
            _ => None,
        }
    }

    fn replace_page(&mut self, page: Page) {
        let selected = self
            .selected()
            .filter(|_| self.has_moved)
            .map(|line| line.id.clone());
        self.page = Some(page);
        self.error = None;
        let mut rows = self.rows().into_iter().flatten();
        if let Some(position) = selected.and_then(|id| rows.position(|line| line.id == id)) {
            self.position = position;
        }
        self.limit_position();
    }

    fn set_filter(&mut self, filter: &str) {
        filter.clone_into(&mut self.filter);
        self.position = 0;
        self.has_moved = false;
    }

    fn move_by(&mut self, rows: isize) {
        self.position = self.position.saturating_add_signed(rows);
        self.has_moved = true;
        self.limit_position();
    }

    /// Keeps the selection on a row. The end of a text depends on the width, so drawing limits that.
    fn limit_position(&mut self) {
        if self.page.as_ref().is_none_or(|page| page.text.is_empty()) {
            let count: usize = self.rows().iter().map(Vec::len).sum();
            self.position = self.position.min(count.saturating_sub(1));
        }
    }
}
