//! Compares the quotas of prefixes and the rates of users.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_client::{Client, Error, call};
use quorate_proto::storage::{ListQuotasRequest, Quota, UsageRequest};

use super::{
    error::{ApplyError, Place, Result},
    keys::KeyChange,
    report::{Change, Report},
    state::{Limits, Prune, State},
    step::Step,
};

/// The servers' limits for the number of quotas and of rates.
const QUOTAS_MAX: usize = 256;
const RATES_MAX: usize = 10_000;

/// The quotas and rates of a cluster.
#[derive(Default)]
pub(super) struct Quotas {
    pub prefixes: BTreeMap<Bytes, Limits>,
    pub rates: BTreeMap<String, u32>,
}

/// The steps before and after the keys are written.
#[derive(Default)]
pub(super) struct QuotaSteps {
    pub early: Vec<Step>,
    /// Servers refuse a limit below the usage, so these wait until the keys have made it fit.
    pub late: Vec<Step>,
}

impl Quotas {
    pub(super) async fn read(client: &Client) -> Result<Self, Error> {
        let request = ListQuotasRequest {};
        let listed = call!(client, Idempotent, storage.list_quotas(request)).await?;
        let mut quotas = Self::default();
        for quota in listed.quotas {
            if quota.user.is_empty() {
                let (keys, bytes) = (quota.keys_max, quota.bytes_max);
                quotas.prefixes.insert(quota.prefix, Limits { keys, bytes });
            } else {
                quotas.rates.insert(quota.user, quota.rate_max);
            }
        }
        Ok(quotas)
    }
}

/// Refuses quotas and rates, for a cluster that has none.
pub(super) fn refuse(state: &State) -> Result<QuotaSteps> {
    let quotas = state.quotas.items.values().map(|it| (&it.place, "quotas"));
    let rates = state.rates.items.values().map(|it| (&it.place, "rates"));
    match quotas.chain(rates).next() {
        Some((place, feature)) => Err(ApplyError::Unsupported(place.clone(), feature)),
        None => Ok(QuotaSteps::default()),
    }
}

pub(super) async fn plan(
    client: &Client,
    state: &State,
    prune: Prune,
    keys: &[KeyChange],
    report: &mut Report,
) -> Result<QuotaSteps> {
    if state.quotas.place.is_none() && state.rates.place.is_none() {
        return Ok(QuotaSteps::default());
    }
    let present = Quotas::read(client).await?;
    let mut steps = QuotaSteps::default();
    let surplus = state.quotas.surplus(present.prefixes.keys(), prune)?;
    let mut count = present.prefixes.len() - surplus.len();
    for prefix in surplus {
        steps.early.push(set_limits(prefix, Limits::default()));
        report.add(Change::Remove, "quota", prefix, Vec::new());
    }
    for (prefix, stated) in &state.quotas.items {
        let (old, new) = (present.prefixes.get(prefix), stated.value);
        if old == Some(&new) {
            continue;
        }
        count += usize::from(old.is_none());
        check_count(&stated.place, count, QUOTAS_MAX)?;
        let [now, then] = usage(client, prefix, keys).await?;
        if !fits(then, new) {
            return Err(stated.place.refused(format_args!(
                "the prefix would have {} keys and {} bytes, which is above this quota; raise it, \
                 or remove keys",
                then.keys, then.bytes
            )));
        }
        if fits(now, new) {
            steps.early.push(set_limits(prefix, new));
        } else {
            steps.late.push(set_limits(prefix, new));
        }
        let change = Change::between(old.is_some(), true);
        let old = old.copied().unwrap_or_default();
        let details = [
            describe("keys", old.keys, new.keys),
            describe("bytes", old.bytes, new.bytes),
        ];
        let details = details.into_iter().flatten().collect();
        report.add(change, "quota", prefix, details);
    }
    steps.early.extend(rates(state, &present, prune, report)?);
    Ok(steps)
}

fn rates(state: &State, present: &Quotas, prune: Prune, report: &mut Report) -> Result<Vec<Step>> {
    let mut steps = Vec::new();
    let surplus = state.rates.surplus(present.rates.keys(), prune)?;
    let mut count = present.rates.len() - surplus.len();
    for user in surplus {
        steps.push(set_rate(user, 0));
        report.add(Change::Remove, "rate", user, Vec::new());
    }
    for (user, stated) in &state.rates.items {
        let old = present.rates.get(user).copied().unwrap_or_default();
        if let Some(detail) = describe("requests per second", old.into(), stated.value.into()) {
            count += usize::from(old == 0);
            check_count(&stated.place, count, RATES_MAX)?;
            steps.push(set_rate(user, stated.value));
            report.add(Change::between(old != 0, true), "rate", user, vec![detail]);
        }
    }
    Ok(steps)
}

fn check_count(place: &Place, count: usize, limit: usize) -> Result<()> {
    if count > limit {
        let reason = format!("a cluster can have only {limit} of these; remove others");
        return Err(place.refused(reason));
    }
    Ok(())
}

/// Returns the usage of a prefix before and after the changes.
async fn usage(client: &Client, prefix: &Bytes, changes: &[KeyChange]) -> Result<[Limits; 2]> {
    let request = UsageRequest {
        prefix: prefix.clone(),
        ..UsageRequest::default()
    };
    let usage = call!(client, Idempotent, storage.usage(request)).await?;
    let total = usage.total.unwrap_or_default();
    let now = Limits {
        keys: total.keys as i64,
        bytes: total.bytes as i64,
    };
    let mut then = now;
    for change in changes.iter().filter(|it| it.key.starts_with(prefix)) {
        then.keys += change.added_keys();
        then.bytes += change.added_bytes();
    }
    Ok([now, then])
}

fn fits(usage: Limits, limits: Limits) -> bool {
    let is_within = |used, limit| limit == 0 || used <= limit;
    is_within(usage.keys, limits.keys) && is_within(usage.bytes, limits.bytes)
}

/// Describes the change of a limit, if there is one.
fn describe(unit: &str, old: i64, new: i64) -> Option<String> {
    match (old, new) {
        _ if old == new => None,
        (0, _) => Some(format!("{new} {unit}")),
        (_, 0) => Some(format!("no limit of {unit}")),
        _ => Some(format!("{new} {unit} instead of {old}")),
    }
}

fn set_limits(prefix: &Bytes, limits: Limits) -> Step {
    Step::SetQuota(Quota {
        prefix: prefix.clone(),
        keys_max: limits.keys,
        bytes_max: limits.bytes,
        ..Quota::default()
    })
}

fn set_rate(user: &str, rate_max: u32) -> Step {
    Step::SetQuota(Quota {
        user: user.to_owned(),
        rate_max,
        ..Quota::default()
    })
}
