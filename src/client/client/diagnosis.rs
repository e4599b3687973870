//! Explains why no server responded.

use super::Client;
use crate::{
    error::{Diagnosis, Error, Stage},
    gotext::format_duration,
};

impl Client {
    /// Starts a new command on this client, so that [`Self::check_reachable`] applies again.
    pub fn begin_command(&self) {
        self.state.lock().has_response = false;
    }

    /// Tries each endpoint once, if the client should not wait and has had no response yet. Later
    /// connections are retried, so that long work survives the restart of a server.
    ///
    /// # Errors
    /// No endpoint can be dialed.
    pub async fn check_reachable(&self) -> Result<(), Error> {
        {
            let mut state = self.state.lock();
            let was_reached = state.has_response || state.open.is_some();
            if was_reached || !self.options.fails_fast {
                return Ok(());
            }
            state.dial_errors.clear();
        }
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

    /// Explains that the request's timeout has passed.
    pub(super) fn diagnose_timeout(&self) -> Diagnosis {
        let state = self.state.lock();
        let limit = format_duration(self.options.request_timeout);
        let reason = state
            .last_error
            .as_ref()
            .map(|error| format!("; last error: {error}"))
            .unwrap_or_default();
        if state.open.is_none() {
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
