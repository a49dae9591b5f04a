//! Checks that the hook of a `kill` has killed its broker. A test of crashes must not pass without a crash.

use std::time::Duration;

use protocol::run_time::Time;

/// A process may still answer for so long after the command that kills it has returned.
const GRACE: Duration = Duration::from_secs(1);

/// For so long after that, a connection that is still open is waited for.
const TIMEOUT: Duration = Duration::from_secs(3);

/// A connection to a broker on which the observer asks again and again. It ends with the broker's process.
#[derive(Clone, Copy, Debug)]
pub(super) struct StandingConnection {
    pub opened: Time,
    /// When the last request was sent that got a response.
    pub answered: Time,
}

/// A `kill` whose effect is not known yet.
#[derive(Debug)]
pub(super) struct Kill {
    /// The index of its fault.
    pub index: usize,
    pub host: String,
    pub began: Time,
    /// When its commands were over.
    pub returned: Option<Time>,
    /// Until when a killed broker stays in the metadata for certain: half of its session. It is `began` if another
    /// fault may have shortened that.
    pub listed_until: Time,
}

/// What the observer knows of the broker of a kill.
#[derive(Clone, Copy)]
pub(super) struct BrokerState {
    pub connection: Option<StandingConnection>,
    pub is_listed: bool,
    /// Whether the fault has not been ended.
    pub is_down: bool,
}

#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum NoKill {
    #[error("still responded on the same connection one second after the hook ran")]
    Survived,
    #[error("left the cluster before its session could expire, as in a controlled shutdown")]
    ShutDown,
}

impl Kill {
    /// Whether more has to be seen.
    pub fn is_open(&self, broker: BrokerState, now: Time) -> Result<bool, NoKill> {
        let is_in_session = broker.is_down && now < self.listed_until;
        if is_in_session && !broker.is_listed {
            return Err(NoKill::ShutDown);
        }
        match (broker.connection.filter(|connection| connection.opened < self.began), self.returned) {
            (None, _) => Ok(is_in_session),
            (Some(_), None) => Ok(true),
            (Some(connection), Some(returned)) if connection.answered > returned + GRACE => Err(NoKill::Survived),
            (Some(_), Some(returned)) => Ok(is_in_session || now < returned + TIMEOUT),
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::run_time::MILLISECOND;

    use super::*;

    const fn at(ms: u64) -> Time {
        Time(ms * MILLISECOND)
    }

    #[test]
    fn a_killed_broker_answers_no_more_and_keeps_its_session() {
        let kill =
            Kill { index: 0, host: String::new(), began: at(100), returned: Some(at(200)), listed_until: at(900) };
        let killed = BrokerState { connection: None, is_listed: true, is_down: true };
        assert_eq!(kill.is_open(killed, at(899)), Ok(true));
        assert_eq!(kill.is_open(killed, at(900)), Ok(false));

        let fenced = BrokerState { is_listed: false, ..killed };
        assert_eq!(kill.is_open(fenced, at(899)), Err(NoKill::ShutDown));
        assert_eq!(kill.is_open(fenced, at(900)), Ok(false));
        assert_eq!(kill.is_open(BrokerState { is_down: false, ..fenced }, at(500)), Ok(false));

        let answering = |opened, answered| {
            let connection = Some(StandingConnection { opened: at(opened), answered: at(answered) });
            kill.is_open(BrokerState { connection, ..killed }, at(1_300))
        };
        assert_eq!(answering(99, 1_201), Err(NoKill::Survived));
        assert_eq!(answering(99, 1_200), Ok(true));
        assert_eq!(answering(100, 1_201), Ok(false), "that is its next process");
    }
}
