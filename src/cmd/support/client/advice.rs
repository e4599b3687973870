//! Explains why no server responded, and what to do next.

use super::{
    Client,
    error::{Advice, RpcError},
};
use crate::cmd::support::gotext::format_duration;

const START: &str =
    "Is the server running? Start one with `quorate serve`, or name another with --endpoints.";
const TLS: &str = "Check the scheme of the endpoint, --cacert, --cert and --key. `quorate cert check` explains certificates.";
/// Parts of error texts, with their remedies.
const REMEDIES: [(&str, &str); 6] = [
    ("refused", START),
    ("No such file", START),
    ("lookup", "Check the host name in --endpoints."),
    ("ertificate", TLS),
    ("corrupt message", TLS),
    ("handshake", TLS),
];

impl Client {
    /// Starts a new command on this client, so that [`Self::check_reachable`] applies again.
    pub(crate) fn begin_command(&self) {
        self.state.lock().has_response = false;
    }

    /// Tries each endpoint once, if the command should not wait and has had no response yet. Later
    /// connections are retried, so that long work survives the restart of a server.
    ///
    /// # Errors
    /// No endpoint can be dialed.
    pub(crate) async fn check_reachable(&self) -> Result<(), RpcError> {
        {
            let mut state = self.state.lock();
            if !self.global.fails_fast || state.has_response || state.open.is_some() {
                return Ok(());
            }
            state.dial_errors.clear();
        }
        let connection = self.connect_once().await;
        let errors = self.state.lock().dial_errors.clone();
        if connection.is_some() || errors.len() < self.endpoints.len() {
            return Ok(());
        }
        let problems = errors.iter().map(|(at, error)| match &self.endpoints[*at] {
            endpoint if error.contains("Connection refused") => {
                format!("connection refused by {endpoint}")
            }
            endpoint => format!("cannot connect to {endpoint}: {error}"),
        });
        let problem = problems.collect::<Vec<_>>().join("; ");
        let remedy = remedy(&problem).unwrap_or("Check --endpoints and the network.");
        Err(RpcError::Deadline {
            last: self.last_error(),
            advice: Some(Advice { problem, remedy }),
        })
    }

    /// Explains that the command's timeout has passed.
    pub(super) fn timeout_advice(&self) -> Advice {
        let state = self.state.lock();
        let limit = format_duration(self.global.command_timeout);
        let reason = state
            .last_error
            .as_ref()
            .map(|error| format!("; last error: {error}"))
            .unwrap_or_default();
        if state.open.is_none() {
            let remedy =
                remedy(&reason).unwrap_or("Check --endpoints, the server and the network.");
            return Advice {
                problem: format!(
                    "no connection to {} within {limit}{reason}",
                    self.endpoints.join(", ")
                ),
                remedy,
            };
        }
        let endpoint = &self.endpoints[state.next % self.endpoints.len()];
        Advice {
            problem: format!("no response from {endpoint} within {limit}{reason}"),
            remedy: "A write may still take effect. Check the cluster with `quorate endpoint health`, or raise --command-timeout.",
        }
    }
}

fn remedy(problem: &str) -> Option<&'static str> {
    REMEDIES
        .iter()
        .find(|(part, _)| problem.contains(part))
        .map(|(_, remedy)| *remedy)
}
