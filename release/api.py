#!/usr/bin/env python3
"""Lists what programs can rely on in the libraries, one fact in a line, and names what a release had and is gone.

    release/api.py check [PROFILE]   compares with every list release/surface/COMMIT.api
    release/api.py bless             declares the new variants and fields that `check` reports
    release/api.py list SOURCES      prints the facts of a release that no list has yet

`check` exits with 1 if something is gone, and with 4 (CHANGED) if an exhaustive type has grown without a declaration.

It builds nothing after `cargo test` with the same profile, and needs no history. The types of parameters and fields
are not compared. A new list has no `#[doc(hidden)]` item.
"""

import json
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent

# The compiler implements these by itself, and stable Rust cannot name them.
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}

REQUIRES = " requires at most: "

# The exhaustive types that have grown since their release, as they are today.
DECLARED = HERE / "declared-changes.txt"
DECLARED_HEAD = "# Released types with new variants or fields. Written by `release/api.py bless`: see CONTRIBUTING.md.\n"

# The exit code of `raftcheck` for a difference from the baseline.
CHANGED = 4

Json = dict[str, Any]


class Item:
    """An item in the JSON of rustdoc. `crates` has all libraries by their names."""

    def __init__(self, crates: dict[str, Json], crate: Json, number: int) -> None:
        self.crates, self.crate, self.json = crates, crate, crate["index"][str(number)]
        self.name: str = self.json["name"]
        [(self.kind, self.inner)] = self.json["inner"].items()

    def all(self, numbers: list[int | None]) -> list["Item"]:
        items = (Item(self.crates, self.crate, number) for number in numbers if number is not None)
        return [item for item in items if not item.is_left_out()]

    def find(self, number: int | None) -> "Item | None":
        """Returns an item that this one names, if one of the libraries has it."""
        if number is not None and str(number) in self.crate["index"]:
            return Item(self.crates, self.crate, number)
        wanted = self.crate["paths"].get(str(number))
        if not wanted or not (home := self.crates.get(wanted["path"][0])):
            return None
        for other, found in home["paths"].items():
            if (found["path"], found["kind"]) == (wanted["path"], wanted["kind"]) and other in home["index"]:
                return Item(self.crates, home, other)
        return None

    def is_left_out(self) -> bool:
        return not self.crate["with_hidden"] and {"other": "#[doc(hidden)]"} in self.json["attrs"]

    def is_exhaustive(self) -> bool:
        return "non_exhaustive" not in self.json["attrs"]


def facts(item: Item, path: str) -> Iterator[str]:
    """Yields what can be done with an item under this path, wherever it is defined."""
    yield path
    match item.kind:
        case "module":
            yield from members(item, path)
        case "function":
            yield from function(item, path)
        case "struct" | "variant":
            yield from fields(item, path)
        case "enum":
            variants = item.all(item.inner["variants"])
            yield from below(variants, path)
            if item.is_exhaustive() and not item.inner["has_stripped_variants"]:
                yield f"{path} has only the variants {names(variants)}"
        case "trait":
            yield from trait(item, path)
        case "type_alias":
            # That is how a renamed type keeps its former name.
            if target := item.find(item.inner["type"].get("resolved_path", {}).get("id")):
                yield from facts(target, path)
    if item.kind in ("struct", "enum"):
        yield from implementations(item, path)


def below(items: list[Item], path: str) -> Iterator[str]:
    for item in items:
        yield from facts(item, f"{path}::{item.name}")


def names(items: list[Item]) -> str:
    return "{" + ", ".join(sorted(item.name for item in items)) + "}"


def members(module: Item, path: str) -> Iterator[str]:
    for item in module.all(module.inner["items"]):
        if item.kind != "use":
            yield from below([item], path)
            continue
        name = path if item.inner["is_glob"] else f"{path}::{item.inner['name']}"
        target = item.find(item.inner["id"])
        if not target:
            yield name
        elif item.inner["is_glob"] or not target.is_left_out():
            yield from facts(target, name)


def function(item: Item, path: str) -> Iterator[str]:
    header, inputs = item.inner["header"], item.inner["sig"]["inputs"]
    parameters = ["self" if name == "self" else "_" for name, _ in inputs]
    qualifiers = "".join(f" {it}" for it in ("async", "unsafe") if header[f"is_{it}"])
    yield f"{path}({', '.join(parameters)}){qualifiers}"
    if header["is_const"]:
        yield f"{path} is const"


