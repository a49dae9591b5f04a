//! Finds the short forms that CONTRIBUTING.md replaces by plain statements and named types.

use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Expr, GenericArgument, Member, Pat, PathArguments, Token, Type};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Idiom {
    /// `.filter(|_| condition)`
    FilterAsIf,
    /// `.for_each(..)`
    ForEach,
    /// `condition.then_some(())`
    ThenSomeAsIf,
    /// `TABLE[usize::from(is_calm)]`
    IndexAsIf,
    /// `let (a, b) = (x, y);`
    TupleTakenApart,
    /// `value.0.0`
    NestedPosition,
    /// A tuple of three or more in a field or a signature, outside tests.
    LongTuple,
    /// `Option<Result<..>>`
    OptionOfResult,
    /// `Result<_, String>`
    TextAsError,
}

impl Idiom {
    /// What to write instead.
    pub const fn fix(self) -> &'static str {
        match self {
            Self::FilterAsIf | Self::ThenSomeAsIf | Self::IndexAsIf => "write an `if`",
            Self::ForEach => "write a `for`, or `if let` for an Option",
            Self::TupleTakenApart => "write a statement for each value",
            Self::NestedPosition | Self::LongTuple => "use a struct with named fields",
            Self::OptionOfResult => "use an enum with a variant for each of the three answers",
            Self::TextAsError => "give the operation an error type",
        }
    }
}

/// One use of an idiom.
#[derive(PartialEq, Debug)]
pub struct Use {
    pub idiom: Idiom,
    /// The function or type in which it stands.
    pub item: String,
}

/// The uses in a file of Rust. `is_test` says whether the whole file is one of tests.
pub fn uses(text: &str, is_test: bool) -> syn::Result<Vec<Use>> {
    let mut finder = Finder { item: String::new(), is_test, is_declaration: false, found: Vec::new() };
    finder.visit_file(&syn::parse_file(text)?);
    Ok(finder.found)
}

struct Finder {
    item: String,
    is_test: bool,
    /// Whether a type here is that of a field or a part of a signature.
    is_declaration: bool,
    found: Vec<Use>,
}

impl Finder {
    fn note(&mut self, idiom: Idiom) {
        self.found.push(Use { idiom, item: self.item.clone() });
    }
}

impl Visit<'_> for Finder {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        let was_test = self.is_test;
        self.is_test |= module.ident == "tests";
        visit::visit_item_mod(self, module);
        self.is_test = was_test;
    }

    fn visit_item_struct(&mut self, item: &syn::ItemStruct) {
        self.item = item.ident.to_string();
        visit::visit_item_struct(self, item);
    }

    fn visit_item_enum(&mut self, item: &syn::ItemEnum) {
        self.item = item.ident.to_string();
        visit::visit_item_enum(self, item);
    }

    fn visit_item_type(&mut self, item: &syn::ItemType) {
        self.item = item.ident.to_string();
        self.is_declaration = true;
        visit::visit_item_type(self, item);
        self.is_declaration = false;
    }

    fn visit_signature(&mut self, signature: &syn::Signature) {
        self.item = signature.ident.to_string();
        self.is_declaration = true;
        visit::visit_signature(self, signature);
        self.is_declaration = false;
    }

    fn visit_field(&mut self, field: &syn::Field) {
        self.is_declaration = true;
        visit::visit_field(self, field);
        self.is_declaration = false;
    }

    fn visit_type_tuple(&mut self, tuple: &syn::TypeTuple) {
        if tuple.elems.len() >= 3 && self.is_declaration && !self.is_test {
            self.note(Idiom::LongTuple);
        }
        visit::visit_type_tuple(self, tuple);
    }

    fn visit_path_segment(&mut self, segment: &syn::PathSegment) {
        match type_arguments(segment).as_slice() {
            [_, error] if segment.ident == "Result" && is_text(error) => self.note(Idiom::TextAsError),
            [inner] if segment.ident == "Option" && is_named(inner, "Result") => self.note(Idiom::OptionOfResult),
            _ => {}
        }
        visit::visit_path_segment(self, segment);
    }

    fn visit_expr_method_call(&mut self, call: &syn::ExprMethodCall) {
        match (call.method.to_string().as_str(), call.args.first()) {
            ("filter" | "retain" | "take_if" | "take_while" | "skip_while", Some(Expr::Closure(closure))) => {
                let ignores_argument = closure.inputs.iter().all(|input| matches!(input, Pat::Wild(_)));
                if ignores_argument && !matches!(*closure.body, Expr::Lit(_)) {
                    self.note(Idiom::FilterAsIf);
                }
            }
            ("for_each", Some(_)) => self.note(Idiom::ForEach),
            ("then_some", Some(Expr::Tuple(value))) if value.elems.is_empty() => self.note(Idiom::ThenSomeAsIf),
            _ => {}
        }
        visit::visit_expr_method_call(self, call);
    }

    fn visit_expr_index(&mut self, index: &syn::ExprIndex) {
        if let Expr::Call(call) = &*index.index
            && let Expr::Path(function) = &*call.func
            && function.path.segments.first().is_some_and(|first| first.ident == "usize")
            && call.args.first().is_some_and(is_condition)
        {
            self.note(Idiom::IndexAsIf);
        }
        visit::visit_expr_index(self, index);
    }

    fn visit_local(&mut self, local: &syn::Local) {
        if matches!(local.pat, Pat::Tuple(_))
            && let Some(init) = &local.init
            && matches!(*init.expr, Expr::Tuple(_))
            && init.diverge.is_none()
        {
            self.note(Idiom::TupleTakenApart);
        }
        visit::visit_local(self, local);
    }

    fn visit_expr_assign(&mut self, assign: &syn::ExprAssign) {
        if matches!(*assign.left, Expr::Tuple(_)) && matches!(*assign.right, Expr::Tuple(_)) {
            self.note(Idiom::TupleTakenApart);
        }
        visit::visit_expr_assign(self, assign);
    }

    fn visit_expr_field(&mut self, field: &syn::ExprField) {
        if let Expr::Field(inner) = &*field.base
            && matches!(field.member, Member::Unnamed(_))
            && matches!(inner.member, Member::Unnamed(_))
        {
            self.note(Idiom::NestedPosition);
        }
        visit::visit_expr_field(self, field);
    }

    /// Reads the macros that take expressions, such as `format!` and `assert!`, or items, such as `proptest!`.
    fn visit_macro(&mut self, call: &syn::Macro) {
        if let Ok(arguments) = call.parse_body_with(Punctuated::<Expr, Token![,]>::parse_terminated) {
            for argument in &arguments {
                self.visit_expr(argument);
            }
        } else if let Ok(items) = call.parse_body::<syn::File>() {
            self.visit_file(&items);
        }
    }
}

