//! Finds the claims of the checks in their sources: the texts that reach a parameter, a variable or a field `claim`.

use std::collections::BTreeMap;

use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Expr, FnArg, Lit, Member, Pat, Stmt, Token, Type};

/// The claims in some files.
#[derive(Default, PartialEq, Debug)]
pub struct Claims {
    /// Each claim, with `{}` for what is formatted into it, and the first file that has it.
    pub texts: BTreeMap<String, String>,
    /// The calls whose claim is no text that can be found, each with its file.
    pub unfollowed: Vec<String>,
}

/// A function that takes a claim.
struct Taker {
    /// `Violation::new`, `demand`, or `.require` for a method.
    name: String,
    arguments: usize,
    position: usize,
}

/// The claims in these files, by their paths. `word` is what their code calls a claim.
pub fn find(files: &BTreeMap<String, String>, word: &str) -> Claims {
    let mut parsed = Vec::new();
    for (path, text) in files {
        parsed.push((path, syn::parse_file(text).unwrap_or_else(|error| panic!("{path}: {error}"))));
    }
    let mut declared = Declared { word, ..Declared::default() };
    for (path, file) in &parsed {
        declared.path = path;
        declared.visit_file(file);
    }
    if word == "claim" {
        declared.takers.push(Taker { name: "Violation::new".to_owned(), arguments: 1, position: 0 });
        declared.takers.push(Taker { name: "Breach::new".to_owned(), arguments: 2, position: 0 });
    }
    let mut finder = Finder { declared: &declared, path: "", claims: Claims::default() };
    for (path, file) in &parsed {
        finder.path = path;
        finder.visit_file(file);
    }
    finder.claims
}

/// The value of a constant, or the text that a function returns.
struct Named<'a> {
    path: &'a str,
    name: String,
    value: &'a Expr,
}

#[derive(Default)]
struct Declared<'a> {
    word: &'a str,
    path: &'a str,
    /// The type whose `impl` is being read.
    owner: String,
    takers: Vec<Taker>,
    named: Vec<Named<'a>>,
}

impl<'a> Declared<'a> {
    fn name(&mut self, name: &syn::Ident, value: &'a Expr) {
        self.named.push(Named { path: self.path, name: name.to_string(), value });
    }

    fn function(&mut self, signature: &syn::Signature, body: &'a syn::Block) {
        if matches!(&signature.output, syn::ReturnType::Type(_, returned) if is_text(returned))
            && let Some(Stmt::Expr(value, None)) = body.stmts.last()
        {
            self.name(&signature.ident, value);
        }
        let name = match signature.receiver() {
            Some(_) => format!(".{}", signature.ident),
            None if self.owner.is_empty() => signature.ident.to_string(),
            None => format!("{}::{}", self.owner, signature.ident),
        };
        let mut parameters = Vec::new();
        for input in &signature.inputs {
            if let FnArg::Typed(parameter) = input {
                parameters.push(parameter);
            }
        }
        if let Some(position) = parameters.iter().position(|it| binds(&it.pat, self.word) && is_text(&it.ty)) {
            self.takers.push(Taker { name, arguments: parameters.len(), position });
        }
    }
}

impl<'a> Visit<'a> for Declared<'a> {
    fn visit_item_mod(&mut self, module: &'a syn::ItemMod) {
        if module.ident != "tests" {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_impl(&mut self, item: &'a syn::ItemImpl) {
        if let Type::Path(owner) = &*item.self_ty {
            self.owner = last_name(&owner.path);
        }
        visit::visit_item_impl(self, item);
        self.owner.clear();
    }

    fn visit_item_const(&mut self, item: &'a syn::ItemConst) {
        self.name(&item.ident, &item.expr);
    }

    fn visit_item_fn(&mut self, item: &'a syn::ItemFn) {
        self.function(&item.sig, &item.block);
        visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &'a syn::ImplItemFn) {
        self.function(&item.sig, &item.block);
        visit::visit_impl_item_fn(self, item);
    }
}

struct Finder<'a> {
    declared: &'a Declared<'a>,
    path: &'a str,
    claims: Claims,
}

