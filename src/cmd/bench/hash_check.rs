//! Asks a server for the hash of its keys after a run, and measures how long that takes.

use std::time::{Duration, Instant};

use anyhow::Context;
use quorate_proto::etcdserverpb::{HashKvRequest, HashKvResponse, StatusRequest, StatusResponse};

use super::{method, pool::Pool};
use crate::cmd::support::gotext::{format_duration, human_bytes};

/// The result of `--check-hashkv`.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
pub(crate) struct HashCheck {
    hash: u32,
    pub endpoint: String,
    pub seconds: f64,
    db_bytes: u64,
}

impl HashCheck {
    pub(crate) async fn measure(pool: &Pool) -> anyhow::Result<HashCheck> {
        let endpoint = pool.endpoints()[0].to_string();
        let started = Instant::now();
        let hashed: HashKvResponse = pool
            .call(0, method::HASH_KV, &HashKvRequest::default())
            .await
            .context("cannot get the hash")?;
        let seconds = started.elapsed().as_secs_f64();
        let status: StatusResponse = pool
            .call(0, method::STATUS, &StatusRequest {})
            .await
            .context("cannot get the status")?;
        Ok(HashCheck {
            hash: hashed.hash,
            endpoint,
            seconds,
            db_bytes: status.db_size as u64,
        })
    }

    pub(crate) fn text(&self) -> String {
        let HashCheck { hash, endpoint, .. } = self;
        let took = format_duration(Duration::from_secs_f64(self.seconds));
        let size = human_bytes(self.db_bytes);
        format!(
            "HashKV Summary:\n\tHashKV: {hash}\n\tEndpoint: {endpoint}\n\tTime taken to get hashkv: {took}\n\tDB size: {size}\n"
        )
    }
}
