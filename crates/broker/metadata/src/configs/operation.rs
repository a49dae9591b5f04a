//! The operations of IncrementalAlterConfigs on a value (KIP-339).

use protocol::Str;

use crate::config_value::trimmed;

/// An operation on a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Sets the value.
    Set,
    /// Removes the value, so that the inherited value or the default is effective again.
    Delete,
    /// Adds words to a list.
    Append,
    /// Removes words from a list.
    Subtract,
}

impl Operation {
    /// The operation with Kafka's number.
    pub const fn from_code(code: i8) -> Option<Self> {
        match code {
            0 => Some(Self::Set),
            1 => Some(Self::Delete),
            2 => Some(Self::Append),
            3 => Some(Self::Subtract),
            _ => None,
        }
    }

    /// The list after the operation. Words that it contains are not added again, and only one occurrence of a word is
    /// removed.
    pub(crate) fn on_list(self, present: &str, words: &str) -> Str {
        let mut list: Vec<&str> = present.split(',').map(trimmed).filter(|word| !word.is_empty()).collect();
        for word in words.split(',').map(trimmed) {
            let at = list.iter().position(|it| *it == word);
            match (self, at) {
                (Self::Append, None) => list.push(word),
                (Self::Subtract, Some(at)) => drop(list.remove(at)),
                _ => {}
            }
        }
        list.join(",").into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_gain_words_once_and_lose_existing_ones() {
        assert_eq!(&*Operation::Append.on_list("delete", "compact,delete"), "delete,compact");
        assert_eq!(&*Operation::Append.on_list("", "compact"), "compact");
        assert_eq!(&*Operation::Subtract.on_list("delete,compact", "delete,other"), "compact");
        assert_eq!(&*Operation::Subtract.on_list("compact", "compact"), "");
        assert_eq!(&*Operation::Subtract.on_list(" delete , compact ", "compact"), "delete");
    }
}
