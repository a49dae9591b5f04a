//! Regular expressions that match whole names, as Kafka reads them with RE2/J.
//!
//! A client chooses the expression, so nothing here takes long: compiling has limits, and matching stops when its
//! budget is spent and goes on with the next one. The libraries' own searches cannot be interrupted, so
//! [`Pattern::matches`] walks the automaton that they build.
//!
//! The parser is our own, because the syntax of the crate `regex` differs from RE2/J's in both directions.

mod classes;
mod error;
mod syntax;

use std::time::Duration;

use regex_automata::nfa::thompson::{Compiler, Config, NFA, State, WhichCaptures};
use regex_automata::util::primitives::StateID;

pub use classes::Alphabet;
use error::PatternError;

/// The budget for one turn of matching, in states that are visited: a few milliseconds.
pub const TURN: usize = 500_000;
/// The time between two turns, in which others are served.
pub const PAUSE: Duration = Duration::from_millis(2);
/// The most memory for an automaton: about 25,000 characters and classes once repetitions are written out.
const BYTES_MAX: usize = 3 << 20;

/// A compiled expression, and how far it is in a name.
#[derive(Clone, Debug)]
pub struct Pattern {
    automaton: NFA,
    /// What compiling it took, in the unit of budgets.
    pub cost: usize,
    /// The bytes of the name that are behind.
    at: usize,
    /// The states that these bytes lead to. Empty between two names.
    states: Vec<StateID>,
    /// Counts the bytes of all names.
    round: u64,
    /// The round in which each state was last visited.
    visited: Vec<u64>,
}

impl Pattern {
    /// Compiles an expression for names of this alphabet, or says what is wrong with it.
    pub fn new(expression: &str, alphabet: &Alphabet) -> Result<Self, PatternError> {
        let (tree, work) = syntax::parse(expression, alphabet)?;
        let config = Config::new().which_captures(WhichCaptures::None).utf8(false).nfa_size_limit(Some(BYTES_MAX));
        let automaton = Compiler::new().configure(config).build_from_hir(&tree).map_err(|_| PatternError::TooLarge)?;
        let states = automaton.states().len();
        let cost = 2_000 + 10 * (work + states);
        Ok(Self { automaton, cost, at: 0, states: Vec::new(), round: 0, visited: vec![0; states] })
    }

