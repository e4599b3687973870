//! The way from a loader to the screen.

use tokio::sync::mpsc;

use crate::cmd::ui::page::Page;

/// A page, or why it cannot be loaded.
pub(in crate::cmd::ui) type Loaded = Result<Page, String>;

/// Passes pages to the screen.
pub(super) struct Display(pub mpsc::Sender<Loaded>);

impl Display {
    pub(super) async fn show(&self, page: Page) {
        self.send(Ok(page)).await;
    }

    pub(super) async fn send(&self, loaded: Loaded) {
        self.0
            .send(loaded)
            .await
            .expect("the stream holds both ends");
    }
}
