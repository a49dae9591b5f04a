//! No message about a configuration shows a secret.

use std::process::Command;

use broker::config::names;
use metadata::broker_configs::{ConfigType, broker_configs};
use problem::secret::is_secret;
use server::settle::settle;

use crate::settings::file;

#[test]
fn kafkas_passwords_are_secrets_and_nothing_that_a_node_uses_is_one() {
    for config in broker_configs().iter().filter(|config| config.kind == ConfigType::Password) {
        assert!(is_secret(config.name), "{}", config.name);
    }
    for name in names::acted_of_node().chain(names::acted_of_topic()) {
        assert!(!is_secret(name), "{name}");
    }
}

#[test]
fn neither_messages_nor_debug_output_show_a_secret() {
    for (path, text, command_line) in [
        ("a.properties", "ssl.key.password=tulip\nssl.key.password : \"tulip\"\n", ""),
        ("a.properties", "listener.name.a.plain.sasl.jaas.config=M required \\\n  tulip=\"tulip\";\n", ""),
        ("a.properties", "sasl.jaas.config=M required\n  user_a=\"tulip\"\n  password=\"tulip\";\n", ""),
        ("a.properties", "ssl.keystore.key=-----BEGIN KEY-----\ntulip\ntulip==\n-----END KEY-----\n", ""),
        ("a.properties", "ssl.keystore.pasword=tulip\ncom.example.api.token tulip\n", ""),
        ("a.properties", "ssl.key.password=tulip\\utulip\n", ""),
        ("a.properties", "ssl.key.password=\ntulip\n", ""),
        ("a.properties", "num.partitions=3 ssl.key.password=tulip\n", ""),
        ("a.properties", "password.encoder.secret=tulip # old\n", ""),
        ("a.properties", "sasl.oauthbearer.jwks.endpoint.uri=https://u:tulip@localhost/x\n", ""),
        ("a.toml", "ssl = { key.password = \"tulip\", nonsense = 1 }\n", ""),
        ("a.toml", "[ssl.key]\npassword = \"tulip\\q\n", ""),
        ("a.toml", "ssl.key.password = tulip\nssl.keystore.password \"tulip\"\n", ""),
        ("a.toml", "listeners = [\n  # ssl.key.password = \"tulip\"\n  1979-05-27]\n", ""),
        ("a.toml", "node.id = 1\n", "ssl.key.password=tulip\nssl.keystore.password:tulip"),
    ] {
        let read = settle(file(path, text), command_line);
        let reported = read.problems.render(&read.sources, false);
        assert!(reported.contains("[hidden]") && !reported.contains("tulip"), "{reported}");
        let debug = format!("{:?} {:?}", read.sources, read.settings);
        assert!(!debug.contains("tulip"), "{debug}");
    }
}

#[test]
fn a_wrong_command_line_is_refused_without_its_secrets() {
    for words in
        ["ssl.key.password=tulip", "--set ssl.key.password tulip", "--set a.secret = tulip", "--log-format pwd=tulip"]
    {
        let output = Command::new(crate::common::broker_program()).args(words.split(' ')).output().unwrap();
        let reported = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(2) && reported.contains("[hidden]") && !reported.contains("tulip"),
            "{reported}"
        );
    }
}