    /// Whether the whole name matches. `None` if the budget is spent before that is known: the next call must have the
    /// same name.
    pub fn matches(&mut self, name: &str, budget: &mut usize) -> Option<bool> {
        let Self { automaton, at, states, round, visited, .. } = self;
        let name = name.as_bytes();
        if states.is_empty() {
            states.push(automaton.start_anchored());
            *at = 0;
        }
        let mut next = Vec::new();
        while *budget > 0 {
            *round += 1;
            let mut matches = false;
            while let Some(id) = states.pop() {
                *budget = budget.saturating_sub(1);
                if std::mem::replace(&mut visited[id], *round) == *round {
                    continue;
                }
                match automaton.state(id) {
                    State::ByteRange { trans } => next.extend(trans.matches(name, *at).then_some(trans.next)),
                    State::Sparse(transitions) => next.extend(transitions.matches(name, *at)),
                    State::Dense(transitions) => next.extend(transitions.matches(name, *at)),
                    State::Look { look, next: behind } => {
                        states.extend(automaton.look_matcher().matches(*look, name, *at).then_some(*behind));
                    }
                    State::Union { alternates } => states.extend_from_slice(alternates),
                    State::BinaryUnion { alt1, alt2 } => states.extend([*alt1, *alt2]),
                    State::Capture { next: behind, .. } => states.push(*behind),
                    State::Match { .. } => matches = *at == name.len(),
                    State::Fail => {}
                }
            }
            if next.is_empty() {
                return Some(matches);
            }
            states.append(&mut next);
            *at += 1;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The names that an expression matches, if it is valid. Each turn has this budget.
    fn matched(expression: &str, alphabet: &Alphabet, names: &[&str], turn: usize) -> Option<Vec<String>> {
        let mut pattern = Pattern::new(expression, alphabet).ok()?;
        let mut matches = |name| loop {
            if let Some(matches) = pattern.matches(name, &mut { turn }) {
                return matches;
            }
        };
        Some(names.iter().filter(|name| matches(name)).map(|name| (*name).to_owned()).collect())
    }

    const NAMES: &[&str] = &["a", "A", "k", "aa", "a.b", "a-1", "a_b", "axb"];

    /// The right column has what RE2/J 1.8 matches of `NAMES`.
    #[test]
    fn expressions_match_what_they_do_in_kafka() {
        for (expression, names) in [
            (r"a|k", "a k"),
            (r"a.b", "a.b a_b axb"),
            (r"\Qa.b", "a.b"),
            (r"\Qa\E+", "a aa"),
            (r"a[\w-.]+", "aa a.b a-1 a_b axb"),
            (r"a[--.]\w", "a.b a-1"),
            (r"[]a[&&]+", "a aa"),
            (r"[[:^lower:]]", "A"),
            (r"\p{Lu}|\pL\pP\pN", "A a-1"),
            (r"\P{^Latin}{2}", "aa"),
            (r"\101|\x61\056\x{62}", "A a.b"),
            (r"(?i)[^a]", "k"),
            (r"(?i)\p{Ll}|\p{Lu}{2}", "a k aa"),
            (r"(?i:\x{212a})|(?i)(?-i)a", "a k"),
            (r"(?P<n>a)(?<m>a)??", "a aa"),
            (r"a{,2}|a{02}|\<a", ""),
            (r"^a\b.*\z", "a a.b a-1"),
            (r"a*(?s)*", "a aa"),
            (r"(a{1000}){1000}|([ak]{0,1000})", "a k aa"),
        ] {
            let found = matched(expression, &Alphabet::of_topics(), NAMES, TURN).map(|found| found.join(" "));
            assert_eq!(found.as_deref(), Some(names), "{expression}");
        }
        let names = ["é", "É", "e"];
        assert_eq!(matched(r"(?i)é|\W{2}", &Alphabet::of(names), &names, TURN).unwrap(), names[..2]);
    }

    #[test]
    fn what_kafka_refuses_is_refused() {
        let wrong = r"( a)(b [a [] * a|+ a\ (?=a) (?<!a) (a)\1 .*+ a{2}{3} {* (?x)a (?i-) a{1001} a{2,1} [b-a] [a-\d] [\b]
            \Z \C \E \8 \u0041 \x4 \x{110000} \p{latin} \p{Alpha} \p{L [[:foo:]] (?P<>a) (?P<n>a)(?P<n>b) (?#a)";
        for expression in wrong.split_whitespace() {
            assert!(Pattern::new(expression, &Alphabet::of_topics()).is_err(), "{expression}");
        }
    }

    #[test]
    fn limits_are_above_what_users_bring() {
        let compiled = |expression: String| Pattern::new(&expression, &Alphabet::of_topics()).map(drop);
        let names: Vec<String> = (0..1_000).map(|number| format!(r"shop.orders-{number}\.v\d+")).collect();
        assert_eq!(compiled(format!("(?i){}", names.join("|"))), Ok(()));
        assert_eq!(compiled(format!("(?i){}", r"[\w\W]".repeat(400))), Ok(()));
        assert_eq!(compiled("(((a?){200}){200}){9}".to_owned()), Err(PatternError::TooLarge));
        assert_eq!(compiled(format!("{}a{}", "(".repeat(100), ")".repeat(100))), Ok(()));
        assert_eq!(compiled("(".repeat(30_000)), Err(PatternError::TooDeep));
        assert_eq!(compiled(format!("a{}", "*(?i)".repeat(6_000))), Err(PatternError::TooDeep));
    }

    proptest! {
        #[test]
        fn neither_alphabet_nor_budget_changes_a_result(
            expression in r"([aAk.|*+?()\[\]^$é{}:\\-]|\\[wWdbQE]|\\p\{Lu\}|\(\?i\)|\{1,300\}|\[\^a\]){0,8}",
        ) {
            let wide = Alphabet { longest: usize::MAX, ..Alphabet::of(["é\u{212a}"]) };
            prop_assume!(expression.matches("300").count() < 2);
            prop_assert_eq!(matched(&expression, &Alphabet::of_topics(), NAMES, 1), matched(&expression, &wide, NAMES, TURN));
        }
    }
}
