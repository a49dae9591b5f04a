//! What the program makes of its own definitions: completions, the schema, and the list of scenarios by subject.
//! `scripts/check/schema` tries the schema with a validator.

use crate::cli::support::Workdir;

#[test]
fn completions_know_commands_and_options() {
    for shell in ["bash", "zsh", "fish"] {
        let script = Workdir::new().run(&format!("completions {shell}"), 0, "whatif");
        assert!(script.contains("broker-down"), "{script}");
    }
    Workdir::new().run("completions bsh", 2, "bash");
}

#[test]
fn the_schema_has_the_keys_of_nested_tables() {
    let schema: serde_json::Value = serde_json::from_str(&Workdir::new().run("schema", 0, "")).unwrap();
    let fault = &schema["properties"]["timeline"]["properties"]["faults"]["items"];
    assert_eq!(fault["properties"]["restart_after"]["type"], "string");
    assert_eq!(fault["additionalProperties"], false);
}

#[test]
fn a_list_begins_with_applications_and_groups_the_rest_by_subject() {
    let workdir = Workdir::new();
    workdir.run("check live-analytics", 2, "did you mean `applications/live-analytics`?");
    let text = workdir.run("list --show leader-failover", 0, "");
    for folder in ["scenarios/applications", "scenarios/a-team"] {
        std::fs::create_dir_all(workdir.path(folder)).unwrap();
    }
    for name in ["z", "a-team/x", "applications/feed-fails", "applications/feed"] {
        workdir.write(&format!("scenarios/{name}.toml"), &text);
    }
    workdir.write("scenarios/a.toml", &text.replace(r#"["failover", "nightly"]"#, "[]"));
    let printed = workdir.run("list", 0, "");
    let heads = printed.lines().filter(|line| !line.is_empty() && !line.starts_with(' '));
    let heads: Vec<&str> =
        heads.filter_map(|line| line.trim_start_matches("scenarios/").split(".toml").next()).collect();
    assert_eq!(
        heads.join(", "),
        "# Applications, applications/feed, applications/feed-fails, # Failover and restarts, z, # Other, a, \
         # A-team, a-team/x"
    );
}
