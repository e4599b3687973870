//! Reads the CPU time and the memory of processes.

use std::{
    fs, io,
    mem::MaybeUninit,
    process::{Command, ExitCode},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};

/// The first argument with which this program runs [`measure`].
pub(crate) const MEASURE: &str = "measure";
/// The file to which [`measure`] writes.
pub(crate) const COST_FILE: &str = "cost.json";
/// A process rests if it needs less than [`RESTING_CPU`] in this time.
pub(crate) const REST: Duration = Duration::from_millis(400);
pub(crate) const RESTING_CPU: Duration = Duration::from_millis(15);

/// What a step has cost.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub cpu: Duration,
    pub peak_bytes: u64,
}

/// Runs a command, and writes its cost to [`COST_FILE`]. The first word is `true` for a command
/// that is to be interrupted when it rests.
///
/// This needs a separate, small process, because a child inherits its parent's peak of memory.
pub(crate) fn measure(words: &[String]) -> Result<ExitCode> {
    let [is_endless, program, arguments @ ..] = words else {
        bail!("usage: wide {MEASURE} true|false PROGRAM [ARGUMENT]...");
    };
    let mut child = Command::new(program).args(arguments).spawn()?;
    let mut is_interrupted = false;
    while is_endless == "true" && !is_interrupted {
        let before = cpu_time(child.id())?;
        thread::sleep(REST);
        if child.try_wait()?.is_some() {
            break;
        }
        if cpu_time(child.id())? < before + RESTING_CPU {
            kill_process(Pid::from_child(&child), Signal::INT)?;
            is_interrupted = true;
        }
    }
    let status = child.wait()?;
    fs::write(COST_FILE, serde_json::to_vec(&cost_of_children()?)?)?;
    if is_interrupted {
        return Ok(ExitCode::SUCCESS);
    }
    Ok((status.code().unwrap_or(1) as u8).into())
}

/// Returns the CPU time of all threads of a process, including those that have ended.
#[expect(unsafe_code, reason = "rustix has no clocks of other processes")]
pub(crate) fn cpu_time(pid: u32) -> io::Result<Duration> {
    let mut clock = 0;
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: the pointer is valid for a write.
    let error = unsafe { libc::clock_getcpuclockid(pid.cast_signed(), &raw mut clock) };
    if error != 0 {
        return Err(io::Error::from_raw_os_error(error));
    }
    // SAFETY: the pointer is valid for a write.
    if unsafe { libc::clock_gettime(clock, &raw mut time) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(Duration::new(time.tv_sec as u64, time.tv_nsec as u32))
}

/// Makes the current resident memory of a process its peak.
pub(crate) fn reset_peak(pid: u32) -> io::Result<()> {
    fs::write(format!("/proc/{pid}/clear_refs"), "5")
}

/// Returns the largest resident memory of a process, with its mapped files.
pub(crate) fn peak_bytes(pid: u32) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let mut words = status.split_whitespace().skip_while(|it| *it != "VmHWM:");
    let kibibytes: u64 = words.nth(1).context("the process has ended")?.parse()?;
    Ok(kibibytes << 10)
}

#[expect(unsafe_code, reason = "rustix has no `getrusage`")]
fn cost_of_children() -> io::Result<Cost> {
    let mut usage = MaybeUninit::uninit();
    // SAFETY: the pointer is valid for a write.
    if unsafe { libc::getrusage(libc::RUSAGE_CHILDREN, usage.as_mut_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the call has filled it.
    let usage = unsafe { usage.assume_init() };
    let duration = |it: libc::timeval| Duration::new(it.tv_sec as u64, it.tv_usec as u32 * 1000);
    Ok(Cost {
        cpu: duration(usage.ru_utime) + duration(usage.ru_stime),
        peak_bytes: (usage.ru_maxrss as u64) << 10,
    })
}
