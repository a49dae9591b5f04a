//! Settings that several tests share.

/// Settings for three nodes in the simulated world, with sessions and elections of one or two seconds.
pub const QUICK: [(&str, &str); 7] = [
    ("broker.heartbeat.interval.ms", "300"),
    ("broker.session.timeout.ms", "1500"),
    ("controller.quorum.fetch.timeout.ms", "600"),
    ("controller.quorum.election.timeout.ms", "300"),
    ("controller.quorum.request.timeout.ms", "600"),
    ("controller.quorum.append.linger.ms", "5"),
    ("controller.socket.timeout.ms", "600"),
];
