//! Bugs of the controller: registration and shutdown of brokers, leader elections, topics and reassignments.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "last_replica_standing",
        source: "KIP-966",
        about: "the controller elects a broker that restarted without proof of a clean shutdown",
    },
    Plant {
        name: "logs_not_compared",
        source: "KIP-966",
        about: "after all replicas have crashed, the controller elects the last leader although its log is the shortest",
    },
    Plant {
        name: "two_fencings_one_state",
        source: "KAFKA-13173",
        about: "of two brokers that are fenced together, the first stays in its ISRs",
    },
    Plant { name: "fenced_in_new_isr", source: "KAFKA-13083", about: "a new partition has fenced brokers in its ISR" },
    Plant {
        name: "isr_keeps_removed",
        source: "KAFKA-9672",
        about: "a reassignment ends with the removed replicas still in the ISR",
    },
    Plant {
        name: "reassignment_ends_early",
        source: "KAFKA-15665",
        about: "a reassignment to fewer replicas ends although some that stay are not in sync",
    },
    Plant {
        name: "reassignment_forgets_adding",
        source: "this broker",
        about: "a second request for a running reassignment forgets which replicas are being added",
    },
    Plant {
        name: "preferred_outside_isr",
        source: "KAFKA-9866",
        about: "the preferred replica is elected although it is not in the ISR",
    },
    Plant {
        name: "isr_becomes_empty",
        source: "KAFKA-708",
        about: "the last replica is removed from the ISR although no other replica can be elected",
    },
    Plant {
        name: "quick_bounce_unnoticed",
        source: "KAFKA-7235",
        about: "a broker that restarts within its session timeout stays in its ISRs",
    },
    Plant {
        name: "fenced_last_leader_elected",
        source: "KAFKA-19522",
        about: "the last known leader of a partition is elected although it is fenced",
    },
    Plant {
        name: "repeated_registration_is_new",
        source: "KAFKA-16952",
        about: "a broker that registers again in the same incarnation gets a new epoch, as if it had restarted",
    },
    Plant {
        name: "validation_adds_partitions",
        source: "KAFKA-13861",
        about: "CreatePartitions adds partitions despite ValidateOnly",
    },
    Plant {
        name: "unfenced_only_at_log_end",
        source: "KAFKA-13959",
        about: "a broker stays fenced until a heartbeat reports the very latest committed metadata offset",
    },
    Plant {
        name: "shutdown_offset_moves",
        source: "KAFKA-14292",
        about: "each heartbeat in a controlled shutdown raises the offset that the other brokers must have read",
    },
    Plant {
        name: "shutdown_ignores_unfenced",
        source: "this broker, seed 1700556",
        about: "a controlled shutdown does not wait for a broker that was unfenced after its own controlled shutdown",
    },
    Plant {
        name: "handover_outlasts_failure",
        source: "this broker, seed 1800181",
        about: "a broker that fails during its controlled shutdown keeps waiting for the controller",
    },
    Plant {
        name: "unclean_before_isr",
        source: "the exemption for unclean elections",
        about: "where unclean elections are allowed, the first live replica is elected although another is in sync",
    },
    Plant {
        name: "leaders_balanced_once",
        source: "Kafka's rule for preferred leaders",
        about: "a controller elects the preferred leaders once, and does not set its timer again",
    },
    Plant {
        name: "election_waits_for_timer",
        source: "KIP-631's rule",
        about: "a leaderless partition gets a leader only at the next periodic check, not when a replica is unfenced",
    },
    Plant {
        name: "reassignment_never_ends",
        source: "KIP-455's rule",
        about: "a reassignment that adds a replica does not complete although all replicas are in sync",
    },
    Plant {
        name: "refused_topic_keeps_configs",
        source: "KAFKA-14612",
        about: "a topic creation that fails stores its configuration, which a later topic of that name inherits",
    },
    Plant {
        name: "placement_needs_heartbeat",
        source: "KAFKA-13841",
        about: "the controller cannot place replicas on a registered, fenced broker for which it has no heartbeat",
    },
    Plant {
        name: "stopping_broker_elected",
        source: "KAFKA-13944",
        about: "a broker in controlled shutdown is elected leader, so that its shutdown does not complete",
    },
    Plant {
        name: "shutdown_outlives_restart",
        source: "LinkedIn's Kafka #187",
        about: "a broker that restarts after a controlled shutdown still counts as shutting down",
    },
];