def fields(item: Item, path: str) -> Iterator[str]:
    """Yields the fields of a struct or a variant, and whether a literal or a pattern can name them all."""
    kind = item.inner["kind"]
    shapes: Json = kind if isinstance(kind, dict) else {"unit": []}
    [(shape, inner)] = shapes.items()
    numbers = inner if isinstance(inner, list) else [*inner["fields"], *[None] * inner["has_stripped_fields"]]
    public = item.all(numbers)
    yield from (f"{path}.{field.name}" for field in public)
    if item.is_exhaustive() and None not in numbers:
        yield f"{path} is a unit" if shape == "unit" else f"{path} has only the fields {names(public)}"


def trait(item: Item, path: str) -> Iterator[str]:
    def is_required(member: Item) -> bool:
        return not any(member.inner.get(default) for default in ("has_body", "value")) and (
            member.kind != "assoc_type" or not member.inner["type"]
        )

    inside = item.all(item.inner["items"])
    yield from below(inside, path)
    bounds = [last_name(it["trait_bound"]["trait"]) for it in item.inner["bounds"] if "trait_bound" in it]
    yield f"{path}{REQUIRES}{' '.join(sorted(bounds + [it.name for it in inside if is_required(it)]))};"
    if item.inner["is_dyn_compatible"]:
        yield f"{path} can be dyn"


def implementations(item: Item, path: str) -> Iterator[str]:
    for block in item.all(item.inner["impls"]):
        implemented = block.inner["trait"]
        if not implemented:
            yield from below(block.all(block.inner["items"]), path)
        elif not (block.inner["blanket_impl"] or block.inner["is_negative"]):
            yield from (f"{path} implements {it}" for it in {last_name(implemented)} - UNSTABLE_TRAITS)
    # A library can implement a trait of its own for a type that has moved into another library.
    home = item.crate["paths"].get(str(item.json["id"]), {}).get("path")
    for crate in item.crates.values():
        yield from (f"{path} implements {name}" for name, target in crate["for_other_crates"] if target == home)


def for_other_crates(crate: Json) -> Iterator[tuple[str, list[str]]]:
    """Yields each trait that a library implements for a type of another one, with the path of that type."""
    for block in (it["inner"]["impl"] for it in crate["index"].values() if "impl" in it["inner"]):
        target = crate["paths"].get(str(block["for"].get("resolved_path", {}).get("id")))
        if target and target["crate_id"] != 0 and block["trait"] and not block["blanket_impl"]:
            yield last_name(block["trait"]), target["path"]


def last_name(reference: Json) -> str:
    return str(reference["path"]).rpartition("::")[2]


def output(command: list[str], folder: pathlib.Path, settings: dict[str, str]) -> str:
    """Runs a command with these variables in its environment."""
    result = subprocess.run(command, cwd=folder, env=os.environ | settings, stdout=subprocess.PIPE, check=False)
    if result.returncode:
        sys.exit(f"{command[0]} has failed in {folder}: see above")
    return result.stdout.decode()


def interface(files: list[str]) -> str:
    """Chooses the file of a library that has its interface. Cargo may leave that out of the rlib."""
    return next((it for it in files if it.endswith(".rmeta")), files[0])


def describe(sources: pathlib.Path, profile: str) -> Iterator[tuple[str, Json]]:
    """Yields the name and the JSON of each library. `cargo doc` would compile all dependencies again for that."""
    build = "cargo build --quiet --locked --workspace --lib --message-format json-render-diagnostics"
    messages = [json.loads(line) for line in output([*build.split(), f"--profile={profile}"], sources, {}).splitlines()]
    built = {it["package_id"]: it for it in messages if {"lib", "proc-macro"} & {*it.get("target", {}).get("kind", [])}}
    generated = {it["package_id"]: {"OUT_DIR": it["out_dir"], **dict(it["env"])} for it in messages if "out_dir" in it}
    # Rustdoc finds indirect dependencies by directory. Cargo may have one for all libraries, or one for each.
    directories = sorted({str(pathlib.Path(file).parent) for it in messages for file in it.get("filenames", [])})
    metadata = "cargo metadata --quiet --locked --format-version 1 --filter-platform host-tuple"
    workspace = json.loads(output(metadata.split(), sources, {}))
    uses = {it["id"]: it["deps"] for it in workspace["resolve"]["nodes"]}
    for package in workspace["packages"]:
        if (number := package["id"]) not in workspace["workspace_members"] or number not in built:
            continue
        target, folder = built[number]["target"], pathlib.Path(package["manifest_path"]).parent
        command = ["rustdoc", target["src_path"], "--crate-name", target["name"], "--edition", target["edition"]]
        command += ["-Zunstable-options", "--output-format=json", "--out-dir=-", "--cap-lints=allow"]
        command += ["--document-hidden-items", *(f'--cfg=feature="{it}"' for it in built[number]["features"])]
        command += [f"-Ldependency={it}" for it in directories]
        used = (it for it in uses[number] if it["pkg"] in built)
        command += [f"--extern={it['name']}={interface(built[it['pkg']]['filenames'])}" for it in used]
        # Rustdoc has not stabilised its JSON.
        settings = {"RUSTC_BOOTSTRAP": "1", "CARGO_MANIFEST_DIR": str(folder), "CARGO_PKG_VERSION": package["version"]}
        yield target["name"], json.loads(output(command, folder, settings | generated.get(number, {})))


