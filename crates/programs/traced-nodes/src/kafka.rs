//! Finds the Apache Kafka and the JDK of this computer.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::error::TracedError;

const OLDEST_RELEASE: [u32; 2] = [3, 2];
/// Kafka 4 needs it, and so does `WarmJvm.java`.
const OLDEST_JAVA: u32 = 17;

#[derive(Clone, Debug)]
pub(crate) struct Installation {
    /// The folder of the jars.
    pub libs: PathBuf,
    pub version: String,
    pub java_home: PathBuf,
    pub java_version: String,
}

impl Installation {
    pub fn find(home: &Path) -> Result<Self, TracedError> {
        // Confluent's archive has its jars in another folder.
        let libs =
            Some(home.join("share/java/kafka")).filter(|libs| libs.is_dir()).unwrap_or_else(|| home.join("libs"));
        let Some(version) = find_version(&libs) else { return Err(TracedError::NoKafka { libs }) };
        if numbers_of(&version)[..] < OLDEST_RELEASE[..] {
            return Err(TracedError::OldKafka(version));
        }

        let java = match env::var_os("JAVA_HOME") {
            Some(home) if !home.is_empty() => Path::new(&home).join("bin/java"),
            _ => PathBuf::from("java"),
        };
        let (java_home, java_version) = ask_java(java)?;
        if numbers_of(&java_version).first().is_none_or(|major| *major < OLDEST_JAVA) {
            return Err(TracedError::OldJava { kafka: version, java: java_version });
        }
        Ok(Self { libs: libs.canonicalize()?, version, java_home: java_home.canonicalize()?, java_version })
    }

    pub fn is_at_least(&self, release: [u32; 2]) -> bool {
        numbers_of(&self.version)[..] >= release[..]
    }
}

/// The version in the name of the broker's jar, such as `kafka_2.13-4.3.1.jar`.
fn find_version(libs: &Path) -> Option<String> {
    let names = libs.read_dir().ok()?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let version = |name: String| Some(name.strip_prefix("kafka_")?.strip_suffix(".jar")?.split_once('-')?.1.to_owned());
    // Some releases also have `kafka_2.13-4.3.1-sources.jar`.
    names.filter_map(version).min_by_key(String::len)
}

/// The numbers of a version. Confluent's `7.9.0-ccs` is Kafka 3.9.
fn numbers_of(version: &str) -> Vec<u32> {
    let digits = version.split(|letter: char| !letter.is_ascii_digit());
    let mut numbers: Vec<u32> = digits.map_while(|digits| digits.parse().ok()).collect();
    if let Some(major) = numbers.first_mut()
        && (version.ends_with("-ccs") || version.ends_with("-ce"))
    {
        *major = major.saturating_sub(4);
    }
    numbers
}

/// Returns its home and its version. The command itself may be a script of a version manager.
fn ask_java(java: PathBuf) -> Result<(PathBuf, String), TracedError> {
    let output = Command::new(&java).args(["-XshowSettings:properties", "-version"]).stdin(Stdio::null()).output();
    let output = output.map_err(|error| TracedError::NoJava { java: java.clone(), error })?;
    let settings = String::from_utf8_lossy(&output.stderr);
    let property = |name| settings.lines().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix(" = "));

    let Some((home, version)) = property("java.home").zip(property("java.runtime.version")) else {
        let output = format!("{}{settings}", String::from_utf8_lossy(&output.stdout)).trim().to_owned();
        return Err(TracedError::JavaFailed { java, output });
    };
    Ok((home.into(), version.to_owned()))
}

/// The processor's model, and a digest of its features, by which a JVM chooses the code that it runs.
pub fn describe_processor() -> String {
    let processors = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let field = |name| {
        let value = processors.lines().find_map(|line| Some(line.strip_prefix(name)?.split_once(':')?.1));
        value.unwrap_or_default().trim()
    };
    format!("{} with features {:08x}", field("model name"), crc32c::crc32c(field("flags").as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_comes_from_the_brokers_jar() {
        let libs = tempfile::tempdir().unwrap();
        assert_eq!(find_version(libs.path()), None);
        for name in ["kafka-clients-9.0.0.jar", "kafka_2.13-3.10.0-sources.jar", "kafka_2.13-3.10.0.jar"] {
            std::fs::write(libs.path().join(name), "").unwrap();
        }
        assert_eq!(find_version(libs.path()).unwrap(), "3.10.0");
        assert!(numbers_of("3.10.0")[..] > OLDEST_RELEASE[..] && numbers_of("3.1.2")[..] < OLDEST_RELEASE[..]);
        assert_eq!(numbers_of("7.9.1-ccs"), [3, 9, 1]);
    }
}
