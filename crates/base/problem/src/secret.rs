//! Finds the secrets in a text that a user wrote, so that no message shows them.
//!
//! The text may be in any format of configurations, and broken, because that is when it is shown. So nothing is parsed:
//! a secret is what follows a name that [`is_secret`], a PEM block, the options of a JAAS module, or the password in a
//! URL. If its end is in doubt, more is hidden.

use std::ops::Range;

/// What is shown in place of a secret, as in Kafka.
pub const HIDDEN: &str = "[hidden]";

/// Whether the value of a property of this name may be a secret. Misspelled names and those of plug-ins count, too.
pub fn is_secret(name: &str) -> bool {
    const PARTS: &[&str] =
        &["passw", "passphrase", "secret", "jaas", "credential", "apikey", "accesskey", "privatekey", "user.info"];
    const WORDS: &[&str] = &["pw", "pin", "jas", "jass"];
    const WORD_ENDS: &[&str] = &["pass", "pwd"];
    const SUFFIXES: &[&str] = &["key", "auth", "authorization", "license", "certificates", "chain"];
    const MISSPELLED: &[(&str, usize)] = &[("password", 2), ("passphrase", 2), ("secret", 1)];
    let name = name.to_lowercase().replace(['"', '\''], "");
    let name = without_own_names(name.trim());
    // The fault names a user.
    if name.ends_with("ssl.client.auth") || name.rsplit('.').next() == Some("change_password") {
        return false;
    }
    let words = || name.split(|letter: char| !letter.is_ascii_alphabetic()).filter(|word| !word.is_empty());
    let is_misspelled = |word: &str| {
        MISSPELLED.iter().any(|(right, most)| {
            word.len().abs_diff(right.len()) <= *most && strsim::osa_distance(word, right) <= *most
        })
    };
    // JAAS has the password of each user as `user_NAME`.
    name.starts_with("user_")
        || PARTS.iter().any(|part| name.contains(part))
        || words().any(|word| WORDS.contains(&word) || is_misspelled(word))
        || words().any(|word| WORD_ENDS.iter().any(|end| word.ends_with(end)))
        || words().next_back().is_some_and(|word| SUFFIXES.contains(&word) || word.ends_with("token"))
}

/// The end of a path that begins with a name of the user's choice: `topics.password-resets.partitions` is no secret.
fn without_own_names(name: &str) -> &str {
    let path = name.strip_prefix("swarm.").unwrap_or(name);
    if !["topics.", "load.", "config.providers."].iter().any(|start| path.starts_with(start)) {
        return name;
    }
    let property = path.split_once(".config.").or_else(|| path.split_once(".param.")).or_else(|| path.rsplit_once('.'));
    property.map_or(name, |(_, property)| property)
}

/// The text with [`HIDDEN`] in place of its secrets. Lines keep their numbers.
pub fn hide(text: &str) -> String {
    Secrets::of(text).hidden()
}

/// Like [`hide`], for one `name=value` of a command line, whose value has no quotes and may have several lines.
pub fn hide_setting(setting: &str) -> String {
    match setting.split_once('=') {
        Some((name, value)) if name.trim().chars().all(is_of_name) && is_secret(name) && !is_table(value) => {
            format!("{name}={HIDDEN}")
        }
        _ => hide(setting),
    }
}

/// A message without those of its parts between backticks that repeat `secret`, or a piece of it.
pub(crate) fn hide_quoted(message: &str, secret: &str) -> String {
    // Escapes, joined lines and case may differ between a text and what was read from it.
    let plain = |text: &str| text.to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), "");
    let message = if secret.contains('`') { message.replace(secret, HIDDEN) } else { message.to_owned() };
    let secret = plain(secret);
    map_quoted(&message, |part| {
        let letters = plain(part);
        if letters.len() > 1 && secret.contains(&letters) { HIDDEN.to_owned() } else { part.to_owned() }
    })
}

/// A message with each of its parts between backticks replaced.
pub(crate) fn map_quoted(message: &str, replace: impl Fn(&str) -> String) -> String {
    let parts = message.split('`').enumerate();
    let parts = parts.map(|(index, part)| if index % 2 == 1 { replace(part) } else { part.to_owned() });
    parts.collect::<Vec<_>>().join("`")
}

