//! The units of metrics whose values are plain decimal numbers, such as costs and data volumes.

use crate::syntax::units;

const MILLION: u64 = 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DecimalUnit {
    PerRecord,
    BytesPerRecord,
    MegabytesPerSecond,
    GigabytesPerMonth,
    /// In the currency of the scenario's prices.
    CostPerMonth,
}

impl DecimalUnit {
    /// The unit in a plot.
    pub const fn label(self) -> &'static str {
        match self {
            Self::PerRecord => "per record",
            Self::BytesPerRecord => "bytes per record",
            Self::MegabytesPerSecond => "MB/s",
            Self::GigabytesPerMonth => "GB per month",
            Self::CostPerMonth => "per month",
        }
    }

    /// What an SLO's limit must look like.
    pub(crate) const fn expected(self) -> &'static str {
        match self {
            Self::PerRecord => "a number without a unit, like `2.5`",
            Self::BytesPerRecord => "a size like `4KiB`",
            Self::MegabytesPerSecond => "a data rate like `5MB/s`",
            Self::GigabytesPerMonth => "a monthly volume like `100GB`",
            Self::CostPerMonth => "a monthly cost like `$100` or `100 EUR`",
        }
    }

    /// Parses an SLO's limit into millionths of this unit. A plain number is already in this unit.
    pub(crate) fn parse(self, text: &str) -> Option<u64> {
        units::scaled(text, MILLION).or_else(|| match self {
            Self::PerRecord => None,
            Self::BytesPerRecord => units::size(text).ok()?.checked_mul(MILLION),
            Self::MegabytesPerSecond => units::size(text.strip_suffix("/s")?).ok(),
            Self::GigabytesPerMonth => Some(units::size(text).ok()? / 1_000),
            Self::CostPerMonth => units::scaled(text.replacen(find_currency(text)?, "", 1).trim(), MILLION),
        })
    }
}

/// The currency before or after an amount: a symbol as in `$100`, or a code as in `100 EUR`.
pub(crate) fn find_currency(amount: &str) -> Option<&str> {
    let currency = amount.trim_matches(|letter: char| letter.is_ascii_digit() || "._ ".contains(letter));
    let is_symbol = ["$", "€", "£", "¥", "₹"].contains(&currency);
    let is_code = currency.len() == 3 && currency.bytes().all(|byte| byte.is_ascii_uppercase());
    let is_at_an_end = amount.starts_with(currency) || amount.ends_with(currency);
    ((is_symbol || is_code) && is_at_an_end).then_some(currency)
}

#[test]
fn a_limit_may_have_the_unit_of_its_metric_and_no_other() {
    for (unit, good, bad) in [
        (DecimalUnit::CostPerMonth, ["100", "$100", "100 EUR"], ["100k", "100GB", "1$00"]),
        (DecimalUnit::GigabytesPerMonth, ["100", "100GB", "0.1TB"], ["$100", "100Gb", "TB"]),
        (DecimalUnit::BytesPerRecord, ["100", "100B", "0.1kB"], ["100ms", "-1B", ""]),
        (DecimalUnit::MegabytesPerSecond, ["100", "100MB/s", "0.1GB/s"], ["100MB", "100k/s", "100%"]),
    ] {
        assert_eq!(good.map(|text| unit.parse(text)), [Some(100 * MILLION); 3], "{unit:?}");
        assert_eq!(bad.map(|text| unit.parse(text)), [None; 3], "{unit:?}");
    }
}
