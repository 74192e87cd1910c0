"""Builds the manual as a static site with a search. Needs mdBook 0.5 and git.

    python3 packaging/manual_site.py

The table of contents follows `docs/README.md`. Files outside `docs` to which the manual links become part of the site.
For language models, there are `llms.txt`, `llms-full.txt`, and the Markdown of each page beside its HTML.
The build fails if a link or an anchor in the HTML leads nowhere.
"""

from __future__ import annotations

import argparse
import posixpath
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

PROJECT = Path(__file__).resolve().parents[1]
DOCS = "docs/"
INDEX = "docs/README.md"
ICON = "static/public/photon.svg"
# The folder of the site for what is not in `docs`, and the page that lists it.
SOURCES = "sources/"
SOURCES_PAGE = "sources/files.md"
# What the search and the files for language models leave out, because it is not about using the database.
BACKGROUND = ("ARCHITECTURE.md", "decisions/", "dependencies.md", SOURCES)
ABOUT = (
    "PhotonDB is a document database for ReQL, the query language of RethinkDB. "
    "It also speaks parts of the protocols of PostgreSQL, Redis and Firebase."
)

SETTINGS = """\
[book]
title = "PhotonDB"
description = "The manual of PhotonDB"
language = "en"

[build]
create-missing = false
# They would take the `{{#link}}` of mail templates for a command.
use-default-preprocessors = false

[output.html]
additional-css = ["manual.css"]
# It would turn the two hyphens of a flag into a dash.
smart-punctuation = false
no-section-label = true
preferred-dark-theme = "navy"
fold.enable = true
print.enable = false
# Examples in Rust are not sent to another site.
playground.runnable = false
"""
STYLE = """\
.navy { --links: #8ab4f8; --sidebar-active: #8ab4f8; --searchresults-header-fg: var(--fg); }
.content table { width: 100%; margin: 0; }
.content table td, .content table th { padding: 4px 12px; text-align: left; vertical-align: top; }
.content p code, .content li code, #mdbook-searchresults { overflow-wrap: anywhere; }
"""
# Languages of code that mdBook's highlighter does not know, with the nearest that it knows.
LANGUAGES = {"output": "plaintext", "resp": "plaintext", "jsonc": "javascript", "tsx": "typescript"}

# Code comes first, so that what looks like a link inside it is left alone.
CODE_OR_TARGET = re.compile(r'```.*?```|``.+?``|`[^`]*`|(?P<start>\]\(|<img src=")(?P<target>[^)\s"]+)', re.DOTALL)
LINK = re.compile(r"\[([^\]]+)\]\(([^)\s]+)\)")


class SiteError(Exception):
    """The site cannot be built, or is faulty."""


@dataclass
class Chapter:
    """An entry of the table of contents."""

    path: str
    title: str
    purpose: str = ""
    children: list[Chapter] = field(default_factory=list)


# The chapters under each heading of the index.
Contents = dict[str, list[Chapter]]


def read(path: str) -> str:
    return (PROJECT / path).read_text("utf-8")


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, "utf-8")


def title_of(path: str) -> str:
    heading = re.search(r"^# (.+)", read(path), re.MULTILINE)
    return heading[1] if heading else path


def resolve(page: str, target: str) -> str:
    """The path to which a relative link of a page leads, without its anchor."""
    file = unquote(target.partition("#")[0])
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), file)) if file else page


def is_relative(target: str) -> bool:
    return not urlsplit(target).scheme


def place_of(path: str) -> str:
    """Where a file of the project is in the site."""
    place = path.removeprefix(DOCS) if path.startswith(DOCS) else SOURCES + path
    if not path.startswith(DOCS) and not path.endswith(".md"):
        # Browsers show text, and would download most other types. Web servers hide names that begin with a dot.
        return place.replace("/.", "/_") + ".txt"
    return re.sub(r"(^|/)README\.md$", r"\1index.md", place)


def with_targets(markdown: str, change: Callable[[str], str]) -> str:
    """Replaces the target of each relative link and picture."""

    def replace(match: re.Match[str]) -> str:
        target = match["target"]
        return match["start"] + change(target) if target and is_relative(target) else match[0]

    return CODE_OR_TARGET.sub(replace, markdown)


def flatten(chapters: list[Chapter], depth: int = 0) -> Iterator[tuple[int, Chapter]]:
    for chapter in chapters:
        yield depth, chapter
        yield from flatten(chapter.children, depth + 1)


def all_chapters(contents: Contents) -> list[Chapter]:
    return [chapter for chapters in contents.values() for _, chapter in flatten(chapters)]


