//! Gathers the services of a Compose project from its files: `.env`, the override file, `include`, `extends` and
//! `env_file`.
//!
//! Problems are shown in the user's file. What comes from another file stands at the place that names that file.

use std::ops::Range;
use std::rc::Rc;

use scenario::yaml::{self, Value};
use scenario::{FileError, Files, Problem, Problems, Severity, Source, code};

use super::service::{ComposeFile, Node, Service, beside, file_name, is_reset};
use super::variables::{self, Budget, Variables};

/// The names that Compose finds by itself. Only then does it add the first of the override files.
const DEFAULT_NAMES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES: [&str; 4] =
    ["compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"];

const MAX_DEPTH: usize = 16;
const MAX_SERVICES: usize = 1_000;
/// What reading a file or merging a definition takes from the budget, so that their number is limited too.
const STEP_BYTES: usize = 2_048;

#[derive(Default)]
pub struct Project {
    pub services: Vec<Service>,
    /// The variables of `.env`.
    pub variables: Variables,
    pub override_name: Option<&'static str>,
    /// The included files that cannot be read.
    pub unread: Vec<String>,
}

/// Reads the files of a project. A method returns `None` after it has reported an error.
pub struct Loader<'a> {
    pub files: &'a dyn Files,
    pub problems: &'a mut Problems,
    pub budget: Budget,
    /// The files that exist, but cannot be read.
    pub unreadable: Vec<String>,
    bases: Vec<Base>,
}

/// A file that `extends` has named.
struct Base {
    path: String,
    /// The variables that were substituted in it.
    variables: Variables,
    documents: Rc<[ComposeFile]>,
}

impl<'a> Loader<'a> {
    pub fn new(files: &'a dyn Files, problems: &'a mut Problems) -> Self {
        Self { files, problems, budget: Budget::new(), unreadable: Vec::new(), bases: Vec::new() }
    }

    /// `documents` are those of the user's file at `path`.
    pub fn load(&mut self, path: &str, documents: Vec<yaml::Node>) -> Option<Project> {
        let mut project = Project::default();
        let mut variables = Variables::new();
        self.read_variables(&beside(path, ".env"), &(0..0), &Variables::new(), &mut variables)?;
        for file in self.interpolate(path, documents, &variables, None) {
            self.add_file(&mut project, &file, &variables, 0)?;
        }

        let found = OVERRIDE_NAMES.into_iter().find_map(|name| Some((name, self.read(&beside(path, name))?)));
        if let Some((name, source)) = found
            && DEFAULT_NAMES.contains(&file_name(path))
        {
            project.override_name = Some(name);
            for file in self.parse(&source, &(0..0), &variables)? {
                self.add_file(&mut project, &file, &variables, 0)?;
                for service in &mut project.services {
                    service.is_overridden |= file.root.get(&["services", &service.name]).is_some();
                }
            }
        }

        for service in &mut project.services {
            for file in &service.env_files {
                let exists = self.read_variables(&file.path, &service.span, &variables, &mut service.file_variables)?;
                if !exists && file.is_required {
                    service.unread.push(file.path.clone());
                }
            }
        }
        project.variables = variables;
        self.check_budget()?;
        Some(project)
    }

    /// `None` if the file is missing or unreadable, which is no error. Every answer names the unreadable files.
    pub fn read(&mut self, path: &str) -> Option<Source> {
        if !self.budget.spend(STEP_BYTES) {
            return None;
        }
        let source = match self.files.read(path) {
            Ok((path, bytes)) => {
                self.budget.spend(bytes.len());
                problem::decode_text(&bytes).ok().map(|decoded| Source::new(path, decoded.text))
            }
            Err(FileError::Unreadable(_)) => None,
            Err(FileError::NotFound) => return None,
        };
        if source.is_none() {
            self.unreadable.push(path.to_owned());
        }
        source
    }

    pub(crate) fn check_budget(&mut self) -> Option<()> {
        if self.budget.is_exhausted() {
            let title = format!("this Compose project expands to more than {} MiB", Budget::MAX_MIB);
            self.problems.whole(code::OUT_OF_RANGE, title).label("pass a file with only the Kafka services");
            return None;
        }
        Some(())
    }

