"""Renders the manual, and every file of the repository that it links to, directly or not.

docs/ is the root of the site. Any other file is below source/: Markdown as a page, other text as a
listing with a download link, and a directory as a list of its entries.
"""

import functools
import html
import posixpath
import re
from dataclasses import dataclass, field
from urllib.parse import quote, unquote, urlsplit

import pygments
import pygments.formatters
import pygments.lexers
import pygments.util
from markdown_it import MarkdownIt
from markdown_it.token import Token

import diagrams

INDEX = "docs/README.md"
CHANGELOG = "CHANGELOG.md"
IMAGE_SUFFIXES = {".png", ".svg", ".jpg", ".gif"}
MAX_HIGHLIGHTED_CHARS = 50_000  # highlighting makes a listing ten times as large
MAX_UNBROKEN_CODE_CHARS = 36
MIN_PROSE_CELL_CHARS = 60


@dataclass
class Page:
    path: str  # in the repository
    url: str  # from the root of the site
    title: str = ""
    html: str = ""
    headings: list = field(default_factory=list)  # in the format of Python-Markdown's toc extension
    tokens: list = field(default_factory=list)  # a link's meta has its target's "path" and "anchor"
    in_navigation: bool = False

    @property
    def markdown_name(self):
        """The name of the file from which MkDocs derives the page's URL."""
        return self.url.removesuffix(".html") + ".md"


class Site:
    def __init__(self, root):
        self.root = root
        self.pages = {}  # by path in the repository
        self.files = {}  # the contents of images and downloads, by URL
        self.errors = []
        self._parser = MarkdownIt("commonmark").enable(["table", "strikethrough"])
        self._queue = []
        for file in [root / CHANGELOG, *sorted(root.glob("docs/**/*.md"))]:
            self._include(file.relative_to(root).as_posix())
        while self._queue:
            self._render(self._queue.pop())

    def _include(self, path):
        """Adds a file or directory to the site. Returns the path that stands for it, and its URL."""
        file = self.root / path
        if (file / "README.md").is_file():
            return self._include(posixpath.normpath(path + "/README.md"))
        url = site_name(path)
        if file.is_dir():
            url += "/index.html"
        elif file.suffix == ".md":
            url = re.sub(r"(^|/)README$", r"\1index", url.removesuffix(".md")) + ".html"
        else:
            data = file.read_bytes()
            self.files[download_name(path)] = data
            if file.suffix in IMAGE_SUFFIXES or b"\0" in data:
                return path, download_name(path)
            url += ".html"
        if path not in self.pages:
            self.pages[path] = Page(path, url)
            self._queue.append(self.pages[path])
        return path, url

    def _markdown(self, page):
        """Returns a page's Markdown, and the directory to which its links are relative."""
        file = self.root / page.path
        if file.is_dir():
            names = sorted(entry.name for entry in file.iterdir())
            return f"# `{page.path}/`\n\n" + "".join(f"* [`{name}`]({quote(name)})\n" for name in names), page.path
        return file.read_text(encoding="utf-8"), posixpath.dirname(page.path)

    def _render(self, page):
        text, base = self._markdown(page)
        if download_name(page.path) in self.files:
            render_listing(page, text)
            return
        page.tokens = self._parser.parse(text)
        line = 0
        for i, token in enumerate(page.tokens):
            line = token.map[0] + 1 if token.map else line
            try:
                if token.type == "heading_open":
                    add_anchor(page, token, page.tokens[i + 1])
                elif token.type == "td_open" and len(plain_text(page.tokens[i + 1])) >= MIN_PROSE_CELL_CHARS:
                    token.attrSet("class", "prose")
                elif token.type == "fence":
                    page.tokens[i] = Token("html_block", "", 0, content=self._render_fence(page, token))
                for child in token.children or []:
                    self._adapt_inline(page, base, child)
            except ValueError as error:
                self.errors.append(f"{page.path}:{line}: {error}")
        page.title = page.headings[0]["name"] if page.headings else page.path
        page.html = self._parser.renderer.render(page.tokens, self._parser.options, {})

    def _render_fence(self, page, token):
        language = token.info.partition(" ")[0]
        if language != "mermaid":
            return highlight(token.content, language)
        svg = diagrams.render(token.content)
        url = f"{page.url.removesuffix('.html')}-{token.map[0] + 1}.svg"
        self.files[url] = svg.encode()
        width = re.search(r'<svg[^>]* width="([^"]+)"', svg)[1]
        return f'<p class="diagram"><img src="{posixpath.basename(url)}" alt="Diagram" style="--width: {width}"></p>\n'

    def _adapt_inline(self, page, base, token):
        if token.type == "code_inline" and len(token.content) <= MAX_UNBROKEN_CODE_CHARS:
            token.attrSet("class", "short")
        attribute = {"link_open": "href", "image": "src"}.get(token.type)
        if not attribute:
            return
        link = urlsplit(token.attrGet(attribute))
        if link.scheme or link.netloc or not link.path:
            return
        path = posixpath.normpath(posixpath.join(base, unquote(link.path)))
        if path.startswith(("..", "/")) or not (self.root / path).exists():
            raise ValueError(f"the repository has no {path}")
        path, url = self._include(path)
        token.meta = {"path": path, "anchor": link.fragment}
        relative = quote(posixpath.relpath(url, posixpath.dirname(page.url) or "."))
        token.attrSet(attribute, f"{relative}#{link.fragment}" if link.fragment else relative)


def site_name(path):
    """Returns a file's place in the site. MkDocs omits names that begin with a dot."""
    name = path.removeprefix("docs/") if path.startswith("docs/") else "source/" + path
    return re.sub(r"(^|/)\.", r"\1_", name)


def download_name(path):
    """Returns the place of a file's copy. In dist/, Go's tools would take a .go file for part of the module."""
    return site_name(path) + (".txt" if path.endswith((".go", "go.mod")) else "")


def plain_text(inline):
    return "".join(child.content for child in inline.children if child.type in ("text", "code_inline"))


def add_anchor(page, heading, inline):
    """Gives a heading the anchor that it has on GitHub, and adds it to the table of contents."""
    text = plain_text(inline)
    slug = re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")
    taken = {other["id"] for other in page.headings}
    anchor, repeats = slug, 0
    while anchor in taken:
        repeats += 1
        anchor = f"{slug}-{repeats}"
    heading.attrSet("id", anchor)
    page.headings.append({"level": int(heading.tag[1]), "id": anchor, "name": html.escape(text, quote=False)})
    permalink = f'<a class="headerlink" href="#{anchor}" title="Link to this section"></a>'
    inline.children.append(Token("html_inline", "", 0, content=permalink))


def render_listing(page, text):
    page.title = html.escape(page.path)
    name = posixpath.basename(page.path)
    href = quote(posixpath.basename(download_name(page.path)))
    page.html = (
        f'<h1>{page.title}</h1>\n<p><a href="{href}" download="{html.escape(name)}">Download this file</a></p>\n'
        + highlight(text, posixpath.splitext(name)[1].lstrip("."))
    )


def highlight(code, language):
    lexer = find_lexer(language if len(code) <= MAX_HIGHLIGHTED_CHARS else "text")
    body = pygments.highlight(code, lexer, pygments.formatters.HtmlFormatter(nowrap=True))
    return f'<div class="highlight"><pre><code>{body}</code></pre></div>\n'


@functools.cache  # a failed search scans all installed Python packages
def find_lexer(language):
    try:
        return pygments.lexers.get_lexer_by_name(language)
    except pygments.util.ClassNotFound:
        return pygments.lexers.get_lexer_by_name("text")
