//! Three workers increase one counter. A lock lets them take turns.
//!
//! Run it with `cargo run --example lock`.

use anyhow::ensure;
use quorate_client::{
    Client,
    proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op::Request},
};
use quorate_core::embed::Member;

/// If a worker dies, the others get its lock after this time.
const LOCK_TTL_SECS: i64 = 10;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    // For a running cluster, use `Client::new(Options::new(["127.0.0.1:2379"]))`.
    let member = Member::start().await?;
    let client = member.client()?;

    tokio::try_join!(increase(&client), increase(&client), increase(&client))?;

    ensure!(read_counter(&client).await? == 3, "an increase was lost");
    member.stop().await?;
    Ok(())
}

async fn increase(client: &Client) -> anyhow::Result<()> {
    let lock = client.lock("counter-lock", LOCK_TTL_SECS).await?;
    let next = read_counter(client).await? + 1;

    // A worker that was paused may have lost its lock unnoticed. So the write checks the lock.
    let put = PutRequest {
        key: "counter".into(),
        value: next.to_string().into(),
        ..PutRequest::default()
    };
    let guarded_put = TxnRequest {
        compare: vec![lock.guard()],
        success: vec![RequestOp {
            request: Some(Request::RequestPut(put)),
        }],
        failure: Vec::new(),
    };
    let response = client.txn(guarded_put).await?;
    ensure!(response.succeeded, "the lock was lost");
    println!("the counter is {next}");

    lock.release().await?;
    Ok(())
}

async fn read_counter(client: &Client) -> anyhow::Result<u64> {
    match client.get("counter").await? {
        Some(counter) => Ok(str::from_utf8(&counter.value)?.parse()?),
        None => Ok(0),
    }
}
