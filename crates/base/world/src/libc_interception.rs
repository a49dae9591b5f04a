//! Intercepts calls of the C library for time, entropy and threads.
//!
//! The project's own code uses [`Env`](runtime::Env), but a library may not: a hasher reads entropy, and a log line
//! reads the date. So every program that contains a world replaces these functions of the C library. Inside a world
//! ([`within`]), entropy comes from the seed, the clocks stand still, and no thread can start. Everywhere else the
//! calls are passed on to the C library.
//!
//! Nothing is intercepted on systems other than Linux, where only comparing two runs finds such a call. With `--cfg
//! madsim`, madsim replaces the same functions, and a program cannot have both.

use std::cell::Cell;

thread_local! {
    /// The state of the entropy inside a world; `None` outside.
    static INSIDE: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Calls `f` inside a world with this seed.
pub(crate) fn within<R>(seed: u64, f: impl FnOnce() -> R) -> R {
    with(Some(seed), f)
}

/// Calls `f` with the C library's own functions, although a world is running.
pub(crate) fn outside<R>(f: impl FnOnce() -> R) -> R {
    with(None, f)
}

fn with<R>(inside: Option<u64>, f: impl FnOnce() -> R) -> R {
    struct RestoreOnDrop(Option<u64>);
    impl Drop for RestoreOnDrop {
        fn drop(&mut self) {
            INSIDE.set(self.0);
        }
    }
    let _before = RestoreOnDrop(INSIDE.replace(inside));
    f()
}

/// The next eight bytes of entropy inside a world, by splitmix64.
#[cfg_attr(any(not(target_os = "linux"), madsim), expect(dead_code, reason = "nothing is caught here"))]
fn entropy() -> Option<[u8; 8]> {
    let mut state = INSIDE.get()?;
    let number = protocol::hash::splitmix64(&mut state);
    INSIDE.set(Some(state));
    Some(number.to_le_bytes())
}

#[cfg(all(target_os = "linux", not(madsim)))]
#[expect(unsafe_code, reason = "functions of the C library are replaced and called")]
mod linux {
    use std::io::Write as _;

    use libc::{c_int, c_uint, c_void, clockid_t, pthread_attr_t, size_t, ssize_t, timespec};

    use crate::libc_interception::{INSIDE, entropy};

    /// The time of every clock inside a world: 2020-01-01, in seconds since 1970.
    const FIXED_TIME_SECONDS: libc::time_t = 1_577_836_800;

    /// Defines a function that calls the C library's original. In a statically linked program the original has another
    /// name.
    macro_rules! own {
        ($own:ident = $name:literal or $inner:ident ($($argument:ident: $type:ty),*) -> $result:ty) => {
            #[cfg(target_feature = "crt-static")]
            unsafe fn $own($($argument: $type),*) -> $result {
                unsafe extern "C" {
                    fn $inner($($argument: $type),*) -> $result;
                }
                // SAFETY: the same function, with the caller's arguments.
                unsafe { $inner($($argument),*) }
            }

            #[cfg(not(target_feature = "crt-static"))]
            unsafe fn $own($($argument: $type),*) -> $result {
                type Function = unsafe extern "C" fn($($type),*) -> $result;
                static OWN: std::sync::OnceLock<Function> = std::sync::OnceLock::new();
                let own = OWN.get_or_init(|| {
                    // SAFETY: the name ends with a zero.
                    let found = unsafe { libc::dlsym(libc::RTLD_NEXT, $name.as_ptr()) };
                    assert!(!found.is_null(), "the C library has all of these");
                    // SAFETY: the C library's function of this name has this type.
                    unsafe { std::mem::transmute::<*mut c_void, Function>(found) }
                });
                // SAFETY: the caller's arguments.
                unsafe { own($($argument),*) }
            }
        };
    }

    own!(own_clock = c"clock_gettime" or __clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int);
    own!(own_random = c"getrandom" or __getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t);
    own!(own_attributes = c"pthread_attr_init" or __pthread_attr_init(attributes: *mut pthread_attr_t) -> c_int);

    /// Replaces the clocks, which [`std::time::Instant`] and [`std::time::SystemTime`] read.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
        if INSIDE.get().is_none() || time.is_null() {
            // SAFETY: the caller's arguments.
            return unsafe { own_clock(clock, time) };
        }
        // SAFETY: the caller gives a place for the time.
        unsafe { time.write(timespec { tv_sec: FIXED_TIME_SECONDS, tv_nsec: 0 }) };
        0
    }

    /// Replaces the source of entropy, which the standard library's hasher uses.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
        if INSIDE.get().is_none() || buffer.is_null() {
            // SAFETY: the caller's arguments.
            return unsafe { own_random(buffer, length, flags) };
        }
        // SAFETY: the caller gives a buffer of this length; bytes of any value are bytes.
        let buffer = unsafe { std::slice::from_raw_parts_mut(buffer.cast::<u8>(), length) };
        for (piece, bytes) in buffer.chunks_mut(8).zip(std::iter::from_fn(entropy)) {
            piece.copy_from_slice(&bytes[..piece.len()]);
        }
        length.cast_signed()
    }

    /// Replaces the first step of starting a thread. If it fails, the standard library panics.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn pthread_attr_init(attributes: *mut pthread_attr_t) -> c_int {
        if INSIDE.get().is_none() {
            // SAFETY: the caller's argument.
            return unsafe { own_attributes(attributes) };
        }
        drop(writeln!(
            std::io::stderr(),
            "a thread inside a simulated world: it would run at a time that no seed decides"
        ));
        libc::EAGAIN
    }
}

#[cfg(all(test, target_os = "linux", not(madsim)))]
#[expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the test does on purpose what simulated code must not do"
)]
mod tests {
    use std::hash::{BuildHasher as _, RandomState};
    use std::time::{Duration, Instant, SystemTime};

    use crate::libc_interception::within;

    /// Hashes a key in a new thread, because a thread reads its hasher entropy only once.
    fn hash(seed: u64) -> u64 {
        let thread = std::thread::spawn(move || within(seed, || RandomState::new().hash_one("key")));
        thread.join().expect("a hash")
    }

    #[test]
    fn standard_hasher_is_determined_by_the_seed_inside_a_world() {
        assert_eq!(hash(1), hash(1));
        assert_ne!(hash(1), hash(2));
    }

    #[test]
    fn system_clocks_stand_still_inside_a_world_and_run_outside() {
        let before = Instant::now();
        within(1, || {
            let instant = Instant::now();
            let date = SystemTime::now();
            assert_eq!(date, SystemTime::UNIX_EPOCH + Duration::from_secs(1_577_836_800));
            assert_eq!((instant.elapsed(), SystemTime::now()), (Duration::ZERO, date));
        });
        std::thread::sleep(Duration::from_millis(1));
        assert!(before.elapsed() >= Duration::from_millis(1));
    }

    #[test]
    fn spawning_a_thread_fails_inside_a_world_and_works_outside() {
        let begun = std::panic::catch_unwind(|| within(1, || std::thread::spawn(|| ())));
        assert!(begun.is_err(), "a thread would run beside the world");
        assert!(std::thread::spawn(|| ()).join().is_ok(), "outside of it all is as before");
    }
}
