//! Follows the changes below a prefix. After a lost connection, the watch resumes without a gap.
//!
//! Run it with `cargo run --example watch`.

use anyhow::Context;
use quorate_client::Watch;
use quorate_core::embed::Member;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    // For a running cluster, use `Client::new(Options::new(["127.0.0.1:2379"]))`.
    let member = Member::start().await?;
    let client = member.client()?;
    let mut watcher = client.watch(Watch::prefix("services/")).await?;

    client.put("services/web", "192.0.2.1:80").await?;
    client.put("services/mail", "192.0.2.2:25").await?;
    client.delete("services/web").await?;

    let mut changes_seen = 0;
    while changes_seen < 3 {
        for event in watcher.events().await? {
            let kind = event.r#type();
            let changed = event.kv.context("an event has no key")?;
            let key = changed.key.escape_ascii();
            println!("revision {}: {kind:?} {key}", changed.mod_revision);
            changes_seen += 1;
        }
    }
    member.stop().await?;
    Ok(())
}
