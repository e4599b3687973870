//! The other client: puts a key, reads it and waits for the watch event, repeatedly.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use quorate_proto::etcdserverpb::{
    PutRequest, RangeRequest, WatchCreateRequest, WatchRequest, WatchResponse,
    watch_request::RequestUnion,
};
use tokio::{sync::watch, task::JoinHandle, time::timeout};
use tonic::Streaming;

use crate::common::{Clients, DEADLINE, auth::with_token};

const KEY: &str = "other-client";

pub struct OtherClient {
    task: JoinHandle<()>,
    rounds: watch::Receiver<u64>,
    slowest_micros: Arc<AtomicU64>,
    must_stop: Arc<AtomicBool>,
}

impl OtherClient {
    pub fn start(clients: Clients, token: String) -> Self {
        let (round, rounds) = watch::channel(0);
        let slowest_micros = Arc::<AtomicU64>::default();
        let must_stop = Arc::<AtomicBool>::default();
        let mut other_client = OtherClientTask {
            clients,
            token,
            slowest_micros: Arc::clone(&slowest_micros),
        };
        let stop_requested = Arc::clone(&must_stop);
        let task = tokio::spawn(async move {
            let mut events = other_client.watch().await;
            for number in 1.. {
                if stop_requested.load(Ordering::Relaxed) {
                    return;
                }
                other_client.round(number, &mut events).await;
                round.send_replace(number);
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        });
        Self {
            task,
            rounds,
            slowest_micros,
            must_stop,
        }
    }

    /// Returns the slowest response since the last call, including a request in progress.
    pub async fn slowest(&self) -> Duration {
        let mut rounds = self.rounds.clone();
        let now = *rounds.borrow();
        // Waits for two rounds, because the next one may have begun already. An error means that
        // the task panicked; [`OtherClient::stop`] reports it.
        let _ = rounds.wait_for(|round| *round >= now + 2).await;
        assert!(
            !self.task.is_finished(),
            "a request of the other client failed"
        );
        Duration::from_micros(self.slowest_micros.swap(0, Ordering::Relaxed))
    }

    pub async fn stop(self) {
        self.must_stop.store(true, Ordering::Relaxed);
        self.task.await.expect("every request succeeds");
    }
}

struct OtherClientTask {
    clients: Clients,
    token: String,
    slowest_micros: Arc<AtomicU64>,
}

impl OtherClientTask {
    async fn watch(&mut self) -> Streaming<WatchResponse> {
        let create = WatchCreateRequest {
            key: KEY.into(),
            ..Default::default()
        };
        let request = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        };
        // The request stream stays open as long as the watch.
        let requests =
            tokio_stream::StreamExt::chain(tokio_stream::once(request), tokio_stream::pending());
        let mut events = self
            .clients
            .watch
            .watch(with_token(&self.token, requests))
            .await
            .unwrap()
            .into_inner();
        assert!(events.message().await.unwrap().unwrap().created);
        events
    }

    async fn round(&mut self, number: u64, events: &mut Streaming<WatchResponse>) {
        let value = number.to_string();
        let put = PutRequest {
            key: KEY.into(),
            value: value.clone().into(),
            ..Default::default()
        };
        let started = Instant::now();
        timeout(DEADLINE, self.clients.kv.put(with_token(&self.token, put)))
            .await
            .expect("a put is answered")
            .unwrap();
        self.record_latency(started);
        let get = RangeRequest {
            key: KEY.into(),
            ..Default::default()
        };
        let read_started = Instant::now();
        let got = timeout(
            DEADLINE,
            self.clients.kv.range(with_token(&self.token, get)),
        )
        .await
        .expect("a read is answered");
        self.record_latency(read_started);
        assert_eq!(got.unwrap().into_inner().kvs[0].value, value);
        let response = timeout(DEADLINE, events.message())
            .await
            .expect("the watch receives the event")
            .unwrap()
            .unwrap();
        self.record_latency(started);
        let values: Vec<_> = response
            .events
            .iter()
            .map(|event| event.kv.as_ref().unwrap().value.clone())
            .collect();
        assert_eq!(values, [value]);
    }

    fn record_latency(&self, since: Instant) {
        let micros =
            u64::try_from(since.elapsed().as_micros()).expect("the latency fits into 64 bits");
        self.slowest_micros.fetch_max(micros, Ordering::Relaxed);
    }
}
