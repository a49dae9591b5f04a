//! Numbers and times as messages show them.

use std::fmt;

/// A number with a thin gap between thousands: `18 204`.
pub fn grouped(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut out = String::with_capacity(digits.len() + digits.len() / 3 + 1);
    if number < 0 {
        out.push('-');
    }
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(' ');
        }
        out.push(digit);
    }
    out
}

/// A time in ns. It is shown in seconds, with three decimals unless the format has a precision: `20.114s`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Seconds(pub u64);

impl Seconds {
    pub fn as_f64(self) -> f64 {
        self.0 as f64 / 1e9
    }
}

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.*}s", f.precision().unwrap_or(3), self.as_f64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_are_grouped() {
        assert_eq!(grouped(0), "0");
        assert_eq!(grouped(999), "999");
        assert_eq!(grouped(18_204), "18 204");
        assert_eq!(grouped(-1_000_000), "-1 000 000");
    }

    #[test]
    fn a_time_has_three_decimals_or_those_of_its_format() {
        assert_eq!(format!("{0} {0:.1}", Seconds(20_164_400_000)), "20.164s 20.2s");
    }
}
