//! Reads a file of known failures, and reports each of its problems with its place.

use std::ops::Range;
use std::path::Path;

use chrono::{Days, NaiveDate};
use collections::StableSort;
use problem::{Place, Problem, Severity, Text, most_like};
use report::{Fingerprint, Mark};
use sim::catalog::{NamedRule, broad_checks};
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use user_files::input;

use super::ceiling::MaxFailureRate;
use super::known::{DAYS_MAX, ENTRIES_MAX, Entry, KnownFailures, Scope, highest_ceiling, why_never_known};

const KEYS: [&str; 7] = ["fingerprint", "check", "plan", "seed", "about", "ceiling", "until"];

/// What was read of a file.
pub struct Reading {
    /// `None` if the file has an error.
    pub known: Option<KnownFailures>,
    text: String,
    pub(super) problems: Vec<Problem>,
}

impl Reading {
    /// The errors and the warnings for a terminal; empty if there are none.
    pub fn problems(&self, file: &Path, styled: bool) -> String {
        problem::render(&self.problems, &[Text { path: &file.display().to_string(), text: &self.text }], styled)
    }
}

/// Reads a day, like `2027-01-30`.
pub fn read_day(text: &str) -> Option<NaiveDate> {
    text.parse().ok()
}

pub fn read(file: &Path, today: NaiveDate) -> Reading {
    let title = match input::read(file, input::SETTINGS_MAX).map(|bytes| problem::decode_text(&bytes)) {
        Ok(Ok(decoded)) => return parse(file, decoded.text, today),
        Ok(Err(error)) => error.to_string(),
        Err(error) => format!("failed to read the known failures: {error}"),
    };
    let mut problem = Problem::new((), Severity::Error, Some(Place::whole(0)), title);
    problem.label("if there are no known failures yet, create an empty file");
    Reading { known: None, text: String::new(), problems: vec![problem] }
}

pub(super) fn parse(file: &Path, text: String, today: NaiveDate) -> Reading {
    let mut reader = Reader {
        known: KnownFailures { file: Some(file.to_owned()), ..KnownFailures::none(today) },
        problems: Vec::new(),
    };
    match DeTable::parse(&text) {
        Ok(table) => reader.file(table.get_ref()),
        Err(error) => {
            let span = error.span().unwrap_or(0..0);
            let (title, hint) = problem::toml_error(&text, span.start, error.message());
            reader.error(span, title).notes.extend(hint);
        }
    }
    let Reader { known, mut problems } = reader;
    problems.stable_sort_by_key(|problem| problem.place.as_ref().map(Place::start));
    let is_good = problems.iter().all(|problem| problem.severity != Severity::Error);
    Reading { known: is_good.then_some(known), text, problems }
}

type Value<'a> = Spanned<DeValue<'a>>;

struct Reader {
    known: KnownFailures,
    problems: Vec<Problem>,
}

impl Reader {
    fn error(&mut self, span: Range<usize>, title: impl Into<String>) -> &mut Problem {
        self.problems.push_mut(Problem::new((), Severity::Error, Some(Place::at(0, span)), title.into()))
    }

    fn file(&mut self, table: &DeTable<'_>) {
        for (key, value) in table {
            let (true, DeValue::Array(list)) = (key.get_ref() == "known", value.get_ref()) else {
                self.error(key.span(), format!("`{}` is not a list of known failures", key.get_ref()))
                    .label("this file may contain only entries that begin with the line `[[known]]`");
                continue;
            };
            if let Some(first_too_many) = list.get(ENTRIES_MAX) {
                self.error(
                    first_too_many.span(),
                    format!("a known-failures file may have at most {ENTRIES_MAX} entries"),
                )
                .label("fix one of the failures and remove its entry");
            }
            for item in list {
                let entry = self.entry(item);
                self.known.entries.extend(entry);
            }
        }
    }

    fn entry(&mut self, item: &Value<'_>) -> Option<Entry> {
        let DeValue::Table(table) = item.get_ref() else {
            self.error(item.span(), "a known-failure entry must be a table")
                .label("begin it with the line `[[known]]`");
            return None;
        };
        for key in table.keys().filter(|key| !KEYS.contains(&&**key.get_ref())) {
            let advice =
                meant(key.get_ref(), KEYS).unwrap_or_else(|| format!("the valid keys are {}", KEYS.join(", ")));
            self.error(key.span(), format!("unknown key `{}` in a [[known]] entry", key.get_ref())).label(advice);
        }
        let scope = match (table.get("fingerprint"), table.get("check")) {
            (Some(value), None) => self.fingerprint(value),
            (None, Some(value)) => self.check(value),
            _ => {
                self.error(item.span(), "a [[known]] entry needs exactly one of `fingerprint` and `check`");
                None
            }
        };
        if let Some(scope) = &scope
            && self.known.entries.iter().any(|entry| entry.scope == *scope)
        {
            self.error(item.span(), format!("duplicate entry for `{scope}`"));
        }
        let missing: Vec<&str> = KEYS[2..].iter().copied().filter(|key| !table.contains_key(*key)).collect();
        if !missing.is_empty() {
            self.error(item.span(), format!("this entry lacks `{}`", missing.join("`, `")))
                .label("`simctl sweep --known FILE -v` prints a complete entry for each new failure");
        }
        let plan = table.get("plan").and_then(|value| self.plan(value));
        let seed = table.get("seed").and_then(|value| self.seed(value));
        let about = table.get("about").and_then(|value| self.about(value));
        let ceiling = table.get("ceiling").and_then(|value| self.ceiling(value, scope.as_ref()));
        let until = table.get("until").and_then(|value| self.until(value));
        Some(Entry { scope: scope?, plan: plan?, seed: seed?, about: about?, ceiling: ceiling?, until: until? })
    }