    /// Reports the first error of another file at `span`.
    pub fn check_file(&mut self, source: &Source, found: Problems, span: &Range<usize>) -> Option<()> {
        let Some(error) = found.list.into_iter().find(|it| it.severity == Severity::Error) else { return Some(()) };
        let line = error.place.map_or(1, |place| source.line_and_column(place.start()).0);
        self.refuse(error.code, span, format!("{}:{line}: {}", source.path, error.title)).label = error.label;
        None
    }

    /// An empty span means that the user's file does not name the cause.
    fn refuse(&mut self, code: &'static str, span: &Range<usize>, title: String) -> &mut Problem {
        if span.is_empty() { self.problems.whole(code, title) } else { self.problems.error(code, span.clone(), title) }
    }

    /// Returns whether the file exists.
    fn read_variables(
        &mut self,
        path: &str,
        span: &Range<usize>,
        outer: &Variables,
        defined: &mut Variables,
    ) -> Option<bool> {
        let Some(source) = self.read(path) else { return Some(false) };
        if let Err(line) = variables::read_file(&source.text, outer, defined, &mut self.budget) {
            self.refuse(
                code::SYNTAX,
                span,
                format!("{}:{}: invalid definition of a variable", source.path, line.number),
            )
            .label("write NAME=value, and close each quote");
            return None;
        }
        Some(true)
    }

    fn parse(&mut self, source: &Source, span: &Range<usize>, variables: &Variables) -> Option<Vec<ComposeFile>> {
        let mut found = Problems::default();
        let documents = yaml::parse(&source.text, &mut found);
        self.check_file(source, found, span)?;
        Some(self.interpolate(&source.path, documents?, variables, Some(span)))
    }

    /// With `span`, all values are moved there.
    fn interpolate(
        &mut self,
        path: &str,
        documents: Vec<yaml::Node>,
        variables: &Variables,
        span: Option<&Range<usize>>,
    ) -> Vec<ComposeFile> {
        let roots = documents.into_iter().map(|root| self.interpolate_node(root, variables, span));
        roots.map(|root| ComposeFile { path: path.to_owned(), root }).collect()
    }

    fn interpolate_node(&mut self, node: yaml::Node, variables: &Variables, span: Option<&Range<usize>>) -> Node {
        // Aliases can make a tree much larger than its file.
        self.budget.spend(size_of::<Node>() + node.text(&[]).map_or(0, str::len));
        let value = match node.value {
            Value::Null => Value::Null,
            Value::Scalar { text, is_plain } => {
                Value::Scalar { text: variables::interpolate(&text, &[variables], &mut self.budget), is_plain }
            }
            Value::List(items) => {
                Value::List(items.into_iter().map(|item| self.interpolate_node(item, variables, span)).collect())
            }
            Value::Map(entries) => {
                let mut interpolated = Vec::new();
                for (mut key, value) in entries {
                    key.span = span.cloned().unwrap_or(key.span);
                    interpolated.push((key, self.interpolate_node(value, variables, span)));
                }
                Value::Map(interpolated)
            }
        };
        Node { span: span.cloned().unwrap_or(node.span), value, tag: node.tag }
    }

    fn add_file(
        &mut self,
        project: &mut Project,
        file: &ComposeFile,
        variables: &Variables,
        depth: usize,
    ) -> Option<()> {
        for include in file.root.items(&["include"]) {
            self.check_depth(depth, include)?;
            self.include(project, include, file, variables, depth + 1)?;
        }

        for (name, definition) in file.root.get(&["services"]).map(Node::entries).unwrap_or_default() {
            if matches!(definition.tag.as_deref(), Some("reset" | "override")) {
                project.services.retain(|service| service.name != name.value);
            }
            if is_reset(definition) {
                continue;
            }

            let index = project.services.iter().position(|it| it.name == name.value).unwrap_or(project.services.len());
            if index == MAX_SERVICES {
                self.refuse(
                    code::OUT_OF_RANGE,
                    &name.span,
                    format!("this project has more than {MAX_SERVICES} services"),
                )
                .label("pass a file with only the Kafka services");
                return None;
            }
            if index == project.services.len() {
                project.services.push(Service {
                    name: name.value.clone(),
                    span: name.span.clone(),
                    ..Service::default()
                });
            }
            self.merge(&mut project.services[index], definition, file, variables, depth)?;
        }
        Some(())
    }

