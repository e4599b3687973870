//! The connections over which single members are asked.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use quorate_client::{Client, Error, Options};
use quorate_proto::etcdserverpb::MemberListResponse;
use tokio::time::{Instant, timeout_at};

/// Makes a client for each endpoint of a member.
#[derive(Debug)]
pub(super) struct Connections {
    /// Its settings are those of all clients.
    model: Client,
    /// The clients whose last use has succeeded. `None` if each use makes a new connection.
    kept: Option<Mutex<BTreeMap<String, Client>>>,
}

impl Connections {
    pub(super) fn new(model: Client) -> Self {
        Self { model, kept: None }
    }

    /// Uses each connection, and its login, until it fails.
    pub(super) fn keep(&mut self) {
        self.kept.get_or_insert_default();
    }

    /// Returns the settings of all clients.
    pub(super) fn options(&self) -> &Options {
        self.model.options()
    }

    /// Returns the kept client of an endpoint, or else one that is not connected yet.
    pub(super) fn client_of(&self, url: &str) -> Result<Client, Error> {
        self.kept(url)
            .map_or_else(|| self.model.for_endpoint(url), Ok)
    }

    /// Returns a client that is connected, after at most one attempt. Fails with the reason.
    /// `advertised_in` is the member list that the URL is from, unless the user has given it.
    pub(super) async fn connect(
        &self,
        url: &str,
        advertised_in: Option<&MemberListResponse>,
        deadline: Instant,
    ) -> Result<Client, String> {
        if let Some(client) = self.kept(url) {
            return Ok(client);
        }
        let client = match advertised_in {
            Some(list) => self.model.for_advertised(vec![url.to_owned()], list),
            None => self.model.for_endpoint(url),
        };
        let client = client.map_err(|error| error.to_string())?;
        let connection = tokio::select! {
            connection = timeout_at(deadline, client.connect_once()) => connection.ok().flatten(),
            () = client.found_waiting_member() => None,
        };
        if connection.is_none() {
            return Err(client
                .last_error()
                .unwrap_or_else(|| format!("{url}: no answer in time")));
        }
        if let Some(kept) = &self.kept {
            kept.lock().insert(url.to_owned(), client.clone());
        }
        Ok(client)
    }

    /// Drops the client of an endpoint that has failed.
    pub(super) fn forget(&self, url: &str) {
        if let Some(kept) = &self.kept {
            kept.lock().remove(url);
        }
    }

    fn kept(&self, url: &str) -> Option<Client> {
        self.kept.as_ref()?.lock().get(url).cloned()
    }
}
