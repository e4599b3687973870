//! Replaces the C library's file functions in this test program.
//!
//! A definition in the executable takes precedence over the shared library, for all linked
//! code: the standard library and LMDB's C code. Each function
//! asks [`watched`] whether the call concerns a watched directory. If not, it makes the
//! plain system call.
//!
//! Raw system calls and functions that are missing here bypass the record. The test
//! `crash::record_matches_the_files` detects that. `rustix` makes raw system calls, but the server
//! uses it only for locks and free space.
//!
//! Not replaced:
//!
//! - `mmap`: LMDB maps its data file read-only. It maps its lock file for writing, and the tests
//!   fill that file with random data after a power cut.
//! - Locks, since they do not concern the disk.

#![expect(
    unsafe_code,
    reason = "functions of the C library take raw pointers; each use has a SAFETY comment"
)]

use std::ffi::{CStr, c_char, c_int, c_void};

use libc::{O_CREAT, O_TMPFILE, iovec, mode_t, off_t, size_t, ssize_t};

use super::disk::{Call, watched};

/// Makes a system call with the arguments of the C function.
macro_rules! system {
    ($number:ident $(, $argument:expr)*) => {
        // SAFETY: these are the caller's own arguments for the same call. Lengths are only
        // ever reduced.
        unsafe { libc::syscall(libc::$number $(, $argument)*) as ssize_t }
    };
}

fn fail(errno: c_int) -> ssize_t {
    // SAFETY: the function has no preconditions.
    let pointer = unsafe { libc::__errno_location() };
    // SAFETY: the pointer is to this thread's error number, which is valid while the thread lives.
    unsafe { *pointer = errno };
    -1
}

/// Converts a path argument.
fn text<'a>(path: *const c_char) -> &'a CStr {
    // SAFETY: callers pass strings that end with a zero and live for the call. No reference
    // is kept longer.
    unsafe { CStr::from_ptr(path) }
}

/// Converts the buffer of a write.
fn bytes<'a>(buffer: *const c_void, length: size_t) -> &'a [u8] {
    if length == 0 {
        return &[];
    }
    // SAFETY: callers of the write functions pass this many readable bytes, which live
    // for the call.
    unsafe { std::slice::from_raw_parts(buffer.cast(), length) }
}

/// Runs a call, through the watched directory if it concerns one. `system` gets the number of bytes
/// to write.
fn run(call: Call<'_>, system: impl Fn(usize) -> ssize_t) -> ssize_t {
    let length = if let Call::Write { data, .. } = call {
        data.len()
    } else {
        0
    };
    match watched(&call) {
        None => system(length),
        Some(disk) => disk.run(&call, &system).unwrap_or_else(fail),
    }
}

macro_rules! opens {
    ($($name:ident)*) => {$(
        // SAFETY: the C library's name, with its signature and meaning.
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(path: *const c_char, flags: c_int, mut more: ...) -> c_int {
            let creates = flags & O_CREAT != 0 || flags & O_TMPFILE == O_TMPFILE;
            // SAFETY: a caller that creates a file passes its mode.
            let mode: mode_t = if creates { unsafe { more.next_arg() } } else { 0 };
            let call = Call::Open { path: text(path), flags };
            run(call, |_| system!(SYS_openat, libc::AT_FDCWD, path, flags, mode)) as c_int
        }
    )*};
}
opens!(open open64);

macro_rules! positioned {
    ($($write:ident $read:ident)*) => {$(
        // SAFETY: the C library's name, with its signature and meaning.
        #[unsafe(no_mangle)]
        extern "C" fn $write(fd: c_int, buffer: *const c_void, length: size_t, offset: off_t) -> ssize_t {
            let call = Call::Write { fd, offset: Some(offset), data: bytes(buffer, length) };
            run(call, |length| system!(SYS_pwrite64, fd, buffer, length, offset))
        }

        // SAFETY: the C library's name, with its signature and meaning.
        #[unsafe(no_mangle)]
        extern "C" fn $read(fd: c_int, buffer: *mut c_void, length: size_t, offset: off_t) -> ssize_t {
            run(Call::Read { fd }, |_| system!(SYS_pread64, fd, buffer, length, offset))
        }
    )*};
}
positioned!(pwrite pread  pwrite64 pread64);

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
unsafe extern "C" fn write(fd: c_int, buffer: *const c_void, length: size_t) -> ssize_t {
    let call = Call::Write {
        fd,
        offset: None,
        data: bytes(buffer, length),
    };
    run(call, |length| system!(SYS_write, fd, buffer, length))
}

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
unsafe extern "C" fn read(fd: c_int, buffer: *mut c_void, length: size_t) -> ssize_t {
    run(Call::Read { fd }, |_| system!(SYS_read, fd, buffer, length))
}

/// Joins the buffers of a vectored write.
fn joined(vectors: *const iovec, count: c_int) -> Vec<u8> {
    // SAFETY: callers of the vectored write functions pass this many vectors, which live
    // for the call.
    let vectors = unsafe { std::slice::from_raw_parts(vectors, count as usize) };
    vectors
        .iter()
        .flat_map(|vector| bytes(vector.iov_base, vector.iov_len))
        .copied()
        .collect()
}

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
extern "C" fn writev(fd: c_int, vectors: *const iovec, count: c_int) -> ssize_t {
    let data = joined(vectors, count);
    run(
        Call::Write {
            fd,
            offset: None,
            data: &data,
        },
        |length| system!(SYS_write, fd, data.as_ptr(), length),
    )
}