    /// An included project has variables of its own, over which those of the including project win.
    fn include(
        &mut self,
        project: &mut Project,
        include: &Node,
        file: &ComposeFile,
        outer: &Variables,
        depth: usize,
    ) -> Option<()> {
        let paths_at = |key: &[&str]| {
            Vec::from_iter(include.one_or_more(key).iter().filter_map(|it| Some(file.resolve(it.text(&[])?))))
        };
        let paths = [paths_at(&[]), paths_at(&["path"])].concat();
        let Some(first) = paths.first() else { return Some(()) };
        // The relative paths in all of these files begin in one folder.
        let base =
            paths_at(&["project_directory"]).pop().map_or(first.clone(), |folder| format!("{folder}/compose.yaml"));

        let mut env_files = paths_at(&["env_file"]);
        if env_files.is_empty() {
            env_files.push(beside(&base, ".env"));
        }
        let mut variables = Variables::new();
        for path in &env_files {
            self.read_variables(path, &include.span, outer, &mut variables)?;
        }
        variables.extend(outer.clone());

        for path in paths {
            let Some(source) = self.read(&path) else {
                project.unread.push(path);
                continue;
            };
            for included in self.parse(&source, &include.span, &variables)? {
                self.add_file(project, &ComposeFile { path: base.clone(), ..included }, &variables, depth)?;
            }
        }
        Some(())
    }

    /// Merges a definition into a service, after the definition that it extends.
    fn merge(
        &mut self,
        service: &mut Service,
        definition: &Node,
        file: &ComposeFile,
        variables: &Variables,
        depth: usize,
    ) -> Option<()> {
        if let Some(extends) = definition.get(&["extends"]) {
            self.check_depth(depth, extends)?;
            match extends.text(&["file"]).map(|name| file.resolve(name)) {
                None => self.merge_base(service, extends, file, variables, depth + 1)?,
                Some(path) => match self.read_base(&path, &extends.span, variables)?.first() {
                    Some(other) => self.merge_base(service, extends, other, variables, depth + 1)?,
                    None => service.unread.push(path),
                },
            }
        }

        self.budget.spend(STEP_BYTES + definition.bytes());
        self.check_budget()?;
        service.merge(definition, file, variables);
        Some(())
    }

    /// The documents of a file that a service extends, or none if it cannot be read. Many services share such a file.
    fn read_base(&mut self, path: &str, span: &Range<usize>, variables: &Variables) -> Option<Rc<[ComposeFile]>> {
        if let Some(known) = self.bases.iter().find(|known| known.path == path && known.variables == *variables) {
            return Some(Rc::clone(&known.documents));
        }

        let documents: Rc<[ComposeFile]> = match self.read(path) {
            Some(source) => self.parse(&source, span, variables)?.into(),
            None => Rc::default(),
        };
        self.bases.push(Base { path: path.to_owned(), variables: variables.clone(), documents: Rc::clone(&documents) });
        Some(documents)
    }

    fn merge_base(
        &mut self,
        service: &mut Service,
        extends: &Node,
        file: &ComposeFile,
        variables: &Variables,
        depth: usize,
    ) -> Option<()> {
        let name = extends.text(&[]).or(extends.text(&["service"])).unwrap_or_default();
        let Some(base) = file.root.get(&["services", name]) else {
            self.refuse(code::UNKNOWN_WORD, &extends.span, format!("there is no service `{name}` to extend"))
                .label(format!("name a service of {}", file_name(&file.path)));
            return None;
        };
        self.merge(service, base, file, variables, depth)
    }

    fn check_depth(&mut self, depth: usize, reference: &Node) -> Option<()> {
        if depth >= MAX_DEPTH {
            self.refuse(
                code::OUT_OF_RANGE,
                &reference.span,
                format!("`extends` and `include` nest more than {MAX_DEPTH} levels"),
            )
            .label("remove the cycle");
            return None;
        }
        self.check_budget()
    }
}
