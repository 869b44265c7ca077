//! Trust root errors: one variant per validation rule, with the offending location and values.

use thiserror::Error;

use crate::document::canonical::CanonicalError;
use crate::document::class::Class;
use crate::document::ids::Label;

use super::super::fingerprint::Fingerprint;
use super::super::key::KeyError;
use super::MAX_BYTES;

/// Why a trust root is invalid.
#[derive(Debug, Error)]
pub enum RootError {
    /// More than [`MAX_BYTES`].
    #[error("trust.json is larger than {MAX_BYTES} bytes")]
    TooLarge,
    /// Not strict JSON, or a member is unknown, missing, duplicated or malformed.
    #[error("trust.json cannot be read")]
    Read(#[source] CanonicalError),
    /// Another kind of document.
    #[error("trust.json says {member} {found:?}, not {wanted:?}")]
    Document {
        /// `apiVersion` or `kind`.
        member: &'static str,
        /// The actual value.
        found: String,
        /// The expected value.
        wanted: &'static str,
    },
    /// Version 0, or one that other readers would round.
    #[error("trust.json has version {0}; versions are 1 to 9007199254740991")]
    Version(u64),
    /// A list where an object is expected, or a duplicate list entry.
    #[error("trust.json has a list in place of an object, or an entry twice in a list")]
    Shape,
    /// Two principals have the same name.
    #[error("trust.json has the name {0} twice")]
    PrincipalTwice(Label),
    /// A principal that cannot sign anything.
    #[error("{0} has no key")]
    NoKey(Label),
    /// An invalid public key.
    #[error("a key of principal {principal} is refused")]
    Key {
        /// The key's owner.
        principal: Label,
        /// The cause.
        source: KeyError,
    },
    /// A key line has extra text.
    #[error("a key of {0} has a comment; write it as `ssh-ed25519 AAAA…` alone")]
    KeyComment(Label),
    /// A key is listed twice.
    #[error("the key {key} is listed twice, for {first} and for {second}")]
    KeyTwice {
        /// The key.
        key: Fingerprint,
        /// Its first owner.
        first: Label,
        /// Its second owner.
        second: Label,
    },
    /// A person with an owner.
    #[error("{0} is a person and has an owner; only machines have one")]
    PersonOwned(Label),
    /// A machine without an owner.
    #[error("machine {0} has no owner; name the person responsible for it")]
    NoOwner(Label),
    /// An unknown owner.
    #[error("machine {machine} is owned by {owner}, who is not in trust.json")]
    OwnerUnknown {
        /// The machine.
        machine: Label,
        /// Its owner.
        owner: Label,
    },
    /// An owner that is a machine.
    #[error("machine {machine} is owned by {owner}, which is a machine itself")]
    OwnerMachine {
        /// The machine.
        machine: Label,
        /// Its owner.
        owner: Label,
    },
    /// A person with a machine's role.
    #[error("{principal} is a person and has the role {role}, which only machines have")]
    MachineRole {
        /// The person.
        principal: Label,
        /// `planner` or `applier`.
        role: Label,
    },
    /// Nothing could ever be approved.
    #[error("trust.json names no environment in its quorum")]
    NoEnvironment,
    /// Two entries for one environment and class.
    #[error("the quorum of {environment} has two entries for class {class}")]
    EntryTwice {
        /// The environment.
        environment: Label,
        /// The class of both entries.
        class: Class,
    },
    /// No entry covers the lowest classes.
    #[error(
        "the quorum of {environment} begins at class {least}; an entry for class none must cover what is below"
    )]
    Uncovered {
        /// The environment.
        environment: Label,
        /// The lowest class that is covered.
        least: Class,
    },
    /// An entry that requires no approvals.
    #[error("the quorum of {environment} from class {class} asks for nobody")]
    NobodyRequired {
        /// The environment.
        environment: Label,
        /// The entry's class.
        class: Class,
    },
    /// A count of 0.
    #[error("the quorum of {environment} from class {class} asks for 0 of role {role}")]
    CountZero {
        /// The environment.
        environment: Label,
        /// The entry's class.
        class: Class,
        /// The role.
        role: Label,
    },
    /// A role twice in one entry.
    #[error("the quorum of {environment} from class {class} names role {role} twice")]
    RoleTwice {
        /// The environment.
        environment: Label,
        /// The entry's class.
        class: Class,
        /// The role.
        role: Label,
    },
    /// A machine's role is required.
    #[error("the quorum of {environment} asks for role {role}, which only machines have")]
    RoleNotRequirable {
        /// The environment.
        environment: Label,
        /// `planner` or `applier`.
        role: Label,
    },
    /// Fewer people have the role than are asked for.
    #[error(
        "the quorum of {environment} asks for {wanted} of role {role}; only {found} can approve"
    )]
    TooFewOfRole {
        /// The environment.
        environment: Label,
        /// The role.
        role: Label,
        /// How many are asked for.
        wanted: u32,
        /// How many people have it and a key that is not revoked.
        found: usize,
    },
    /// There are enough people for each role, but not for all roles at once.
    #[error(
        "the quorum of {environment} from class {class} asks for {wanted} different people; only {found} can fill its roles"
    )]
    TooFewPeople {
        /// The environment.
        environment: Label,
        /// The entry's class.
        class: Class,
        /// The total number of approvals required.
        wanted: u64,
        /// How many of them distinct people could give.
        found: u64,
    },
    /// A higher class requires fewer approvals.
    #[error(
        "the quorum of {environment} falls: class {below} asks for {lower} of role {role}, class {class} for {higher}"
    )]
    QuorumFalls {
        /// The environment.
        environment: Label,
        /// The worse class.
        class: Class,
        /// The class below it.
        below: Class,
        /// The role.
        role: Label,
        /// How many the class below asks for.
        lower: u32,
        /// How many the worse class asks for.
        higher: u32,
    },
    /// The requester may approve a higher class but not a lower one.
    #[error(
        "the quorum of {environment} falls: the author may approve class {class} and not what is below it"
    )]
    RequesterFalls {
        /// The environment.
        environment: Label,
        /// The worse class.
        class: Class,
    },
    /// Approvals that could never be valid.
    #[error("limits.approvalMaxHours is 0; it must be at least 1")]
    NoHours,
    /// An invalid entry of `emergencies`.
    #[error("emergencies in {environment}: {problem}")]
    Emergency {
        /// The environment.
        environment: Label,
        /// What is wrong.
        problem: &'static str,
    },
}
