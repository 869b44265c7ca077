//! Makes development builds start faster on Linux.
//!
//! An unoptimized program has half a million addresses that the loader must fill in at each start, and
//! the tests start it for every command and every evaluation of policies. Linked at a fixed address, it
//! has none. Release builds stay position-independent, so their address is random.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is = |name: &str, value: &str| std::env::var(name).is_ok_and(|found| found == value);
    if is("PROFILE", "debug")
        && is("CARGO_CFG_TARGET_OS", "linux")
        && is("CARGO_CFG_TARGET_ENV", "gnu")
    {
        println!("cargo::rustc-link-arg=-no-pie");
    }
}
