//! Which numbers are tried to find the least one that passes.

use std::ops::RangeInclusive;

/// Doubles the number until one passes, and then halves the gap below it. The result has passed, and the number before
/// it was tried and has not, unless it is outside the range. `None` if the end of the range has not passed.
pub fn least<E>(range: RangeInclusive<u32>, mut passes: impl FnMut(u32) -> Result<bool, E>) -> Result<Option<u32>, E> {
    let (mut from, end) = range.into_inner();
    if from > end {
        return Ok(None);
    }
    let mut enough = from;
    while !passes(enough)? {
        if enough == end {
            return Ok(None);
        }
        from = enough + 1;
        enough = end.min(2 * enough);
    }
    while from < enough {
        let middle = from.midpoint(enough);
        if passes(middle)? { enough = middle } else { from = middle + 1 }
    }
    Ok(Some(enough))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_number_is_found_and_the_one_below_it_was_tried() {
        for (from, needed) in [1, 3].into_iter().flat_map(|from| (1..=70).map(move |needed| (from, needed))) {
            let mut tried = Vec::new();
            let found = least(from..=64, |number| {
                assert!(!tried.contains(&number));
                tried.push(number);
                Ok::<_, ()>(number >= needed)
            });
            assert_eq!(found, Ok((needed <= 64).then_some(needed.max(from))));
            assert!(tried.len() <= 12 && (needed <= from || tried.contains(&(needed - 1).min(64))), "{tried:?}");
        }
    }
}