/// The places of the secrets of a text.
pub struct Secrets<'a> {
    text: &'a str,
    /// In the order of the text. None has more than one line.
    pieces: Vec<Piece>,
}

struct Piece {
    span: Range<usize>,
    shown: &'static str,
}

impl<'a> Secrets<'a> {
    /// Finds the secrets.
    pub fn of(text: &'a str) -> Self {
        let mut secrets = Self { text, pieces: Vec::new() };
        let mut table = "";
        let mut at = 0;
        while at < text.len() {
            let line = text[at..line_end(text, at)].trim();
            if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                table = if name.len() < 256 && name.chars().all(is_of_name) { name } else { "" };
            }
            at = secrets.scan_line(at, table) + 1;
        }
        secrets
    }

    /// The pieces of secrets that a part of the text touches.
    pub fn within(&self, part: &Range<usize>) -> impl Iterator<Item = &'a str> {
        let first = self.pieces.partition_point(|piece| piece.span.end <= part.start);
        let touched = self.pieces[first..].iter().take_while(|piece| piece.span.start < part.end);
        touched.map(|piece| &self.text[piece.span.clone()])
    }

    pub(crate) fn hidden(&self) -> String {
        let mut out = String::with_capacity(self.text.len());
        let mut at = 0;
        for piece in &self.pieces {
            out.extend([&self.text[at..piece.span.start], piece.shown]);
            at = piece.span.end;
        }
        out + &self.text[at..]
    }

    /// Where a part of the text is in [`Self::hidden`]. A part that touches a secret has all of its replacement.
    pub(crate) fn moved(&self, part: &Range<usize>) -> Range<usize> {
        let moved = |at: usize, is_end: bool| {
            let before = self.pieces.iter().take_while(|piece| piece.span.start < at);
            before.fold(at, |moved, piece| match at < piece.span.end {
                true => moved - (at - piece.span.start) + if is_end { piece.shown.len() } else { 0 },
                false => moved + piece.shown.len() - piece.span.len(),
            })
        };
        moved(part.start, false)..moved(part.end, true)
    }

    /// Scans the line that begins at `start`, below the TOML heading `table`. Returns the end of the last line that it
    /// has dealt with.
    fn scan_line(&mut self, start: usize, table: &str) -> usize {
        let text = self.text;
        let end = line_end(text, start);
        let first = end - text[start..end].trim_start().len();
        let mut in_braces = false;
        let mut at = first;
        while let Some(letter) = text[at..end].chars().next() {
            let rest = &text[at..end];
            if !is_of_name(letter) {
                in_braces |= letter == '{';
                let password = url_password(rest).map(|span| at + span.start..at + span.end);
                at = password.as_ref().map_or(at + letter.len_utf8(), |span| span.end);
                self.pieces.extend(password.map(|span| Piece { span, shown: HIDDEN }));
                continue;
            }
            let (name, behind) = rest.split_at(rest.find(|letter| !is_of_name(letter)).unwrap_or(rest.len()));
            let is_first = at == first;
            let is_named =
                || if is_first && !table.is_empty() { is_secret(&format!("{table}.{name}")) } else { is_secret(name) };
            if name.contains("-----BEGIN") {
                return self.hide_from(at);
            }
            if name.ends_with("LoginModule") && behind.starts_with(' ') {
                return self.hide_from(at + name.len());
            }
            // The separator may be missing, too.
            if is_first
                && behind.trim().is_empty()
                && let Some(word) = name.find("password")
            {
                return self.hide_from(at + word + "password".len());
            }
            at += name.len();
            let Some(value) = value_behind(behind, is_first).filter(|value| !is_table(value) && is_named()) else {
                continue;
            };
            at = end - value.len();
            if !in_braces {
                return self.hide_from(at);
            }
            let Some(length) = length_in_table(value) else { return self.hide_from(at) };
            self.pieces.push(Piece { span: at..at + length, shown: "\"[hidden]\"" });
            at += length;
        }
        end
    }

    /// Hides the rest of a line, and the lines that continue it or may be meant to. Returns the end of the last one.
    fn hide_from(&mut self, mut at: usize) -> usize {
        let text = self.text;
        let mut closers = Vec::new();
        loop {
            let end = line_end(text, at);
            let line = text[at..end].trim();
            let start = end - text[at..end].trim_start().len();
            self.pieces.extend((!line.is_empty()).then_some(Piece { span: start..start + line.len(), shown: HIDDEN }));
            for (opener, closer) in [("\"\"\"", "\"\"\""), ("'''", "'''"), ("-----BEGIN", "-----END")] {
                let was_open = closers.contains(&closer);
                let behind = if was_open { Some(line) } else { line.split_once(opener).map(|(_, behind)| behind) };
                closers.retain(|open| *open != closer);
                closers.extend(behind.filter(|behind| !behind.contains(closer)).map(|_| closer));
            }
            if end == text.len() {
                return end;
            }
            at = end + 1;
            if closers.is_empty() && !line.ends_with('\\') && stands_alone(text[at..line_end(text, at)].trim()) {
                return end;
            }
        }
    }
}

