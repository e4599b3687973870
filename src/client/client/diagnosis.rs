//! Explains why no server responded.

use std::{future::pending, time::Duration};

use tokio::time::{sleep, timeout};

use super::Client;
use crate::{
    error::{Diagnosis, Error, Stage},
    gotext::format_duration,
    http_page::fetch_waiting_reason,
    options::Credentials,
};

/// A server that has accepted a connection, but not begun HTTP/2, is asked for the reason after this
/// time.
const ASK_REASON_AFTER: Duration = Duration::from_millis(500);

impl Client {
    /// Starts a new command on this client, so that [`Self::check_reachable`] applies again.
    pub fn begin_command(&self) {
        self.state.lock().was_reached = false;
    }

    /// Tries each endpoint once, if the client should not wait and has reached no server yet. Later
    /// connections are retried, so that long work survives the restart of a server.
    ///
    /// # Errors
    /// No endpoint can be dialed, or [`Error::LoginTimeout`].
    pub async fn check_reachable(&self) -> Result<(), Error> {
        if self.was_reached() {
            return Ok(());
        }
        if !self.options.fails_fast {
            return self.check_first_login().await;
        }
        self.state.lock().dial_errors.clear();
        let connection = self.connect_once().await;
        let errors = self.state.lock().dial_errors.clone();
        if connection.is_some() || errors.len() < self.options.endpoints.len() {
            return Ok(());
        }
        let problems = errors
            .iter()
            .map(|(at, error)| match &self.options.endpoints[*at] {
                endpoint if error.contains("Connection refused") => {
                    format!("connection refused by {endpoint}")
                }
                endpoint => format!("cannot connect to {endpoint}: {error}"),
            });
        let problem = problems.collect::<Vec<_>>().join("; ");
        Err(Error::Deadline {
            last: self.last_error(),
            diagnosis: Some(Diagnosis {
                stage: Stage::Unreachable,
                problem,
            }),
        })
    }

    fn was_reached(&self) -> bool {
        let state = self.state.lock();
        state.was_reached || state.open.is_some()
    }

    /// Logs in within the dial timeout, if the options ask for that. Source: etcd 3.7,
    /// `client/v3/client.go`.
    async fn check_first_login(&self) -> Result<(), Error> {
        let limit = self.options.dial_timeout;
        let logs_in = matches!(self.options.credentials, Some(Credentials::User { .. }));
        if self.options.limits_first_login && logs_in && !limit.is_zero() {
            let connected = timeout(limit, self.connection_without_deadline()).await;
            connected.map_err(|_| Error::LoginTimeout)?;
        }
        Ok(())
    }

    /// Returns when a member has said why it serves no clients yet. [`Self::last_error`] has the reason.
    pub async fn found_waiting_member(&self) {
        while self.state.lock().waiting.is_empty() {
            sleep(ASK_REASON_AFTER / 10).await;
        }
    }

    /// Keeps asking the member at an endpoint why it does not begin HTTP/2, and records its reason.
    pub(super) async fn follow_waiting_member(&self, at: usize) -> ! {
        let endpoint = &self.options.endpoints[at];
        loop {
            if !self.options.explains_timeouts {
                break;
            }
            sleep(ASK_REASON_AFTER).await;
            let Ok(connector) = self.connector(endpoint) else {
                break;
            };
            let Some(reason) = fetch_waiting_reason(connector).await else {
                break;
            };
            let mut state = self.state.lock();
            state.last_error = Some(format!("{endpoint}: {reason}"));
            state.waiting.insert(at, reason);
        }
        pending().await
    }

    /// Explains that the request's timeout has passed.
    pub(super) fn diagnose_timeout(&self) -> Diagnosis {
        let state = self.state.lock();
        let limit = format_duration(self.options.request_timeout);
        let reason = state
            .last_error
            .as_ref()
            .map_or_default(|error| format!("; last error: {error}"));
        if state.open.is_none() {
            let waiting = state.waiting.iter();
            let waiting: Vec<_> = waiting
                .map(|(at, reason)| format!("; {}: {reason}", self.options.endpoints[*at]))
                .collect();
            let reason = if waiting.is_empty() {
                reason
            } else {
                waiting.concat()
            };
            return Diagnosis {
                problem: format!(
                    "no connection to {} within {limit}{reason}",
                    self.options.endpoints.join(", ")
                ),
                stage: Stage::NoConnection,
            };
        }
        let endpoint = &self.options.endpoints[state.next % self.options.endpoints.len()];
        Diagnosis {
            problem: format!("no response from {endpoint} within {limit}{reason}"),
            stage: Stage::NoResponse,
        }
    }
}