fn type_arguments(segment: &syn::PathSegment) -> Vec<&Type> {
    let mut types = Vec::new();
    if let PathArguments::AngleBracketed(arguments) = &segment.arguments {
        for argument in &arguments.args {
            if let GenericArgument::Type(it) = argument {
                types.push(it);
            }
        }
    }
    types
}

fn is_named(it: &Type, name: &str) -> bool {
    matches!(it, Type::Path(it) if it.path.segments.last().is_some_and(|last| last.ident == name))
}

fn is_text(it: &Type) -> bool {
    match it {
        Type::Reference(reference) => is_named(&reference.elem, "str"),
        _ => is_named(it, "String"),
    }
}

/// Whether an expression is a `bool`, as far as its form and its name tell.
fn is_condition(it: &Expr) -> bool {
    use syn::BinOp::{And, Eq, Ge, Gt, Le, Lt, Ne, Or};
    let name = match it {
        Expr::Unary(unary) => return matches!(unary.op, syn::UnOp::Not(_)),
        Expr::Binary(it) => return matches!(it.op, And(_) | Or(_) | Eq(_) | Ne(_) | Lt(_) | Le(_) | Gt(_) | Ge(_)),
        Expr::MethodCall(call) => call.method.to_string(),
        Expr::Field(syn::ExprField { member: Member::Named(name), .. }) => name.to_string(),
        Expr::Path(it) => it.path.get_ident().map(ToString::to_string).unwrap_or_default(),
        _ => return false,
    };
    name.starts_with("is_") || name.starts_with("has_")
}

#[test]
fn each_idiom_is_found_and_its_plain_neighbour_is_not() {
    let found = |text: &str| uses(text, false).unwrap().into_iter().map(|it| it.idiom).collect::<Vec<_>>();
    for (idiom, packed, plain) in [
        (Idiom::FilterAsIf, "fn f() { assert!(a.filter(|_| b).is_some()); }", "fn f() { a.filter(|it| it.b); }"),
        (Idiom::ForEach, "fn f() { a.iter().for_each(g); }", "fn f() { for it in a { g(it); } }"),
        (Idiom::ThenSomeAsIf, "fn f() { a.then_some(())?; }", "fn f() { a.then_some(1)?; }"),
        (Idiom::IndexAsIf, "fn f() { A[usize::from(is_calm)]; }", "fn f() { A[usize::from(load)]; }"),
        (Idiom::TupleTakenApart, "fn f() { let (a, b) = (1, 2); }", "fn f() { let (a, b) = g(); }"),
        (Idiom::TupleTakenApart, "fn f() { (a, b) = (1, 2); }", "fn f() { let (Some(a), 1) = (b, c) else { g() }; }"),
        (Idiom::NestedPosition, "fn f() { a.0.0; }", "fn f() { a.0.b; }"),
        (Idiom::LongTuple, "struct A { b: Vec<(u8, u8, u8)> }", "mod tests { fn f() -> (u8, u8, u8) {} }"),
        (Idiom::OptionOfResult, "fn f() -> Option<Result<u8, u8>> {}", "fn f() -> Result<Option<u8>, E> {}"),
        (Idiom::TextAsError, "fn f() -> Result<u8, &'static str> {}", "fn f() -> Result<String, E> {}"),
    ] {
        assert_eq!(found(packed), [idiom], "{packed}");
        assert_eq!(found(plain), [], "{plain}");
    }
}
