//! The send times of one client of an open-loop load. They are fixed in advance and do not depend on responses.

use std::task::Poll;
use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;
use protocol::run_time::Time;
use rand_chacha::ChaCha8Rng;
use runtime::Env;
use scenario::{Arrivals, RateStep};

use crate::curve::Curve;
use crate::poisson::{RATE_PERIOD_NS, exponential, mean_ns};
use crate::record::Recorder;

const NEXT_RECORD: Timer = Timer::fixed(TimerKind::Repeat, "the workload's next record");
pub(crate) const PAUSED: Timer = Timer::fixed(TimerKind::Delay, "the end of the workload's pause");

/// How often a paused load examines whether it may go on.
const PAUSE_CHECK: Duration = Duration::from_millis(10);

/// The least and the most time after which a client looks whether its rate has changed.
const MIN_POLL_INTERVAL: Duration = Duration::from_micros(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A client that is behind lets the other tasks of its process run after so many sends, or none of them would leave.
const IN_A_ROW: u32 = 256;

/// A client is behind its schedule if a send has waited for longer than this.
const BEHIND: Duration = Duration::from_millis(500);

/// What a client whose rate changes has to do next.
enum Next {
    /// A send is due that was intended at this time.
    Send(Time),
    LookAgain(Time),
}

/// What a schedule needs whose rate changes.
#[derive(Debug)]
struct Varying {
    curve: Curve,
    /// How many records the client sends at each of its times.
    together: u64,
    /// How many of the client's mean intervals lie between [`Schedule::last`] and its next send.
    ahead: f64,
    /// The client's sends in each burst, and the time between two bursts.
    bursts: (u64, u64),
}

#[derive(Debug)]
pub struct Schedule {
    /// The beginning.
    origin: u64,
    /// How many times were returned since `origin`; of a varying schedule, those of bursts.
    count: u64,
    /// The rate of the whole load, in thousandths of an operation per second.
    rate: u64,
    clients: u64,
    client: u64,
    arrivals: Arrivals,
    /// The time up to which random or varying arrivals are decided.
    last: u64,
    varying: Option<Varying>,
    /// How many sends were due since the other tasks certainly ran.
    in_a_row: u32,
    rng: ChaCha8Rng,
}

impl Schedule {
    /// The schedule of client `client` of `clients` that share `rate`, from `origin` on. `rng` is the client's own
    /// random stream.
    pub fn new(origin: u64, rate: u64, clients: u32, client: u32, arrivals: Arrivals, rng: ChaCha8Rng) -> Self {
        assert!(rate > 0, "a load of no rate has no schedule");
        Self {
            origin,
            count: 0,
            rate,
            clients: u64::from(clients),
            client: u64::from(client),
            arrivals,
            last: origin,
            varying: None,
            in_a_row: 0,
            rng,
        }
    }

    /// Lets the rate follow a curve, and adds bursts of so many records so often. The client sends `together` records
    /// at each of its times.
    pub(crate) fn varied(mut self, curve: Option<Curve>, together: u64, bursts: Option<(u64, u64)>) -> Self {
        if curve.is_some() || bursts.is_some() {
            let curve = curve
                .unwrap_or_else(|| Curve::of(0, &[RateStep { rate: self.rate * together, ..RateStep::default() }]));
            let (records, every) = bursts.unwrap_or_default();
            let own = records.div_ceil(together).saturating_sub(self.client).div_ceil(self.clients);
            self.varying = Some(Varying {
                curve,
                together,
                ahead: (self.client as f64 + 0.5) / self.clients as f64,
                bursts: (own, every),
            });
        }
        self
    }

    /// `None` if the rate is fixed.
    fn next_varying(&mut self, now: Time) -> Option<Next> {
        let Varying { curve, together, ahead, bursts: (sends, every) } = self.varying.as_mut()?;
        let burst = self.count.checked_div(*sends).map_or(u64::MAX, |over| self.origin + over * *every);
        loop {
            let (step, until) = curve.at(self.last);
            let interval = mean_ns(self.clients * *together, step.rate);
            let send =
                if step.rate == 0 { u64::MAX } else { self.last.saturating_add((*ahead * interval).round() as u64) };
            let next = send.min(burst).min(until);
            if Time(next) > now {
                let look = Time(curve.planned()).clamp(now + MIN_POLL_INTERVAL, now + MAX_POLL_INTERVAL);
                return Some(Next::LookAgain(look.min(Time(next))));
            }
            if next == burst {
                self.count += 1;
                return Some(Next::Send(Time(burst)));
            }
            *ahead -= (next - self.last) as f64 / interval;
            self.last = next;
            if next < until {
                *ahead += if self.arrivals == Arrivals::Poisson { exponential(&mut self.rng) } else { 1.0 };
                return Some(Next::Send(Time(send)));
            }
        }
    }

    /// Whether the loop is closed now. A send is then always due, and the caller waits for room.
    pub(crate) fn is_closed(&self) -> bool {
        self.varying.as_ref().is_some_and(|varying| varying.curve.is_closed())
    }

    /// The next intended send at the fixed rate.
    pub fn next(&mut self) -> u64 {
        match self.arrivals {
            Arrivals::Uniform => {
                let turn = u128::from(self.count * self.clients + self.client);
                self.count += 1;
                self.origin
                    + u64::try_from(turn * u128::from(RATE_PERIOD_NS) / u128::from(self.rate)).unwrap_or(u64::MAX / 2)
            }
            Arrivals::Poisson => {
                let mean = mean_ns(self.clients, self.rate);
                self.last += (exponential(&mut self.rng) * mean) as u64;
                self.last
            }
        }
    }

    /// Waits until the next send is due and returns its intended time. Returns `None` when the loads end. Nothing is
    /// due while the load is paused or the client rests.
    pub async fn due(&mut self, env: &Env, recorder: &Recorder, load: u16) -> Option<Time> {
        let client = u16::try_from(self.client).unwrap_or(u16::MAX);
        while !recorder.is_ended() {
            if recorder.is_paused(load, client) {
                env.sleep(PAUSE_CHECK).await;
                PAUSED.ran_out(PAUSE_CHECK);
                self.restart(env.mono().0);
                continue;
            }
            if self.in_a_row == IN_A_ROW {
                self.in_a_row = 0;
                let_others_run().await;
            }
            if self.is_closed() {
                self.in_a_row += 1;
                return Some(Time(env.mono().0));
            }
            let intended = match self.next_varying(Time(env.mono().0)) {
                None => {
                    // A real clock goes on within a poll, so a client that is behind might never wait.
                    self.in_a_row += u32::from(matches!(env, Env::Os(_)));
                    Time(self.next())
                }
                Some(Next::Send(intended)) => {
                    self.in_a_row += 1;
                    intended
                }
                Some(Next::LookAgain(again)) => {
                    self.in_a_row = 0;
                    env.sleep_until(Monotonic(again.0)).await;
                    continue;
                }
            };
            let now = env.mono();
            if intended.0 > now.0 {
                env.sleep_until(Monotonic(intended.0)).await;
                NEXT_RECORD.ran_out(env.mono().since(now));
            }
            if recorder.is_ended() {
                break;
            }
            if !recorder.is_paused(load, client) {
                return Some(intended);
            }
        }
        None
    }

    /// The sends that were due before the loads ended at `end` and are still to be made, if the first of them had
    /// waited for longer than a send may in a healthy run.
    pub fn overdue(&mut self, end: Time) -> Vec<Time> {
        let mut times = Vec::new();
        loop {
            let intended = match self.next_varying(end) {
                None => Time(self.next()),
                Some(Next::Send(intended)) => intended,
                Some(Next::LookAgain(_)) => break,
            };
            if intended >= end {
                break;
            }
            times.push(intended);
        }
        if times.first().is_some_and(|first| end - *first <= BEHIND) {
            times.clear();
        }
        times
    }

    /// Goes on after a pause. Sends that would have been due meanwhile are skipped.
    pub fn restart(&mut self, now: u64) {
        self.origin = now;
        self.count = 0;
        self.last = now;
    }
}

pub(crate) async fn let_others_run() {
    let mut has_waited = false;
    std::future::poll_fn(|cx| {
        if std::mem::replace(&mut has_waited, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    fn schedule(arrivals: Arrivals, client: u32) -> Schedule {
        Schedule::new(1_000, 2_000_000, 4, client, arrivals, ChaCha8Rng::seed_from_u64(7))
    }

    #[test]
    fn clients_share_a_uniform_rate_in_turn() {
        let times: Vec<u64> = (0..4).map(|client| schedule(Arrivals::Uniform, client).next()).collect();
        assert_eq!(times, [1_000, 501_000, 1_001_000, 1_501_000]);
        let mut one = schedule(Arrivals::Uniform, 0);
        one.next();
        one.next();
        let third = one.next();
        assert_eq!(third, 1_000 + 2 * 2_000_000);
    }

    #[test]
    fn poisson_arrivals_have_the_wanted_mean_rate() {
        let mut schedule = schedule(Arrivals::Poisson, 0);
        let mut last = 0;
        for _ in 0..100_000 {
            let next = schedule.next();
            assert!(next >= last);
            last = next;
        }
        let mean = (last - 1_000) / 100_000;
        assert!((1_980_000..2_020_000).contains(&mean), "{mean} ns between two sends of one of 4 clients of 2k/s");
    }
}
