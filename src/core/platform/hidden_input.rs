//! Reads a line from the terminal without showing it, as for a password.
//!
//! The terminal itself edits the line, so every key has its usual meaning. A signal that ends the
//! process would leave the echo off. So such a signal is only noted while the line is read, and is
//! raised again when the terminal has its earlier settings.

use std::{
    ffi::c_int,
    io,
    sync::atomic::{AtomicI32, Ordering},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    termios::{
        InputModes, LocalModes, OptionalActions, QueueSelector, tcflush, tcgetattr, tcsetattr,
    },
};

/// The signals that end the input. Source: the library `speakeasy`, which etcdctl 3.7 uses.
const ENDING_SIGNALS: [c_int; 4] = [libc::SIGHUP, libc::SIGINT, libc::SIGQUIT, libc::SIGTERM];
/// A signal that another thread has received is noticed after this time.
const SIGNAL_CHECK_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};
/// The longest line that a terminal of Linux delivers.
const LINE_BYTES_MAX: usize = 4096;

/// The signal that has arrived during the input, or 0.
static NOTED_SIGNAL: AtomicI32 = AtomicI32::new(0);

/// Turns the echo of the terminal at standard input off, calls `prompt`, and reads a line. Returns
/// the line without its end. Ctrl-Z has no effect meanwhile, because a shell would turn the echo on.
///
/// # Errors
/// Those of `prompt`, or if standard input is no terminal. [`io::ErrorKind::Interrupted`] after a
/// signal that the process has survived.
pub fn read_hidden_line(prompt: impl FnOnce() -> io::Result<()>) -> io::Result<Vec<u8>> {
    let note_signal = note_signal as extern "C" fn(c_int) as libc::sighandler_t;
    let replaced = (
        ENDING_SIGNALS.map(|signal| ReplacedAction::new(signal, note_signal)),
        ReplacedAction::new(libc::SIGTSTP, libc::SIG_IGN),
    );
    let line = without_echo(|| prompt().and_then(|()| read_line()));
    drop(replaced);

    let signal = NOTED_SIGNAL.swap(0, Ordering::Relaxed);
    if signal == 0 {
        return line;
    }
    #[expect(unsafe_code, reason = "rustix lacks this call")]
    // SAFETY: the call accesses no memory.
    unsafe {
        libc::raise(signal)
    };
    Err(io::ErrorKind::Interrupted.into())
}

extern "C" fn note_signal(signal: c_int) {
    NOTED_SIGNAL.store(signal, Ordering::Relaxed);
}

fn has_signal() -> bool {
    NOTED_SIGNAL.load(Ordering::Relaxed) != 0
}

/// Runs `work` while the terminal shows nothing of a typed line but its end.
fn without_echo<T>(work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let terminal = io::stdin();
    let earlier = tcgetattr(&terminal)?;
    let mut hidden = earlier.clone();
    hidden.local_modes -= LocalModes::ECHO;
    // A shell's line editor may have turned ICANON off. Without NOFLSH, Ctrl-Z would erase the line.
    hidden.local_modes |= LocalModes::ECHONL | LocalModes::ICANON | LocalModes::NOFLSH;
    hidden.input_modes |= InputModes::ICRNL;
    tcsetattr(&terminal, OptionalActions::Now, &hidden)?;
    let result = work();
    if has_signal() {
        // The next program would show the part that was typed.
        tcflush(&terminal, QueueSelector::IFlush)?;
    }
    tcsetattr(&terminal, OptionalActions::Now, &earlier)?;
    result
}

/// Reads up to the end of the line or of the input, or until a signal is noted. It reads byte by
/// byte, so that the next reader gets what was typed ahead.
fn read_line() -> io::Result<Vec<u8>> {
    let terminal = io::stdin();
    let mut line = Vec::new();
    while !has_signal() {
        let mut input = [PollFd::new(&terminal, PollFlags::IN)];
        match poll(&mut input, Some(&SIGNAL_CHECK_INTERVAL)) {
            Ok(0) | Err(Errno::INTR) => continue,
            ready => ready?,
        };
        let mut byte = [0];
        if rustix::io::read(&terminal, &mut byte)? == 0 || matches!(byte, [b'\n' | b'\r']) {
            break;
        }
        if line.len() == LINE_BYTES_MAX {
            let text = format!("the line is longer than {LINE_BYTES_MAX} bytes");
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        line.extend(byte);
    }
    Ok(line)
}

/// A signal with another action. Dropping this restores the earlier one.
struct ReplacedAction {
    signal: c_int,
    earlier: libc::sigaction,
}

#[expect(unsafe_code, reason = "rustix lacks this call")]
impl ReplacedAction {
    /// Installs `handler`, unless the signal is ignored, as SIGHUP is under `nohup`.
    fn new(signal: c_int, handler: libc::sighandler_t) -> Self {
        // SAFETY: the struct consists of integers, and an optional function.
        let mut action: libc::sigaction = unsafe { std::mem::zeroed() };
        let mut earlier = action;
        action.sa_sigaction = handler;
        // SAFETY: the call only writes to `earlier`. It fails only for an invalid signal.
        unsafe { libc::sigaction(signal, std::ptr::null(), &raw mut earlier) };
        if earlier.sa_sigaction != libc::SIG_IGN {
            // SAFETY: the handlers of this file may run at any moment.
            unsafe { libc::sigaction(signal, &raw const action, std::ptr::null_mut()) };
        }
        Self { signal, earlier }
    }
}

#[expect(unsafe_code, reason = "rustix lacks this call")]
impl Drop for ReplacedAction {
    fn drop(&mut self) {
        // SAFETY: the signal has had this action before.
        unsafe { libc::sigaction(self.signal, &raw const self.earlier, std::ptr::null_mut()) };
    }
}
