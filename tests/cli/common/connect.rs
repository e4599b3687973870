//! gRPC clients for one member, and the most common requests.

use std::{collections::BTreeMap, sync::Arc};

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use quorate_net::tls::ClientTls;
use quorate_proto::etcdserverpb::{
    HashKvRequest, HashKvResponse, PutRequest, RangeRequest, RangeResponse, ResponseHeader,
    StatusRequest, StatusResponse, auth_client::AuthClient, cluster_client::ClusterClient,
    kv_client::KvClient, lease_client::LeaseClient, maintenance_client::MaintenanceClient,
    watch_client::WatchClient,
};
use tonic::{
    Status,
    transport::{Channel, Endpoint},
};

use super::{retry, tls, wait::wait_for};

/// Larger than any response in the tests.
const MESSAGE_BYTES_MAX: usize = 1 << 30;
const PUTS_IN_FLIGHT: usize = 32;

static TLS: Mutex<BTreeMap<String, Arc<ClientTls>>> = Mutex::new(BTreeMap::new());

/// Clients for all services of one member, over one connection.
#[derive(Clone)]
pub struct Clients {
    pub kv: KvClient<Channel>,
    pub watch: WatchClient<Channel>,
    pub lease: LeaseClient<Channel>,
    pub maintenance: MaintenanceClient<Channel>,
    pub cluster: ClusterClient<Channel>,
    pub auth: AuthClient<Channel>,
    /// For services without a client here.
    pub channel: Channel,
}

/// Connects to `127.0.0.1:PORT`. Retries until the member listens.
pub async fn connect(endpoint: &str) -> Channel {
    wait_for(&format!("a connection to {endpoint}"), async || {
        dial(endpoint).await
    })
    .await
}

/// Makes all later connections to an endpoint use TLS. No other test gets its port.
pub fn use_tls(endpoint: String, tls: Arc<ClientTls>) {
    TLS.lock().insert(endpoint, tls);
}

async fn dial(endpoint: &str) -> Option<Channel> {
    let secured = TLS.lock().get(endpoint).cloned();
    if let Some(secured) = secured {
        return tls::dial(endpoint, &secured).await.ok();
    }
    let target = Endpoint::from_shared(format!("http://{endpoint}")).expect("an address");
    target.connect().await.ok()
}

impl Clients {
    pub async fn to(endpoint: &str) -> Self {
        Self::over(connect(endpoint).await)
    }

    /// Tries to connect once.
    pub async fn try_to(endpoint: &str) -> Option<Self> {
        dial(endpoint).await.map(Self::over)
    }

    pub fn over(channel: Channel) -> Self {
        Self {
            kv: KvClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX),
            watch: WatchClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX),
            lease: LeaseClient::new(channel.clone()),
            maintenance: MaintenanceClient::new(channel.clone()),
            cluster: ClusterClient::new(channel.clone()),
            auth: AuthClient::new(channel.clone()),
            channel,
        }
    }

    pub async fn status(&mut self) -> Result<StatusResponse, Status> {
        Ok(self
            .maintenance
            .status(StatusRequest {})
            .await?
            .into_inner())
    }

    /// The hash of the history up to `revision`; 0 means the current revision.
    pub async fn hash_kv(&mut self, revision: i64) -> Result<HashKvResponse, Status> {
        Ok(self
            .maintenance
            .hash_kv(HashKvRequest { revision })
            .await?
            .into_inner())
    }
}

/// The revision in a response header. Panics if the header is missing.
pub fn header_revision(header: &Option<ResponseHeader>) -> i64 {
    header.as_ref().expect("an answer has a header").revision
}

/// Puts one key and returns the revision of the write.
pub async fn put(clients: &mut Clients, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) -> i64 {
    let request = PutRequest {
        key: key.into().into(),
        value: value.into().into(),
        ..Default::default()
    };
    let answer = clients
        .kv
        .put(request)
        .await
        .expect("a put succeeds")
        .into_inner();
    header_revision(&answer.header)
}

/// Puts each key with its own request and returns the last revision. Several requests are in
/// flight, which costs the members much less than one after another.
pub async fn put_all(clients: &Clients, pairs: impl IntoIterator<Item = (String, String)>) -> i64 {
    let puts =
        stream::iter(pairs).map(async |(key, value)| put(&mut clients.clone(), key, value).await);
    puts.buffer_unordered(PUTS_IN_FLIGHT)
        .fold(0, async |last, revision| revision.max(last))
        .await
}

/// Reads all keys at the current revision.
pub async fn range_all(clients: &mut Clients) -> Result<RangeResponse, Status> {
    let everything = RangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        ..Default::default()
    };
    Ok(clients.kv.range(everything).await?.into_inner())
}

/// Waits until this member accepts a write of the key `served`.
pub async fn wait_until_writable(endpoint: &str) {
    let request = PutRequest {
        key: "served".into(),
        value: "by it".into(),
        ..Default::default()
    };
    let put = async || {
        Clients::try_to(endpoint)
            .await?
            .kv
            .put(request.clone())
            .await
            .ok()
    };
    retry(&format!("{endpoint} accepts a write"), put).await;
}
