//! Reads scenarios into the released types.

pub use ::scenario::released::{
    Action, Chaos, ChaosWord, Costs, Expect, FaultLine, Group, GroupAssignor, Hardware, Load, Metric, Plan, Reading,
    Scenario, Slo, Work,
};
pub use ::scenario::{LoadOptions as Habits, *};

pub mod units {
    pub use ::scenario::units::{ParseError as Refusal, *};
}

pub fn read(path: &str, bytes: &[u8], sets: &[String]) -> Result<Reading, Box<Rejection>> {
    read_with(path, bytes, sets, None)
}

pub fn read_with(
    path: &str,
    bytes: &[u8],
    sets: &[String],
    files: Option<&dyn Files>,
) -> Result<Reading, Box<Rejection>> {
    let reading = ::scenario::read_with(path, bytes, sets, files)?;
    Ok(Reading { scenario: Scenario::of(reading.scenario), problems: reading.problems, source: reading.source })
}

pub fn prices(scenario: &Scenario) -> [Price; runtime::Work::WORDS.len()] {
    ::scenario::prices(&scenario.current())
}
