//! A timer that is more precise than the runtime's.

use std::{
    io,
    time::{Duration, Instant},
};

use tokio::io::unix::AsyncFd;

/// A one-shot kernel timer of microsecond accuracy.
pub struct Timer(AsyncFd<std::os::fd::OwnedFd>);

impl Timer {
    /// Returns a timer that is not set.
    ///
    /// # Errors
    /// If the kernel cannot create the timer or add it to the runtime, for example at the limit of
    /// open files.
    pub fn new() -> io::Result<Timer> {
        use rustix::time::{TimerfdClockId, TimerfdFlags, timerfd_create};
        let timer = timerfd_create(
            TimerfdClockId::Monotonic,
            TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC,
        )?;
        // SAFETY: an `OwnedFd` names the same open file until it is dropped, and `AsyncFd` owns it
        // until then.
        #[expect(unsafe_code, reason = "no safe call makes an `AsyncFd`")]
        Ok(Timer(unsafe { AsyncFd::register(timer) }?))
    }

    /// Sets the timer to fire at `at`, replacing any earlier setting. A past time fires at once.
    #[expect(clippy::disallowed_methods, reason = "the kernel has the real time")]
    pub fn set(&self, at: Instant) {
        use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime};
        // Zero would disable the timer.
        let wait = at
            .saturating_duration_since(Instant::now())
            .max(Duration::from_nanos(1));
        let once = Itimerspec {
            it_interval: Timespec {
                tv_sec: 0,
                tv_nsec: 0,
            },
            it_value: Timespec {
                tv_sec: wait.as_secs() as i64,
                tv_nsec: i64::from(wait.subsec_nanos()),
            },
        };
        timerfd_settime(&self.0, TimerfdTimerFlags::empty(), &once)
            .expect("a valid timer takes any positive time");
    }

    /// Waits until the timer fires.
    ///
    /// # Errors
    /// If the runtime is shutting down, or the timer's file descriptor cannot be read.
    pub async fn fired(&self) -> io::Result<()> {
        loop {
            let mut ready = self.0.readable().await?;
            let mut count = [0; 8];
            let read = rustix::io::read(&self.0, &mut count);
            // One read takes all that there is, so a second one need not find that out.
            ready.clear_ready();
            if read != Err(rustix::io::Errno::AGAIN) {
                return Ok(read.map(drop)?);
            }
        }
    }
}
