//! Shows messages and the values of models in failure timelines, without the names and the punctuation of Rust.

use std::fmt::{self, Debug};

/// The values of fields that say nothing.
const UNSET: [&str; 5] = ["[]", "None", "\"\"", "b\"\"", "AAAAAAAAAAAAAAAAAAAAAA"];

/// A value in words. Fields that are not set are left out.
pub struct Plain<T>(pub T);

impl<T: Debug> fmt::Display for Plain<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        // What ends each of the values that have begun.
        let mut ends = Vec::new();
        let debug = format!("{:#?}", self.0);
        let mut lines = debug.lines().map(|line| line.trim().trim_end_matches(',')).peekable();
        while let Some(line) = lines.next() {
            if matches!(line, ")" | "]" | "}") {
                text.truncate(text.trim_end_matches(", ").len());
                text.extend([ends.pop().unwrap_or_default(), ", "]);
                continue;
            }
            let field = if line.starts_with('"') { line.split_once("\": ") } else { line.split_once(": ") };
            let (name, value) = field.unwrap_or(("", line));
            if name == "error_code" {
                text += &format!("{}, ", protocol::ErrorName(value.parse().unwrap_or(-1)));
                continue;
            }
            if name == "throttle_time_ms" || (!name.is_empty() && UNSET.contains(&value)) {
                continue;
            }
            if !name.is_empty() && value == "Some(" && lines.next_if(|inner| UNSET.contains(inner)).is_some() {
                lines.next();
                continue;
            }
            if !name.is_empty() {
                text += &format!("{} ", name.trim_matches('"').replace('_', " "));
            }
            match value {
                "(" => begin(&mut text, &mut ends, "(", ")"),
                "Some(" => begin(&mut text, &mut ends, "", ""),
                "None" | "[]" | "{}" => text += "none, ",
                _ if value.ends_with(['{', '[']) => begin(&mut text, &mut ends, "{", "}"),
                _ => match value.strip_suffix('(') {
                    Some(kind) => begin(&mut text, &mut ends, &format!("{} ", kind.to_lowercase()), ""),
                    None => text.extend([value.trim_start_matches("b\"").trim_matches('"'), ", "]),
                },
            }
        }
        f.write_str(text.trim_end_matches(", "))
    }
}

fn begin(text: &mut String, ends: &mut Vec<&'static str>, start: &str, end: &'static str) {
    text.push_str(start);
    ends.push(end);
}

#[cfg(test)]
mod tests {

    use collections::SortedMap;
    use protocol::messages::LeaveGroupResponse;
    use protocol::messages::leave_group_response::MemberResponse;

    use super::Plain;

    #[test]
    fn a_message_is_shown_with_the_fields_that_are_set() {
        let member = MemberResponse { member_id: "m".into(), error_code: 25, ..Default::default() };
        let response = LeaveGroupResponse { members: vec![member], ..Default::default() };
        assert_eq!(Plain(response).to_string(), "{NONE, members {{member id m, UNKNOWN_MEMBER_ID}}}");
    }

    #[test]
    fn a_value_has_no_words_of_rust() {
        assert_eq!(Plain((Some(3), None::<u8>, ["a", "b"])).to_string(), "(3, none, {a, b})");
        assert_eq!(Plain(SortedMap::from([("m", Some(vec![1]))])).to_string(), "{m {1}}");
    }
}
