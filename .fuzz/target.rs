//! One target of `tests/library/fuzz`: the one that has the name of this program.
#![no_main]

use std::path::Path;

use libfuzzer_sys::{fuzz_mutator, fuzz_target, fuzzer_mutate};

#[path = "../tests/library/fuzz/mod.rs"]
#[allow(dead_code, reason = "the short runs have mutations of their own")]
mod fuzz;
#[path = "../tests/support"]
#[allow(dead_code, reason = "other tests need the rest")]
mod support {
    pub(crate) mod proposal;
    pub(crate) mod trust;
}

use fuzz::{Random, Target, answers, documents, keys, manifests};

thread_local! {
    static TARGET: Target = match env!("CARGO_BIN_NAME") {
        "agent_keys" => keys::agent_keys(),
        "agent_signature" => keys::agent_signature(),
        "answer_steps" => answers::answer_steps(),
        "canonical_json" => documents::canonical_json(),
        "fenced_block" => answers::fenced_block(),
        "key_file" => keys::key_file(),
        "public_key" => keys::public_key(),
        "signature" => keys::signature(),
        "trust_root" => documents::trust_root(),
        "yaml_editor" => manifests::yaml_editor(),
        "yaml_reader" => manifests::yaml_reader(),
        other => panic!("there is no target {other}"),
    };
}

fuzz_target!(
    init: TARGET.with(|target| {
        // The corpus begins with good inputs.
        let folders = std::env::args().skip(1).filter(|argument| Path::new(argument).is_dir());
        for folder in folders {
            for (number, seed) in target.seeds.iter().enumerate() {
                std::fs::write(Path::new(&folder).join(format!("seed-{number}")), seed).unwrap();
            }
        }
    }),
    |input: &[u8]| {
        TARGET.with(|target| target.check(input));
    }
);

// Every other time a piece that means something to the parser is put in.
fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    let mut random = Random::new(seed.into());
    let word = TARGET.with(|target| random.pick(target.words).as_bytes());
    if random.below(2) == 0 || size + word.len() > max_size {
        return fuzzer_mutate(data, size, max_size);
    }
    let at = random.below(size + 1);
    data.copy_within(at..size, at + word.len());
    data[at..at + word.len()].copy_from_slice(word);
    size + word.len()
});