def read_contents() -> Contents:
    """Each row of the index's tables is a chapter. Further pages that the row links to are its children."""
    contents: Contents = {}
    listed = {INDEX}
    part = heading = ""
    for line in read(INDEX).splitlines():
        if line.startswith("## "):
            part = heading = line.removeprefix("## ")
        elif line.startswith("### "):
            heading = f"{part}: {line.removeprefix('### ')}"
        elif line.startswith("| ["):
            (title, target), *others = LINK.findall(line)
            purpose = LINK.sub(r"\1", line.split("|")[2].strip())
            chapter = Chapter(resolve(INDEX, target), title, purpose)
            if chapter.path not in listed:
                listed.add(chapter.path)
                contents.setdefault(heading, []).append(chapter)
                adopt(chapter, [resolve(INDEX, other) for _, other in others if is_relative(other)], listed)

    add_folders(contents, listed)
    pages = (path.relative_to(PROJECT).as_posix() for path in (PROJECT / DOCS).rglob("*.md"))
    if unlisted := sorted(set(pages) - listed):
        raise SiteError(f"{INDEX} leads to none of these pages: {', '.join(unlisted)}")
    return contents


def add_folders(contents: Contents, listed: set[str]) -> None:
    """`folder.md` or `folder/README.md` gets the pages of that folder to which it links, unless the index has them."""
    for chapter in all_chapters(contents):
        folder = chapter.path.removesuffix("/README.md").removesuffix(".md") + "/"
        linked = [resolve(chapter.path, target) for _, target in LINK.findall(read(chapter.path))]
        adopt(chapter, [path for path in linked if path.startswith(folder)], listed)


def adopt(chapter: Chapter, paths: list[str], listed: set[str]) -> None:
    for path in paths:
        if path.endswith(".md") and path not in listed:
            listed.add(path)
            chapter.children.append(Chapter(path, title_of(path)))


class Book:
    """The folder from which mdBook builds the site."""

    def __init__(self, folder: Path) -> None:
        self.source = folder / "src"
        # The files of the project that the book has, or gets next.
        self.known: set[str] = set()
        self.pending: list[str] = []
        # The files of each folder to which a page links.
        self.folders: dict[str, list[str]] = {}

    def add(self, paths: list[str]) -> None:
        """Copies these pages, and everything to which they lead."""
        for path in paths:
            self.request(path)
        while self.pending:
            self.copy(self.pending.pop())

    def request(self, path: str) -> None:
        if path not in self.known:
            self.known.add(path)
            self.pending.append(path)

    def copy(self, path: str) -> None:
        destination = self.source / place_of(path)
        if path.endswith(".md"):
            write(destination, with_targets(read(path), lambda target: self.follow(path, target)))
        else:
            destination.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(PROJECT / path, destination)

    def follow(self, page: str, target: str) -> str:
        """Requests what a link leads to, and returns its target in the site."""
        path = resolve(page, target)
        _, sign, anchor = target.partition("#")
        if path == page:
            return sign + anchor

        if path.startswith("../"):
            raise SiteError(f"{page}: {target} is outside the project")
        if (PROJECT / path).is_dir():
            self.add_folder(path)
            place, sign, anchor = SOURCES_PAGE, "#", anchor_of(path)
        else:
            place = place_of(path)
            # The check of the HTML reports a missing file, together with all other broken links.
            if (PROJECT / path).is_file():
                self.request(path)
        return relative(place_of(page), place) + sign + anchor

    def add_folder(self, folder: str) -> None:
        if folder not in self.folders:
            # Only tracked files are published: a working copy may also have packages and databases.
            files = run(["git", "-C", str(PROJECT), "ls-files", "-z", "--", folder]).stdout.split("\0")
            self.folders[folder] = [path for path in files if (PROJECT / path).is_file()]
            for path in self.folders[folder]:
                self.request(path)

    def write_sources_page(self) -> None:
        def item(path: str) -> str:
            return f"* [`{path}`]({relative(SOURCES_PAGE, place_of(path))})"

        in_folders = {path for files in self.folders.values() for path in files}
        single = sorted(path for path in self.known - in_folders if not path.startswith(DOCS))
        lines = ["# Files of the sources", "", "The manual refers to these files of PhotonDB's sources.", ""]
        lines += map(item, single)
        for folder, files in sorted(self.folders.items()):
            lines += ["", f"## {folder}", "", *map(item, files)]
        write(self.source / SOURCES_PAGE, "\n".join(lines) + "\n")

    def write_summary(self, contents: Contents) -> None:
        lines = [f"[{title_of(INDEX)}]({place_of(INDEX)})"]
        for heading, chapters in contents.items():
            lines += ["", f"# {heading}", ""]
            lines += [f"{'  ' * depth}- [{each.title}]({place_of(each.path)})" for depth, each in flatten(chapters)]

        # mdBook builds only the pages of its summary.
        listed = {INDEX} | {chapter.path for chapter in all_chapters(contents)}
        lines.append(f"- [Files of the sources]({SOURCES_PAGE})")
        lines += [f"  - [{path}]({place_of(path)})" for path in sorted(self.known - listed) if path.endswith(".md")]
        # Without a title of its own, the summary would lose its first heading.
        write(self.source / "SUMMARY.md", "\n".join(["# Summary", "", *lines, ""]))