    fn text<'a>(&mut self, value: &'a Value<'_>) -> Option<&'a str> {
        let text = value.get_ref().as_str();
        if text.is_none() {
            self.error(value.span(), "expected a quoted string");
        }
        text
    }

    fn fingerprint(&mut self, value: &Value<'_>) -> Option<Scope> {
        let fingerprint = Fingerprint::from(self.text(value)?.to_owned());
        let name = fingerprint.rule.as_str();
        let Some(rule) = NamedRule::find(name) else {
            let advice = if name.contains('+') {
                format!("the valid suffixes are +{}", Mark::ALL.map(Mark::word).join(", +"))
            } else if broad_checks().any(|slug| slug == name) {
                format!("for the whole check write `check = \"{name}\"`")
            } else {
                let names = NamedRule::all().iter().map(|rule| rule.name.as_str());
                meant(name, names).unwrap_or_else(|| "`simctl list --rules` lists all rules".to_owned())
            };
            self.error(value.span(), format!("there is no rule `{name}`")).label(advice);
            return None;
        };
        if let Some(what) = why_never_known(&fingerprint) {
            self.error(value.span(), format!("{what} cannot be accepted as a known failure")).label("fix its cause");
            return None;
        }
        if rule.has_detail() == fingerprint.detail.is_empty() || (rule.has_detail() && fingerprint.mark.is_some()) {
            let form = if rule.has_detail() { format!("`{name}: TEXT`") } else { format!("`{name}` or `{name}+MARK`") };
            self.error(value.span(), "invalid fingerprint for this rule").label(format!("expected {form}"));
            return None;
        }
        Some(Scope::Fingerprint(fingerprint))
    }

    fn check(&mut self, value: &Value<'_>) -> Option<Scope> {
        let slug = self.text(value)?;
        if broad_checks().any(|broad| broad == slug) {
            return Some(Scope::Check(slug.to_owned()));
        }
        let advice = meant(slug, broad_checks()).unwrap_or_else(|| "give the `fingerprint` of one rule".to_owned());
        self.error(value.span(), format!("`{slug}` is not a check whose failures can all be accepted by one entry"))
            .label(advice)
            .note(format!("`check` accepts: {}", Vec::from_iter(broad_checks()).join(", ")));
        None
    }

    fn plan(&mut self, value: &Value<'_>) -> Option<std::path::PathBuf> {
        let path = self.known.file.as_ref()?.with_file_name("").join(self.text(value)?);
        if !path.is_file() {
            self.error(value.span(), format!("there is no file {}", path.display()))
                .label("expected the scenario that reproduces the failure, relative to this file");
            return None;
        }
        Some(path)
    }

    fn seed(&mut self, value: &Value<'_>) -> Option<u64> {
        let seed = value.get_ref().as_integer().and_then(|it| u64::from_str_radix(it.as_str(), it.radix()).ok());
        if seed.is_none() {
            self.error(value.span(), "invalid seed")
                .label("expected the seed with which `plan` reproduces the failure");
        }
        seed
    }

    fn about(&mut self, value: &Value<'_>) -> Option<String> {
        let words: Vec<&str> = self.text(value)?.split_whitespace().collect();
        if words.is_empty() {
            self.error(value.span(), "`about` is empty").label("describe the failure");
            return None;
        }
        Some(words.join(" "))
    }

    fn ceiling(&mut self, value: &Value<'_>, scope: Option<&Scope>) -> Option<MaxFailureRate> {
        let Some(ceiling) = value.get_ref().as_str().and_then(MaxFailureRate::read) else {
            self.error(value.span(), "invalid ceiling")
                .label("expected a maximum failure rate with 1 to 100 failures, like \"2 in 10000\"");
            return None;
        };
        let highest = highest_ceiling(scope?);
        if ceiling.is_above(highest) {
            self.error(
                value.span(),
                format!("the ceiling (maximum failure rate) of this entry may be at most {highest}"),
            )
            .label("a failure that is this frequent must be fixed instead of listed");
            return None;
        }
        Some(ceiling)
    }

    fn until(&mut self, value: &Value<'_>) -> Option<NaiveDate> {
        let day = match value.get_ref() {
            DeValue::Datetime(day) => read_day(&day.to_string()),
            other => other.as_str().and_then(read_day),
        };
        let today = self.known.today;
        let latest = today.checked_add_days(Days::new(DAYS_MAX)).unwrap_or(today);
        let Some(day) = day else {
            self.error(value.span(), "invalid date").label(format!("write it like {latest}"));
            return None;
        };
        if day > latest {
            self.error(value.span(), format!("`until` is more than {DAYS_MAX} days ahead"))
                .label(format!("today is {today}, so the latest is {latest}"));
        } else if day < today {
            self.error(value.span(), "this entry has expired, so every sweep that uses this file fails")
                .label("remove it, or review three recent runs with this failure and extend `until`")
                .severity = Severity::Warning;
        }
        Some(day)
    }
}

fn meant<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    most_like(word, known, 0.85, str::to_lowercase).map(|best| format!("did you mean `{best}`?"))
}
