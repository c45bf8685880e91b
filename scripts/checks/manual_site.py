"""Builds the manual as a site, and checks its links, anchors and images.

Needs mdBook 0.5 on the PATH. mdBook reads a copy of docs/. Each file or folder outside docs/ that a
page links to becomes a page of that copy, so the site needs no address of the repository. Links to
other hosts are not checked.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
# Matches code, too, so that a link's syntax inside code stays as it is.
CODE_OR_LINK = re.compile(r"(?P<ticks>`+).*?(?P=ticks)|\]\((?P<path>[^\s)#:]+)(?=[#)])", re.S)
LANGUAGES = {
    ".go": "go",
    ".html": "html",
    ".js": "js",
    ".mjs": "js",
    ".php": "php",
    ".py": "python",
    ".rb": "ruby",
    ".rs": "rust",
    ".sql": "sql",
    ".toml": "toml",
}


def place(source: Path) -> Path:
    """Returns the path in the book for a file or folder of the repository."""
    if source.is_relative_to(DOCS):
        return source.relative_to(DOCS)
    return Path("repository", str(source.relative_to(ROOT)).removesuffix(".md") + ".md")


def listing(source: Path) -> str:
    """Returns a page that shows a file, or the source files directly in a folder."""

    def block(file: Path) -> str:
        return f"\n````{LANGUAGES.get(file.suffix, 'text')}\n{file.read_text().rstrip()}\n````\n"

    title = f"# {source.relative_to(ROOT)}\n"
    if source.is_file():
        return title + block(source)
    files = sorted(file for file in source.iterdir() if file.suffix in LANGUAGES)
    return title + "".join(f"\n## `{file.name}`\n{block(file)}" for file in files)


def relink(page: Path) -> tuple[str, set[Path]]:
    """Returns a page with its links as the book needs them, and its targets outside docs/."""
    outside = set()

    def replace(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        target = (page.parent / match["path"]).resolve()
        if not target.exists() or not target.is_relative_to(ROOT):
            return match[0]  # The check of the HTML reports it.
        if not target.is_relative_to(DOCS):
            outside.add(target)
        return "](" + os.path.relpath(place(target), place(page).parent)

    return CODE_OR_LINK.sub(replace, page.read_text()), outside


def write_book(book: Path) -> None:
    shutil.copytree(DOCS, book)
    waiting = list(DOCS.rglob("*.md"))
    added: set[Path] = set()
    while waiting:
        source = waiting.pop()
        text, outside = relink(source) if source.suffix == ".md" else (listing(source), set())
        waiting += outside - added
        added |= outside
        copy = book / place(source)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text(text)
    with (book / "SUMMARY.md").open("a") as summary:
        summary.write("- [Files of the repository]()\n")
        summary.writelines(f"  - [{it.relative_to(ROOT)}]({place(it)})\n" for it in sorted(added))
    # mdBook refuses this key for the search without such chapters, and only the copy has them.
    with (book / "book.toml").open("a") as settings:
        settings.write('"repository" = { enable = false }\n')


def build(site: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        book = Path(folder, "docs")
        write_book(book)
        result = subprocess.run(
            ["mdbook", "build", str(book), "--dest-dir", str(site)],
            env={**os.environ, "MDBOOK_LOG": "warn"},
            stderr=subprocess.PIPE,
            text=True,
            check=False,
        )
    if result.returncode or result.stderr:
        sys.exit(f"mdBook failed or warned:\n{result.stderr}")


class Page(HTMLParser):
    """The anchors of a built page, and the addresses of its links, images, scripts and styles."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.feed(file.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src") and tag != "base":
                self.links.add(value)


def faults(site: Path) -> list[str]:
    pages = {file: Page(file) for file in sorted(site.rglob("*.html"))}
    found = [
        f"{page.relative_to(ROOT)}: add it to docs/SUMMARY.md"
        for page in sorted(DOCS.rglob("*.md"))
        if page.name != "SUMMARY.md" and site / place(page).with_suffix(".html") not in pages
    ]
    for file, page in pages.items():
        for link in sorted(page.links):
            url = urlsplit(link)
            if url.scheme or url.netloc:
                continue
            target = (file.parent / unquote(url.path)).resolve() if url.path else file
            anchor = unquote(url.fragment)
            if not target.is_relative_to(site) or not target.is_file():
                found.append(f"{file.relative_to(site)}: {link}: no such file in the site")
            elif anchor and target in pages and anchor not in pages[target].anchors:
                found.append(f"{file.relative_to(site)}: {link}: no such anchor")
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("out_dir", type=Path, help="a new folder, or a site to replace")
    site = parser.parse_args().out_dir.resolve()
    if not shutil.which("mdbook"):
        sys.exit("mdbook is not on the PATH: run `cargo install mdbook --version '^0.5'`")
    if any(site.glob("*")) and not (site / "toc.html").exists():
        sys.exit(f"mdBook would delete the files in {site}, which is no site: name a new folder")
    build(site)
    if found := faults(site):
        sys.exit("\n".join(found))
    print(f"The site's links work. Open {site / 'index.html'}")


if __name__ == "__main__":
    main()
