//! Planted disorder: three ways in which code can depend on something that no seed determines, to prove that a check
//! finds it.
//!
//! In a simulated process the usual sources of disorder (the standard library's hasher, the clock, the C library's
//! entropy) follow the seed. These three do not. [`disorder`] is called where a broker's shard processes the partitions
//! of a Fetch response. Any order is correct there, so only the comparison of two runs can find the difference.

use std::hash::Hash;

/// If such a bug is injected, puts `list` into an order that no seed determines; otherwise leaves it unchanged. `key`
/// identifies an item, and `address` is the address of its state in memory.
pub fn disorder<T, K: Hash + Eq>(list: &mut Vec<T>, key: impl Fn(&T) -> K, address: impl Fn(&T) -> usize) {
    if cfg!(feature = "planted") {
        planted(list, key, address);
    }
}

#[cfg(not(feature = "planted"))]
fn planted<T, K>(_: &mut Vec<T>, _: impl Fn(&T) -> K, _: impl Fn(&T) -> usize) {}

#[cfg(feature = "planted")]
fn planted<T, K: Hash + Eq>(list: &mut Vec<T>, key: impl Fn(&T) -> K, address: impl Fn(&T) -> usize) {
    if list.len() < 2 {
        return;
    }
    inject!(order_by_address, list.sort_by_key(address));
    inject!(default_hasher, {
        let map: hashbrown::HashMap<K, T> = list.drain(..).map(|item| (key(&item), item)).collect();
        list.extend(map.into_values());
    });
    inject!(stray_entropy, {
        let by = usize::from(read_kernel_entropy()) % list.len();
        list.rotate_left(by);
    });
}

/// Reads the device, because the simulator intercepts the C library's `getrandom`.
#[cfg(feature = "planted")]
#[expect(clippy::disallowed_types, reason = "the injected bug is to bypass the runtime interface")]
fn read_kernel_entropy() -> u8 {
    use std::io::Read as _;

    let mut byte = [0];
    let mut device = std::fs::File::open("/dev/urandom").expect("the kernel has this device");
    device.read_exact(&mut byte).expect("the device has no end");
    byte[0]
}

#[cfg(test)]
mod tests {
    #[test]
    fn without_a_plant_the_order_stays() {
        let mut list: Vec<usize> = vec![3, 1, 2];
        super::disorder(&mut list, |item| *item, |item| *item);
        assert_eq!(list, [3, 1, 2]);
    }
}
