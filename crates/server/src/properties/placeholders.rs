//! Resolves `${provider:[path:]key}` in values, as Kafka's config providers for variables, files and directories do.
//!
//! `config.providers` lists the names of the providers, `config.providers.NAME.class` says what each one is, and
//! `config.providers.NAME.param.*` what it may read. What a placeholder stands for is not searched for further ones.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use problem::{Decoded, Problem, SAVE_AS_UTF8, Severity, decode_text};
use security::Expression;

use super::java;
use super::property::{DIRECTORIES, Property};
use crate::problems::Problems;

const PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
/// The largest file that a placeholder may name.
const BYTES_MAX: u64 = 1 << 20;

/// Whether a property configures the providers.
pub fn is_of_providers(name: &str) -> bool {
    name.strip_prefix(PROVIDERS).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Whether `${WORD}` may be meant as text. A directory may have any name, and a mapping rule names a group so.
fn may_have_braces(name: &str) -> bool {
    DIRECTORIES.contains(&name) || name.ends_with("ssl.principal.mapping.rules")
}

/// Why a placeholder has no value, and what to do about it.
struct Unresolved {
    cause: String,
    advice: String,
}

fn unresolved(cause: impl Into<String>, advice: impl Into<String>) -> Unresolved {
    Unresolved { cause: cause.into(), advice: advice.into() }
}

/// The providers of a configuration.
pub struct Providers {
    /// The properties that configure them, by name.
    settings: BTreeMap<String, String>,
}

impl Providers {
    /// The providers that these properties configure.
    pub fn of<'a>(properties: impl IntoIterator<Item = &'a Property>) -> Self {
        let own = properties.into_iter().filter(|it| is_of_providers(&it.name));
        Self { settings: own.map(|it| (it.name.clone(), it.value.clone())).collect() }
    }

    /// Replaces the placeholders in a value, and says whether it had any. The error is about the first one that has no
    /// value; the property is then unchanged.
    pub fn resolve(&self, property: &mut Property) -> Result<bool, Box<Problem>> {
        let mut resolved = String::new();
        let mut rest = property.value.as_str();
        while let Some((before, behind)) = rest.split_once("${")
            && let Some((inner, behind)) = behind.split_once('}')
            && (inner.contains(':') || !may_have_braces(&property.name))
        {
            let value = self.value(inner).map_err(|Unresolved { cause, advice }| {
                let title = format!("property `{}` cannot be `${{{inner}}}`: {cause}", property.name);
                let mut problem = Problem::new((), Severity::Error, Some(property.value_at.clone()), title);
                problem.label(advice).note("or replace the placeholder by its value, here or with --set");
                Box::new(problem)
            })?;
            resolved.extend([before, &value]);
            rest = behind;
        }
        let had_any = rest.len() < property.value.len();
        if had_any {
            property.value = (resolved + rest).trim().to_owned();
            property.backslashes = None;
        }
        Ok(had_any)
    }

    /// The same for a secret. What looks like a placeholder of no provider may be a part of it, and is not quoted.
    pub(crate) fn resolve_secret(&self, property: &mut Property) -> Result<bool, Box<Problem>> {
        let inner = property.value.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        if inner.clone().all(|it| it.split_once(':').is_some_and(|(name, _)| self.lists(name))) {
            return self.resolve(property);
        }
        if !inner.clone().any(|it| it.contains(':')) {
            return Ok(false);
        }
        let title = format!("property `{}` has a placeholder whose provider is not in `{PROVIDERS}`", property.name);
        Err(Box::new(Problem::new((), Severity::Error, Some(property.value_at.clone()), title)))
    }

    fn lists(&self, provider: &str) -> bool {
        self.setting(PROVIDERS).unwrap_or_default().split(',').any(|listed| listed.trim() == provider)
    }

    fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str)
    }

    /// The value of what stands between the braces.
    fn value(&self, placeholder: &str) -> Result<String, Unresolved> {
        let Some((name, rest)) = placeholder.split_once(':') else {
            let advice = format!("a variable is `${{env:{placeholder}}}`, with `{PROVIDERS}=env`");
            return Err(unresolved("it names no config provider", advice));
        };
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        let class_property = format!("{PROVIDERS}.{name}.class");
        let likely = match name {
            _ if path.is_empty() => "EnvVar",
            "dir" | "directory" => "Directory",
            _ => "File",
        };
        let class_line = format!("`{class_property}={PACKAGE}{likely}ConfigProvider`");
        if !self.lists(name) {
            let advice = format!("list it there, and set {class_line}");
            return Err(unresolved(format!("`{PROVIDERS}` does not list `{name}`"), advice));
        }
        let Some(class) = self.setting(&class_property) else {
            return Err(unresolved(format!("the provider `{name}` has no class"), format!("set {class_line}")));
        };
        match class.strip_prefix(PACKAGE) {
            Some("EnvVarConfigProvider") => self.variable(name, path, key),
            Some("FileConfigProvider") => in_file(&self.allowed(name, path)?, key),
            Some("DirectoryConfigProvider") => in_directory(&self.allowed(name, path)?, key),
            _ => Err(unresolved(
                format!("its provider is the Java class `{class}`, which does not run here"),
                "Kafka's EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider are built in",
            )),
        }
    }

    #[expect(clippy::disallowed_methods, reason = "the configuration names this input")]
    fn variable(&self, provider: &str, path: &str, key: &str) -> Result<String, Unresolved> {
        if !path.is_empty() {
            let advice = format!("the form is `${{{provider}:NAME}}`");
            return Err(unresolved("a placeholder for a variable has no path and no default", advice));
        }
        let allowlist = format!("{PROVIDERS}.{provider}.param.allowlist.pattern");
        if let Some(pattern) = self.setting(&allowlist) {
            let allowed = Expression::parse(pattern).map_err(|why| {
                unresolved(
                    format!("the provider's `{allowlist}` cannot be read as a regular expression"),
                    why.to_string(),
                )
            })?;
            if allowed.matches(key) != Ok(true) {
                let advice = format!("`{allowlist}` must match the whole name");
                return Err(unresolved(format!("the provider may not read the variable `{key}`"), advice));
            }
        }
        std::env::var(key).map_err(|error| {
            let how = if error == std::env::VarError::NotPresent { "not set" } else { "not UTF-8" };
            unresolved(format!("the placeholder's variable `{key}` is {how}"), "set it in this program's environment")
        })
    }

    /// The path, if the provider may read it.
    fn allowed(&self, provider: &str, path: &str) -> Result<PathBuf, Unresolved> {
        if path.is_empty() {
            return Err(unresolved("the placeholder has no path", format!("the form is `${{{provider}:PATH:KEY}}`")));
        }
        let list = format!("{PROVIDERS}.{provider}.param.allowed.paths");
        let Some(allowed) = self.setting(&list).filter(|paths| !paths.is_empty()) else { return Ok(path.into()) };
        let allowed: Vec<PathBuf> = allowed.split(',').map(|it| normalized(it.trim())).collect();
        if let Some(wrong) = allowed.iter().find(|it| !it.is_absolute() || !it.exists()) {
            let cause = format!("the provider's `{list}` has `{}`", wrong.display());
            return Err(unresolved(cause, "each of these paths must be absolute and exist"));
        }
        let path = normalized(path);
        if !allowed.iter().any(|it| path.starts_with(it)) {
            let cause = format!("the provider may not read `{}`", path.display());
            return Err(unresolved(cause, format!("add it to `{list}`")));
        }
        Ok(path)
    }
}

