//! Endpoint discovery: proxies register under a key prefix, and list each other as the members.
//!
//! The entries have etcd's format, so both kinds of proxies can share a prefix.

use std::time::Duration;

use bytes::Bytes;
use quorate_client::keys::range::prefix_end;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse, Member,
    MemberListResponse, PutRequest, RangeRequest, RangeResponse,
};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::{
    proxy::Proxy,
    wire::{Call, RANGE, decode, encode},
};
use crate::endpoints::DIAL_TIMEOUT;

const REGISTER_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Returns the registered proxies, or this one if there are none.
pub(crate) async fn member_list(proxy: &Proxy, call: &Call) -> Result<Bytes, Status> {
    let mut members = Vec::new();
    if !proxy.config.resolver_prefix.is_empty() {
        let key = entry_key(proxy, "");
        let request = RangeRequest {
            range_end: prefix_end(&key),
            key,
            serializable: true,
            ..RangeRequest::default()
        };
        let call = Call {
            path: RANGE.to_owned(),
            metadata: call.metadata.clone(),
        };
        let entries: RangeResponse = decode(&proxy.upstream.unary(&call, encode(&request)).await?)?;
        members.extend(
            entries
                .kvs
                .iter()
                .filter_map(|entry| read_entry(&entry.value)),
        );
    }
    if members.is_empty() {
        members.push(member(&host_name(), &proxy.config.advertise_client_url));
    }
    Ok(encode(&MemberListResponse {
        header: None,
        members,
    }))
}

/// Keeps this proxy registered, if the settings ask for it.
pub(crate) async fn stay_registered(proxy: &Proxy) {
    if proxy.config.resolver_prefix.is_empty() {
        return;
    }
    loop {
        if let Err(error) = register_and_renew(proxy).await {
            tracing::warn!(%error, "the registration of the proxy has failed; trying again");
        }
        sleep(REGISTER_AGAIN_AFTER).await;
    }
}

/// Writes this proxy's entry with a new lease, and renews that until it fails.
async fn register_and_renew(proxy: &Proxy) -> anyhow::Result<()> {
    let send = async |path, request| {
        let call = Call::new(path);
        let response = timeout(DIAL_TIMEOUT, proxy.upstream.unary(&call, request)).await??;
        anyhow::Ok(response)
    };

    let grant = LeaseGrantRequest {
        ttl: proxy.config.resolver_ttl,
        id: 0,
    };
    let LeaseGrantResponse { id, mut ttl, .. } =
        decode(&send("/etcdserverpb.Lease/LeaseGrant", encode(&grant)).await?)?;

    let address = &proxy.config.advertise_client_url;
    let entry =
        json!({"Op": 0, "Addr": address, "Metadata": json!({"name": host_name()}).to_string()});
    let put = PutRequest {
        key: entry_key(proxy, address),
        value: entry.to_string().into(),
        lease: id,
        ..PutRequest::default()
    };
    send("/etcdserverpb.KV/Put", encode(&put)).await?;
    tracing::info!(address, "registered the proxy");

    while ttl > 0 {
        sleep(Duration::from_secs(ttl as u64) / 3).await;
        let renewed = send(
            "/etcdserverpb.Lease/LeaseKeepAlive",
            encode(&LeaseKeepAliveRequest { id }),
        )
        .await?;
        ttl = decode::<LeaseKeepAliveResponse>(&renewed)?.ttl;
    }
    anyhow::bail!("its lease has expired")
}

fn entry_key(proxy: &Proxy, address: &str) -> Bytes {
    [
        &proxy.namespace.0[..],
        proxy.config.resolver_prefix.as_bytes(),
        b"/",
        address.as_bytes(),
    ]
    .concat()
    .into()
}

/// Returns `None` for a key that no proxy has written.
fn read_entry(value: &[u8]) -> Option<Member> {
    let entry: Value = serde_json::from_slice(value).ok()?;
    let metadata: Value = serde_json::from_str(entry["Metadata"].as_str()?).ok()?;
    Some(member(metadata["name"].as_str()?, entry["Addr"].as_str()?))
}

fn member(name: &str, address: &str) -> Member {
    Member {
        name: name.to_owned(),
        client_ur_ls: vec![address.to_owned()],
        ..Member::default()
    }
}

fn host_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}
