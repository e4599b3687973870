//! Decides when each request is sent.
//!
//! - **Closed loop**: a client sends its next request when it has the response to the last one. A
//!   slow server gets fewer requests.
//! - **Open loop** (with a rate): request `i` is due at `start + i / rate`, whatever the server
//!   does. Its latency counts from then, even if all clients were busy and it was sent late.
//!   Otherwise a pause of the server would hide all requests that were due during it (coordinated
//!   omission).
//! - **Limited**: a closed loop that stays below a rate, as in etcd's tools.
//!
//! The runtime's timers have a resolution of one millisecond, too coarse for thousands of requests
//! per second. So idle clients wait for one kernel timer that they share. It is set for the
//! earliest of them and wakes all that are due.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    future::poll_fn,
    io,
    task::{Poll, Waker},
    time::{Duration, Instant},
};

use quorate_platform::Timer;

use crate::{
    data::random::fraction,
    settings::pace::{Arrivals, Pace},
};

/// Least time between two wake-ups of clients. It limits the generator's cost at high rates, and
/// delays a request by at most this time.
const WAKE_APART_MIN: Duration = Duration::from_micros(50);

/// Permission to send one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ticket {
    /// Number of the request in this run, from 0.
    pub step: u64,
    /// When the request is due. Its latency counts from here.
    pub intended: Instant,
}

/// Issues the tickets of one run.
pub(crate) struct Schedule {
    pace: Pace,
    start: Instant,
    next: Cell<u64>,
    /// With a rate: the time from the start until the next request is due.
    next_due: Cell<Duration>,
    stopped: Cell<bool>,
    /// Clients whose ticket is in the future, earliest first. Tickets are issued in order of time.
    sleepers: RefCell<VecDeque<(Instant, Waker)>>,
    timer: Timer,
}

impl Schedule {
    /// Starts the run.
    ///
    /// # Errors
    /// No timer can be created.
    pub(crate) fn start(pace: Pace) -> io::Result<Schedule> {
        assert!(
            pace.total.is_some() || pace.duration.is_some(),
            "the flags give a run an end"
        );
        Ok(Schedule {
            pace,
            start: Instant::now(),
            next: Cell::new(0),
            next_due: Cell::default(),
            stopped: Cell::new(false),
            sleepers: RefCell::default(),
            timer: Timer::new()?,
        })
    }

    /// The time at which the first request was due.
    pub(crate) fn started(&self) -> Instant {
        self.start
    }

    /// Stops the run: no more tickets are issued.
    pub(crate) fn stop(&self) {
        self.stopped.set(true);
        for (_, waker) in self.sleepers.borrow_mut().drain(..) {
            waker.wake();
        }
    }

    pub(crate) fn stopped(&self) -> bool {
        self.stopped.get()
    }

    /// Waits until the next request is due. `None` if all tickets are issued, the duration has
    /// passed or the run was stopped.
    pub(crate) async fn ticket(&self) -> Option<Ticket> {
        let mut ticket = self.take(Instant::now())?;
        if self.pace.rate.is_some() && ticket.intended > Instant::now() {
            self.sleep_until(ticket.intended).await;
            if !self.pace.is_open_loop() {
                ticket.intended = Instant::now();
            }
        }
        (!self.stopped.get()).then_some(ticket)
    }

    /// Issues the next ticket without waiting for its time, and computes when the following one is
    /// due.
    fn take(&self, now: Instant) -> Option<Ticket> {
        let step = self.next.get();
        let intended = match self.pace.rate {
            Some(_) if self.pace.is_open_loop() => self.start + self.next_due.get(),
            Some(_) => now.max(self.start + self.next_due.get()),
            None => now,
        };
        let is_after_end = |at: Instant| {
            self.pace
                .duration
                .is_some_and(|duration| at.duration_since(self.start) >= duration)
        };
        let all_issued = self.pace.total.is_some_and(|total| step >= total);
        let time_is_up = is_after_end(intended) || is_after_end(now);
        let has_ended = all_issued || time_is_up;
        if has_ended || self.stopped.get() {
            return None;
        }
        self.next.set(step + 1);
        if let Some(rate) = self.pace.rate {
            let intervals = |count: f64| Duration::from_secs_f64(count / rate);
            self.next_due.set(match self.pace.arrivals {
                Arrivals::Even => intervals((step + 1) as f64),
                Arrivals::Poisson => {
                    // The intervals between independent arrivals are exponentially distributed.
                    self.next_due.get() + intervals((1.0 - fraction(0, step)).ln().abs())
                }
                Arrivals::Limited => intended.duration_since(self.start) + intervals(1.0),
            });
        }
        Some(Ticket { step, intended })
    }

    /// Requests that were due within the duration but never sent, because all clients were busy.
    pub(crate) fn unsent(&self) -> u64 {
        if self.stopped.get() {
            return 0;
        }
        let Pace {
            rate: Some(rate),
            duration: Some(duration),
            ..
        } = self.pace
        else {
            return 0;
        };
        let due_within = |time: Duration| (time.as_secs_f64() * rate).ceil() as u64;
        let due = match self.pace.arrivals {
            Arrivals::Even => due_within(duration),
            Arrivals::Poisson => {
                self.next.get() + due_within(duration.saturating_sub(self.next_due.get()))
            }
            Arrivals::Limited => 0,
        };
        self.pace
            .total
            .map_or(due, |total| due.min(total))
            .saturating_sub(self.next.get())
    }

