//! A Compose service, and how a further definition of it merges into what is known.

use std::ops::Range;
use std::path::Path;

use collections::SortedMap;
use scenario::{Spanned, yaml};

use super::variables::Variables;
use crate::values::Expanded;

/// YAML after interpolation.
pub type Node = yaml::Node<Expanded>;

/// One YAML document of a project, after interpolation.
pub struct ComposeFile {
    pub path: String,
    pub root: Node,
}

impl ComposeFile {
    /// The path of a file that this one names.
    pub fn resolve(&self, name: &str) -> String {
        beside(&self.path, name)
    }
}

/// The path of `name`, relative to the folder of the file at `path`.
pub fn beside(path: &str, name: &str) -> String {
    Path::new(path).with_file_name(name.strip_prefix("./").unwrap_or(name)).display().to_string()
}

pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[derive(Clone)]
pub enum MountSource {
    /// A file or a folder of the host.
    Path(String),
    /// The `content` of a config.
    Text(String),
    Volume,
}

#[derive(Clone)]
pub struct Mount {
    pub source: MountSource,
    pub target: String,
}

impl Mount {
    /// The rest of a path of the container, if the path is the target or lies below it.
    pub fn remainder<'a>(&self, path: &'a str) -> Option<&'a str> {
        let rest = path.strip_prefix(self.target.trim_end_matches('/'))?;
        (rest.is_empty() || rest.starts_with('/')).then_some(rest)
    }
}

pub struct EnvFile {
    pub path: String,
    pub is_required: bool,
}

#[derive(Default)]
pub struct Service {
    pub name: String,
    /// Where the user's file defines or includes the service.
    pub span: Range<usize>,
    pub image: Option<Expanded>,
    pub is_built: bool,
    /// The variables of `environment`. One without a value is taken from the shell.
    pub environment: SortedMap<String, Spanned<Option<Expanded>>>,
    pub env_files: Vec<EnvFile>,
    /// The variables of `env_files`.
    pub file_variables: Variables,
    pub entrypoint: String,
    pub command: String,
    /// The commands of `healthcheck` and `post_start`.
    pub hooks: Vec<String>,
    pub volumes: Vec<Mount>,
    pub configs: Vec<Mount>,
    pub profiles: Vec<String>,
    pub replicas: Option<Spanned<String>>,
    pub has_limits: bool,
    pub is_overridden: bool,
    /// The files that the service needs, and that cannot be read.
    pub unread: Vec<String>,
}

impl Service {
    /// Merges a definition into the service. Scalars and commands are replaced; maps and lists are extended.
    pub fn merge(&mut self, definition: &Node, file: &ComposeFile, variables: &Variables) {
        for (key, node) in definition.entries() {
            if matches!(node.tag.as_deref(), Some("reset" | "override")) {
                self.clear(&key.value);
            }
            if is_reset(node) {
                continue;
            }

            let values = node.one_or_more(&[]);
            let texts = || values.iter().filter_map(|value| value.text(&[]));
            match key.value.as_str() {
                "image" => self.image = node.scalar(&[]).cloned(),
                "build" => self.is_built = true,
                "environment" => self.merge_environment(node, variables),
                "env_file" => self.env_files.extend(values.iter().filter_map(|it| env_file_of(it, file))),
                "entrypoint" => self.entrypoint = Vec::from_iter(texts()).join(" "),
                "command" => self.command = Vec::from_iter(texts()).join(" "),
                "healthcheck" => self.hooks.push(join_words(node, "test")),
                "post_start" => self.hooks.extend(values.iter().map(|hook| join_words(hook, "command"))),
                "volumes" => self.volumes.extend(values.iter().filter_map(|it| volume_of(it, file))),
                "configs" => self.configs.extend(values.iter().filter_map(|it| config_of(it, file))),
                "profiles" => self.profiles.extend(texts().map(str::to_owned)),
                "cpus" | "mem_limit" => self.has_limits = true,
                "scale" => self.replicas = spanned_text(node),
                "deploy" => {
                    self.has_limits |= node.get(&["resources"]).is_some();
                    if let Some(replicas) = node.get(&["replicas"]) {
                        self.replicas = spanned_text(replicas);
                    }
                }
                _ => {}
            }
        }
    }

