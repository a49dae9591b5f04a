//! Checks the example of each fault.

use super::reference::{example_line, parse};
use super::*;

#[test]
fn every_example_is_written_back_with_all_its_keys() {
    for kind in FaultKind::ALL {
        let example = example_line(kind.spec());
        let line = parse(&example).0.expect(&example);
        assert_eq!(line.action.kind(), *kind, "{example}");

        let written = line.to_toml();
        let (again, keys) = parse(&written);
        assert_eq!(again.expect(&written).to_toml(), written);
        for key in keys.iter().map(|key| format!(" {key} = ")) {
            assert!(written.contains(&key) || !example.contains(&key), "`write` omits{key}in {written}");
        }
    }
}