    async fn sleep_until(&self, at: Instant) {
        let mut asleep = false;
        poll_fn(|cx| {
            if self.stopped.get() || Instant::now() >= at {
                return Poll::Ready(());
            }
            let mut sleepers = self.sleepers.borrow_mut();
            if !asleep {
                asleep = true;
                sleepers.push_back((at, cx.waker().clone()));
                if sleepers.len() == 1 {
                    self.timer.set(at);
                }
            }
            Poll::Pending
        })
        .await;
    }

    /// Wakes the waiting clients when they are due. Never returns successfully.
    ///
    /// # Errors
    /// The timer cannot be read.
    pub(crate) async fn wake_sleepers(&self) -> io::Result<!> {
        loop {
            self.timer.fired().await?;
            let now = Instant::now();
            let mut sleepers = self.sleepers.borrow_mut();
            while let Some((at, _)) = sleepers.front() {
                if *at > now {
                    self.timer.set((*at).max(now + WAKE_APART_MIN));
                    break;
                }
                let (_, waker) = sleepers.pop_front().expect("there is a front");
                waker.wake();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(schedule: &Schedule, millis: u64) -> Instant {
        schedule.started() + Duration::from_millis(millis)
    }

    #[tokio::test]
    async fn closed_loop_is_due_immediately() {
        let schedule = Schedule::start(Pace {
            total: Some(2),
            ..Pace::default()
        })
        .unwrap();
        let now = after(&schedule, 5);
        assert_eq!(
            schedule.take(now),
            Some(Ticket {
                step: 0,
                intended: now
            })
        );
        assert_eq!(schedule.take(now).map(|ticket| ticket.step), Some(1));
        assert_eq!(schedule.take(now), None);
    }

    #[tokio::test]
    async fn closed_loop_ends_after_duration() {
        let schedule = Schedule::start(Pace {
            duration: Some(Duration::from_millis(10)),
            ..Pace::default()
        })
        .unwrap();
        assert!(schedule.take(after(&schedule, 9)).is_some());
        assert_eq!(schedule.take(after(&schedule, 10)), None);
    }

    #[tokio::test]
    async fn open_loop_is_due_by_rate_even_when_late() {
        let schedule = Schedule::start(Pace {
            total: Some(100),
            rate: Some(1000.0),
            ..Pace::default()
        })
        .unwrap();
        let late = after(&schedule, 50);
        for step in 0..100 {
            assert_eq!(
                schedule.take(late),
                Some(Ticket {
                    step,
                    intended: after(&schedule, step)
                })
            );
        }
        assert_eq!(schedule.take(late), None);
    }

    #[tokio::test]
    async fn open_loop_counts_unsent_requests() {
        let pace = Pace {
            duration: Some(Duration::from_millis(10)),
            rate: Some(1000.0),
            ..Pace::default()
        };
        let schedule = Schedule::start(pace).unwrap();
        for _ in 0..4 {
            assert!(schedule.take(after(&schedule, 9)).is_some());
        }
        assert_eq!(schedule.take(after(&schedule, 10)), None);
        assert_eq!(schedule.unsent(), 6);
    }

    #[tokio::test]
    async fn poisson_intervals_are_exponential() {
        let pace = Pace {
            total: Some(10_001),
            duration: None,
            rate: Some(1000.0),
            arrivals: Arrivals::Poisson,
        };
        let schedule = Schedule::start(pace).unwrap();
        let times: Vec<_> = std::iter::from_fn(|| schedule.take(schedule.started()))
            .map(|ticket| ticket.intended)
            .collect();
        assert!((after(&schedule, 9_700)..after(&schedule, 10_300)).contains(&times[10_000]));
        // A share of 1/e is longer than the mean.
        let long = times
            .windows(2)
            .filter(|pair| pair[1] - pair[0] > Duration::from_millis(1))
            .count();
        assert!((3500..3850).contains(&long), "{long}");
    }

    #[tokio::test]
    async fn limited_loop_does_not_catch_up() {
        let pace = Pace {
            total: Some(3),
            duration: None,
            rate: Some(1000.0),
            arrivals: Arrivals::Limited,
        };
        let schedule = Schedule::start(pace).unwrap();
        for due in 50..53 {
            assert_eq!(
                schedule.take(after(&schedule, 50)).unwrap().intended,
                after(&schedule, due)
            );
        }
    }

    #[tokio::test]
    async fn stop_wakes_waiting_clients() {
        let schedule = Schedule::start(Pace {
            total: Some(10),
            rate: Some(0.001),
            ..Pace::default()
        })
        .unwrap();
        assert_eq!(schedule.ticket().await.map(|ticket| ticket.step), Some(0));
        let stop = async {
            while schedule.sleepers.borrow().len() < 2 {
                tokio::task::yield_now().await;
            }
            schedule.stop();
        };
        let (first, second, ()) = tokio::join!(schedule.ticket(), schedule.ticket(), stop);
        assert_eq!((first, second, schedule.ticket().await), (None, None, None));
    }

    #[tokio::test]
    async fn clients_are_woken_when_due() {
        let schedule = Schedule::start(Pace {
            total: Some(40),
            rate: Some(2000.0),
            ..Pace::default()
        })
        .unwrap();
        let client = async || {
            let mut taken = 0;
            while let Some(ticket) = schedule.ticket().await {
                assert!(Instant::now() >= ticket.intended);
                taken += 1;
                tokio::task::yield_now().await;
            }
            taken
        };
        let taken = tokio::select! {
            taken = async { tokio::join!(client(), client(), client()) } => taken,
            end = schedule.wake_sleepers() => panic!("{end:?}"),
        };
        assert_eq!(taken.0 + taken.1 + taken.2, 40);
        assert!(schedule.started().elapsed() >= Duration::from_micros(19_500));
    }
}