    fn clear(&mut self, key: &str) {
        match key {
            "image" => self.image = None,
            "build" => self.is_built = false,
            "environment" => self.environment.clear(),
            "env_file" => self.env_files.clear(),
            "entrypoint" => self.entrypoint.clear(),
            "command" => self.command.clear(),
            "volumes" => self.volumes.clear(),
            "configs" => self.configs.clear(),
            "profiles" => self.profiles.clear(),
            "scale" | "deploy" => self.replicas = None,
            _ => {}
        }
    }

    /// `environment` is a map, or a list of `NAME=value`.
    fn merge_environment(&mut self, environment: &Node, variables: &Variables) {
        let mut set = |name: &str, value: Option<Expanded>, node: &Node| {
            if is_reset(node) {
                self.environment.remove(name);
            } else {
                let value = value.or_else(|| variables.get(name).cloned());
                self.environment.insert(name.to_owned(), Spanned::new(value, node.span.clone()));
            }
        };

        for (name, node) in environment.entries() {
            set(&name.value, node.scalar(&[]).cloned(), node);
        }
        for node in environment.items(&[]) {
            let item = node.scalar(&[]).cloned().unwrap_or_default();
            match item.text.split_once('=') {
                Some((name, value)) => set(name, Some(item.part(value)), node),
                None => set(&item.text, None, node),
            }
        }
    }

    /// The variables of the container. `environment` wins over `env_file`, even where it has no value.
    pub fn variables(&self) -> Variables {
        let mut variables = self.file_variables.clone();
        for (name, value) in self.environment.iter() {
            match &value.value {
                Some(value) => variables.insert(name.clone(), value.clone()),
                None => variables.remove(name),
            };
        }
        variables
    }

    /// Where the user's file gives a variable its value.
    pub fn span_of(&self, variable: &str) -> Range<usize> {
        self.environment.get(variable).map_or(&self.span, |value| &value.span).clone()
    }

    pub fn mounts(&self) -> impl Iterator<Item = &Mount> {
        self.volumes.iter().chain(&self.configs)
    }

    /// The innermost mount that holds a path of the container.
    pub(crate) fn mount_at(&self, path: &str) -> Option<&Mount> {
        self.mounts().filter(|mount| mount.remainder(path).is_some()).max_by_key(|mount| mount.target.len())
    }
}

pub fn is_reset(node: &Node) -> bool {
    node.tag.as_deref() == Some("reset")
}

/// The command at a key, which is a text or a list of words.
fn join_words(node: &Node, key: &str) -> String {
    Vec::from_iter(node.one_or_more(&[key]).iter().filter_map(|word| word.text(&[]))).join(" ")
}

fn spanned_text(node: &Node) -> Option<Spanned<String>> {
    if is_reset(node) {
        return None;
    }
    Some(Spanned::new(node.text(&[])?.to_owned(), node.span.clone()))
}

fn env_file_of(node: &Node, file: &ComposeFile) -> Option<EnvFile> {
    let path = node.text(&[]).or(node.text(&["path"]))?;
    Some(EnvFile { path: file.resolve(path), is_required: node.text(&["required"]) != Some("false") })
}

/// A volume is `SOURCE:TARGET:MODE`, `TARGET` or a map.
fn volume_of(node: &Node, file: &ComposeFile) -> Option<Mount> {
    let (source, target) = match node.text(&[]).map(|text| (text, text.split_once(':'))) {
        Some((_, Some((source, rest)))) => (source, rest.split(':').next()?),
        Some((target, None)) => ("", target),
        None => (node.text(&["source"]).unwrap_or_default(), node.text(&["target"])?),
    };

    // Compose is usually started in the folder of its file.
    let source = source.replacen("${PWD}", ".", 1);
    let is_path = source.starts_with(['.', '/', '~', '$']) || node.text(&["type"]) == Some("bind");
    let source = if is_path { MountSource::Path(file.resolve(&source)) } else { MountSource::Volume };
    Some(Mount { source, target: target.to_owned() })
}

fn config_of(node: &Node, file: &ComposeFile) -> Option<Mount> {
    let name = node.text(&[]).or(node.text(&["source"]))?;
    let source = match file.root.text(&["configs", name, "content"]) {
        Some(content) => MountSource::Text(content.to_owned()),
        None => MountSource::Path(file.resolve(file.root.text(&["configs", name, "file"]).unwrap_or(name))),
    };
    Some(Mount { source, target: node.text(&["target"]).map_or_else(|| format!("/{name}"), str::to_owned) })
}
