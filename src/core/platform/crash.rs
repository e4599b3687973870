//! Reports a crash of the process, which otherwise ends without a word.
//!
//! A disk that cannot deliver a mapped page causes SIGBUS. A C library that follows a damaged
//! pointer causes SIGSEGV or SIGABRT. The handler runs in a broken process, so it takes no lock and
//! allocates nothing: its text and its path are prepared in advance.

use std::{
    ffi::{CString, c_int, c_void},
    os::unix::ffi::OsStrExt,
    path::Path,
    ptr,
    sync::OnceLock,
};

use rustix::fs::{Mode, OFlags};

use crate::signals::unblock;

const SIGNALS: [(c_int, &str); 3] = [
    (libc::SIGSEGV, "SIGSEGV"),
    (libc::SIGBUS, "SIGBUS"),
    (libc::SIGABRT, "SIGABRT"),
];
/// The line is dropped if stderr accepts nothing for this many milliseconds.
const STDERR_WAIT_MS: c_int = 1000;

static REPORTS: OnceLock<[Report; SIGNALS.len()]> = OnceLock::new();

type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

/// What is done for one signal.
struct Report {
    signal: c_int,
    line: String,
    /// `None` if no file can have that path.
    mark: Option<CString>,
    /// The handler of Rust's runtime, which reports a stack overflow.
    earlier_handler: Option<Handler>,
}

/// Makes SIGSEGV, SIGBUS and SIGABRT print a line on stderr and create the empty file `mark`, as far
/// as that is possible. The signal then ends the process as usual.
///
/// `line` gets the name of the signal. Only the first call has an effect.
pub fn report_crashes(line: impl Fn(&str) -> String, mark: &Path) {
    REPORTS.get_or_init(|| {
        SIGNALS.map(|(signal, name)| Report {
            signal,
            line: line(name) + "\n",
            mark: CString::new(mark.as_os_str().as_bytes()).ok(),
            earlier_handler: install(signal),
        })
    });
}

/// Installs [`on_crash`], and returns the handler that it replaces.
#[expect(unsafe_code, reason = "rustix lacks this call")]
fn install(signal: c_int) -> Option<Handler> {
    // SAFETY: the struct consists of integers, and an optional function.
    let mut action: libc::sigaction = unsafe { std::mem::zeroed() };
    let mut earlier = action;
    action.sa_sigaction = on_crash as Handler as libc::sighandler_t;
    // After a stack overflow, only the thread's alternate stack has space for the handler.
    action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
    // SAFETY: the handler may run at any moment. The call fails only for an invalid signal.
    unsafe { libc::sigaction(signal, &raw const action, &raw mut earlier) };
    let is_function = ![libc::SIG_DFL, libc::SIG_IGN].contains(&earlier.sa_sigaction);
    // SAFETY: with this flag, the field is the address of a function of this type.
    (is_function && earlier.sa_flags & libc::SA_SIGINFO != 0).then(|| unsafe {
        std::mem::transmute::<*const (), Handler>(ptr::with_exposed_provenance(
            earlier.sa_sigaction,
        ))
    })
}

#[expect(unsafe_code, reason = "rustix lacks these calls")]
extern "C" fn on_crash(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    let mut reports = REPORTS.get().into_iter().flatten();
    let report = reports.find(|report| report.signal == signal);
    if let Some(report) = report {
        report.write();
    }
    for (signal, _) in SIGNALS {
        // SAFETY: the default action needs no memory of this process.
        unsafe { libc::signal(signal, libc::SIG_DFL) };
    }
    if let Some(handler) = report.and_then(|report| report.earlier_handler) {
        handler(signal, info, context);
    }
    unblock(signal);
    // SAFETY: the call accesses no memory.
    unsafe { libc::raise(signal) };
    // The first process of a container does not get a signal that it has sent to itself. By the
    // convention of shells, this code stands for the signal.
    // SAFETY: the call accesses no memory.
    unsafe { libc::_exit(128 + signal) }
}

impl Report {
    /// Prints the line and creates the mark. Failures are ignored, because nothing could report them.
    #[expect(unsafe_code, reason = "Rust's `Stderr` takes a lock")]
    fn write(&self) {
        let mut stderr = libc::pollfd {
            fd: libc::STDERR_FILENO,
            events: libc::POLLOUT,
            revents: 0,
        };
        // SAFETY: the call accesses only the one struct.
        if unsafe { libc::poll(&raw mut stderr, 1, STDERR_WAIT_MS) } > 0 {
            // SAFETY: the call reads only the bytes of the line.
            unsafe { libc::write(stderr.fd, self.line.as_ptr().cast(), self.line.len()) };
        }
        if let Some(mark) = &self.mark {
            let flags = OFlags::CREATE | OFlags::WRONLY;
            drop(rustix::fs::open(&**mark, flags, Mode::RUSR | Mode::WUSR));
        }
    }
}
