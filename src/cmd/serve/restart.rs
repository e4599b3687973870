//! Starts the server again in the same process, so that nothing of a damaged state stays in memory.

use std::{
    env, fs, io,
    os::{fd::BorrowedFd, unix::process::CommandExt},
    process::Command,
};

use rustix::io::{FdFlags, fcntl_setfd};

/// Executes the program again in this process, with the same arguments. Returns only if that fails.
pub(crate) fn restart() -> io::Error {
    let mut args = env::args_os();
    // If an upgrade has replaced the program's file, the running program is used again.
    let program = env::current_exe()
        .ok()
        .filter(|path| path.exists())
        .unwrap_or_else(|| "/proc/self/exe".into());
    match close_files_on_exec() {
        Ok(()) => Command::new(program)
            .arg0(args.next().unwrap_or_default())
            .args(args)
            .exec(),
        Err(error) => error,
    }
}

/// Marks all files to be closed at the restart. The storage libraries do not, so the space of
/// deleted files could never be freed.
fn close_files_on_exec() -> io::Result<()> {
    for entry in fs::read_dir("/dev/fd")? {
        if let Ok(number @ 3..) = entry?.file_name().to_string_lossy().parse() {
            // SAFETY: only a flag is set, which every descriptor of this process may have.
            #[expect(unsafe_code, reason = "the descriptors belong to libraries")]
            let file = unsafe { BorrowedFd::borrow_raw(number) };
            // An error means that it was closed meanwhile.
            let _ = fcntl_setfd(file, FdFlags::CLOEXEC);
        }
    }
    Ok(())
}
