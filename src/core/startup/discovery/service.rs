//! Registers this member with a discovery service and waits for the others.
//!
//! Every step can be repeated. A member that finds its own registration continues from there, so an
//! interrupted start is repeated with the same flags. The wait for other members has no limit, but
//! the service may be unreachable for at most [`UNREACHABLE_MAX`].

use std::time::Duration;

use backon::{ExponentialBuilder, Retryable};
use quorate_client::{Client, Error, Options, Watch, Watcher, keys::requests, rpc_error};
use quorate_config::{InitialMember, ServiceDiscovery};
use quorate_net::tls::connect::{Connector, UrlRefused};
use quorate_proto::etcdserverpb::{
    RangeRequest, RangeResponse,
    range_request::{SortOrder, SortTarget},
};
use quorate_runtime::clock;

use super::{
    error::DiscoveryError,
    registry::{self, Registration},
};

/// How long the service may be unreachable.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);
/// Pause after the first failure; doubled up to [`RETRY_PAUSE_MAX`].
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(2);
/// Longest time without an event on the watch. After it, the members are read again and missing
/// ones logged.
const WATCH_TIMEOUT: Duration = Duration::from_secs(10);

/// Registers `member` and waits until the cluster is complete. Returns its members in the order of
/// their registration.
///
/// # Errors
/// If an endpoint is malformed, the token has no size or is full, or if the service refuses a
/// request or is unreachable for a minute.
pub async fn join(
    from: &ServiceDiscovery,
    id: u64,
    member: &InitialMember,
) -> Result<Vec<InitialMember>, DiscoveryError> {
    let service = Service {
        from,
        client: client(from)?,
    };
    let size = service.size().await?;
    let registered = service.registered().await?;
    let is_new = position_of(&registered.members, id).is_none();
    check_capacity(from, size, &registered.members, id, member)?;
    service.register(id, member).await?;

    loop {
        let registered = service.registered().await?;
        if let Err(full) = check_capacity(from, size, &registered.members, id, member) {
            // Others registered first. Removes the new registration, so that it is not taken for a
            // member.
            if is_new {
                service.withdraw(id).await?;
            }
            return Err(full);
        }
        if position_of(&registered.members, id).is_none() {
            return Err(DiscoveryError::RegistrationLost {
                token: from.token.clone(),
            });
        }

        let found = registered.members.len();
        if found >= size {
            let members: Vec<_> = registered
                .members
                .into_iter()
                .take(size)
                .map(|registration| registration.member)
                .collect();
            tracing::info!(
                token = from.token,
                size,
                "found all members through the discovery service"
            );
            return Ok(members);
        }
        tracing::info!(
            token = from.token,
            size,
            found,
            "waiting for members to register with the discovery service"
        );
        service.wait_for_change(registered.revision).await;
    }
}

/// Creates the client of the service.
fn client(from: &ServiceDiscovery) -> Result<Client, DiscoveryError> {
    // The client would treat a malformed URL like an unreachable one.
    for url in &from.endpoints {
        if let Err(malformed @ UrlRefused::Malformed(_)) = Connector::new(url, None) {
            return Err(DiscoveryError::BadEndpoint(malformed));
        }
    }
    let mut options = Options {
        tls: from.tls.clone(),
        dial_timeout: from.dial_timeout,
        // The client's time limit for a request includes the connection.
        request_timeout: from.dial_timeout + from.request_timeout,
        keepalive_time: from.keepalive_time,
        keepalive_timeout: from.keepalive_timeout,
        // `Service::repeat` logs the failure, and tries again.
        fails_fast: true,
        stays_in_cluster: false,
        ..Options::new(&from.endpoints)
    };
    if let Some(user) = &from.user {
        options = options.with_user(&user.name, &user.password);
    }
    Client::new(options).map_err(|error| match error {
        Error::BadEndpoint(url) => DiscoveryError::BadEndpoint(UrlRefused::Malformed(url)),
        error => DiscoveryError::Tls(error.to_string()),
    })
}

fn position_of(registered: &[Registration], id: u64) -> Option<usize> {
    let id = format!("{id:x}");
    registered
        .iter()
        .position(|registration| registration.id == id)
}

