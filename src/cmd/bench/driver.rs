//! Drives the clients of a benchmark against a server.
//!
//! Everything runs on one thread. Each connection has a task that moves its frames. All clients are
//! futures of one set and are polled when their responses arrive. So one turn of the runtime reads
//! what a connection has received, lets its clients count responses and write the next requests,
//! and sends those requests together.

use std::{cell::RefCell, future::Future};

use bytes::Bytes;
use futures_util::{
    future::LocalBoxFuture,
    stream::{FuturesUnordered, StreamExt},
};

use super::{
    failure::Failure,
    flags::Load,
    pace::{Pace, Schedule, Ticket},
    pool::Pool,
    progress::Progress,
    report::Report,
    tally::{Run, Tally},
    usage::Meter,
    wire::MethodClient,
};
use crate::cmd::support::signals::Signals;

/// Runs one request that needs several calls or reads its response. It gets the client's number.
pub(crate) type Steps<'a> = dyn Fn(usize, Ticket) -> LocalBoxFuture<'a, Result<(), Failure>> + 'a;

/// A kind of request with one response.
pub(crate) trait Operation {
    /// The method's path, such as `/etcdserverpb.KV/Put`.
    fn path(&self) -> &'static str;

    /// The encoded message, with its length prefix, of `client`'s next request.
    fn message(&mut self, client: usize, ticket: &Ticket) -> Bytes;

    /// Called with the result of `client`'s last request.
    fn finished(&mut self, client: usize, succeeded: bool) {
        let _ = (client, succeeded);
    }
}

/// Runs `operation` and returns its report as `name`, with processor time.
///
/// # Errors
/// No timer can be created, or a server process to measure does not exist.
pub(crate) async fn measure(
    name: &str,
    pool: &Pool,
    load: &Load,
    operation: impl Operation,
) -> anyhow::Result<Report> {
    let meter = Meter::start(pool, load).await?;
    let run = drive(pool, load, &RefCell::new(operation)).await?;
    Ok(Report::new(name, pool, load, &run, meter.used().await?))
}

/// Like [`measure`], for requests of several steps.
pub(crate) async fn measure_steps(
    name: &str,
    pool: &Pool,
    load: &Load,
    steps: &Steps<'_>,
) -> anyhow::Result<Report> {
    let meter = Meter::start(pool, load).await?;
    let run = drive_steps(load.pace, load.clients, &load.progress, steps).await?;
    Ok(Report::new(name, pool, load, &run, meter.used().await?))
}

/// Runs all clients until the schedule has ended, all connections are lost, or the user interrupts.
///
/// # Errors
/// No timer can be created.
pub(crate) async fn drive(
    pool: &Pool,
    load: &Load,
    operation: &RefCell<dyn Operation + '_>,
) -> anyhow::Result<Run> {
    let path = operation.borrow().path();
    let callers = (0..load.clients)
        .map(|n| (n, pool.caller(n, path)))
        .collect();
    let request = async |(n, caller): &mut (usize, MethodClient), ticket: Ticket| {
        let message = operation.borrow_mut().message(*n, &ticket);
        let outcome = caller.call(message).await;
        operation.borrow_mut().finished(*n, outcome.is_ok());
        outcome
    };
    drive_clients(load.pace, callers, &load.progress, request).await
}

/// Like [`drive`], for requests of several steps.
pub(crate) async fn drive_steps(
    pace: Pace,
    clients: usize,
    progress: &Progress,
    steps: &Steps<'_>,
) -> anyhow::Result<Run> {
    drive_clients(
        pace,
        (0..clients).collect(),
        progress,
        async |n: &mut usize, ticket: Ticket| steps(*n, ticket).await,
    )
    .await
}

async fn drive_clients<C>(
    pace: Pace,
    clients: Vec<C>,
    progress: &Progress,
    request: impl AsyncFn(&mut C, Ticket) -> Result<(), Failure>,
) -> anyhow::Result<Run> {
    let tally = RefCell::new(Tally::default());
    let sent_late = RefCell::new(pace.is_open_loop().then(Tally::default));
    // Listening begins before the first request, so that the caller can clean up after any
    // interrupt.
    let mut interrupts = Signals::listen()?;
    let schedule = Schedule::start(pace)?;
    let mut clients: FuturesUnordered<_> = clients
        .into_iter()
        .map(|client| run_client(client, &request, &schedule, &tally, &sent_late))
        .collect();
    let all_done = async { while clients.next().await.is_some() {} };
    let interrupt = async {
        interrupts.wait().await;
        schedule.stop();
        std::future::pending().await
    };
    run_with_helpers(
        all_done,
        schedule.wake_sleepers(),
        progress.follow(&tally),
        interrupt,
    )
    .await?;
    let elapsed = schedule.started().elapsed();
    drop(clients);
    Ok(Run {
        tally: tally.into_inner(),
        sent_late: sent_late.into_inner(),
        unsent: schedule.unsent(),
        interrupted: schedule.stopped(),
        elapsed,
    })
}

async fn run_client<C>(
    mut client: C,
    request: &impl AsyncFn(&mut C, Ticket) -> Result<(), Failure>,
    schedule: &Schedule,
    tally: &RefCell<Tally>,
    sent_late: &RefCell<Option<Tally>>,
) {
    while let Some(ticket) = schedule.ticket().await {
        if let Some(sent_late) = sent_late.borrow_mut().as_mut() {
            sent_late.add(ticket.intended.elapsed(), Ok(()));
        }
        let outcome = request(&mut client, ticket).await;
        let lost = matches!(outcome, Err(Failure::Lost { .. }));
        tally.borrow_mut().add_since(ticket.intended, outcome);
        if lost {
            break;
        }
    }
}

/// Runs `work` together with the schedule's timer, the progress bar and the check for interrupts.
async fn run_with_helpers<T>(
    work: impl Future<Output = T>,
    waker: impl Future<Output = std::io::Result<std::convert::Infallible>>,
    progress: impl Future<Output = std::convert::Infallible>,
    interrupt: impl Future<Output = std::convert::Infallible>,
) -> anyhow::Result<T> {
    tokio::select! {
        biased;
        done = work => Ok(done),
        end = waker => match end? {},
        never = progress => match never {},
        never = interrupt => match never {},
    }
}
