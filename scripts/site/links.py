"""Checks the finished site: every link and anchor exists, and no page loads anything from a network."""

import html
import posixpath
import re
from urllib.parse import unquote, urlsplit

# Text and code have "<" escaped, so these match only in tags. They are ten times as fast as html.parser.
REFERENCE = re.compile(r'<(\w+)\s(?:[^<>]*?\s)?(?:href|src)="([^"]*)"')
ANCHOR = re.compile(r'<\w+\s(?:[^<>]*?\s)?(?:id|name)="([^"]*)"')


def check(root):
    """Returns a message for each faulty reference in the site below root."""
    files = {file.relative_to(root).as_posix() for file in root.rglob("*") if file.is_file()}
    texts = {name: (root / name).read_text(encoding="utf-8") for name in sorted(files) if name.endswith(".html")}
    anchors = {name: set(ANCHOR.findall(text)) for name, text in texts.items()}
    errors = []
    for name, text in texts.items():
        for tag, reference in sorted(set(REFERENCE.findall(text))):
            url = urlsplit(html.unescape(reference))
            if url.scheme or url.netloc:
                if tag != "a":
                    errors.append(f"{name}: {reference} would be loaded from the network")
                continue
            target = name
            if url.path:
                target = posixpath.normpath(posixpath.join(posixpath.dirname(name), unquote(url.path)))
            if target not in files:
                errors.append(f"{name}: the site has no {target}")
            elif url.fragment and unquote(url.fragment) not in anchors.get(target, ()):
                errors.append(f"{name}: {target} has no anchor #{url.fragment}")
    return errors
