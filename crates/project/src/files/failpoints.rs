//! Reports each step of a durable write to an optional observer. The released binary installs none;
//! tests install one to kill the process at a chosen step.

use std::sync::OnceLock;

/// Called with the name of each step.
pub type Observer = Box<dyn Fn(&str) + Send + Sync>;

static OBSERVER: OnceLock<Observer> = OnceLock::new();

/// Installs the process-wide observer. Later calls have no effect.
pub fn set_observer(observer: Observer) {
    // Installing a second observer is a bug in the test; keep the first.
    let _first_stays = OBSERVER.set(observer);
}

/// Reports a step to the observer.
pub fn step(name: &str) {
    if let Some(observer) = OBSERVER.get() {
        observer(name);
    }
}