impl Finder<'_> {
    fn call(&mut self, name: &str, arguments: &Punctuated<Expr, Token![,]>) {
        for taker in &self.declared.takers {
            if taker.name == name
                && taker.arguments == arguments.len()
                && !self.follow(&arguments[taker.position], None)
            {
                self.claims.unfollowed.push(format!("{}: `{name}`", self.path));
            }
        }
    }

    /// Notes the texts that an expression may give, or the `part` of the tuples that it gives. Returns whether there
    /// can be no other.
    fn follow(&mut self, value: &Expr, part: Option<usize>) -> bool {
        match value {
            Expr::Lit(syn::ExprLit { lit: Lit::Str(text), .. }) => {
                self.claims.texts.entry(pattern(&text.value())).or_insert_with(|| self.path.to_owned());
                true
            }
            Expr::Tuple(tuple) => part.and_then(|part| tuple.elems.get(part)).is_some_and(|it| self.follow(it, None)),
            Expr::Reference(syn::ExprReference { expr, .. }) | Expr::Try(syn::ExprTry { expr, .. }) => {
                self.follow(expr, part)
            }
            Expr::Block(block) => self.follow_block(&block.block, part),
            Expr::If(choice) => {
                let is_followed = self.follow_block(&choice.then_branch, part);
                choice.else_branch.as_ref().is_some_and(|(_, other)| self.follow(other, part)) && is_followed
            }
            Expr::Match(choice) => {
                let mut is_followed = true;
                for arm in &choice.arms {
                    is_followed &= self.follow(&arm.body, part);
                }
                is_followed
            }
            Expr::Macro(call) if call.mac.path.is_ident("format") => {
                arguments_of(&call.mac).first().is_some_and(|text| self.follow(text, None))
            }
            Expr::Call(call) => match &*call.func {
                Expr::Path(function) if function.path.is_ident("Some") => self.follow(&call.args[0], part),
                function => self.follow(function, part),
            },
            Expr::MethodCall(call) => match call.method.to_string().as_str() {
                "to_owned" | "into" | "clone" => self.follow(&call.receiver, part),
                "then_some" => self.follow(&call.args[0], part),
                name => self.follow_name(name, part),
            },
            Expr::Field(field) => matches!(&field.member, Member::Named(name) if name == self.declared.word),
            Expr::Path(name) => self.follow_name(&last_name(&name.path), part),
            Expr::Return(_) | Expr::Continue(_) | Expr::Break(_) => true,
            _ => false,
        }
    }

    fn follow_block(&mut self, block: &syn::Block, part: Option<usize>) -> bool {
        matches!(block.stmts.last(), Some(Stmt::Expr(value, _)) if self.follow(value, part))
    }

    /// A name of this file comes before one of another file.
    fn follow_name(&mut self, name: &str, part: Option<usize>) -> bool {
        if name == self.declared.word || name == "None" {
            return true;
        }
        let all = self.declared.named.iter().filter(|named| named.name == name);
        all.min_by_key(|named| named.path != self.path).is_some_and(|named| self.follow(named.value, part))
    }
}

impl Visit<'_> for Finder<'_> {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        if module.ident != "tests" {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_expr_call(&mut self, call: &syn::ExprCall) {
        if let Expr::Path(function) = &*call.func {
            let names: Vec<String> = function.path.segments.iter().map(|it| it.ident.to_string()).collect();
            match &names[..] {
                [.., owner, name] if owner.starts_with(char::is_uppercase) => {
                    self.call(&format!("{owner}::{name}"), &call.args);
                }
                _ => self.call(&last_name(&function.path), &call.args),
            }
        }
        visit::visit_expr_call(self, call);
    }

    fn visit_expr_method_call(&mut self, call: &syn::ExprMethodCall) {
        self.call(&format!(".{}", call.method), &call.args);
        visit::visit_expr_method_call(self, call);
    }

    // A variable or a field of this name may also be something other than a text.
    fn visit_local(&mut self, local: &syn::Local) {
        if let Some(init) = &local.init {
            if binds(&local.pat, self.declared.word) {
                self.follow(&init.expr, None);
            } else if let Pat::Tuple(tuple) = &local.pat
                && let Some(part) = tuple.elems.iter().position(|it| binds(it, self.declared.word))
            {
                self.follow(&init.expr, Some(part));
            }
        }
        visit::visit_local(self, local);
    }

    fn visit_field_value(&mut self, field: &syn::FieldValue) {
        if matches!(&field.member, Member::Named(name) if name == self.declared.word) {
            self.follow(&field.expr, None);
        }
        visit::visit_field_value(self, field);
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        for argument in &arguments_of(call) {
            self.visit_expr(argument);
        }
    }
}

/// None unless the macro takes expressions.
pub fn arguments_of(call: &syn::Macro) -> Punctuated<Expr, Token![,]> {
    call.parse_body_with(Punctuated::parse_terminated).unwrap_or_default()
}

pub fn last_name(path: &syn::Path) -> String {
    path.segments.last().expect("a path has a name").ident.to_string()
}

fn binds(pattern: &Pat, word: &str) -> bool {
    match pattern {
        Pat::Ident(name) => name.ident == word,
        Pat::Type(typed) => binds(&typed.pat, word),
        _ => false,
    }
}

fn is_text(it: &Type) -> bool {
    match it {
        Type::Reference(reference) => is_text(&reference.elem),
        Type::ImplTrait(_) => true,
        Type::Path(it) => match &it.path.segments.last().expect("a path has a name").arguments {
            syn::PathArguments::AngleBracketed(inner) if last_name(&it.path) == "Option" => {
                matches!(inner.args.first(), Some(syn::GenericArgument::Type(inner)) if is_text(inner))
            }
            _ => ["str", "String"].contains(&last_name(&it.path).as_str()),
        },
        _ => false,
    }
}

/// A text of `format!` without what stands between its braces.
fn pattern(text: &str) -> String {
    let mut pieces = text.split('{');
    let mut pattern = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        pattern.push_str("{}");
        pattern.push_str(piece.split_once('}').map_or(piece, |(_, rest)| rest));
    }
    pattern
}

#[test]
fn claims_are_followed_through_calls_variables_and_constants() {
    let text = r#"
        const LATE: &str = "late";
        impl Judge { fn require(&self, holds: bool, claim: &str) { Violation::new(claim); } }
        fn rule() {
            judge.require(true, if early { "early" } else { LATE });
            let (claim, excuse) = match it { A => ("lost", "no claim"), B => return };
            Violation::new(format!("a {kind} is gone"));
            other.require("no claim");
            judge.require(true, sentence);
        }
        mod tests { fn test() { Violation::new("no claim"); } }"#;
    let claims = find(&[("a.rs".to_owned(), text.to_owned())].into(), "claim");
    assert_eq!(Vec::from_iter(claims.texts.keys()), ["a {} is gone", "early", "late", "lost"]);
    assert_eq!(claims.unfollowed, ["a.rs: `.require`"]);
}
