//! Does numbered jobs on a few threads, and passes the results to the calling thread.

use std::io;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// The number of jobs at a time: the one that is wanted, or one for each core.
pub fn jobs(wanted: Option<usize>) -> usize {
    wanted.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, std::num::NonZero::get))
}

/// The same for runs with programs, which mostly sleep: eight for each core.
pub fn sleeping_jobs(wanted: Option<usize>) -> usize {
    wanted.unwrap_or_else(|| 8 * jobs(None))
}

/// Starts the jobs `0..count` in their order. `step` gets each result as it comes, and `None` a few times a second.
/// Once it returns `false`, no more jobs start; it still gets the results of those that have started.
pub fn run<T: Send>(
    count: usize,
    at_once: usize,
    work: &(dyn Fn(usize) -> io::Result<T> + Sync),
    step: &mut dyn FnMut(Option<(usize, T)>) -> bool,
) -> io::Result<()> {
    let (sender, results) = channel();
    std::thread::scope(|scope| {
        let mut next = 0;
        let mut active = 0;
        let mut goes_on = true;
        loop {
            while goes_on && next < count && active < at_once {
                let sender = sender.clone();
                scope.spawn(move || {
                    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| work(next)));
                    drop(sender.send((next, result)));
                });
                next += 1;
                active += 1;
            }
            if active == 0 {
                return Ok(());
            }
            goes_on &= match results.recv_timeout(Duration::from_millis(200)) {
                Ok((index, result)) => {
                    active -= 1;
                    step(Some((index, result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?)))
                }
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => step(None),
            };
        }
    })
}

/// Like [`run`], but `step` gets the results in the order of their jobs, and none after it has returned `false`. What
/// it gets therefore does not depend on `at_once`.
pub fn in_order<T: Send>(
    count: usize,
    at_once: usize,
    work: &(dyn Fn(usize) -> io::Result<T> + Sync),
    step: &mut dyn FnMut(usize, T) -> bool,
) -> io::Result<()> {
    let mut early = Vec::new();
    let mut next = 0;
    let mut goes_on = true;
    run(count, at_once, work, &mut |result| {
        early.extend(result);
        while goes_on && let Some(place) = early.iter().position(|(index, _)| *index == next) {
            goes_on = step(next, early.swap_remove(place).1);
            next += 1;
        }
        goes_on
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_in_order_do_not_depend_on_the_number_of_threads() {
        for at_once in [1, 7] {
            let mut got = Vec::new();
            in_order(100, at_once, &|index| Ok(index * 2), &mut |_, value| {
                got.push(value);
                value < 10
            })
            .unwrap();
            assert_eq!(got, [0, 2, 4, 6, 8, 10]);
        }
    }
}