def api(crates: dict[str, Json], with_hidden: bool = True) -> set[str]:
    """Returns the facts of all libraries of a workspace."""
    for crate in crates.values():
        crate["for_other_crates"] = list(for_other_crates(crate))
        crate["with_hidden"] = with_hidden
    return {fact for name, crate in crates.items() for fact in facts(Item(crates, crate, crate["root"]), name)}


def additions(crates: dict[str, Json], released: set[str]) -> set[str]:
    """Returns the facts that a release records. The check takes the union of all lists, so none repeats a fact."""
    return (api(crates) & api(crates, with_hidden=False)) - released


def is_kept(fact: str, today: set[str]) -> bool:
    path, is_trait, required = fact.removesuffix(";").partition(REQUIRES)
    if not is_trait:
        return fact in today
    now = (it.removeprefix(path + REQUIRES).removesuffix(";") for it in today if it.startswith(path + REQUIRES))
    return any(set(it.split()) <= set(required.split()) for it in now)


def shape(fact: str) -> tuple[str, set[str]] | None:
    """Returns the path and the variants or fields, if a fact lists all that an exhaustive type has."""
    found = re.fullmatch(r"(\S+) (?:has only the \w+ \{(.*)\}|is a unit)", fact)
    return (found[1], set((found[2] or "").replace(",", " ").split())) if found else None


def compare(released: set[str], today: set[str]) -> tuple[set[str], dict[str, set[str]]]:
    """Returns the facts that are gone, and today's fact about each type that has grown, with what it has gained."""
    shapes = {found[0]: (fact, found[1]) for fact in today if (found := shape(fact))}
    gone: set[str] = set()
    grown: dict[str, set[str]] = {}
    for fact in (it for it in released if not is_kept(it, today)):
        path, members = shape(fact) or ("", set())
        if path in shapes and members < shapes[path][1]:
            grown.setdefault(shapes[path][0], set()).update(shapes[path][1] - members)
        else:
            gone.add(fact)
    return gone, grown


def grown_types(profile: str) -> dict[str, set[str]]:
    """Compares the libraries with all releases, and exits if something is gone."""
    lists = sorted(HERE.glob("surface/*.api"))
    released = {fact: path.stem for path in lists for fact in path.read_text().splitlines()}
    assert released, "release/surface has no list"
    gone, grown = compare(set(released), api(dict(describe(HERE.parent, profile))))
    problems = [f"gone since {released[fact]}: {fact}" for fact in sorted(gone)]
    breaks = [path.with_suffix(".breaks") for path in lists]
    problems += [f"release/surface/{it.name} has to stay empty" for it in breaks if it.read_text().strip()]
    if problems:
        sys.exit("\n".join([*problems, "Programs that use the libraries would break. Add a new item instead."]))
    print(f"nothing is gone of the {len(released)} facts of the libraries of {', '.join(it.stem for it in lists)}")
    return grown


def differences(grown: dict[str, set[str]], declarations: str) -> list[str]:
    """Describes what has grown without a declaration, and what is declared although it has not."""
    declared = {line.strip() for line in declarations.splitlines() if shape(line.strip())}
    new = [f"{fact.split()[0]} gains {', '.join(sorted(grown[fact]))}" for fact in sorted(grown.keys() - declared)]
    return new + [f"declared, but no longer true: {fact}" for fact in sorted(declared - grown.keys())]


def check(profile: str) -> None:
    if changes := differences(grown_types(profile), DECLARED.read_text()):
        print(*changes, sep="\n")
        print("CHANGED: a program that builds or matches these released types exhaustively will not compile.")
        print("If that is intended, declare it: release/api.py bless")
        sys.exit(CHANGED)


def bless() -> None:
    grown = grown_types("dev")
    DECLARED.write_text(DECLARED_HEAD + "".join(f"{fact}\n" for fact in sorted(grown)))
    print(*differences(grown, ""), f"ACCEPTED in release/{DECLARED.name}: {len(grown)} declared.", sep="\n")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["check"]:
            check("dev")
        case ["check", profile]:
            check(profile)
        case ["bless"]:
            bless()
        case ["list", sources]:
            earlier = {fact for path in HERE.glob("surface/*.api") for fact in path.read_text().splitlines()}
            for fact in sorted(additions(dict(describe(pathlib.Path(sources).resolve(), "dev")), earlier)):
                print(fact)
        case _:
            sys.exit(__doc__)
