//! Bounds the time, memory and files of the worker process.

use std::io::{self, Write as _};
use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// How often memory is measured where the kernel does not limit it.
const WATCH_INTERVAL: Duration = Duration::from_millis(5);

/// The unit of `ru_maxrss`, by the `getrusage(2)` of each system.
const BYTES_PER_UNIT: u64 = if cfg!(target_os = "macos") { 1 } else { 1024 };

/// Sets this process's limits. Called before any input is read.
pub(crate) fn set(cpu_seconds: u64, memory_bytes: u64) -> io::Result<()> {
    // macOS refuses a limit below the virtual size of the process, which starts far above any
    // useful one. Older versions accept it, and do not enforce it.
    if cfg!(target_os = "macos") || lower(Resource::As, memory_bytes).is_err() {
        watch_memory(memory_bytes)?;
    }
    // The engine stops itself after `cpu_seconds` of wall-clock time. This limit catches a single
    // built-in call, which the engine cannot interrupt.
    lower(Resource::Cpu, cpu_seconds.saturating_add(1))?;
    lower(Resource::Fsize, 0)?;
    lower(Resource::Core, 0)?;
    // Only the standard streams, which are already open.
    lower(Resource::Nofile, 3)
}

/// Sets a limit, and keeps an existing lower one.
fn lower(resource: Resource, most: u64) -> io::Result<()> {
    let hard = getrlimit(resource).maximum.map_or(most, |hard| hard.min(most));
    Ok(setrlimit(resource, Rlimit { current: Some(hard), maximum: Some(hard) })?)
}

/// Starts a thread that ends the process once it has used `limit` more bytes than until now.
fn watch_memory(limit: u64) -> io::Result<()> {
    // The peak survives `exec` on Linux, so it may begin at that of the parent.
    let ceiling = peak_resident_bytes()?.saturating_add(limit);
    std::thread::Builder::new().spawn(move || {
        while peak_resident_bytes().is_ok_and(|bytes| bytes <= ceiling) {
            std::thread::sleep(WATCH_INTERVAL);
        }
        // The parent quotes this in its error.
        let _nobody_listens =
            write!(io::stderr(), "the policies used more than {limit} bytes of memory");
        std::process::abort();
    })?;
    Ok(())
}

fn peak_resident_bytes() -> io::Result<u64> {
    let units = getrusage(UsageWho::RUSAGE_SELF)?.max_rss();
    Ok(u64::try_from(units).unwrap_or_default().saturating_mul(BYTES_PER_UNIT))
}
