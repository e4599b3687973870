//! Overlapping attempts to connect. A slow attempt continues beside the next one, because its
//! network may only be slow.

use std::{collections::BTreeMap, time::Duration};

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use tokio::time::timeout;

/// Begins each attempt when an earlier one has failed, or after `head_start`. Returns the first
/// success.
///
/// # Errors
/// Those of all attempts, in the order of `attempts`.
pub async fn first_success<T, E, F: Future<Output = Result<T, E>>>(
    attempts: impl IntoIterator<Item = F>,
    head_start: Duration,
) -> Result<T, Vec<E>> {
    let mut waiting = attempts.into_iter().enumerate();
    let mut running = FuturesUnordered::new();
    let mut errors = BTreeMap::new();
    loop {
        if let Some((position, attempt)) = waiting.next() {
            running.push(attempt.map(move |result| (position, result)));
        }
        match timeout(head_start, running.next()).await {
            Ok(Some((_, Ok(success)))) => return Ok(success),
            Ok(Some((position, Err(error)))) => drop(errors.insert(position, error)),
            Ok(None) => return Err(errors.into_values().collect()),
            Err(_) => {}
        }
    }
}

/// Begins an attempt after each `pause`, until one of them has ended. Returns its result.
pub async fn first_result<F: Future>(mut attempt: impl FnMut() -> F, pause: Duration) -> F::Output {
    let mut attempts = FuturesUnordered::new();
    loop {
        attempts.push(attempt());
        if let Ok(Some(result)) = timeout(pause, attempts.next()).await {
            return result;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::sync::Notify;

    use super::*;

    const PAUSE: Duration = Duration::from_millis(1);

    #[tokio::test]
    async fn later_attempt_overtakes_those_without_an_answer() {
        let mut begun = 0;
        let attempt = || {
            begun += 1;
            let number = begun;
            async move { if number < 3 { pending().await } else { number } }
        };
        assert_eq!(first_result(attempt, PAUSE).await, 3);
    }

    #[tokio::test]
    async fn silent_and_failed_attempts_do_not_hide_the_next_one() {
        let attempt = async |number| match number {
            1 => pending().await,
            2 => Err("refused"),
            _ => Ok(number),
        };
        assert_eq!(first_success([1, 2, 3].map(attempt), PAUSE).await, Ok(3));
    }

    #[tokio::test]
    async fn errors_have_the_order_of_the_attempts() {
        let second_failed = Notify::new();
        let attempt = async |number| {
            match number {
                1 => second_failed.notified().await,
                _ => second_failed.notify_one(),
            }
            Err::<(), _>(number)
        };
        let result = first_success([1, 2].map(attempt), PAUSE).await;
        assert_eq!(result, Err(vec![1, 2]));
    }
}
