//! Runs a member inside this program, and finds its data again after a restart.
//!
//! Run it with `cargo run --example embed`.

use anyhow::Context;
use quorate_core::embed::Member;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let data_dir = tempfile::tempdir()?;

    let member = Member::start_in(data_dir.path()).await?;
    println!("serving on {}", member.client_urls()[0]);
    member.client()?.put("greeting", "hello").await?;
    member.stop().await?;

    let member = Member::start_in(data_dir.path()).await?;
    let found = member.client()?.get("greeting").await?;
    let greeting = found.context("the greeting is gone")?;
    println!("after the restart: {}", greeting.value.escape_ascii());
    member.stop().await?;
    Ok(())
}
