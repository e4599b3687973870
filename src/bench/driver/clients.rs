//! Drives the clients of a benchmark against a server.
//!
//! Everything runs on one thread. Each connection has a task that moves its frames. All clients are
//! futures of one set and are polled when their responses arrive. So one turn of the runtime reads
//! what a connection has received, lets its clients count responses and write the next requests,
//! and sends those requests together.

use std::cell::RefCell;

use anyhow::{bail, ensure};
use bytes::Bytes;
use futures_util::{
    future::LocalBoxFuture,
    stream::{FuturesUnordered, StreamExt},
};

use crate::{
    connection::{calls::MethodClient, failure::Failure, pool::Pool},
    driver::{
        interrupt,
        progress::Progress,
        schedule::{Schedule, Ticket},
    },
    measure::{
        tally::{Run, Tally},
        usage::Meter,
    },
    report::round::Report,
    settings::{pace::Pace, run::Settings},
};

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
    settings: &Settings,
    operation: impl Operation,
) -> anyhow::Result<Report> {
    let meter = Meter::start(pool, settings).await?;
    let run = drive(pool, settings, &RefCell::new(operation)).await?;
    Ok(Report::new(name, pool, settings, &run, meter.used().await?))
}

/// Like [`measure`], for requests of several steps.
pub(crate) async fn measure_steps(
    name: &str,
    pool: &Pool,
    settings: &Settings,
    steps: &Steps<'_>,
) -> anyhow::Result<Report> {
    let meter = Meter::start(pool, settings).await?;
    let run = drive_steps(settings.pace, settings.clients, &settings.title, steps).await?;
    Ok(Report::new(name, pool, settings, &run, meter.used().await?))
}

/// Runs all clients until the schedule has ended, all connections are lost, or the user interrupts.
///
/// # Errors
/// No timer can be created.
pub(crate) async fn drive(
    pool: &Pool,
    settings: &Settings,
    operation: &RefCell<dyn Operation + '_>,
) -> anyhow::Result<Run> {
    let path = operation.borrow().path();
    let callers = (0..settings.clients)
        .map(|n| (n, pool.method_client(n, path)))
        .collect();
    let request = async |(n, caller): &mut (usize, MethodClient), ticket: Ticket| {
        let message = operation.borrow_mut().message(*n, &ticket);
        let outcome = caller.call(message).await;
        operation.borrow_mut().finished(*n, outcome.is_ok());
        outcome
    };
    drive_clients(settings.pace, callers, &settings.title, request).await
}

/// Like [`drive`], for requests of several steps.
pub(crate) async fn drive_steps(
    pace: Pace,
    clients: usize,
    title: &str,
    steps: &Steps<'_>,
) -> anyhow::Result<Run> {
    drive_clients(
        pace,
        (0..clients).collect(),
        title,
        async |n: &mut usize, ticket: Ticket| steps(*n, ticket).await,
    )
    .await
}

/// Sends `total` requests that prepare a load and are not measured. Fails unless all succeed.
pub(crate) async fn prepare(
    total: usize,
    clients: usize,
    title: &str,
    steps: &Steps<'_>,
) -> anyhow::Result<()> {
    let pace = Pace {
        total: Some(total as u64),
        ..Pace::default()
    };
    let run = drive_steps(pace, clients, title, steps).await?;
    ensure!(!run.interrupted, "interrupted");
    if let Some(error) = run.tally.errors().keys().next() {
        bail!("{error}");
    }
    Ok(())
}

/// Runs `request` for each ticket, on whichever client is free. `C` is the state of a client.
async fn drive_clients<C>(
    pace: Pace,
    clients: Vec<C>,
    title: &str,
    request: impl AsyncFn(&mut C, Ticket) -> Result<(), Failure>,
) -> anyhow::Result<Run> {
    let progress = Progress::on_terminal(title, &pace);
    let tally = RefCell::new(Tally::default());
    let sent_late = RefCell::new(pace.is_open_loop().then(Tally::default));
    // Listening begins before the first request, so that the caller can clean up after any
    // interrupt.
    let interrupt = interrupt::listen()?;
    let schedule = Schedule::start(pace)?;
    let mut clients: FuturesUnordered<_> = clients
        .into_iter()
        .map(|client| run_client(client, &request, &schedule, &tally, &sent_late))
        .collect();
    let all_done = async { while clients.next().await.is_some() {} };
    let stop_at_interrupt = async {
        interrupt.await;
        schedule.stop();
        std::future::pending::<!>().await
    };
    tokio::select! {
        biased;
        () = all_done => {}
        failed = schedule.wake_sleepers() => match failed? {},
        never = progress.follow(&tally) => match never {},
        never = stop_at_interrupt => match never {},
    }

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

/// Sends one request after another, until the tickets run out or the connection is lost.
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