def relative(page: str, place: str) -> str:
    return posixpath.relpath(place, posixpath.dirname(page) or ".")


def anchor_of(heading: str) -> str:
    return re.sub(r"[^\w-]", "", heading.lower().replace(" ", "-"))


def run(command: list[str]) -> subprocess.CompletedProcess[str]:
    try:
        result = subprocess.run(command, capture_output=True, text=True, check=False)
    except FileNotFoundError as error:
        raise SiteError(f"`{command[0]}` is not installed") from error
    if result.returncode != 0:
        raise SiteError(f"`{command[0]}` has failed:\n{result.stderr}")
    return result


def render(folder: Path, site: Path, mdbook: str) -> None:
    unsearched = [start.rstrip("/") for start in BACKGROUND if (folder / "src" / start).exists()]
    search = "".join(f'search.chapter."{name}".enable = false\n' for name in [place_of(INDEX), *unsearched])
    write(folder / "book.toml", SETTINGS + search)
    write(folder / "manual.css", STYLE)
    write(folder / "theme/favicon.svg", read(ICON))

    log = run([mdbook, "build", str(folder), "--dest-dir", str(site)]).stderr
    # Such as a `<name>` outside code, which a browser would hide.
    if "WARN" in log:
        raise SiteError(f"mdBook has warnings:\n{log}")

    for path in site.rglob("*.html"):
        html = path.read_text("utf-8")
        for language, known in LANGUAGES.items():
            html = html.replace(f'<code class="language-{language}"', f'<code class="language-{known}"')
        write(path, html)


def write_for_models(source: Path, site: Path, contents: Contents, url: str) -> None:
    """Writes `llms.txt`, the Markdown to which it links, and `llms-full.txt`."""
    for page in source.rglob("*.md"):
        if page.name != "SUMMARY.md":
            shutil.copyfile(page, site / page.relative_to(source))

    head = ["# PhotonDB", "", f"> {ABOUT}"]
    index = [*head, "", f"All these pages are also in one file: [llms-full.txt]({url}llms-full.txt)."]
    full = [*head]
    for heading, chapters in contents.items():
        index += ["", f"## {heading}", ""]
        for _, chapter in flatten(chapters):
            place = place_of(chapter.path)
            if not place.startswith(BACKGROUND):
                index.append(f"- [{chapter.title}]({url}{place})" + (chapter.purpose and f": {chapter.purpose}"))
                full += ["", "---", "", f"Source: {url}{place}", "", rebased(source, place, url)]
    write(site / "llms.txt", "\n".join(index) + "\n")
    write(site / "llms-full.txt", "\n".join(full) + "\n")


def rebased(source: Path, place: str, url: str) -> str:
    """A page whose links work from the root of the site."""

    def change(target: str) -> str:
        _, sign, anchor = target.partition("#")
        return url + resolve(place, target) + sign + anchor

    return with_targets((source / place).read_text("utf-8").strip(), change)


class Html(HTMLParser):
    """The anchors of a page, and the targets of its links, pictures, scripts and styles."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.targets: set[str] = set()
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src") and tag != "base":
                self.targets.add(value)


def check_links(site: Path) -> None:
    pages = {path.relative_to(site).as_posix(): Html(path.read_text("utf-8")) for path in site.rglob("*.html")}
    broken = []
    for name, page in sorted(pages.items()):
        for target in sorted(filter(is_relative, page.targets)):
            place = resolve(name, target)
            anchor = unquote(target.partition("#")[2])
            exists = not place.startswith(("../", "/")) and (site / place).is_file()
            if not exists or (anchor and place in pages and anchor not in pages[place].anchors):
                broken.append(f"{name}: {target}")
    if broken:
        raise SiteError("\n".join(["these links lead nowhere:", *broken]))


def build(output: Path, mdbook: str, url: str) -> None:
    if output.exists() and any(output.iterdir()) and not (output / "llms-full.txt").is_file():
        raise SiteError(f"{output} would be replaced, but is neither empty nor an earlier site")

    contents = read_contents()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        book = Book(folder)
        book.add([INDEX, *(chapter.path for chapter in all_chapters(contents))])
        book.write_sources_page()
        book.write_summary(contents)

        site = folder / "site"
        render(folder, site, mdbook)
        write_for_models(book.source, site, contents, url)
        check_links(site)

        if output.exists():
            shutil.rmtree(output)
        shutil.copytree(site, output)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("output", nargs="?", type=Path, default=PROJECT / "target/site", help="default: target/site")
    parser.add_argument("--mdbook", default="mdbook", metavar="PROGRAM", help="default: the one in PATH")
    parser.add_argument("--url", default="", help="the address of the site, to make the links of llms.txt absolute")
    arguments = parser.parse_args()
    try:
        build(arguments.output, arguments.mdbook, arguments.url and arguments.url.rstrip("/") + "/")
    except (SiteError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    print(f"Open {arguments.output / 'index.html'}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