/// The path without `.` and `..`. Links are not followed.
fn normalized(path: &str) -> PathBuf {
    let mut out = PathBuf::new();
    for part in Path::new(path).components() {
        if part != Component::ParentDir || !out.pop() {
            out.push(part);
        }
    }
    out
}

fn in_file(path: &Path, key: &str) -> Result<String, Unresolved> {
    let decoded = read_text(path)?;
    // The problems of that file would show its lines.
    let properties = java::read(&decoded.text, 0, &mut Problems::default());
    let Some(property) = properties.into_iter().find(|it| it.name == key) else {
        let cause = format!("the placeholder's file `{}` has no key `{key}`", path.display());
        return Err(unresolved(cause, "add a line with this key to it"));
    };

    if decoded.is_malformed(&property.value) {
        let line = decoded.text[..property.value_at.start()].matches('\n').count() + 1;
        let cause = format!("line {line} of the placeholder's file `{}` is not valid UTF-8", path.display());
        return Err(unresolved(cause, SAVE_AS_UTF8));
    }
    Ok(property.value)
}

fn in_directory(path: &Path, key: &str) -> Result<String, Unresolved> {
    if Path::new(key).file_name().is_none_or(|name| name != key) {
        return Err(unresolved(format!("the placeholder's key `{key}` is not a file name"), "name a file in it"));
    }

    let file = path.join(key);
    read_text(&file)?.into_valid_text().map_err(|error| {
        unresolved(format!("the placeholder's file `{}` cannot be read: {error}", file.display()), SAVE_AS_UTF8)
    })
}

#[expect(clippy::disallowed_methods, reason = "the configuration is read before there is a process that has a seam")]
fn read_text(path: &Path) -> Result<Decoded, Unresolved> {
    let unreadable = |why: &dyn std::fmt::Display| {
        let cause = format!("the placeholder's file `{}` cannot be read: {why}", path.display());
        unresolved(cause, "make it readable; relative paths are resolved from the working directory")
    };
    let bytes = match path.metadata() {
        Ok(known) if !known.is_file() => return Err(unreadable(&"it is not a regular file")),
        Ok(known) if known.len() > BYTES_MAX => return Err(unreadable(&"it is larger than 1 MiB")),
        _ => std::fs::read(path).map_err(|error| unreadable(&error))?,
    };
    decode_text(&bytes).map_err(|error| unreadable(&error))
}
