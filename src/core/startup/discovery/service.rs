//! Registers this member with a discovery service and waits for the others.
//!
//! Every step can be repeated. A member that finds its own registration continues from there, so an
//! interrupted start is repeated with the same flags. The wait for other members has no limit, but
//! the service may be unreachable for at most [`UNREACHABLE_MAX`]. If it requires a login, each
//! connection logs in, and again when its token has expired.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use quorate_net::{
    http_limits::{
        Windows, {self},
    },
    tls::{ClientTls, connect},
};
use quorate_proto::etcdserverpb::{
    AuthenticateRequest, DeleteRangeRequest, PutRequest, RangeRequest, RangeResponse,
    WatchCreateRequest, WatchRequest,
    auth_client::AuthClient,
    kv_client::KvClient,
    range_request::{SortOrder, SortTarget},
    watch_client::WatchClient,
    watch_request::RequestUnion,
};
use tonic::{
    Code, Request, Status,
    metadata::{Ascii, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

use super::{
    error::DiscoveryError,
    registry::{
        Registration, {self},
    },
};
use crate::{
    config::{InitialMember, ServiceDiscovery},
    runtime::clock,
};

/// How long the service may be unreachable.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);
/// Pause after the first failure; doubled up to [`RETRY_PAUSE_MAX`].
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(2);
/// Longest time without an event on the watch. After it, the members are read again and missing
/// ones logged.
const WATCH_TIMEOUT: Duration = Duration::from_secs(10);
/// Error texts that mean that the token is no longer valid, so a new login helps.
const TOKEN_EXPIRED: [&str; 2] = [
    "etcdserver: invalid auth token",
    "etcdserver: revision of auth store is old",
];
/// etcd closes connections that send pings more often.
const KEEPALIVE_TIME_MIN: Duration = Duration::from_secs(10);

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
    let mut service = Service {
        from,
        tls: tls(from)?,
        next: 0,
        calls: None,
    };
    for url in &from.endpoints {
        connect::Connector::new(url, service.tls.as_ref()).map_err(DiscoveryError::BadEndpoint)?;
    }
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

/// Returns the TLS configuration, if an endpoint uses TLS.
fn tls(from: &ServiceDiscovery) -> Result<Option<Arc<ClientTls>>, DiscoveryError> {
    if !from
        .endpoints
        .iter()
        .any(|url| url.starts_with("https:") || url.starts_with("unixs:"))
    {
        return Ok(None);
    }
    ClientTls::new(&from.tls)
        .map(|tls| Some(Arc::new(tls)))
        .map_err(|error| DiscoveryError::Tls(error.to_string()))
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
    if position_of(registered, id).unwrap_or(registered.len()) >= size {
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
    match registered
        .iter()
        .take(size)
        .find(|registration| registration.member.name == member.name && registration.id != own)
    {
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

/// A client of the service that uses one endpoint at a time.
struct Service<'c> {
    from: &'c ServiceDiscovery,
    tls: Option<Arc<ClientTls>>,
    /// Index of the next endpoint.
    next: usize,
    calls: Option<AuthenticatedChannel>,
}

/// A connection that adds the user's token to each request.
type AuthenticatedChannel = InterceptedService<Channel, Token>;

/// Adds the user's token to each request. It is `None` if no login is needed.
#[derive(Clone)]
struct Token(Option<MetadataValue<Ascii>>);

impl Interceptor for Token {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &self.0 {
            request.metadata_mut().insert("token", token.clone());
        }
        Ok(request)
    }
}

impl Service<'_> {
    async fn size(&mut self) -> Result<usize, DiscoveryError> {
        let key = registry::size_key(&self.from.token);
        let answer = self
            .range(
                "read the size",
                RangeRequest {
                    key,
                    ..RangeRequest::default()
                },
            )
            .await?;
        let token = &self.from.token;
        let kv = answer.kvs.first().ok_or_else(|| DiscoveryError::NoSize {
            token: token.clone(),
        })?;
        registry::parse_size(token, &kv.value)
    }

    async fn registered(&mut self) -> Result<Registered, DiscoveryError> {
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
                    tracing::warn!(key = %String::from_utf8_lossy(&kv.key), "ignored an invalid member registration");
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
        &mut self,
        what: &'static str,
        request: RangeRequest,
    ) -> Result<RangeResponse, DiscoveryError> {
        self.call(what, async |mut kv| {
            kv.range(request.clone())
                .await
                .map(tonic::Response::into_inner)
        })
        .await
    }

    async fn register(&mut self, id: u64, member: &InitialMember) -> Result<(), DiscoveryError> {
        let key = registry::member_key(&self.from.token, id);
        let value = registry::value(member);
        let request = PutRequest {
            key,
            value,
            ..PutRequest::default()
        };
        self.call("register this member", async |mut kv| {
            kv.put(request.clone()).await.map(drop)
        })
        .await?;
        tracing::info!(token = self.from.token, member_id = %format!("{id:x}"), "registered with the discovery service");
        Ok(())
    }

    async fn withdraw(&mut self, id: u64) -> Result<(), DiscoveryError> {
        let request = DeleteRangeRequest {
            key: registry::member_key(&self.from.token, id),
            ..DeleteRangeRequest::default()
        };
        self.call("withdraw this member", async |mut kv| {
            kv.delete_range(request.clone()).await.map(drop)
        })
        .await
    }

    /// Waits until the members may have changed after `revision`.
    async fn wait_for_change(&mut self, revision: i64) {
        let Some(calls) = self.calls.clone() else {
            return;
        };
        let prefix = registry::members_prefix(&self.from.token);
        let range_end = registry::range_end(&prefix);
        let create = WatchCreateRequest {
            key: Bytes::from(prefix),
            range_end,
            start_revision: revision + 1,
            ..Default::default()
        };
        let requests = vec![WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        }];
        // The request stream stays open during the wait.
        let requests =
            tokio_stream::StreamExt::chain(tokio_stream::iter(requests), tokio_stream::pending());
        let watching = async {
            let mut answers = WatchClient::new(calls).watch(requests).await?.into_inner();
            while let Some(answer) = answers.message().await? {
                // A canceled watch, as after a compaction, is also a reason to read again.
                if answer.canceled || !answer.events.is_empty() {
                    break;
                }
            }
            Ok::<(), Status>(())
        };
        // The cause does not matter, because the members are read again.
        if let Ok(Err(status)) = tokio::time::timeout(WATCH_TIMEOUT, watching).await {
            tracing::debug!(
                reason = status.message(),
                "the watch on the discovery service broke"
            );
            self.use_next_endpoint();
        }
        // Limits the rate of reads if watches end at once.
        tokio::time::sleep(RETRY_PAUSE_MIN).await;
    }

    /// Sends a request until it is answered. It may be sent twice, so it must be idempotent.
    async fn call<T>(
        &mut self,
        what: &'static str,
        rpc: impl AsyncFn(KvClient<AuthenticatedChannel>) -> Result<T, Status>,
    ) -> Result<T, DiscoveryError> {
        let since = clock::now();
        let mut pause = RETRY_PAUSE_MIN;
        loop {
            let reason = match self.attempt(&rpc).await {
                Ok(answer) => return Ok(answer),
                Err(Failure::Permanent(reason)) => {
                    return Err(DiscoveryError::Refused { what, reason });
                }
                Err(Failure::Temporary(reason)) => reason,
            };
            self.use_next_endpoint();
            if since.elapsed() >= UNREACHABLE_MAX {
                return Err(DiscoveryError::Unreachable {
                    endpoints: self.from.endpoints.clone(),
                    reason,
                });
            }
            tracing::warn!(
                reason,
                "failed to {what} at the discovery service; trying again"
            );
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(RETRY_PAUSE_MAX);
        }
    }

    async fn attempt<T>(
        &mut self,
        rpc: &impl AsyncFn(KvClient<AuthenticatedChannel>) -> Result<T, Status>,
    ) -> Result<T, Failure> {
        let calls = self.calls().await?;
        self.with_timeout(rpc(KvClient::new(calls))).await
    }

    async fn with_timeout<T>(
        &self,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Failure> {
        let limit = self.from.request_timeout;
        match tokio::time::timeout(limit, call).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(status)) => Err(Failure::of(&status)),
            Err(_) => Err(Failure::Temporary(format!("no answer within {limit:?}"))),
        }
    }

    async fn calls(&mut self) -> Result<AuthenticatedChannel, Failure> {
        if let Some(calls) = &self.calls {
            return Ok(calls.clone());
        }
        let channel = self.connect().await.map_err(Failure::Temporary)?;
        let token = self.log_in(channel.clone()).await?;
        Ok(self
            .calls
            .insert(InterceptedService::new(channel, token))
            .clone())
    }

    async fn log_in(&self, channel: Channel) -> Result<Token, Failure> {
        let Some(user) = &self.from.user else {
            return Ok(Token(None));
        };
        let request = AuthenticateRequest {
            name: user.name.clone(),
            password: user.password.clone(),
        };
        match self
            .with_timeout(AuthClient::new(channel).authenticate(request))
            .await
        {
            Ok(answer) => {
                let token = answer.into_inner().token.parse::<MetadataValue<Ascii>>();
                Ok(Token(Some(token.map_err(|_| {
                    Failure::Permanent("the service's token cannot be sent".into())
                })?)))
            }
            // Without authentication the credentials are not needed.
            Err(Failure::Permanent(reason))
                if reason == "etcdserver: authentication is not enabled" =>
            {
                Ok(Token(None))
            }
            Err(Failure::Permanent(reason)) => Err(Failure::Permanent(format!(
                "the user {} can't log in: {reason}",
                user.name
            ))),
            Err(temporary) => Err(temporary),
        }
    }

    async fn connect(&self) -> Result<Channel, String> {
        let url = &self.from.endpoints[self.next % self.from.endpoints.len()];
        let failed = |reason: String| format!("{url}: {reason}");
        let connector =
            connect::Connector::new(url, self.tls.as_ref()).map_err(|error| error.to_string())?;
        let endpoint = http_limits::endpoint(connector.uri(), Windows::CLIENT)
            .http2_keep_alive_interval(self.from.keepalive_time.max(KEEPALIVE_TIME_MIN))
            .keep_alive_timeout(self.from.keepalive_timeout);
        let limit = self.from.dial_timeout;
        match tokio::time::timeout(limit, endpoint.connect_with_connector(connector)).await {
            Ok(connected) => {
                connected.map_err(|error| failed(connect::root_cause(&error).to_string()))
            }
            Err(_) => Err(failed(format!("no connection within {limit:?}"))),
        }
    }

    /// Switches to the next endpoint.
    fn use_next_endpoint(&mut self) {
        self.calls = None;
        self.next += 1;
    }
}

/// Why an attempt failed.
enum Failure {
    /// A new attempt may succeed.
    Temporary(String),
    Permanent(String),
}

impl Failure {
    fn of(status: &Status) -> Self {
        let reason = if status.message().is_empty() {
            connect::root_cause(status).to_string()
        } else {
            status.message().to_owned()
        };
        match status.code() {
            _ if TOKEN_EXPIRED.contains(&reason.as_str()) => Self::Temporary(reason),
            Code::InvalidArgument
            | Code::FailedPrecondition
            | Code::PermissionDenied
            | Code::Unauthenticated
            | Code::Unimplemented => Self::Permanent(reason),
            _ => Self::Temporary(reason),
        }
    }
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
