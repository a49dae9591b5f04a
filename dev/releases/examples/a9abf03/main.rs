//! A program for the release a9abf03. It uses what that release added to the crate `wavetank`.
#![expect(dead_code, reason = "the program is compiled, not run")]

mod paths;

use wavetank::{Error, Explanation, Scenario, Shrunk, StoryStep};

fn main() -> Result<(), Error> {
    let scenario: Scenario = Scenario::read("shop.toml", &["cluster.brokers=5"])?;
    let shrunk: Shrunk = scenario.shrink(7, 100)?;
    assert!(shrunk.runs() <= 100 && !shrunk.has_stopped_early(), "{}", shrunk.text());

    let explanation: Explanation = shrunk.scenario().explain(shrunk.seed())?;
    assert_eq!(explanation.check(), shrunk.check(), "{explanation}");
    for StoryStep { at, host, text, is_first_wrong, .. } in explanation.story() {
        assert!(!is_first_wrong, "{}: {at:?} {host} {text}", explanation.claim());
    }
    Ok(())
}
