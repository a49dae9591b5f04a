//! Mechanisms, and their entries of JAAS.

use collections::SortedMap;
use security::jaas::{self, ErrorKind, Module, ParseError};
use security::sasl::Mechanism;
use security::{Mistake, Scope, Secret};
use transport::{Platform, ReadError};

use super::names::JAAS_FILE;

pub const JAAS: &str = "sasl.jaas.config";

/// The mechanism that a property names. Kafka's default is GSSAPI.
pub fn mechanism(scope: &Scope<'_>, property: &str, name: Option<&str>) -> Result<Mechanism, Mistake> {
    name.and_then(Mechanism::named).ok_or_else(|| {
        let cause = format!("{} is not supported", name.unwrap_or("Kafka's default, GSSAPI (Kerberos),"));
        scope.mistake(property, cause, "name PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER")
    })
}

/// What JAAS has for a mechanism. Each mistake is for a caller that needs the options.
pub enum Entry {
    Options(SortedMap<String, Secret>),
    /// The file has a section, but only for other mechanisms.
    Lacking(Mistake),
    /// There is neither the property nor a section.
    Missing(Mistake),
}

/// Reads the mechanism's own property, or else the file's section: for a node that of its `listener`.
pub fn entry(
    scope: &Scope<'_>,
    listener: Option<&str>,
    mechanism: Mechanism,
    platform: &dyn Platform,
) -> Result<Entry, Mistake> {
    let class = mechanism.login_module();
    let fix = format!(
        "an entry is `CLASS required NAME=\"VALUE\" …;`, in a file within `SECTION {{ … }};`. CLASS is {class}. \
         In a property, each line but the last ends with ` \\`"
    );
    let lacking = format!("it lacks the login module of {}", mechanism.name());
    let own = scope.own();
    if let Some(text) = own.text(JAAS) {
        return match jaas::module(text) {
            Ok(module) if module.class == class => Ok(Entry::Options(module.options)),
            Ok(_) => Err(own.mistake(JAAS, lacking, fix)),
            Err(why) => Err(own.mistake(JAAS, why.to_string(), fix)),
        };
    }
    let Some(file) = scope.text(JAAS_FILE).map(str::to_owned).or_else(|| platform.java_property(JAAS_FILE)) else {
        let is_elsewhere = scope.text(JAAS).is_some();
        let cause = if is_elsewhere { "it is missing; the property needs this full prefix" } else { "it is missing" };
        return Ok(Entry::Missing(own.mistake(JAAS, cause, fix)));
    };
    let mistake = |cause| scope.mistake(JAAS_FILE, cause, &fix);
    let mut all = read_file(&file, platform).map_err(|error| match error {
        FileError::UnfilledName | FileError::Parse(ParseError { kind: ErrorKind::UnfilledPlaceholder, .. }) => {
            let fix = "set that option in this program's environment, or write the value itself";
            scope.mistake(JAAS_FILE, error.to_string(), fix)
        }
        FileError::Read(_) | FileError::Parse(_) | FileError::NotUtf8 { .. } => mistake(error.to_string()),
    })?;
    // For Java an empty section is none.
    all.retain(|_, modules| !modules.is_empty());
    let sections = match listener {
        Some(name) => vec![format!("{}.KafkaServer", name.to_lowercase()), "KafkaServer".to_owned()],
        None => vec!["KafkaClient".to_owned()],
    };
    let Some(mut modules) = sections.iter().find_map(|name| all.remove(name)) else {
        return Ok(Entry::Missing(mistake(format!("the file has no section {}", sections.join(" or ")))));
    };
    modules.retain(|module| module.class == class);
    if modules.is_empty() {
        return Ok(Entry::Lacking(mistake(lacking)));
    }
    // Each entry of the class counts, and the first that has an option wins.
    Ok(Entry::Options(modules.into_iter().rev().flat_map(|module| module.options).collect()))
}

/// Why the file of JAAS gives no sections.
#[derive(Debug, thiserror::Error)]
enum FileError {
    #[error("the file's name {}", jaas::UNFILLED)]
    UnfilledName,
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Parse(#[from] ParseError),
    #[error("an option in line {line} is not valid UTF-8; save the file as UTF-8")]
    NotUtf8 { line: usize },
}

/// `file` is a path or a URL. A `=` before it tells Java to read no other file.
fn read_file(file: &str, platform: &dyn Platform) -> Result<SortedMap<String, Vec<Module>>, FileError> {
    let system = |name: &str| platform.java_property(name);
    let file = jaas::expanded(file.strip_prefix('=').unwrap_or(file), &system);
    let text = platform.read_text(&file.ok_or(FileError::UnfilledName)?)?;
    let sections = jaas::sections(&text, &system)?;

    // The platform has replaced each malformed byte, which would give a user another name or password.
    let is_malformed = |text: &str| text.contains(char::REPLACEMENT_CHARACTER);
    let mut options = sections.values().flatten().flat_map(|module| &module.options);
    if let Some((name, _)) = options.find(|(name, value)| is_malformed(name) || is_malformed(value.expose())) {
        let with_name = text.lines().position(|line| is_malformed(line) && line.contains(name.as_str()));
        let index = with_name.or_else(|| text.lines().position(is_malformed)).unwrap_or_default();
        return Err(FileError::NotUtf8 { line: index + 1 });
    }
    Ok(sections)
}
