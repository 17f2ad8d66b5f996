//! Reads the modules of a crate, and finds the module that defines what a path names.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Attribute, Item, ItemUse, Macro, UseTree};

/// The segments of a path. That of the crate's root module is empty.
pub(crate) type Segments = Vec<String>;

/// Returns the text of a file, if it exists.
pub(crate) type Reader<'a> = &'a dyn Fn(&Path) -> Option<String>;

/// How many re-exports are followed. It also ends the lookup of `use name;`, which names itself.
const MAX_REEXPORTS: usize = 16;

/// The modules of a crate, without those under `#[cfg(test)]`.
pub(crate) struct Crate {
    modules: BTreeMap<Segments, Module>,
}

#[derive(Default)]
pub(crate) struct Module {
    pub(crate) file: PathBuf,
    /// Where the files of its children are.
    pub(crate) directory: PathBuf,
    /// Every path in its code, as written.
    pub(crate) paths: Vec<Segments>,
    /// The path for which each imported name stands.
    imported: BTreeMap<String, Segments>,
}

impl Crate {
    pub(crate) fn read(root: &Path, reader: Reader<'_>) -> Result<Self, String> {
        let mut read = Self {
            modules: BTreeMap::new(),
        };
        let module = Module {
            file: root.to_owned(),
            directory: root.parent().map_or_default(Path::to_owned),
            ..Module::default()
        };
        read.add(&[], module, &parse(root, reader)?, reader)?;
        Ok(read)
    }

    pub(crate) fn modules(&self) -> impl Iterator<Item = (&Segments, &Module)> {
        self.modules.iter()
    }

    /// The module that `path` names in `from`, or that defines the item which it names. A path
    /// into another crate leads to the last module of this one that it passes.
    pub(crate) fn resolve(&self, from: &[String], path: &[String]) -> Segments {
        self.follow(from, path, MAX_REEXPORTS).0
    }

    /// Also returns whether the path names the module itself.
    fn follow(&self, from: &[String], path: &[String], budget: usize) -> (Segments, bool) {
        let mut at = from.to_vec();
        for segment in path {
            let child = [at.as_slice(), std::slice::from_ref(segment)].concat();
            match segment.as_str() {
                "crate" => at.clear(),
                "self" => {}
                "super" => drop(at.pop()),
                _ if self.modules.contains_key(&child) => at = child,
                name => {
                    let imported = self.modules[&at].imported.get(name);
                    let Some(imported) = imported.filter(|_| budget > 0) else {
                        return (at, false);
                    };
                    match self.follow(&at, imported, budget - 1) {
                        (module, true) => at = module,
                        item => return item,
                    }
                }
            }
        }
        (at, true)
    }

    fn add(
        &mut self,
        name: &[String],
        mut module: Module,
        items: &[Item],
        reader: Reader<'_>,
    ) -> Result<(), String> {
        for item in items.iter().filter(|item| !is_test(attributes(item))) {
            let Item::Mod(child) = item else {
                module.visit_item(item);
                continue;
            };
            let own = child.ident.to_string();
            let mut inner = Module {
                file: module.file.clone(),
                directory: module.directory.join(&own),
                ..Module::default()
            };
            let name = [name, &[own]].concat();
            if let Some((_, items)) = &child.content {
                self.add(&name, inner, items, reader)?;
            } else {
                inner.file = inner.directory.with_extension("rs");
                let items = parse(&inner.file, reader)?;
                self.add(&name, inner, &items, reader)?;
            }
        }
        self.modules.insert(name.to_vec(), module);
        Ok(())
    }
}

impl Module {
    fn import(&mut self, prefix: &[String], tree: &UseTree) {
        let extended = |last: &syn::Ident| [prefix, &[last.to_string()]].concat();
        let (name, path) = match tree {
            UseTree::Path(it) => return self.import(&extended(&it.ident), &it.tree),
            UseTree::Group(it) => return it.items.iter().for_each(|it| self.import(prefix, it)),
            UseTree::Glob(_) => (None, prefix.to_vec()),
            UseTree::Name(it) if it.ident == "self" => (prefix.last().cloned(), prefix.to_vec()),
            UseTree::Name(it) => (Some(it.ident.to_string()), extended(&it.ident)),
            UseTree::Rename(it) => (Some(it.rename.to_string()), extended(&it.ident)),
        };
        self.imported.extend(name.map(|name| (name, path.clone())));
        self.paths.push(path);
    }

    /// The input of a macro has no grammar, so every `a::b` in it counts as a path.
    fn scan(&mut self, tokens: TokenStream) {
        let (mut path, mut colons) = (Segments::new(), 0);
        for token in tokens {
            match token {
                TokenTree::Punct(it) if it.as_char() == ':' => colons += 1,
                TokenTree::Ident(it) if colons == 2 => {
                    path.push(it.to_string());
                    colons = 0;
                }
                other => {
                    self.mention(std::mem::take(&mut path));
                    colons = 0;
                    match other {
                        TokenTree::Ident(it) => path.push(it.to_string()),
                        TokenTree::Group(it) => self.scan(it.stream()),
                        TokenTree::Punct(_) | TokenTree::Literal(_) => {}
                    }
                }
            }
        }
        self.mention(path);
    }

    /// A single name is a variable, or has been imported or defined in this module.
    fn mention(&mut self, path: Segments) {
        if path.len() > 1 {
            self.paths.push(path);
        }
    }
}

impl Visit<'_> for Module {
    fn visit_item_use(&mut self, item: &ItemUse) {
        self.import(&[], &item.tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.mention(
            path.segments
                .iter()
                .map(|it| it.ident.to_string())
                .collect(),
        );
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, invocation: &Macro) {
        self.scan(invocation.tokens.clone());
        visit::visit_macro(self, invocation);
    }

    /// The path in `pub(in crate::a)` grants access, and uses nothing.
    fn visit_vis_restricted(&mut self, _: &syn::VisRestricted) {}
}

fn parse(file: &Path, reader: Reader<'_>) -> Result<Vec<Item>, String> {
    let name = file.display();
    let text = reader(file).ok_or(format!("cannot read {name}"))?;
    let parsed = syn::parse_file(&text).map_err(|error| format!("{name}: {error}"))?;
    Ok(parsed.items)
}

fn attributes(item: &Item) -> &[Attribute] {
    match item {
        Item::Fn(it) => &it.attrs,
        Item::Impl(it) => &it.attrs,
        Item::Mod(it) => &it.attrs,
        Item::Use(it) => &it.attrs,
        _ => &[],
    }
}

fn is_test(attributes: &[Attribute]) -> bool {
    let mut lists = attributes
        .iter()
        .filter_map(|it| it.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}
