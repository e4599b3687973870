//! The terminal in raw mode, which is restored however the console ends.

use std::{
    io::{self, IsTerminal},
    mem::ManuallyDrop,
    thread::{self, JoinHandle},
    time::Duration,
};

use ratatui::{
    DefaultTerminal, Frame,
    crossterm::{
        cursor::Show,
        event::{self, DisableBracketedPaste, EnableBracketedPaste, Event},
        execute,
    },
};
use tokio::{sync::mpsc, time::timeout};

/// The thread that reads the keyboard notices the end of the console within this time.
const POLL_TIME: Duration = Duration::from_millis(50);
/// Events that are read ahead. Further ones stay in the terminal.
const EVENTS_MAX: usize = 64;

/// The alternate screen of the terminal, and its keyboard.
pub(super) struct Screen {
    /// Its own clean-up would panic on a terminal that has hung up.
    terminal: ManuallyDrop<DefaultTerminal>,
    events: mpsc::Receiver<io::Result<Event>>,
    reader: Option<JoinHandle<()>>,
}

impl Screen {
    /// Takes over the terminal. A panic restores it before its message is printed.
    pub(super) fn open() -> io::Result<Self> {
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let mut screen = Self {
            terminal: ManuallyDrop::new(ratatui::try_init().inspect_err(|_| restore())?),
            events,
            reader: None,
        };
        execute!(io::stdout(), EnableBracketedPaste)?;
        let reader = thread::Builder::new().name("keyboard".into());
        screen.reader = Some(reader.spawn(move || read_events(&sender))?);
        Ok(screen)
    }

    pub(super) fn draw(&mut self, draw: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        // After a hang-up without its signal, the thread that reads gets neither keys nor an error.
        if !io::stdin().is_terminal() {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        self.terminal.draw(draw).map(drop)
    }

    /// Discards events until none has arrived for `quiet`.
    pub(super) async fn discard_events(&mut self, quiet: Duration) {
        while let Ok(Some(_)) = timeout(quiet, self.events.recv()).await {}
    }

    pub(super) fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// Waits for a key or a change of the size. Cancel-safe.
    pub(super) async fn next_event(&mut self) -> io::Result<Event> {
        let event = self.events.recv().await;
        event.unwrap_or_else(|| Err(io::ErrorKind::UnexpectedEof.into()))
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // The thread must not take keys from the shell that runs next.
        self.events.close();
        // It never returns from a terminal that has hung up.
        if let Some(reader) = self.reader.take().filter(|_| io::stdin().is_terminal()) {
            // After a panic, the thread has printed its message already.
            let _ = reader.join();
        }
        restore();
    }
}

/// An error means that the terminal is gone, so there is no place to report it.
fn restore() {
    let _ = execute!(io::stdout(), DisableBracketedPaste, Show);
    let _ = ratatui::try_restore();
}

/// Passes events on until the receiver is closed, or the terminal fails.
fn read_events(events: &mpsc::Sender<io::Result<Event>>) {
    while !events.is_closed() {
        let event = match event::poll(POLL_TIME) {
            Ok(false) => continue,
            Ok(true) => event::read(),
            Err(error) => Err(error),
        };
        let has_failed = event.is_err();
        if events.blocking_send(event).is_err() || has_failed {
            return;
        }
    }
}
