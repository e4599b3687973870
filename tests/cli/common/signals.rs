//! Signals for the processes of a test.

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

/// Sends a signal to a child. After [`Signal::STOP`] it waits until the child has stopped, because
/// its threads keep running until one of them has taken the signal.
pub fn send(child: u32, signal: Signal) {
    let pid = Pid::from_raw(child.cast_signed()).expect("no process has the id 0");
    kill_process(pid, signal).expect("a child can be signalled");
    if signal == Signal::STOP {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(pid), options).expect("a child can be waited for");
    }
}
