//! Stops one thread of a member, as a debugger does. That stands in for work that takes very long.

#![expect(unsafe_code, reason = "rustix lacks ptrace")]

use std::{fs, io, ptr};

use super::{Member, wait_until};

/// A thread that continues when this is dropped. That must happen on the thread that has frozen it,
/// and before its process is killed.
pub struct FrozenThread(libc::pid_t);

impl FrozenThread {
    /// Freezes the thread with this name when it sleeps, so that it holds no lock.
    pub async fn named(member: &Member, name: &str) -> Self {
        let tasks = fs::read_dir(format!("/proc/{}/task", member.pid())).unwrap();
        let has_name = |task: &fs::DirEntry| {
            fs::read_to_string(task.path().join("comm")).is_ok_and(|found| found.trim() == name)
        };
        let task = tasks.map(Result::unwrap).find(has_name).expect(name);
        wait_until("the thread sleeps", async || {
            fs::read_to_string(task.path().join("stat"))
                .unwrap()
                .contains(") S ")
        })
        .await;

        let thread = Self(task.file_name().to_str().unwrap().parse().unwrap());
        thread.trace(Request::Seize).unwrap();
        thread.trace(Request::Interrupt).unwrap();
        // SAFETY: the status may be null.
        let stopped = unsafe { libc::waitpid(thread.0, ptr::null_mut(), libc::__WALL) };
        assert_eq!(stopped, thread.0);
        thread
    }

    fn trace(&self, request: Request) -> io::Result<()> {
        let request = match request {
            Request::Seize => libc::PTRACE_SEIZE,
            Request::Interrupt => libc::PTRACE_INTERRUPT,
            Request::Detach => libc::PTRACE_DETACH,
        };
        // SAFETY: these requests read and write no memory.
        match unsafe { libc::ptrace(request, self.0, 0_usize, 0_usize) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

/// The C libraries give these requests different types.
enum Request {
    Seize,
    Interrupt,
    Detach,
}

impl Drop for FrozenThread {
    fn drop(&mut self) {
        // This fails only if the thread was never frozen, or has ended. The test then fails anyway.
        let _ = self.trace(Request::Detach);
    }
}
