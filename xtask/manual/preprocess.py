"""A preprocessor for mdBook that makes links to files outside docs/ work in the book.

Pages have relative links, as the repository needs them. Each linked file outside docs/ becomes a
page below repository/. Unless SUMMARY.md lists it, it appears in the last chapter.
"""

import json
import os
import re
import sys
from pathlib import Path

DOCS = Path("docs")
# Code is matched first, so that it stays unchanged. Addresses with a scheme do not match.
CODE_OR_LINK = re.compile(r'(`+).+?\1|(?:(?<=\]\()|(?<=src="))(?P<path>[^\s:#)"]+)(?=[#)"])', re.DOTALL)


def main():
    _, book = json.load(sys.stdin)
    pending = [(resolve(DOCS, page["path"]), page) for page in pages(book["items"]) if page["path"]]
    known = {file for file, _ in pending}
    appendix = book["items"][-1]["Chapter"]
    while pending:
        file, page = pending.pop(0)
        page["path"] = str(path_in_book(file))
        page["content"], targets = rewrite_links(file, page["content"])
        for target in sorted(targets - known):
            if not target.is_relative_to(DOCS):
                known.add(target)
                pending.append((target, add_page(appendix, target)))
    json.dump(book, sys.stdout)


def pages(items):
    for item in items:
        if "Chapter" in item:
            yield item["Chapter"]
            yield from pages(item["Chapter"]["sub_items"])


def resolve(folder, link):
    """Returns the target of a link, relative to the root. A folder stands for its README."""
    target = Path(os.path.normpath(folder / link))
    if not target.exists():
        sys.exit(f"a page in {folder}/ links to {link}, which does not exist")
    return target / "README.md" if (target / "README.md").exists() else target


def path_in_book(file):
    if file.name == "README.md":
        file = file.with_name("index.md")
    if file.is_relative_to(DOCS):
        return file.relative_to(DOCS)
    return Path("repository", file if file.suffix == ".md" else f"{file}.md")


def rewrite_links(file, text):
    """Returns the text with links for the book, and the files that they name."""
    targets = set()

    def rewrite(match):
        if not match["path"]:
            return match[0]
        target = resolve(file.parent, match["path"])
        targets.add(target)
        return os.path.relpath(path_in_book(target), path_in_book(file).parent)

    return CODE_OR_LINK.sub(rewrite, text), targets


def add_page(parent, file):
    page = {
        "name": str(file),
        "content": as_markdown(file),
        "number": parent["number"] + [len(parent["sub_items"]) + 1],
        "sub_items": [],
        "parent_names": [parent["name"]],
    }
    parent["sub_items"].append({"Chapter": page})
    return page


def as_markdown(file):
    if file.is_dir():
        return f"# {file}/\n\n" + "".join(f"- `{name}`\n" for name in sorted(os.listdir(file)))
    text = file.read_text(encoding="utf-8")
    if file.suffix == ".md":
        return text
    return f"# {file}\n\n`````{file.suffix[1:] or 'text'}\n{text.rstrip()}\n`````\n"


# mdBook first asks whether its renderer is supported. Exit code 0 means yes.
if sys.argv[1:2] != ["supports"]:
    main()
