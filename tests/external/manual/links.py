"""Checks the built book: links.py BOOK, in the root of the repository.

Each document must be in the book, and each link, image and anchor must exist there. Addresses of
other sites are not fetched.
"""

import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, file):
        super().__init__()
        self.anchors = set()
        self.links = set()
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag, attributes):
        for name, value in attributes:
            if name == "id":
                self.anchors.add(value)
            elif name in ("href", "src") and tag != "base":
                self.links.add(value)


def missing_pages(book):
    places = {file: book / file.relative_to("docs") for file in Path("docs").rglob("*.md")}
    places |= {file: book / "repository" / file for file in Path().glob("*.md")}
    for file, place in places.items():
        stem = {"README": "index", "SUMMARY": "toc"}.get(file.stem, file.stem)
        if not place.with_name(f"{stem}.html").exists():
            yield f"{file} is not in docs/SUMMARY.md"


def broken_links(book):
    pages = {file: Page(file) for file in book.rglob("*.html")}
    for file, page in pages.items():
        for link in page.links:
            url = urlsplit(link)
            if url.scheme:
                continue
            target = (file.parent / unquote(url.path)).resolve() if url.path else file
            if not (target.is_file() and target.is_relative_to(book)):
                yield f"{file.relative_to(book)}: no file for {link}"
            elif url.fragment and unquote(url.fragment) not in pages[target].anchors:
                yield f"{file.relative_to(book)}: no anchor for {link}"


root = Path(sys.argv[1]).resolve()
problems = sorted([*missing_pages(root), *broken_links(root)])
if problems:
    sys.exit("\n".join(problems))
