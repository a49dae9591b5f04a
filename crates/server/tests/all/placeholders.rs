//! Placeholders in a configuration are resolved as by Kafka's config providers.

#![expect(
    clippy::disallowed_methods,
    reason = "the test writes the files, and reads the variable, that placeholders name"
)]

use tempfile::TempDir;

use crate::settings::{file, good, said};

/// A directory with values, and the lines of a configuration that may read them.
fn providers() -> (TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("values"), "isr = 2\nword=tulip\nnested=${vars:HOME}\n").unwrap();
    std::fs::write(dir.path().join("partitions"), "7\n").unwrap();
    let text = format!(
        "config.providers=vars,secrets,dir,vault,bare
config.providers.vars.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.vars.param.allowlist.pattern=PATH|UNSET_.*
config.providers.secrets.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.secrets.param.allowed.paths={}
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.vault.class=com.example.Vault
",
        dir.path().display()
    );
    (dir, text)
}

#[test]
fn values_come_from_variables_files_and_directories() {
    let (dir, text) = providers();
    let lines =
        "min.insync.replicas=${secrets:DIR/values:isr}\nbroker.rack=<${vars:PATH}|${secrets:DIR/values:nested}>";
    let [lines, set] =
        [lines, "num.partitions=${dir:DIR:partitions}"].map(|it| it.replace("DIR", dir.path().to_str().unwrap()));
    let text = text + &lines;
    assert_eq!(said("a.properties", &text, &set), "");
    let config = good(file("a.properties", &text), &set);
    assert_eq!((config.numbers.min_insync_replicas, config.numbers.num_partitions), (2, 7));
    assert_eq!(config.rack, Some(format!("<{}|${{vars:HOME}}>", std::env::var("PATH").unwrap())));
}

#[test]
fn a_placeholder_without_a_value_is_told_by_its_cause_unless_it_is_replaced() {
    let (dir, text) = providers();
    for (placeholder, cause) in [
        ("${N}", "it names no config provider"),
        ("${env:N}", "`config.providers` does not list `env`"),
        ("${bare:N}", "the provider `bare` has no class"),
        ("${vault:a:b}", "the Java class `com.example.Vault`"),
        ("${vars:UNSET_NAME}", "variable `UNSET_NAME` is not set"),
        ("${vars:PATHS}", "may not read the variable"),
        ("${vars:PATH:3}", "has no path and no default"),
        ("${secrets:DIR/../values:isr}", "the provider may not read"),
        ("${secrets:DIR/absent:isr}", "absent` cannot be read"),
        ("${secrets:DIR:isr}", "it is not a regular file"),
        ("${secrets:DIR/values:other}", "has no key `other`"),
        ("${dir:DIR:./partitions}", "is not a file name"),
        ("${secrets:DIR/values:word}", "cannot be `[hidden]`"),
    ] {
        let text = format!("{text}num.partitions={}", placeholder.replace("DIR", dir.path().to_str().unwrap()));
        let refused = said("a.properties", &text, "");
        assert!(refused.starts_with("error") && refused.contains(cause) && !refused.contains("tulip"), "{refused}");
        assert_eq!(said("a.properties", &text, "num.partitions=3"), "");
    }
    good(file("a.properties", "ssl.key.password=${vault:a:b}\nssl.keystore.location=${env:STORE}"), "");
}
