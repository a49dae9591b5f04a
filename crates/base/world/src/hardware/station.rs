//! A first-come, first-served queue in front of identical servers.

/// The usage of a resource so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Account {
    /// How many jobs the resource can serve at a time.
    pub servers: u64,
    pub jobs: u64,
    pub bytes: u64,
    /// The total time that its servers have been busy.
    pub busy_ns: u64,
    /// The time that all jobs have waited for a server.
    pub waited_ns: u64,
}

impl Account {
    /// Counts a job that starts after it has waited for `waited` ns.
    pub(crate) const fn begin(&mut self, waited: u64) {
        self.jobs += 1;
        self.waited_ns = self.waited_ns.saturating_add(waited);
    }
}

/// A queue with its servers. The end time of a job follows from the earlier jobs, so a station needs no events.
pub(crate) struct Station {
    /// The time at which each server finishes its last job. Invariant: not empty.
    free_at: Vec<u64>,
    account: Account,
}

impl Station {
    pub fn new(servers: u32) -> Self {
        assert!(servers > 0, "a station without servers");
        Self { free_at: vec![0; servers as usize], account: Account { servers: servers.into(), ..Account::default() } }
    }

    /// When the first server is free.
    pub fn free_at(&self) -> u64 {
        self.free_at.iter().copied().min().expect("there is a server")
    }

    /// Serves a job that arrives at `at` and takes `time`. Returns the time at which it ends.
    pub fn serve(&mut self, at: u64, time: u64, bytes: u64) -> u64 {
        let server = self.free_at.iter_mut().min().expect("there is a server");
        let begins = at.max(*server);
        *server = begins.saturating_add(time);
        self.account.begin(begins - at);
        self.account.bytes += bytes;
        self.account.busy_ns = self.account.busy_ns.saturating_add(time);

        *server
    }

    /// Blocks every server for `time`, from `at` or from the end of its current jobs.
    pub fn stall(&mut self, at: u64, time: u64) {
        for server in &mut self.free_at {
            *server = at.max(*server).saturating_add(time);
            self.account.busy_ns = self.account.busy_ns.saturating_add(time);
        }
    }

    /// Whether any server is still busy after this time.
    pub fn is_busy_at(&self, at: u64) -> bool {
        self.free_at.iter().any(|free_at| *free_at > at)
    }

    /// The total time of all jobs, including those that have not ended.
    pub const fn booked_ns(&self) -> u64 {
        self.account.busy_ns
    }

    /// The account, without the work that lies after `now`.
    pub fn account(&self, now: u64) -> Account {
        let done =
            self.free_at.iter().fold(self.account.busy_ns, |busy, at| busy.saturating_sub(at.saturating_sub(now)));
        Account { busy_ns: done, ..self.account }
    }
}

/// The time in ns that `amount` takes at a rate of `per_second`.
pub(crate) fn time_for(amount: u64, per_second: u64) -> u64 {
    u64::try_from((u128::from(amount) * 1_000_000_000).div_ceil(per_second.max(1).into())).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::streams::{below, stream};

    #[test]
    fn mean_waiting_times_match_the_m_m_1_and_m_d_1_queueing_formulas() {
        const SERVICE: f64 = 100_000.0;
        const JOBS: u32 = 5_000_000;
        let mut rng = stream(1, "laws");
        let mut exponential =
            |mean: f64| (-mean * libm::log((below(&mut rng, 1 << 40) + 1) as f64 / 2_f64.powi(40))) as u64;
        for (load, tolerance) in [(0.3, 0.02), (0.7, 0.02), (0.9, 0.05)] {
            let mut random = Station::new(1);
            let mut fixed = Station::new(1);
            let mut now = 0;
            for _ in 0..JOBS {
                now += exponential(SERVICE / load);
                random.serve(now, exponential(SERVICE), 0);
                fixed.serve(now, SERVICE as u64, 0);
            }
            let of_m_m_1 = load / (1.0 - load) * SERVICE;
            for (account, law) in [(random.account(now), of_m_m_1), (fixed.account(now), of_m_m_1 / 2.0)] {
                let wait = account.waited_ns as f64 / f64::from(JOBS);
                assert!((wait / law - 1.0).abs() < tolerance, "at {load}: {wait} for {law}");
                assert!((account.busy_ns as f64 / now as f64 - load).abs() < 0.002, "at {load}: {account:?}");
            }
        }
    }
}
