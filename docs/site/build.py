#!/usr/bin/env python3
"""Builds the manual into target/manual: the pages of docs/SUMMARY.md, the library's rustdoc, and linked sources.

    docs/site/build.py

Needs git, Rust and Python 3.15 with pip. Installs mdBook into target/mdbook unless version 0.5 is in PATH.
Exits with 1 if a link of a page is broken.

Pages live beside their code, and link by relative paths so that they work on GitHub. The site keeps those paths.
"""

import functools
import html
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
TARGET = (ROOT / os.environ.get("CARGO_TARGET_DIR", "target")).resolve()
SITE = TARGET / "manual"
SUMMARY = Path("docs/SUMMARY.md")

# On GitHub, a link to the API shows the source of the crate's documentation.
API_SOURCE, API = Path("impl/checked-raft/src/lib.rs"), Path("api/checked_raft/index.html")

# It is applied only to what mdBook writes, in which the `<` of a text is escaped.
LINK = re.compile(r'(<(?:a|img)\b[^>]*? (?:href|src)=")([^"]*)')

SOURCE_PAGE = """<!DOCTYPE html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark"><title>{title}</title>
<p style="font-family: sans-serif"><a href="{home}">checked-raft</a> / {title}</p>
<pre style="overflow-x: auto">{body}</pre></html>
"""


def run(*command: str | Path) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def mdbook() -> Path:
    installed = shutil.which("mdbook")
    if installed and " v0.5." in run(installed, "--version"):
        return Path(installed)
    print(f"Installing mdBook into {TARGET / 'mdbook'}", file=sys.stderr)
    run(ROOT / ".ci/tools.py", TARGET / "mdbook", "mdbook=0.5.2")
    return TARGET / "mdbook/bin/mdbook"


@functools.cache
def repository() -> set[Path]:
    """Returns the files and directories that git does not ignore."""
    names = run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return {path for name in names if (ROOT / name).exists() for path in [Path(name), *Path(name).parents]}


def resolve(page: Path, link: str) -> Path:
    path = unquote(urlsplit(link).path)
    return Path(os.path.normpath(page.parent / path)) if path else page


def write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def appendix() -> list[str]:
    """Returns the pages of the appendix, without their extension."""
    _, _, part = (ROOT / SUMMARY).read_text("utf-8").partition("\n# Appendix")
    return [str(resolve(SUMMARY, link)) for link in re.findall(r"\]\((.+)\.md\)", part)]


def build_book() -> list[Path]:
    """Runs mdBook on a copy of the pages and drawings, since it would publish all of its source directory."""
    book = TARGET / "manual-source"
    shutil.rmtree(book, ignore_errors=True)
    shutil.copytree(HERE, book)
    write(book / "search.js", f"const APPENDIX = {json.dumps(appendix())};\n".encode() + (HERE / "search.js").read_bytes())
    for path in repository():
        if path.suffix in (".md", ".svg"):
            write(book / "src" / path, (ROOT / path).read_bytes())
    chapters = re.sub(r"\]\((.+)\)", lambda link: f"]({resolve(SUMMARY, link[1])})", (ROOT / SUMMARY).read_text("utf-8"))
    write(book / "src/SUMMARY.md", f"{chapters}\n---\n\n[All pages]({SUMMARY})\n".encode())
    run(mdbook(), "build", book, "--dest-dir", SITE)
    return [page.relative_to(SITE) for page in SITE.rglob("*.html")]


def build_api() -> None:
    # Other crates may have left their documentation there.
    shutil.rmtree(TARGET / "doc", ignore_errors=True)
    # One by one, because rustdoc links only to crates that are documented already.
    for package in ("checked-raft-core", "raft-node-core", "raft-node", "checked-raft"):
        run("cargo", "doc", "--locked", "--no-deps", "--lib", "--all-features", "--package", package)
    shutil.copytree(TARGET / "doc", SITE / "api", ignore=shutil.ignore_patterns(".lock"))
    # Each type inherits a comment of the crate `tracing`, with a link that rustdoc cannot resolve.
    for page in (SITE / "api").rglob("*.html"):
        write(page, page.read_bytes().replace(b'<a href="dispatcher#setting-the-default-subscriber">', b"<a>"))


@functools.cache
def publish_source(path: Path) -> Path:
    """Writes a page that shows a file or a directory of the repository, and returns its path in the site."""
    # Web servers hide names that begin with a dot.
    page = Path(f"source/{path}.html".replace("/.", "/_"))
    if (ROOT / path).is_dir():
        children = sorted(child for child in repository() if child.parent == path != child)
        links = {child.name: os.path.relpath(publish_source(child), page.parent) for child in children}
        body = "\n".join(f'<a href="{html.escape(link)}">{html.escape(name)}</a>' for name, link in links.items())
    else:
        content = (ROOT / path).read_bytes()
        body = "A binary file." if b"\0" in content else html.escape(content.decode(errors="replace"))
    home = os.path.relpath("index.html", page.parent)
    write(SITE / page, SOURCE_PAGE.format(title=html.escape(str(path)), home=home, body=body).encode())
    return page


def link_sources(page: Path) -> None:
    def redirect(link: re.Match[str]) -> str:
        path = resolve(page, link[2])
        if urlsplit(link[2]).scheme or (SITE / path).is_file() or path not in repository():
            return link[0]
        return link[1] + os.path.relpath(API if path == API_SOURCE else publish_source(path), page.parent)

    write(SITE / page, LINK.sub(redirect, (SITE / page).read_text("utf-8")).encode())


def broken_links(page: Path) -> Iterator[str]:
    for _, link in LINK.findall((SITE / page).read_text("utf-8")):
        url, file = urlsplit(link), SITE / resolve(page, link)
        anchor = f'id="{unquote(url.fragment)}"' if url.fragment else ""
        if not url.scheme and not (file.is_file() and anchor.encode() in file.read_bytes()):
            yield f"  {page}: {link}"


def main() -> None:
    if len(sys.argv) > 1:
        sys.exit(__doc__)
    try:
        pages = build_book()
        build_api()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"The manual was not built: {error}")
    for page in pages:
        link_sources(page)
    if broken := [link for page in pages for link in broken_links(page)]:
        sys.exit("\n".join(["These links are broken. Every page has to be in docs/SUMMARY.md.", *broken]))
    print(f"No link of {len(pages)} pages is broken. Open {SITE / 'index.html'}")


if __name__ == "__main__":
    main()
