//! Files import downwards. No two files import each other, directly or through others.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::{Imports, Module, between, module, of_crate};
use crate::sources::crates;

/// All files that a file needs, directly or through others.
fn needed<'a>(imports: &'a Imports, file: &'a Module) -> BTreeSet<&'a Module> {
    let mut found = BTreeSet::new();
    let mut left = vec![file];
    while let Some(file) = left.pop() {
        left.extend(imports[file].keys().filter(|next| found.insert(*next)));
    }
    found
}

/// Every circle of files, with the imports that close it.
fn circles(imports: &Imports) -> Vec<String> {
    let needs: BTreeMap<&Module, BTreeSet<&Module>> =
        imports.keys().map(|file| (file, needed(imports, file))).collect();
    let mut seen = BTreeSet::new();
    let mut circles = Vec::new();
    for (file, needed) in &needs {
        let circle: BTreeSet<&Module> = needed.iter().copied().filter(|other| needs[other].contains(file)).collect();
        if circle.is_empty() || !seen.insert(circle.clone()) {
            continue;
        }
        let name = |module: &Module| if module.is_empty() { "lib".to_owned() } else { module.join("/") };
        let mut text = format!("{} files import each other:", circle.len());
        for file in &circle {
            for (other, path) in imports[*file].iter().filter(|(other, _)| circle.contains(other)) {
                text.push_str(&format!("\n  {} imports {} ({path})", name(file), name(other)));
            }
        }
        circles.push(text);
    }
    circles
}

#[test]
fn a_circle_of_imports_is_named_with_them() {
    let read = |files: &[(&str, &str)]| {
        let files = files.iter().map(|(path, text)| (module(path), (*text).to_owned())).collect();
        circles(&between(&files))
    };
    let pair = [("lib.rs", "mod a; mod b;"), ("a.rs", "use crate::b::B;"), ("b.rs", "use crate::a::A;")];
    assert_eq!(read(&pair), ["2 files import each other:\n  a imports b (crate::b::B)\n  b imports a (crate::a::A)"]);
    let chain = [("lib.rs", "use a::A;"), ("a.rs", "use crate::b::B;"), ("b.rs", "")];
    assert_eq!(read(&chain), [""; 0]);
    let three =
        [("lib.rs", "use a::A;"), ("a.rs", "use crate::b::B;"), ("b.rs", "fn f() { super::g() }"), ("c.rs", "")];
    let expected =
        "3 files import each other:\n  lib imports a (a::A)\n  a imports b (crate::b::B)\n  b imports lib (super::g)";
    assert_eq!(read(&three), [expected]);
}

#[test]
fn no_files_import_each_other() {
    let mut found = Vec::new();
    for (name, folder) in crates() {
        found.extend(circles(&of_crate(folder)).into_iter().map(|circle| format!("{name}: {circle}")));
    }
    assert!(found.is_empty(), "import from the file that defines an item, or move it down:\n{}", found.join("\n"));
}