/// Checks that this member is, or can still become, one of the first `size`, and that its name is
/// unique.
fn check_capacity(
    from: &ServiceDiscovery,
    size: usize,
    registered: &[Registration],
    id: u64,
    member: &InitialMember,
) -> Result<(), DiscoveryError> {
    // A new member would get the place after the last one.
    let position = position_of(registered, id).unwrap_or(registered.len());
    if position >= size {
        let members = registered
            .iter()
            .take(size)
            .map(|registration| registration.member.name.clone())
            .collect();
        return Err(DiscoveryError::Full {
            token: from.token.clone(),
            size,
            members,
        });
    }
    let own = format!("{id:x}");
    let has_same_name = |other: &&Registration| other.member.name == member.name && other.id != own;
    match registered.iter().take(size).find(has_same_name) {
        Some(other) => Err(DiscoveryError::NameTaken {
            name: member.name.clone(),
            id: other.id.clone(),
        }),
        None => Ok(()),
    }
}

/// The registered members at a revision of the service.
struct Registered {
    members: Vec<Registration>,
    revision: i64,
}

/// The keys of one token in the service.
struct Service<'c> {
    from: &'c ServiceDiscovery,
    client: Client,
}

impl Service<'_> {
    async fn size(&self) -> Result<usize, DiscoveryError> {
        let key = registry::size_key(&self.from.token);
        let answer = self
            .range("read the size", requests::with_key(&key))
            .await?;
        let token = &self.from.token;
        let kv = answer.kvs.first().ok_or_else(|| DiscoveryError::NoSize {
            token: token.clone(),
        })?;
        registry::parse_size(token, &kv.value)
    }

    /// Reads the earliest member registrations. Invalid ones are logged and skipped.
    async fn registered(&self) -> Result<Registered, DiscoveryError> {
        let prefix = registry::members_prefix(&self.from.token);
        let range_end = registry::range_end(&prefix);
        let request = RangeRequest {
            key: prefix.into(),
            range_end,
            // Only the first registrations form the cluster. This limit allows for invalid ones
            // among them.
            limit: 2 * registry::SIZE_MAX as i64,
            sort_order: SortOrder::Ascend.into(),
            sort_target: SortTarget::Create.into(),
            ..RangeRequest::default()
        };
        let answer = self.range("read the members", request).await?;
        let mut members = Vec::with_capacity(answer.kvs.len());
        for kv in &answer.kvs {
            match registry::parse(&self.from.token, &kv.key, &kv.value, kv.create_revision) {
                Some(registration) => members.push(registration),
                None => {
                    let key = String::from_utf8_lossy(&kv.key);
                    tracing::warn!(%key, "ignored an invalid member registration");
                }
            }
        }
        let revision = answer.header.map_or(0, |header| header.revision);
        Ok(Registered {
            members: registry::in_order(members),
            revision,
        })
    }

    async fn range(
        &self,
        what: &'static str,
        request: RangeRequest,
    ) -> Result<RangeResponse, DiscoveryError> {
        self.repeat(what, || requests::range(&self.client, request.clone()))
            .await
    }

    async fn register(&self, id: u64, member: &InitialMember) -> Result<(), DiscoveryError> {
        let token = &self.from.token;
        let key = registry::member_key(token, id);
        let put = || self.client.put(key.clone(), registry::value(member));
        self.repeat("register this member", put).await?;
        let member_id = format!("{id:x}");
        tracing::info!(token, member_id, "registered with the discovery service");
        Ok(())
    }

    async fn withdraw(&self, id: u64) -> Result<(), DiscoveryError> {
        let key = registry::member_key(&self.from.token, id);
        let delete = || self.client.delete(key.clone());
        self.repeat("withdraw this member", delete).await?;
        Ok(())
    }

    /// Waits until the members may have changed after `revision`.
    async fn wait_for_change(&self, revision: i64) {
        let mut watcher = Watcher::new(&self.client);
        watcher.add(Watch {
            start_revision: revision + 1,
            ..Watch::prefix(registry::members_prefix(&self.from.token))
        });
        // An event, a cancelled watch and the timeout are all reasons to read the members again.
        let _ = tokio::time::timeout(WATCH_TIMEOUT, Box::pin(watcher.events())).await;
        // This limits the rate of reads if watches end at once.
        tokio::time::sleep(RETRY_PAUSE_MIN).await;
    }

    /// Repeats an idempotent request until it is answered or refused, or for [`UNREACHABLE_MAX`].
    /// `what` describes it in messages.
    async fn repeat<T, F: Future<Output = Result<T, Error>>>(
        &self,
        what: &'static str,
        request: impl FnMut() -> F,
    ) -> Result<T, DiscoveryError> {
        let since = clock::now();
        let pauses = ExponentialBuilder::new()
            .with_min_delay(RETRY_PAUSE_MIN)
            .with_max_delay(RETRY_PAUSE_MAX)
            .without_max_times();
        request
            .retry(pauses)
            .when(|error| refusal(error).is_none() && since.elapsed() < UNREACHABLE_MAX)
            .notify(|error, _| {
                let reason = error.to_string();
                tracing::warn!(
                    reason,
                    "failed to {what} at the discovery service; trying again"
                );
                self.client.fail_over(&reason);
            })
            .await
            .map_err(|error| self.failure(what, &error))
    }

    fn failure(&self, what: &'static str, error: &Error) -> DiscoveryError {
        let Some(message) = refusal(error) else {
            return DiscoveryError::Unreachable {
                endpoints: self.from.endpoints.clone(),
                reason: error.to_string(),
            };
        };
        let reason = match &self.from.user {
            Some(user) if matches!(error, Error::Login(_)) => {
                format!("the user {} can't log in: {message}", user.name)
            }
            _ => message.to_owned(),
        };
        DiscoveryError::Refused { what, reason }
    }
}