macro_rules! positioned_vectors {
    ($($name:ident)*) => {$(
        // SAFETY: the C library's name, with its signature and meaning.
        #[unsafe(no_mangle)]
        extern "C" fn $name(fd: c_int, vectors: *const iovec, count: c_int, offset: off_t) -> ssize_t {
            let data = joined(vectors, count);
            let call = Call::Write { fd, offset: Some(offset), data: &data };
            run(call, |length| system!(SYS_pwrite64, fd, data.as_ptr(), length, offset))
        }
    )*};
}
positioned_vectors!(pwritev pwritev64);

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
extern "C" fn fsync(fd: c_int) -> c_int {
    run(Call::Sync { fd }, |_| system!(SYS_fsync, fd)) as c_int
}

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
extern "C" fn fdatasync(fd: c_int) -> c_int {
    run(Call::Sync { fd }, |_| system!(SYS_fdatasync, fd)) as c_int
}

macro_rules! lengths {
    ($($truncate:ident $allocate:ident)*) => {$(
        // SAFETY: the C library's name, with its signature and meaning.
        #[unsafe(no_mangle)]
        extern "C" fn $truncate(fd: c_int, length: off_t) -> c_int {
            run(Call::SetLength { fd, length }, |_| system!(SYS_ftruncate, fd, length)) as c_int
        }

        // SAFETY: the C library's name, with its signature and meaning.
        #[unsafe(no_mangle)]
        extern "C" fn $allocate(fd: c_int, mode: c_int, offset: off_t, length: off_t) -> c_int {
            assert_eq!(mode, 0, "only plain allocation is simulated");
            run(Call::Allocate { fd, end: offset + length }, |_| system!(SYS_fallocate, fd, mode, offset, length)) as c_int
        }
    )*};
}
lengths!(ftruncate fallocate  ftruncate64 fallocate64);

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
extern "C" fn rename(from: *const c_char, to: *const c_char) -> c_int {
    let call = Call::Rename {
        from: text(from),
        to: text(to),
    };
    run(call, |_| {
        system!(SYS_renameat, libc::AT_FDCWD, from, libc::AT_FDCWD, to)
    }) as c_int
}

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
extern "C" fn linkat(
    from_dir: c_int,
    from: *const c_char,
    to_dir: c_int,
    to: *const c_char,
    flags: c_int,
) -> c_int {
    run(Call::Link { to: text(to) }, |_| {
        system!(SYS_linkat, from_dir, from, to_dir, to, flags)
    }) as c_int
}

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
extern "C" fn unlink(path: *const c_char) -> c_int {
    run(Call::Unlink { path: text(path) }, |_| {
        system!(SYS_unlinkat, libc::AT_FDCWD, path, 0)
    }) as c_int
}

// SAFETY: the C library's name, with its signature and meaning.
#[unsafe(no_mangle)]
extern "C" fn mkdir(path: *const c_char, mode: mode_t) -> c_int {
    run(Call::MakeDir { path: text(path) }, |_| {
        system!(SYS_mkdirat, libc::AT_FDCWD, path, mode)
    }) as c_int
}

/// Returns the current path of a descriptor's file, and the flags it was opened with.
pub fn descriptor(fd: c_int) -> Option<(Vec<u8>, c_int)> {
    let link = format!("/proc/self/fd/{fd}\0");
    let mut path = [0_u8; 512];
    // SAFETY: the name of the link ends with a zero, and the buffer has the given length.
    let length =
        unsafe { libc::readlink(link.as_ptr().cast(), path.as_mut_ptr().cast(), path.len()) };
    let path = path[..usize::try_from(length).ok()?].to_vec();
    // SAFETY: reading the flags takes no further argument and changes nothing.
    let flags = unsafe { libc::fcntl(fd, libc::F_GETFL) };
    Some((path, flags))
}

/// Returns the inode number of a descriptor's file, and its current offset.
pub fn file_of(fd: c_int) -> (u64, i64) {
    let mut stat = std::mem::MaybeUninit::<libc::stat>::zeroed();
    // SAFETY: the buffer is writable and large enough.
    let failed = unsafe { libc::fstat(fd, stat.as_mut_ptr()) };
    assert_eq!(failed, 0, "an open descriptor has a status");
    // SAFETY: all zeros are a valid value, and the call has filled it.
    let stat = unsafe { stat.assume_init() };
    // SAFETY: reading the offset changes nothing.
    let offset = unsafe { libc::lseek(fd, 0, libc::SEEK_CUR) };
    (stat.st_ino, offset)
}

/// Returns the inode number of the file at a path.
pub fn file_at(path: &CStr) -> Option<u64> {
    let mut stat = std::mem::MaybeUninit::<libc::stat>::zeroed();
    // SAFETY: the path ends with a zero. The buffer is writable and large enough.
    let failed = unsafe { libc::stat(path.as_ptr(), stat.as_mut_ptr()) };
    // SAFETY: all zeros are a valid value.
    let stat = unsafe { stat.assume_init() };
    (failed == 0).then_some(stat.st_ino)
}
