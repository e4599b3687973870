//! Starts the server again in the same process, so that nothing of a damaged state stays in memory.

use std::{
    env, fs, io,
    os::{fd::RawFd, unix::process::CommandExt},
    process::Command,
};

/// Executes the program again in this process, with the same arguments. Returns only if that fails.
pub(crate) fn restart() -> io::Error {
    let mut args = env::args_os();
    match close_files_on_exec().and_then(|()| quorate_platform::own_program()) {
        Ok(program) => Command::new(program)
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
        let number = entry?.file_name().to_string_lossy().parse::<RawFd>();
        if let Ok(number) = number
            && number > libc::STDERR_FILENO
        {
            // Another thread may close the descriptor at any time, so it cannot be borrowed.
            #[expect(unsafe_code, reason = "the descriptors belong to libraries")]
            // SAFETY: `F_SETFD` accesses no memory, and is defined for every number. It fails for a
            // closed descriptor, which needs no flag. If the number was reused, the new file needs
            // the flag too. The flag has no effect on the owner before `exec`.
            unsafe {
                libc::fcntl(number, libc::F_SETFD, libc::FD_CLOEXEC);
            }
        }
    }
    Ok(())
}
