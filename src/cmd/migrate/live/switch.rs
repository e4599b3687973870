//! The switch from the source to the target, and the way back from a failed one.
//!
//! At no time do both clusters accept changes:
//!
//! 1. The session freezes the source with alarms that have its id.
//! 2. The target gets the last revisions, leases and users. The rest is compared, see [`comparison`](super::comparison).
//! 3. The target opens, if the session is still the current one.
//!
//! A frozen source still renews leases, and etcd still accepts changes of its v2 store. A client
//! that has not moved would keep its lock, while a client of the target gets the same one. So the
//! switch is refused if the source has leases or serves v2, unless all clients are stopped.
//!
//! To release the source, a new session begins first. The target then refuses step 3 of all
//! earlier ones, so their freezes can be ended.

use std::{collections::HashMap, time::Duration};

use tokio::time::{Instant, timeout};

use super::{comparison::DataCheck, copy::Copy};
use crate::cmd::support::{
    error::{CliError, Kind, note},
    keys::ttl,
    output,
    signals::Signals,
};

/// The source is frozen when copying the remaining revisions takes less than this time.
const CAUGHT_UP: Duration = Duration::from_millis(200);
/// A distant target may never reach [`CAUGHT_UP`]. Up to this lag the source is frozen anyway.
const LAG_MAX: Duration = Duration::from_secs(3);
/// Rounds in which the lag does not shrink, after which the command gives up.
const SLOW_ROUNDS_MAX: usize = 4;

/// The remedy if the source cannot be released, because the target may be open.
pub(crate) const STILL_FROZEN: &str = "The source may still refuse writes. Run `quorate migrate live --abort` as soon as both clusters answer. \
    If the target is lost and no client has written to it, stop it permanently and run `quorate alarm disarm` on the source";

/// Copies everything, and opens the target instead of the source. Gives up if changes would be refused for longer than `limit`.
pub(crate) async fn finish(
    copy: &mut Copy,
    limit: Duration,
    clients_stopped: bool,
    signals: &mut Signals,
) -> Result<(), CliError> {
    let prepared = tokio::select! {
        prepared = prepare(copy, limit) => prepared,
        () = signals.wait() => Err(interrupted()),
    };
    let mut comparison = prepared?;
    let frozen = Instant::now();
    let switched = switch(copy, &mut comparison, limit, clients_stopped, signals).await;
    let refused = frozen.elapsed();
    if let Err(error) = switched {
        note(format_args!("The switch failed; releasing the source"));
        // The response to the last step may have been lost.
        if release(copy).await? {
            return Err(error);
        }
    }
    output::line(&format!("The target is open for writes, at revision {}", copy.target.state.revision))?;
    output::line(&format!("Writes were refused for {:.2} s", refused.as_secs_f64()))?;
    output::line("The source stays frozen. Point all clients to the target now")
}

fn interrupted() -> CliError {
    CliError::new(Kind::Interrupted, "interrupted")
}

/// Copies and compares everything while the source is in use.
async fn prepare(copy: &mut Copy, limit: Duration) -> Result<DataCheck, CliError> {
    let frozen_by = copy.source.freezes().await?;
    if let Some(member) = frozen_by.iter().find(|id| !copy.target.state.freezes.contains(id)) {
        let text = format!("the source has the alarm CORRUPT for member {member:x}");
        return Err(CliError::new(Kind::General, text).hint("Its members may have different data. Find out why, and disarm it"));
    }
    copy.distrust_users();
    // Users come first, so that no client reads keys without permission.
    copy.copy_settings().await?;
    let mut comparison = DataCheck::begin(copy).await?;
    let (mut before, mut slow_rounds) = (Duration::MAX, 0);
    loop {
        let revision = copy.source.revision().await?;
        let began = Instant::now();
        copy.reach(revision).await?;
        comparison.reach(copy, revision).await?;
        let copied_within = began.elapsed();
        copy.copy_settings().await?;
        let is_gaining = copied_within < before;
        if copied_within < CAUGHT_UP || (!is_gaining && copied_within < LAG_MAX.min(limit)) {
            return Ok(comparison);
        }
        slow_rounds += usize::from(!is_gaining);
        if slow_rounds == SLOW_ROUNDS_MAX {
            let text = format!("the target does not catch up; it is {copied_within:.1?} behind the source");
            return Err(CliError::new(Kind::General, text).hint("Reduce the writes to the source, and run the command again"));
        }
        before = copied_within;
    }
}

/// Freezes the source, copies the rest, and opens the target.
async fn switch(
    copy: &mut Copy,
    comparison: &mut DataCheck,
    limit: Duration,
    clients_stopped: bool,
    signals: &mut Signals,
) -> Result<(), CliError> {
    // This request is never cancelled, because it must not take effect after the source is released.
    copy.source.freeze(copy.target.session()).await?;
    tokio::select! {
        opened = timeout(limit, open_target(copy, comparison, clients_stopped)) => opened.unwrap_or_else(|_| {
            let text = format!("the switch took longer than {limit:?}");
            Err(CliError::new(Kind::General, text).hint("Run the command again, or allow more with --max-freeze"))
        }),
        () = signals.wait() => Err(interrupted()),
    }
}

/// Opens the target if it has the same data as the frozen source.
async fn open_target(copy: &mut Copy, comparison: &mut DataCheck, clients_stopped: bool) -> Result<(), CliError> {
    // A client may have taken a lock since the first check.
    if !clients_stopped {
        refuse_locks(copy).await?;
    }
    ttl::refuse_live_copy(copy.source.client()).await?;
    let revision = copy.source.revision().await?;
    copy.reach(revision).await?;
    comparison.reach(copy, revision).await?;
    comparison.finish(copy, revision)?;
    copy.copy_settings().await?;
    let leases = comparison.leases(&copy.source).await?;
    copy.target.set_leases(leases).await?;
    copy.target.open(revision).await
}

/// Fails if the source has anything by which a client may hold a lock.
pub(super) async fn refuse_locks(copy: &Copy) -> Result<(), CliError> {
    let found = match copy.source.leases(&HashMap::new()).await?.len() {
        0 => copy.source.v2_store().await?,
        count => Some(format!("the source has leases ({count}), which it still renews after the switch")),
    };
    let Some(found) = found else { return Ok(()) };
    Err(CliError::new(Kind::General, format!("{found}; a lock could get a holder in each cluster"))
        .hint("Stop all clients of the source, then run the command again with --clients-stopped"))
}

/// Lets the source accept changes again. Returns `false` if the target is open already.
pub(crate) async fn release(copy: &mut Copy) -> Result<bool, CliError> {
    let explain = |error: CliError| error.hint(STILL_FROZEN);
    // Another run may have begun a session.
    copy.target.refresh().await.map_err(explain)?;
    if !copy.target.begin(false).await.map_err(explain)? {
        copy.target.refresh().await?;
        return Ok(false);
    }
    for session in copy.target.state.freezes.clone() {
        copy.source.release(session).await.map_err(explain)?;
    }
    Ok(true)
}
