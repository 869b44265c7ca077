//! The binary. All logic is in the library, where it can be tested.

/// Large plans are allocated on some threads and freed on others. The system allocator retains
/// memory per thread; mimalloc needs a third less for 10,000 objects.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    countersign::cli::main()
}
