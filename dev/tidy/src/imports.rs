//! Which files of a crate import which others.
//!
//! A path counts as an import of the file that its modules lead to. `crate::disk::Device` is an import of
//! `disk/mod.rs`, even if that file only re-exports an item of `disk/device.rs`. So import from the file that defines
//! an item. The imports of test modules do not count.

use std::collections::BTreeMap;
use std::path::Path;

use syn::visit::{self, Visit};
use syn::{Attribute, ItemMod, ItemUse, Macro, UseTree, Visibility};

use crate::sources::rust;

/// A module, as the names that lead to it from the crate's root.
pub type Module = Vec<String>;

/// For each file of a crate the files that it imports, each with a path that does so.
pub type Imports = BTreeMap<Module, BTreeMap<Module, String>>;

/// The module that a file is.
pub fn module(path: &str) -> Module {
    let names = path.trim_end_matches(".rs").split('/').map(str::to_owned).collect::<Module>();
    match names.split_last() {
        Some((last, parents)) if ["mod", "lib", "main"].contains(&last.as_str()) => parents.to_vec(),
        _ => names,
    }
}

/// The imports between the files of the crate in this folder. A library counts without the programs beside it.
pub fn of_crate(folder: &Path) -> Imports {
    let source = folder.join("src");
    let has_library = source.join("lib.rs").exists();
    let mut files = BTreeMap::new();
    for (path, text) in rust(&source) {
        let path = path.strip_prefix(&source).expect("a file below").to_str().expect("a plain name").replace('\\', "/");
        let module = module(&path);
        let is_program = has_library && path == "main.rs" || path.starts_with("bin/");
        if !is_program && !module.iter().any(|name| name == "tests") {
            files.insert(module, text);
        }
    }
    between(&files)
}

/// The imports between these files.
pub fn between(files: &BTreeMap<Module, String>) -> Imports {
    let imports = files.iter().map(|(file, text)| {
        let syntax = syn::parse_file(text).unwrap_or_else(|error| panic!("{}: {error}", file.join("/")));
        let mut reader = Reader { files, file, module: file.clone(), found: BTreeMap::new() };
        reader.visit_file(&syntax);
        (file.clone(), reader.found)
    });
    imports.collect()
}

/// Collects the imports of one file.
struct Reader<'a> {
    files: &'a BTreeMap<Module, String>,
    file: &'a Module,
    /// The module that is being read: the file's, or one that is written inside the file.
    module: Module,
    found: BTreeMap<Module, String>,
}

impl Reader<'_> {
    /// Takes in a path of at least two names.
    fn take(&mut self, path: &[String]) {
        let supers = path.iter().take_while(|name| *name == "super").count();
        let is_child = || self.files.contains_key(&[&self.module[..], &path[..1]].concat());
        let (mut at, rest) = match path[0].as_str() {
            "crate" => (Module::new(), &path[1..]),
            "self" => (self.module.clone(), &path[1..]),
            "super" => (self.module[..self.module.len().saturating_sub(supers)].to_vec(), &path[supers..]),
            _ if is_child() => (self.module.clone(), path),
            _ => return,
        };
        for name in rest {
            at.push(name.clone());
            if !self.files.contains_key(&at) {
                at.pop();
                break;
            }
        }
        // A module that is written inside a file belongs to that file.
        while !self.files.contains_key(&at) {
            at.pop();
        }
        if at != *self.file {
            self.found.entry(at).or_insert_with(|| path.join("::"));
        }
    }

    fn take_tree(&mut self, before: &[String], tree: &UseTree) {
        let with = |name: String| [before, &[name]].concat();
        match tree {
            UseTree::Path(path) => self.take_tree(&with(path.ident.to_string()), &path.tree),
            UseTree::Name(name) => self.take(&with(name.ident.to_string())),
            UseTree::Rename(name) => self.take(&with(name.ident.to_string())),
            UseTree::Glob(_) => self.take(&with("*".to_owned())),
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.take_tree(before, tree);
                }
            }
        }
    }
}

impl<'ast> Visit<'ast> for Reader<'_> {
    fn visit_item_mod(&mut self, item: &'ast ItemMod) {
        if !item.attrs.iter().any(is_for_tests) {
            self.module.push(item.ident.to_string());
            visit::visit_item_mod(self, item);
            self.module.pop();
        }
    }

    fn visit_item_use(&mut self, item: &'ast ItemUse) {
        self.take_tree(&[], &item.tree);
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        let names: Vec<String> = path.segments.iter().map(|segment| segment.ident.to_string()).collect();
        if names.len() > 1 && path.leading_colon.is_none() {
            self.take(&names);
        }
        visit::visit_path(self, path);
    }

    /// What a macro is given is not parsed: its paths are found as words with `::` between them.
    fn visit_macro(&mut self, item: &'ast Macro) {
        let text = item.tokens.to_string().replace(" :: ", "::").replace(":: ", "::").replace(" ::", "::");
        for word in text.split(|letter: char| !letter.is_alphanumeric() && !"_:".contains(letter)) {
            let names: Vec<String> = word.split("::").map(str::to_owned).collect();
            if names.len() > 1 {
                self.take(&names);
            }
        }
    }

    /// `pub(crate)` and `pub(super)` import nothing.
    fn visit_visibility(&mut self, _: &'ast Visibility) {}
}

/// Whether an attribute keeps an item for tests: `#[cfg(test)]`, `#[cfg(all(test, unix))]`.
fn is_for_tests(attribute: &Attribute) -> bool {
    let list = attribute.meta.require_list().ok().filter(|list| list.path.is_ident("cfg"));
    list.is_some_and(|list| {
        list.tokens.to_string().split(|letter: char| !letter.is_alphanumeric()).any(|it| it == "test")
    })
}

#[test]
fn each_form_of_an_import_is_seen() {
    let files = [
        ("lib.rs", "mod disk; mod heap; pub use disk::Device;"),
        ("heap.rs", "use std::io; pub(crate) struct Heap; #[cfg(test)] mod tests { use crate::disk; }"),
        (
            "disk/mod.rs",
            "mod file; use crate::{heap::{self, Heap}, Device as D}; mod inner { use super::super::Heap; }",
        ),
        ("disk/file.rs", "fn size(_: super::Device) { assert!(crate::heap::SIZE > 0, \"{}\", self::LEN); }"),
    ];
    let files = files.map(|(path, text)| (module(path), text.to_owned())).into_iter().collect();
    let imports = between(&files);
    let of = |path: &str| {
        let found = imports[&module(path)].iter().map(|(file, by)| format!("{} by {by}", file.join("/")));
        found.collect::<Vec<_>>()
    };
    assert_eq!(of("lib.rs"), ["disk by disk::Device"]);
    assert_eq!(of("heap.rs"), [""; 0]);
    assert_eq!(of("disk/mod.rs"), [" by crate::Device", "heap by crate::heap::self"]);
    assert_eq!(of("disk/file.rs"), ["disk by super::Device", "heap by crate::heap::SIZE"]);
}