fn line_end(text: &str, at: usize) -> usize {
    text[at..].find('\n').map_or(text.len(), |length| at + length)
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "._-\"'".contains(letter) || !letter.is_ascii() && !letter.is_whitespace()
}

/// The rest of a line from the value on, if `behind` follows a name and gives it one. Only the first name of a line
/// needs neither `=` nor a quoted value.
fn value_behind(behind: &str, is_first: bool) -> Option<&str> {
    let rest = behind.trim_start();
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start();
    let is_assigned = rest.starts_with('=') && !behind.starts_with(" == ");
    (is_first || is_assigned || value.starts_with(['"', '\'', '“'])).then_some(value)
}

/// Whether a value is an inline table, whose keys have names of their own.
fn is_table(value: &str) -> bool {
    value
        .trim_start()
        .strip_prefix('{')
        .is_some_and(|inner| inner.trim_start().starts_with('}') || is_assignment(inner))
}

fn is_assignment(text: &str) -> bool {
    let text = text.trim_start();
    let behind = text.trim_start_matches(is_of_name);
    behind.len() < text.len() && behind.trim_start().starts_with('=')
}

/// The length of a value in an inline table, if it is beyond doubt where the value ends.
fn length_in_table(value: &str) -> Option<usize> {
    let length = match value.chars().next()? {
        quote @ ('"' | '\'') => {
            let mut escaped = false;
            let inner = value[1..].find(|letter| {
                let closes = letter == quote && !escaped;
                escaped = letter == '\\' && quote == '"' && !escaped;
                closes
            });
            inner? + 2
        }
        _ => value.find(|letter: char| !letter.is_ascii_alphanumeric()).filter(|length| *length > 0)?,
    };
    let behind = value[length..].trim_start();
    let closes = behind.strip_prefix('}').map(str::trim_start);
    let closes = closes.is_some_and(|rest| rest.is_empty() || rest.starts_with(['}', ']', ',', '#']));
    (closes || behind.strip_prefix(',').is_some_and(is_assignment)).then_some(length)
}

/// The place of the password, if the text begins with `://user:password@`.
fn url_password(text: &str) -> Option<Range<usize>> {
    let rest = text.strip_prefix("://")?;
    // A password may have a slash that should have been escaped.
    let authority = rest.split(|letter: char| letter == ',' || letter.is_whitespace()).next()?;
    let to_path = rest.split(|letter: char| letter == '/' || letter.is_whitespace()).next()?;
    let authority = if to_path.contains('@') { to_path } else { authority };
    let (user, password) = authority.rsplit_once('@')?.0.split_once(':')?;
    let start = "://".len() + user.len() + 1;
    Some(start..start + password.len())
}

