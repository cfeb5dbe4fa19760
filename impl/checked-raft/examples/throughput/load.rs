//! Clients, each of which waits for its reply before it makes the next call.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde::Serialize;
use tokio::task::JoinSet;

/// The time that one point of a timeline stands for.
const POINT_MS: u128 = 250;

/// What the clients have seen. Latencies are in milliseconds.
#[derive(Serialize)]
pub(crate) struct Seen {
    /// The calls that succeed in a second.
    pub(crate) rate: f64,
    median: f64,
    p99: f64,
    longest: f64,
    errors: usize,
    /// The longest latency among the calls that begin at each point.
    timeline: Vec<f64>,
}

struct Call {
    began: Instant,
    latency: Duration,
    is_ok: bool,
}

pub(crate) struct Load {
    began: Instant,
    is_over: Arc<AtomicBool>,
    clients: JoinSet<Vec<Call>>,
}

impl Load {
    /// Starts clients that together make `rate` calls in a second, or as many as they can. Each call has its own number.
    pub(crate) fn start<F: Future<Output = bool> + Send>(
        clients: u32,
        rate: Option<f64>,
        call: impl Fn(u32) -> F + Clone + Send + 'static,
    ) -> Load {
        let (began, is_over) = (Instant::now(), Arc::new(AtomicBool::new(false)));
        let client = |mut number: u32| {
            let (call, is_over) = (call.clone(), is_over.clone());
            async move {
                let mut calls = Vec::new();
                while !is_over.load(Ordering::Relaxed) {
                    let due =
                        rate.map(|rate| began + Duration::from_secs_f64(f64::from(number) / rate));
                    if let Some(due) = due.filter(|due| *due > Instant::now()) {
                        tokio::time::sleep_until(due.into()).await;
                    }
                    let (began, is_ok) = (Instant::now(), call(number).await);
                    calls.push(Call { began, latency: began.elapsed(), is_ok });
                    if !is_ok {
                        tokio::time::sleep(Duration::from_millis(5)).await;
                    }
                    number += clients;
                }
                calls
            }
        };
        Load { began, clients: (0..clients).map(client).collect(), is_over }
    }

    pub(crate) async fn end_after(self, time: Duration) -> Seen {
        tokio::time::sleep(time).await;
        self.end().await
    }

    #[expect(clippy::cast_precision_loss, reason = "the counts are small")]
    pub(crate) async fn end(self) -> Seen {
        self.is_over.store(true, Ordering::Relaxed);
        let (calls, time) = (self.clients.join_all().await, self.began.elapsed());
        let mut calls: Vec<Call> = calls.into_iter().flatten().collect();
        calls.sort_unstable_by_key(|call| call.latency);
        let latency = |call: &Call| call.latency.as_secs_f64() * 1e3;
        let point = |time: Duration| (time.as_millis() / POINT_MS) as usize;
        let mut timeline = vec![0.0; point(time) + 1];
        for call in &calls {
            timeline[point(call.began - self.began)] = latency(call);
        }
        let [median, p99, longest] = [50, 99, 100].map(|percent| {
            calls.get(calls.len().saturating_sub(1) * percent / 100).map_or(0.0, latency)
        });
        let errors = calls.iter().filter(|call| !call.is_ok).count();
        let rate = (calls.len() - errors) as f64 / time.as_secs_f64();
        Seen { rate, median, p99, longest, errors, timeline }
    }
}