/// Returns the service's message, if it would refuse the same request again.
fn refusal(error: &Error) -> Option<&str> {
    let status = error.status()?;
    rpc_error::is_permanent(status).then(|| status.message())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from() -> ServiceDiscovery {
        ServiceDiscovery {
            token: "T".into(),
            ..ServiceDiscovery::default()
        }
    }

    fn member(name: &str) -> InitialMember {
        InitialMember {
            name: name.into(),
            peer_urls: vec![format!("http://{name}:1")],
        }
    }

    fn registered(names: &[&str]) -> Vec<Registration> {
        let registration = |(at, name): (i64, &&str)| Registration {
            id: format!("{at:x}"),
            member: member(name),
            create_revision: at,
        };
        (10..).zip(names).map(registration).collect()
    }

    #[test]
    fn only_the_first_members_are_accepted() {
        let check =
            |names: &[&str], id| check_capacity(&from(), 2, &registered(names), id, &member("own"));
        assert_eq!(check(&[], 1), Ok(()));
        assert_eq!(check(&["a"], 1), Ok(()));
        assert!(matches!(
            check(&["a", "b"], 1),
            Err(DiscoveryError::Full { size: 2, .. })
        ));
        assert_eq!(
            check(&["a", "own", "c"], 11),
            Ok(()),
            "its own registration of an earlier start"
        );
        assert!(
            matches!(
                check(&["a", "b", "own"], 12),
                Err(DiscoveryError::Full { .. })
            ),
            "registered too late"
        );
    }

    /// Regression: it was tried again for a minute, like an unreachable one.
    #[tokio::test]
    async fn malformed_endpoint_is_refused_at_once() {
        for url in ["unix:", "http://a\"b:1"] {
            let from = ServiceDiscovery {
                endpoints: vec!["http://127.0.0.1:1".into(), url.into()],
                ..from()
            };
            let refused =
                tokio::time::timeout(Duration::from_secs(10), join(&from, 1, &member("own")))
                    .await
                    .unwrap();
            assert!(
                matches!(refused, Err(DiscoveryError::BadEndpoint(_))),
                "{refused:?}"
            );
        }
    }

    #[test]
    fn duplicate_names_are_refused() {
        let check = |id| check_capacity(&from(), 3, &registered(&["own"]), id, &member("own"));
        assert_eq!(
            check(1),
            Err(DiscoveryError::NameTaken {
                name: "own".into(),
                id: "a".into()
            })
        );
        assert_eq!(check(10), Ok(()));
    }
}
