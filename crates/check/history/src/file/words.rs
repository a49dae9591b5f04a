//! The version of the format, and its words for the values of enums.

use crate::coordinators::UpsetBy;
use crate::ending::StuckClass;
use crate::log_facts::Forgetting;
use crate::premises::Premise;
use crate::setup::Keep;

pub const VERSION: u64 = 1;

pub const KEEPS: [(&str, Keep); 3] =
    [("committed", Keep::Committed), ("service", Keep::Service), ("nothing", Keep::Nothing)];

/// Whether a group's coordinator assigns.
pub const PROTOCOLS: [(&str, bool); 2] = [("classic", false), ("consumer", true)];

pub(crate) const UPSETS: [(&str, UpsetBy); 2] = [("late_request", UpsetBy::LateRequest), ("loss", UpsetBy::Loss)];

pub(crate) const CLASSES: [(&str, StuckClass); 5] = [
    ("no_quorum", StuckClass::NoQuorum),
    ("no_eligible_leader", StuckClass::NoEligibleLeader),
    ("rotten_data", StuckClass::RottenData),
    ("overload", StuckClass::Overload),
    ("bug", StuckClass::Bug),
];

pub(crate) const PREMISES: [(&str, Premise); 6] = [
    ("timestamp_type", Premise::TimestampType),
    ("newest_lookup", Premise::NewestLookup),
    ("retention", Premise::Retention),
    ("clean_elections", Premise::CleanElections),
    ("several_copies", Premise::SeveralCopies),
    ("enough_replicas", Premise::EnoughReplicas),
];

pub fn word_of<T: PartialEq>(words: &[(&'static str, T)], value: T) -> &'static str {
    words.iter().find(|(_, known)| *known == value).expect("every value has a word").0
}

pub(crate) const FORGETTINGS: [(&str, Forgetting); 5] = [
    ("expiry", Forgetting::Expiry),
    ("log_start", Forgetting::LogStart),
    ("loss", Forgetting::Loss),
    ("new_topic", Forgetting::NewTopic),
    ("far_back", Forgetting::FarBack),
];
