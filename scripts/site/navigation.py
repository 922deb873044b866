"""Derives the navigation from the tree of docs/ and from its index, so that no second list exists.

Each directory is a section. Its pages are in the order in which the index links to them, followed by
the others. Where the index lists them in table rows that begin with plain text, such as "Install",
each row is a group. A subdirectory is a group too, in the order of its own README.md.
"""

import collections
import math
import posixpath
from dataclasses import dataclass, replace

from pages import CHANGELOG, INDEX, plain_text

# Other directories take the heading of their README.md, or their capitalized name.
TITLES = {"docs/how-to": "How-to guides", "docs/runbooks": "Runbooks", "docs/internals/decisions": "Design decisions"}
# Other directories come first.
ORDER = ["docs/how-to", "docs/runbooks", "docs/concepts", "docs/reference", "docs/internals"]


@dataclass
class Link:
    path: str
    anchor: str
    chapter: str  # the preceding heading of level 2
    group: str  # the first cell of its table row, if that is plain text
    secondary: bool = False  # it is outside the chapter that lists its directory


def derive(site):
    """Returns the value of MkDocs's setting nav, and sets in_navigation of the pages in it."""
    links = links_of(site.pages[INDEX])
    files, directories = entries(site, "docs")
    start = [INDEX, *in_order(files, links), CHANGELOG]
    nav = [{"Start": [item(site, path) for path in start]}]
    for directory in sorted(directories, key=lambda d: ORDER.index(d) if d in ORDER else -1):
        nav.append(section(site, directory, links))
    return nav


def section(site, directory, links):
    readme = site.pages.get(directory + "/README.md")
    links = links_of(readme) if readme else for_directory(links, directory)
    files, directories = entries(site, directory)
    if not readme:  # its chapter of the index may also list files outside docs/
        listed = {link.path for link in links if not link.secondary and link.path in site.pages}
        files += sorted(path for path in listed if not path.startswith("docs/") and path != CHANGELOG)

    items = [item(site, readme.path)] if readme else []
    groups = {}
    for path in in_order(files + directories, links):
        entry = section(site, path, links) if path in directories else item(site, path)
        link = main_link(links, path)
        if not link or not link.group:
            items.append(entry)
            continue
        if link.group not in groups:
            groups[link.group] = []
            items.append({link.group: groups[link.group]})
        groups[link.group].append(entry)
    title = readme.title if readme else posixpath.basename(directory).capitalize()
    return {TITLES.get(directory, title): items}


def item(site, path):
    page = site.pages[path]
    page.in_navigation = True
    return {page.title: page.markdown_name}


def entries(site, directory):
    """Returns a directory's pages other than README.md, and its subdirectories that have pages."""
    files, directories = set(), set()
    for path in site.pages:
        if path.startswith(directory + "/") and path.endswith(".md"):
            name, slash, _ = path.removeprefix(directory + "/").partition("/")
            (directories if slash else files).add(f"{directory}/{name}")
    return sorted(files - {directory + "/README.md"}), sorted(directories)


def links_of(page):
    links, chapter, group = [], "", ""
    for i, token in enumerate(page.tokens):
        if token.type == "heading_open" and token.tag == "h2":
            chapter = plain_text(page.tokens[i + 1])
        elif token.type == "tr_open":
            first_cell = page.tokens[i + 2]
            has_link = any(child.type == "link_open" for child in first_cell.children)
            group = "" if has_link else plain_text(first_cell)
        elif token.type == "tr_close":
            group = ""
        links += [Link(chapter=chapter, group=group, **child.meta) for child in token.children or [] if child.meta]
    return links


def for_directory(links, directory):
    """Marks links as secondary, and groups them by chapter, except in the one that refers to a directory most."""
    counts = collections.Counter(link.chapter for link in links if link.path.startswith(directory + "/"))
    chapter = max(counts, key=counts.get, default=None)
    return [link if link.chapter == chapter else replace(link, secondary=True, group=link.chapter) for link in links]


def main_link(links, path):
    """Returns the first link to a whole page or directory, or else the first to a part of it, or None."""
    matches = [link for link in links if link.path == path or link.path.startswith(path + "/")]
    return min(matches, key=lambda link: (bool(link.anchor), link.secondary), default=None)


def in_order(paths, links):
    def position(path):
        link = main_link(links, path)
        return links.index(link) if link else math.inf

    return sorted(paths, key=position)