/// Whether a line is something else than the rest of a secret that has lost its backslash.
fn stands_alone(line: &str) -> bool {
    let behind = line.trim_start_matches(is_of_name);
    let name = &line[..line.len() - behind.len()];
    let is_dotted = name.contains('.') && !behind.is_empty();
    // Base64 ends with `=`.
    let has_value = behind.trim_start().strip_prefix(['=', ':']).is_some_and(|value| !matches!(value, "" | "="));
    line.is_empty() || line.starts_with(['#', '!', '[', ']', '}']) || is_dotted || has_value && !name.is_empty()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_of_secrets_are_known_however_they_are_spelled() {
        for name in [
            "listener.name.inside.plain.sasl.jaas.config",
            "ssl.keystore.pasword",
            "SSL_KEY_PASSWROD",
            "clientSecret",
            "plugin.storePass",
            "datadog.api.key",
            "vault.token",
            "basic.auth.user.info",
            "user_alice",
            "topics.orders.config.\"db.pwd\"",
            "config.providers.vault.param.token",
        ] {
            assert!(is_secret(name), "{name}");
        }
        for name in [
            "ssl.keystore.location",
            "load.writers.keys",
            "delegation.token.max.lifetime.ms",
            "topics.password-resets.partitions",
            "config.providers.secrets.class",
        ] {
            assert!(!is_secret(name), "{name}");
        }
    }

    #[test]
    fn a_secret_is_hidden_and_its_neighbours_are_not() {
        for (text, shown) in [
            ("a.b=1\r\nssl.key.password = x y#z\r\nc=2", "a.b=1\r\nssl.key.password = [hidden]\r\nc=2"),
            ("a=https://u:x/y@h/z\nb=A://h:1/x,2@h:3", "a=https://u:[hidden]@h/z\nb=A://h:1/x,2@h:3"),
            ("ssl.key.password x\n#old.password=y", "ssl.key.password [hidden]\n#old.password=[hidden]"),
            (
                "a.jaas.config=M \\\n  b=\"x\" \\\n  c=\"y\";\nd=1",
                "a.jaas.config=[hidden]\n  [hidden]\n  [hidden]\nd=1",
            ),
            ("a.password=\nx\nuser_b=\"y\";\nc.d 1", "a.password=\n[hidden]\nuser_b=[hidden]\nc.d 1"),
            ("a=-----BEGIN K-----\nx=y\n-----END K-----\nb=1", "a=[hidden]\n[hidden]\n[hidden]\nb=1"),
            ("secret = \"\"\"\n# x\n\"\"\"\nb = 1", "secret = [hidden]\n[hidden]\n[hidden]\nb = 1"),
            ("[my.secret]\nvalue = 1\n[b]\nvalue = 2", "[my.secret]\nvalue = [hidden]\n[b]\nvalue = 2"),
            (
                r#"c = { "a.pwd" = "x\", y=", b = 2, pw = 7 }"#,
                r#"c = { "a.pwd" = "[hidden]", b = 2, pw = "[hidden]" }"#,
            ),
            (r#"c = { "a.pwd" = "x"y", b = 2 }"#, r#"c = { "a.pwd" = [hidden]"#),
            (r#"c = { "a.pwd": "x" }"#, r#"c = { "a.pwd": "[hidden]" }"#),
            ("a=1 b.password=\"x\",y=z", "a=1 b.password=[hidden]"),
            ("a.passwordXyz", "a.password[hidden]"),
            ("url=https://me:x@y@host/a", "url=https://me:[hidden]@host/a"),
            ("a=org.PlainLoginModule required b=\"x\";", "a=org.PlainLoginModule [hidden]"),
        ] {
            assert_eq!(hide(text), shown);
            assert_eq!(hide(shown), shown);
        }
    }

    #[test]
    fn settings_without_secrets_stay_as_they_are() {
        for setting in [
            "advertised.listeners=A://secret.example:9092,B://key:9093",
            "controller.quorum.voters=1@secret:9093",
            "topics.secrets={ partitions = 3 }",
            r#"expect.slo=["errors of token == 0"]"#,
            r#"timeline.phases=[{ name = "key", pause = ["secret", "pass"] }]"#,
            "min.insync.replicas=${file:/run/secrets/kafka:key}",
        ] {
            assert_eq!(hide_setting(setting), setting);
        }
        assert_eq!(hide_setting("ssl.keystore.key=x\n\ny=z"), "ssl.keystore.key=[hidden]");
    }

    proptest! {
        #[test]
        fn any_text_keeps_its_lines_and_places(text in r#"(pw|password|://|"""|-----BEGIN|[ \n\r\\=:{},@"'\[\]é.a]){0,24}"#) {
            let secrets = Secrets::of(&text);
            let hidden = secrets.hidden();
            prop_assert_eq!(hidden.matches('\n').count(), text.matches('\n').count());
            for (at, letter) in text.char_indices() {
                let part = at..at + letter.len_utf8();
                let shown = &hidden[secrets.moved(&part)];
                prop_assert!(shown.contains(HIDDEN) || shown == &text[part]);
            }
        }
    }
}
